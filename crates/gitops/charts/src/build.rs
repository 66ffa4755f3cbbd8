//! Builds the artifact of a HelmChart: selects the version, merges values files, and packages.

use kogge_cosign::{Proof, Signers};
use kogge_model::yaml;
use serde_json::{Map, Value};

use crate::{
    chart::{Chart, VALUES, mapping},
    error::{Error, Result},
    local::{Source, clean},
    repository::Repository,
    version,
};

/// The fields of a HelmChart.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// The name in a repository, or the path in a source.
    pub chart: String,
    /// A version or a range, for a repository.
    pub version: String,
    pub values_files: Vec<String>,
    pub ignores_missing_values_files: bool,
    /// Part of the version if values files are merged, so that other files give a new version.
    pub generation: i64,
    /// Part of the version, for `reconcileStrategy: Revision`.
    pub commit: Option<String>,
    /// The name and the version of an archive that was built for these fields.
    pub known: Option<(String, String)>,
    /// One of these signers must have signed the chart. Only for a registry.
    pub signers: Option<Signers>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Built {
    pub name: String,
    pub version: String,
    pub archive: Vec<u8>,
    /// False if the archive is the one that the source has.
    pub is_packaged: bool,
    /// The values files that were merged.
    pub values_files: Vec<String>,
    /// Set if the request has signers.
    pub proof: Option<Proof>,
}

impl Request {
    /// Builds a chart of a repository. `None` if it is the known one. Values files are paths in the
    /// chart.
    pub fn pull(&self, repository: &Repository) -> Result<Option<Built>> {
        let entry = repository.find(&self.chart, &self.version)?;
        let Some(version) = self.new_version(&entry.name, &entry.version)? else { return Ok(None) };
        let build = |chart: Chart, archive: Vec<u8>| -> Result<Built> {
            let name = entry.name.clone();
            if !self.changes_chart() {
                return Ok(Built::unchanged(name, version, archive));
            }
            let values = self.merge_values(|path| Ok(chart.files.get(path).cloned()))?;
            Ok(Built { name, ..Built::package(chart, version, values) })
        };
        let Some(signers) = &self.signers else {
            return repository.with_chart(&entry, build).map(Some);
        };
        let (built, proof) = repository.with_signed_chart(&entry, signers, build)?;
        Ok(Some(Built { proof: Some(proof), ..built }))
    }

    /// Builds a chart from a directory or an archive in a source. `None` if it is the known one.
    /// Values files are paths in the source.
    pub fn package(&self, source: &Source<'_>) -> Result<Option<Built>> {
        let (mut chart, archive) = source.chart(&self.chart)?;
        let name = chart.name().to_owned();
        let Some(version) = self.new_version(&name, chart.version())? else { return Ok(None) };
        match archive {
            Some(archive) if !self.changes_chart() => {
                return Ok(Some(Built::unchanged(name, version, archive)));
            }
            Some(_) => {}
            None => source.add_dependencies(&mut chart, &self.chart)?,
        }
        let values = self.merge_values(|path| source.file(path))?;
        Ok(Some(Built::package(chart, version, values)))
    }

    /// Like [`Self::package`], but a digest of the chart and its values takes the place of the commit.
    pub fn package_by_content(mut self, source: &Source<'_>) -> Result<Option<Built>> {
        let known = self.known.take();
        let request = Self { commit: Some("0".to_owned()), generation: 0, ..self };
        let Some(built) = request.package(source)? else { return Ok(None) };
        let digest = kogge_fetch::digest(&built.archive);
        let short: String = digest.trim_start_matches("sha256:").chars().take(12).collect();
        let version = format!("{}+{short}", built.version.split('+').next().unwrap_or_default());
        if known == Some((built.name.clone(), version.clone())) {
            return Ok(None);
        }
        let mut chart = Chart::from_archive(built.archive.as_slice())?;
        chart.set_version(&version);
        Ok(Some(Built { version, archive: chart.to_archive(), ..built }))
    }

    /// `values.yaml` alone changes nothing.
    fn effective_values_files(&self) -> &[String] {
        match self.values_files.as_slice() {
            [only] if clean(only) == VALUES => &[],
            all => all,
        }
    }

    fn changes_chart(&self) -> bool {
        self.commit.is_some() || !self.effective_values_files().is_empty()
    }

    /// The version of the artifact, unless that is the known one.
    fn new_version(&self, name: &str, given: &str) -> Result<Option<String>> {
        let has_values = !self.effective_values_files().is_empty();
        let commit = self.commit.as_ref().map(|it| it.chars().take(12).collect::<String>());
        let parts: Vec<String> =
            commit.into_iter().chain(has_values.then(|| self.generation.to_string())).collect();
        let version = if parts.is_empty() {
            given.to_owned()
        } else {
            format!("{}+{}", version::complete(given)?, parts.join("."))
        };
        let is_known =
            self.known.as_ref().is_some_and(|(chart, built)| *chart == name && *built == version);
        Ok((!is_known).then_some(version))
    }

    fn merge_values(&self, read: impl Fn(&str) -> Result<Option<Vec<u8>>>) -> Result<Merged> {
        let mut merged = Merged::default();
        let mut memory = yaml::Memory::default();
        for file in self.effective_values_files() {
            let error = |reason: String| Error::Values { file: file.clone(), reason };
            match read(&clean(file))? {
                Some(content) => {
                    let values = mapping(&content).map_err(error)?;
                    values.values().try_for_each(|it| memory.add(it)).map_err(error)?;
                    merge(&mut merged.values, values);
                }
                None if self.ignores_missing_values_files => continue,
                None => return Err(error("it does not exist".to_owned())),
            }
            merged.files.push(file.clone());
        }
        Ok(merged)
    }
}

#[derive(Default)]
struct Merged {
    values: Map<String, Value>,
    files: Vec<String>,
}

/// Merges mappings key by key. Every other value replaces the earlier one.
fn merge(base: &mut Map<String, Value>, other: Map<String, Value>) {
    for (key, value) in other {
        match (base.get_mut(&key), value) {
            (Some(Value::Object(base)), Value::Object(other)) => merge(base, other),
            (_, value) => drop(base.insert(key, value)),
        }
    }
}

impl Built {
    fn unchanged(name: String, version: String, archive: Vec<u8>) -> Self {
        Self { name, version, archive, is_packaged: false, values_files: Vec::new(), proof: None }
    }

    fn package(mut chart: Chart, version: String, merged: Merged) -> Self {
        chart.set_version(&version);
        if !merged.files.is_empty() {
            let values = yaml::to_string(&Value::Object(merged.values));
            chart.files.insert(VALUES.to_owned(), values.into_bytes());
        }
        let name = chart.name().to_owned();
        let archive = chart.to_archive();
        Self { name, version, archive, is_packaged: true, values_files: merged.files, proof: None }
    }
}
