//! Adds a remote base or file to a build. A tenant's build gets a copy of it.

use kogge_fetch::{digest, redacted};

use super::{BuildFiles, Content, ELSEWHERE, Reach};
use crate::path::{join, split};
use crate::remote::Access;
use crate::render::BuildError;
use crate::render::bases::{Bases, Fetched};
use crate::render::mentions::{Kind, Mention};
use crate::source::Source;
use crate::tree::Tree;

type Files = Vec<(String, Vec<u8>)>;

impl BuildFiles {
    /// Adds a URL that the kustomization `file` mentions. Returns the path of its copy, unless
    /// kustomize fetches it.
    pub(super) fn add_remote(
        &mut self,
        file: &str,
        mention: Mention<'_>,
        bases: &mut Bases,
    ) -> Result<Option<String>, BuildError> {
        let shown = redacted(mention.shown());
        let refuse = |reason: &str| BuildError::invalid(file, 0, format!("{shown} {reason}"));
        self.reach = Reach::Network;
        if !self.remote_bases {
            return Err(refuse("is remote, and the hub runs with --no-remote-bases"));
        } else if self.access == Access::Machine {
            return Ok(None);
        } else if matches!(mention.kind, Kind::Data | Kind::Env) {
            // A generator would copy any response of the hub's network into an object.
            let reason = "is a URL, which tenants cannot use in a generator; commit the file";
            return Err(refuse(reason));
        }
        let failed = |reason: String| refuse(&format!("could not be fetched: {reason}"));
        let remote = |reason: String, retry| BuildError::Remote {
            file: file.to_owned(),
            reason: format!("{shown} {reason}"),
            retry,
        };
        let fetched = bases.fetch(mention.path, mention.kind == Kind::Base);
        let fetched = fetched
            .map_err(|(why, retry)| remote(format!("could not be fetched: {why}"), retry))?;
        let (files, path) = match fetched {
            Fetched::File(content) => (vec![(String::new(), content)], String::new()),
            Fetched::Directory(tree, path) => {
                let files = self.files_of_base(&tree, &path, bases);
                let invalid = |it: BuildError| {
                    remote(format!("is not valid: {it}"), it.retry().unwrap_or_default())
                };
                (files.map_err(invalid)?, path)
            }
        };
        let copy = join(ELSEWHERE, &name_of(mention.path));
        for (name, content) in files {
            bases.hold(&content).map_err(failed)?;
            self.files.insert(join(split(file).0, &join(&copy, &name)), Content::Fetched(content));
        }
        Ok(Some(join(&copy, &path)))
    }

    /// Collects the files of a base by the rules of the tenant's own repository.
    fn files_of_base(
        &self,
        tree: &Tree,
        path: &str,
        bases: &mut Bases,
    ) -> Result<Files, BuildError> {
        let mut base = Self::empty(Source::whole(tree), path, self.access, self.remote_bases);
        base.to_visit.push((path.to_owned(), format!("./{path}")));
        bases.depth += 1;
        base.visit(None, bases)?;
        bases.depth -= 1;
        let files = base.contents(None)?.files;
        Ok(files.into_iter().map(|(name, content)| (name.to_owned(), content)).collect())
    }
}

/// The name of a copy. It appears in errors, and kustomize must not read it as a URL.
fn name_of(url: &str) -> String {
    let plain = |it: char| if it.is_ascii_alphanumeric() || ".-".contains(it) { it } else { '_' };
    let shown = redacted(url);
    let shown = shown.split_once("://").map_or(shown.as_str(), |(_, rest)| rest);
    let name = shown.chars().take(100).map(plain);
    let hash = digest(url.as_bytes());
    format!("{}-{}", name.collect::<String>(), &hash[hash.len() - 12..])
}
