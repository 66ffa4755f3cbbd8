//! Checks that a backup is intact, and reports the checks that it could not run.

use serde::Serialize;

use super::{
    consistency::{Findings, ResourceList},
    objects::Objects,
    stored::Stored,
    unpack::Limits,
};
use crate::{
    checksum::OBJECTS,
    error::{Error, Result, blocking},
    layout::File,
};

/// The result of [`Stored::verify`]. Each text is one line for people.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Verification {
    /// The number of objects that could be read.
    pub objects: usize,
    pub checked: Vec<String>,
    pub not_checked: Vec<String>,
    pub problems: Vec<String>,
}

impl Verification {
    pub fn is_ok(&self) -> bool {
        self.problems.is_empty()
    }

    /// Records damage as a problem. Other errors allow no judgement of the backup.
    fn intact<T>(&mut self, result: Result<T>) -> Result<Option<T>> {
        match result {
            Err(error @ (Error::Damaged { .. } | Error::TooLarge { .. })) => {
                self.problems.push(error.to_string());
                Ok(None)
            }
            other => other.map(Some),
        }
    }

    /// Records a check as passed if it found no problem.
    fn record(&mut self, check: &str, problems: impl IntoIterator<Item = Option<String>>) {
        let before = self.problems.len();
        self.problems.extend(problems.into_iter().flatten());
        self.checked.extend((self.problems.len() == before).then(|| check.to_owned()));
    }
}

impl Stored {
    /// Reads the whole backup. Without a key it checks only the checksums of encrypted files.
    ///
    /// # Errors
    /// If the store or the disk fails, or the key does not fit. Damage is a problem in the result.
    pub async fn verify(&self, limits: &Limits) -> Result<Verification> {
        let mut report = Verification::default();
        let can_unpack = self.has_keys() || !self.is_encrypted();
        let objects = if can_unpack { report.intact(self.objects(limits).await)? } else { None };
        self.verify_files(can_unpack, &mut report).await?;
        match objects {
            Some(objects) => self.verify_objects(objects, &mut report).await?,
            None if can_unpack => {
                report.not_checked.push("the objects: the tarball cannot be read".to_owned());
            }
            None => report.not_checked.push("the objects: no secret key was given".to_owned()),
        }
        report.problems.dedup();
        Ok(report)
    }

    async fn verify_files(&self, has_read_tarball: bool, report: &mut Verification) -> Result<()> {
        if self.checksums.is_empty() {
            report.not_checked.push("SHA-256 of the files: Velero records none".to_owned());
            return Ok(());
        }
        let [tarball, identity] = [File::Contents, File::Identity].map(|it| self.file_name(it));
        let mut count = self.checksums.len();
        for name in self.checksums.keys().filter(|it| !has_read_tarball || **it != tarball) {
            let opened = self.download_as_stored(name).await;
            // The hub serves its identity to nobody.
            if matches!(opened, Err(Error::Unavailable { .. })) && *name == identity {
                report.not_checked.push("the identity of the hub: it cannot be downloaded".into());
                count -= 1;
            } else if let Some(download) = report.intact(opened)?.flatten() {
                report.intact(download.discard().await)?;
            }
        }
        if report.is_ok() {
            report.checked.push(format!("size and SHA-256 of {count} files"));
        }
        Ok(())
    }

    async fn verify_objects(&self, objects: Objects, report: &mut Verification) -> Result<()> {
        report.objects = objects.count();
        report.checked.push("the tarball is whole, and passes the checksum of gzip".to_owned());
        if objects.ignored > 0 {
            report.not_checked.push(format!("files that are no objects ({})", objects.ignored));
        }
        let list = self.resource_list(report).await?;
        let lines = list.as_ref().map(|it| it.lines);
        let found = blocking(move || Findings::of(&objects, list)).await?;
        let problems = [
            found.unparsable.sentence("entries that are no objects in JSON"),
            found.misplaced.sentence("objects that do not match their path"),
            found.conflicting.sentence("objects whose copies differ"),
        ];
        report.record("each object parses, and matches its path", problems);
        if lines.is_some() {
            let mut missing = found.missing.sentence("listed objects that the tarball lacks");
            // Velero also lists the objects that it failed to save.
            if self.checksums.is_empty() && self.marker()["status"]["phase"] != "Completed" {
                report.not_checked.extend(missing.take());
            }
            let unlisted = found.unlisted.sentence("objects that the resource list lacks");
            report.record("the objects match the resource list", [missing, unlisted]);
        }
        self.verify_count(lines, report);
        Ok(())
    }

    async fn resource_list(&self, report: &mut Verification) -> Result<Option<ResourceList>> {
        let read = self.read(File::ResourceList).await;
        let damaged =
            || Error::damaged(self.file_name(File::ResourceList), "it is not a list in JSON");
        let parse = |it: Vec<u8>| ResourceList::parse(&it).ok_or_else(damaged);
        let list = report.intact(read.and_then(|it| it.map(parse).transpose()))?.flatten();
        if list.is_none() {
            report.not_checked.push("the resource list: it is missing or damaged".to_owned());
        }
        Ok(list)
    }

    /// kogge records the number of objects. Velero records the number of lines in its list.
    fn verify_count(&self, lines: Option<usize>, report: &mut Verification) {
        let marker = self.marker();
        let (recorded, found) = if self.checksums.is_empty() {
            let recorded = marker["status"]["progress"]["itemsBackedUp"].as_u64();
            (recorded, lines.unwrap_or(report.objects))
        } else {
            let recorded = marker["metadata"]["annotations"][OBJECTS].as_str();
            (recorded.and_then(|it| it.parse().ok()), report.objects)
        };
        let Some(recorded) = recorded else {
            return report.not_checked.push("the number of objects: it is not recorded".to_owned());
        };
        let problem = format!("the backup records {recorded} objects, but has {found}");
        report.record("the number of objects", [(recorded != found as u64).then_some(problem)]);
    }
}
