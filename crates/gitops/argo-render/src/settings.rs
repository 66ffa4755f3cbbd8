//! The fields `helm`, `kustomize`, `directory` and `plugin` of a source, and the choice between them.

use std::collections::BTreeMap;

use kogge_git::{KUSTOMIZATIONS, path::join};
use kogge_model::json::is_set;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::{build::Part, error::Error, files::CHART, manifests};

/// The fields that select a tool. Only these can come from a file.
const TOOLS: [&str; 4] = ["helm", "kustomize", "directory", "plugin"];
/// The other fields of a source that have no type. They do not concern the render.
const OTHERS: [&str; 2] = ["name", "tagPrefix"];

pub(crate) enum Tool {
    Directory(Directory),
    Helm(Box<Helm>),
    Kustomize(Box<Kustomize>),
}

/// The fields that a type lacks.
pub(crate) type Unknown = BTreeMap<String, Value>;

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Directory {
    pub recurse: bool,
    pub include: String,
    pub exclude: String,
    pub disable_extension_filter: bool,
    #[serde(flatten)]
    unknown: Unknown,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::struct_excessive_bools, reason = "the fields of Argo CD")]
pub(crate) struct Helm {
    pub release_name: String,
    pub namespace: String,
    pub value_files: Vec<String>,
    pub ignore_missing_value_files: bool,
    pub values: String,
    pub values_object: Value,
    pub parameters: Vec<Parameter>,
    pub file_parameters: Vec<FileParameter>,
    pub skip_crds: bool,
    pub skip_tests: bool,
    pub skip_schema_validation: bool,
    pub kube_version: String,
    pub api_versions: Vec<String>,
    version: String,
    #[serde(flatten)]
    unknown: Unknown,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct Parameter {
    pub name: String,
    pub value: Option<String>,
    pub force_string: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FileParameter {
    pub name: String,
    pub path: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::struct_excessive_bools, reason = "the fields of Argo CD")]
pub(crate) struct Kustomize {
    pub name_prefix: String,
    pub name_suffix: String,
    pub namespace: String,
    pub images: Vec<String>,
    pub replicas: Vec<Replicas>,
    pub common_labels: BTreeMap<String, String>,
    pub force_common_labels: bool,
    pub label_without_selector: bool,
    pub label_include_templates: bool,
    pub common_annotations: BTreeMap<String, String>,
    pub force_common_annotations: bool,
    pub common_annotations_envsubst: bool,
    pub patches: Vec<Value>,
    pub components: Vec<String>,
    pub ignore_missing_components: bool,
    pub kube_version: String,
    pub api_versions: Vec<String>,
    version: String,
    #[serde(flatten)]
    unknown: Unknown,
}

#[derive(Deserialize)]
pub(crate) struct Replicas {
    pub name: String,
    /// A number, or its text.
    pub count: Value,
}

/// The fields of a source after the overrides in its directory.
pub(crate) struct Settings(Value);

impl Settings {
    pub fn read(part: &Part<'_>) -> Result<Self, Error> {
        let is_known = |name: &&String| TOOLS.iter().chain(&OTHERS).any(|it| it == name);
        if let Some(name) = part.source.rest.keys().find(|it| !is_known(it)) {
            return Err(unknown(&part.field, name));
        }
        let mut fields = json!(part.source.rest);
        let own = format!(".argocd-source-{}.yaml", part.build.name);
        for name in [".argocd-source.yaml", &own] {
            let file = join(part.files.directory(), name);
            if let Some(content) = part.files.read(&file)? {
                json_patch::merge(&mut fields, &manifests::mapping(&file, &content)?);
            }
        }
        Ok(Self(fields))
    }

    /// A field with content selects its tool. Otherwise the files do.
    pub fn tool(&self, part: &Part<'_>) -> Result<Tool, Error> {
        let field = &part.field;
        if !self.0["plugin"].is_null() {
            return Err(Error::needs_plugin(&format!("{field}.plugin")));
        }
        let chosen: Vec<&str> = TOOLS.into_iter().filter(|it| self.selects(it)).collect();
        let name = match chosen[..] {
            [] => detect(part)?,
            [name] => name,
            _ => {
                let names = chosen.join(" and ");
                return Err(Error::Invalid(format!("{field} has both {names}; keep one")));
            }
        };
        let field = format!("{field}.{name}");
        match name {
            "helm" => helm(self.typed(name, &field)?, &field),
            "kustomize" => kustomize(self.typed(name, &field)?, &field),
            _ => {
                let directory: Directory = self.typed(name, &field)?;
                // The settings of Jsonnet matter only with its files, which stop the render.
                refuse_unknown(&directory.unknown, &field, "jsonnet")?;
                Ok(Tool::Directory(directory))
            }
        }
    }

    fn selects(&self, tool: &str) -> bool {
        is_set(&self.0[tool]) || self.0[tool]["valuesObject"].is_object()
    }

    fn typed<T: DeserializeOwned>(&self, tool: &str, field: &str) -> Result<T, Error> {
        let mut fields = self.0[tool].as_object().cloned().unwrap_or_default();
        fields.retain(|_, value| !value.is_null());
        T::deserialize(Value::Object(fields)).map_err(|it| Error::Invalid(format!("{field}: {it}")))
    }
}

/// A kustomization wins over a chart in the same directory.
fn detect(part: &Part<'_>) -> Result<&'static str, Error> {
    let has = |name| part.files.read(&join(part.files.directory(), name)).map(|it| it.is_some());
    if !part.source.chart.is_empty() {
        return Ok("helm");
    }
    for name in KUSTOMIZATIONS {
        if has(name)? {
            return Ok("kustomize");
        }
    }
    Ok(if has(CHART)? { "helm" } else { "directory" })
}

fn helm(helm: Helm, field: &str) -> Result<Tool, Error> {
    // Credentials are a matter of the source object.
    refuse_unknown(&helm.unknown, field, "passCredentials")?;
    if !["", "v3", "v4"].contains(&helm.version.as_str()) {
        return Err(one_version(field, "helm"));
    }
    Ok(Tool::Helm(Box::new(helm)))
}

fn kustomize(kustomize: Kustomize, field: &str) -> Result<Tool, Error> {
    refuse_unknown(&kustomize.unknown, field, "")?;
    if !kustomize.version.is_empty() {
        return Err(one_version(field, "kustomize"));
    }
    Ok(Tool::Kustomize(Box::new(kustomize)))
}

fn one_version(field: &str, program: &str) -> Error {
    Error::Unsupported(format!(
        "{field}.version is not supported, since the hub runs the {program} on its PATH; remove \
         the field"
    ))
}

fn refuse_unknown(fields: &Unknown, parent: &str, except: &str) -> Result<(), Error> {
    fields.keys().find(|it| *it != except).map_or(Ok(()), |name| Err(unknown(parent, name)))
}

fn unknown(parent: &str, name: &str) -> Error {
    Error::Unsupported(format!("{parent}.{name} is not supported; correct or remove the field"))
}
