//! The fields of an ApplicationSet. An unknown one is an error, since a typo could select too much.

use std::collections::BTreeMap;

use kogge_api::argo::Source;
use kogge_model::json::{items, text};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};

use super::{Error, template::Style};
use crate::convert::drop_nulls;

pub const GENERATORS: [&str; 5] = ["list", "clusters", "git", "matrix", "merge"];

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct SetSpec {
    /// They have no types yet, since those in a matrix are templates.
    pub generators: Vec<Value>,
    pub template: Value,
    pub template_patch: Option<String>,
    go_template: bool,
    go_template_options: Vec<String>,
    pub sync_policy: SyncPolicy,
    pub strategy: Strategy,
    /// Argo CD has given this field up.
    #[serde(rename = "applyNestedSelectors")]
    _apply_nested_selectors: Value,
    /// This field and the next protect the edits of others. The hub allows none.
    #[serde(rename = "preservedFields")]
    _preserved_fields: Value,
    #[serde(rename = "ignoreApplicationDifferences")]
    _ignore_application_differences: Value,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct SyncPolicy {
    pub preserve_resources_on_deletion: bool,
    pub applications_sync: SyncMode,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum SyncMode {
    #[default]
    Sync,
    CreateOnly,
    CreateUpdate,
    CreateDelete,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct Strategy {
    #[serde(rename = "type")]
    pub kind: String,
    pub rolling_sync: RollingSync,
    pub deletion_order: String,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct RollingSync {
    pub steps: Vec<Step>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct Step {
    pub match_expressions: Vec<Value>,
    /// A number or a percentage.
    pub max_update: Value,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct List {
    pub elements: Vec<Value>,
    pub elements_yaml: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct Clusters {
    pub selector: Value,
    pub values: BTreeMap<String, String>,
    pub flat_list: bool,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct Git {
    #[serde(rename = "repoURL")]
    pub repo_url: String,
    pub revision: String,
    pub directories: Vec<super::git::Pattern>,
    pub files: Vec<super::git::Pattern>,
    pub path_param_prefix: String,
    pub values: BTreeMap<String, String>,
    /// All sources of Applications have one interval.
    #[serde(rename = "requeueAfterSeconds")]
    _requeue_after_seconds: Value,
}

/// A matrix or a merge.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct Combination {
    pub generators: Vec<Value>,
    pub merge_keys: Vec<String>,
}

/// Reads a part of a set. Charts often render empty fields, which an API server would drop.
pub(super) fn read<T: DeserializeOwned>(mut value: Value, field: &str) -> Result<T, Error> {
    if let Value::Object(fields) = &mut value {
        fields.retain(|_, it| !it.is_null());
    }
    serde_path_to_error::deserialize(value).map_err(|it| Error::at(field, it))
}

impl SetSpec {
    pub fn read(spec: &Value) -> Result<Self, Error> {
        let mut spec = spec.clone();
        for field in ["syncPolicy", "strategy"] {
            spec.get_mut(field).map(drop_nulls);
        }
        let spec: Self = read(spec, "spec")?;
        if spec.generators.is_empty() {
            return Err(Error::at("spec.generators", "the list is empty"));
        }
        Ok(spec)
    }

    pub fn style(&self) -> Result<Style, Error> {
        let style = Style::of(self.go_template, &self.go_template_options);
        style.map_err(|it| Error::at("spec.goTemplateOptions", it))
    }
}

/// The generators of a spec, with those in a matrix or a merge.
fn all_generators(parent: &Value) -> Vec<&Value> {
    let mut found = Vec::new();
    for generator in items(&parent["generators"]) {
        found.push(generator);
        found.extend(["matrix", "merge"].iter().flat_map(|it| all_generators(&generator[it])));
    }
    found
}

/// The repositories that the Git generators of a set read, each once.
pub fn sources(spec: &Value) -> Vec<Source> {
    let mut all = Vec::new();
    for git in all_generators(spec).iter().filter_map(|it| it.get("git")) {
        let source = source(text(&git["repoURL"]), text(&git["revision"]));
        let is_template = source.repo_url.contains("{{") || source.target_revision.contains("{{");
        if !source.repo_url.is_empty() && !is_template && !all.contains(&source) {
            all.push(source);
        }
    }
    all
}

pub(super) fn source(url: &str, revision: &str) -> Source {
    Source { repo_url: url.to_owned(), target_revision: revision.to_owned(), ..Source::default() }
}

pub fn uses_clusters(spec: &Value) -> bool {
    all_generators(spec).iter().any(|it| it["clusters"].is_object())
}

/// The selectors of a set. An entry that a change of these drops is not one that a person has removed.
pub fn selectors(spec: &Value) -> Value {
    let all = all_generators(spec).into_iter();
    let selectors = all.flat_map(|it| [&it["selector"], &it["clusters"]["selector"]]);
    json!(selectors.filter(|it| !it.is_null()).collect::<Vec<_>>())
}
