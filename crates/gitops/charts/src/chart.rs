//! The files of a chart in memory.

use std::{collections::BTreeSet, io::Read};

use kogge_fetch::archive::{self, Files};
use kogge_model::{
    json,
    yaml::{self, Reading},
};
use serde_json::{Map, Value};

use crate::{
    error::{Error, Result},
    version,
};

/// Flux's limit is 10 MiB.
pub(crate) const MAX_ARCHIVE_BYTES: u64 = 32 << 20;
/// Helm's limit.
pub(crate) const MAX_UNPACKED_BYTES: u64 = 100 << 20;

const METADATA: &str = "Chart.yaml";
pub(crate) const VALUES: &str = "values.yaml";

#[derive(Debug, Clone)]
pub struct Chart {
    name: String,
    version: String,
    metadata: Value,
    /// The files by their path below the chart's directory.
    pub(crate) files: Files,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Dependency {
    pub name: String,
    /// A version or a range.
    pub version: String,
    pub repository: String,
}

impl Chart {
    /// Reads a `.tgz` as `helm package` writes it.
    pub fn from_archive(archive: impl Read) -> Result<Self> {
        let files = archive::read(archive, MAX_UNPACKED_BYTES);
        let files = files.map_err(|it| Error::Package(it.to_string()))?.into_iter();
        let below = |(path, content): (String, _)| {
            let (_, inside) = path.split_once('/')?;
            Some((inside.to_owned(), content))
        };
        Self::from_files(files.filter_map(below).collect())
    }

    pub(crate) fn from_files(files: Files) -> Result<Self> {
        let missing = || Error::Package(format!("it has no {METADATA}"));
        let metadata = document(&files, METADATA)?.ok_or_else(missing)?;
        let name = text(&metadata["name"]);
        let version = text(&metadata["version"]);
        if matches!(name.as_str(), "" | "." | "..") || name.contains(['/', '\\', '\0']) {
            return Err(Error::Package(format!("the name {name:?} in {METADATA} is not a name")));
        }
        version::complete(&version)?;
        Ok(Self { name, version, metadata, files })
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn version(&self) -> &str {
        &self.version
    }

    pub fn app_version(&self) -> String {
        text(&self.metadata["appVersion"])
    }

    pub fn set_version(&mut self, version: &str) {
        if version != self.version {
            version.clone_into(&mut self.version);
            self.metadata["version"] = version.into();
            self.files.insert(METADATA.to_owned(), yaml::to_string(&self.metadata).into_bytes());
        }
    }

    /// The bytes of all files.
    pub(crate) fn size(&self) -> u64 {
        self.files.values().map(|it| it.len() as u64).sum()
    }

    pub fn to_archive(&self) -> Vec<u8> {
        let below =
            |(path, content): (_, &Vec<u8>)| (format!("{}/{path}", self.name), content.clone());
        archive::write(&self.files.iter().map(below).collect())
    }

    /// The dependencies that `charts/` lacks. A lock file comes before the ranges in Chart.yaml.
    pub(crate) fn missing_dependencies(&self) -> Result<BTreeSet<Dependency>> {
        let mut lists = ["Chart.lock", "requirements.lock", "requirements.yaml"].into_iter();
        let list = lists.find_map(|it| document(&self.files, it).transpose()).transpose()?;
        let all = list.as_ref().unwrap_or(&self.metadata)["dependencies"].as_array();
        let all = all.into_iter().flatten().map(|entry| Dependency {
            name: text(&entry["name"]),
            version: text(&entry["version"]),
            repository: text(&entry["repository"]),
        });
        let present = self.subcharts()?;
        Ok(all.filter(|it| !present.contains(&it.name)).collect())
    }

    /// Refuses a lock file that would fetch other dependencies than Chart.yaml has.
    pub(crate) fn check_lock(&self) -> Result<()> {
        let Some(lock) = document(&self.files, "Chart.lock")? else { return Ok(()) };
        if self.missing_dependencies()?.is_empty() {
            return Ok(());
        }
        for wanted in json::items(&self.metadata["dependencies"]) {
            let given = text(&wanted["version"]);
            let is_allowed = |version: String| {
                let range = version::range(&given).ok();
                let both = range.zip(kogge_git::version_of(&version));
                version == given || both.is_some_and(|(range, it)| range.matches(&it))
            };
            let mut locked = json::items(&lock["dependencies"]).iter();
            if !locked.any(|it| it["name"] == wanted["name"] && is_allowed(text(&it["version"]))) {
                let name = text(&wanted["name"]);
                return Err(Error::Package(format!(
                    "Chart.lock lacks {name} {given}; run helm dependency update"
                )));
            }
        }
        Ok(())
    }

    /// The names of the charts in `charts/`.
    fn subcharts(&self) -> Result<BTreeSet<String>> {
        let mut names = BTreeSet::new();
        for (path, content) in &self.files {
            let Some(below) = path.strip_prefix("charts/") else { continue };
            match below.split_once('/') {
                _ if below.starts_with(['_', '.']) => {}
                Some((_, METADATA)) => {
                    names.extend(document(&self.files, path)?.map(|it| text(&it["name"])));
                }
                None if below.rsplit('.').next() == Some("tgz") => {
                    names.insert(Self::from_archive(content.as_slice())?.name);
                }
                _ => {}
            }
        }
        Ok(names)
    }

    /// Stores a dependency under the name that `helm dependency build` gives it.
    pub(crate) fn add_dependency(&mut self, other: &Self) {
        let path = format!("charts/{}-{}.tgz", other.name, other.version);
        self.files.insert(path, other.to_archive());
    }
}

fn document(files: &Files, path: &str) -> Result<Option<Value>> {
    let parsed = files.get(path).map(|it| mapping(it).map(Value::Object));
    parsed.transpose().map_err(|reason| Error::Package(format!("{path}: {reason}")))
}

/// Reads a YAML file as Helm does. The error is a reason.
pub(crate) fn mapping(content: &[u8]) -> std::result::Result<Map<String, Value>, String> {
    let text = yaml::decode_text(content).map_err(|it| it.to_string())?;
    let documents = yaml::documents(&text, Reading::Helm).map_err(|it| it.to_string())?;
    match documents.into_iter().next().map(|it| it.value) {
        None | Some(Value::Null) => Ok(Map::new()),
        Some(Value::Object(fields)) => Ok(fields),
        Some(_) => Err("it is not a mapping".to_owned()),
    }
}

/// Helm reads a number in a field for text as text.
fn text(value: &Value) -> String {
    match value {
        Value::String(it) => it.clone(),
        Value::Number(it) => it.to_string(),
        _ => String::new(),
    }
}
