//! Renders the items of `helmCharts` with the arguments that kustomize would give Helm.

use kogge_git::{
    Tree,
    path::{join, resolve, split},
};
use kogge_model::{
    json::{self, items},
    yaml::{self, Reading},
};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{
    build::Part,
    error::Error,
    files::CHART,
    helm::{Chart, Template, refuse_encrypted},
    manifests::{self, invalid},
    settings::{Kustomize, Unknown},
};

/// From version 5.8 on, kustomize leaves the namespace of an object with this annotation to its chart.
pub(super) const MARK: &str = "internal.config.kubernetes.io/helm-generated";

/// The name that `helm template` gives a release without one.
const DEFAULT_NAME: &str = "release-name";

pub(super) struct Charts<'a> {
    pub part: &'a Part<'a>,
    pub tree: &'a Tree,
    pub top: &'a Kustomize,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Item {
    name: String,
    /// Text, or a number such as `1.2`.
    version: Value,
    repo: String,
    release_name: String,
    name_template: String,
    namespace: String,
    values_file: String,
    additional_values_files: Vec<String>,
    values_inline: Value,
    values_merge: String,
    #[serde(rename = "includeCRDs", alias = "includeCrds")]
    include_crds: bool,
    skip_hooks: bool,
    skip_tests: bool,
    kube_version: String,
    api_versions: Vec<String>,
    #[serde(flatten)]
    unknown: Unknown,
}

impl Charts<'_> {
    /// The objects of all charts of the kustomization in `file`.
    pub fn render(
        &self,
        file: &str,
        kustomization: &Value,
        namespace: &str,
    ) -> Result<Vec<Value>, Error> {
        let home = kustomization["helmGlobals"]["chartHome"].as_str().unwrap_or("charts");
        let home = inside(file, home)?;
        let mut objects = Vec::new();
        for item in items(&kustomization["helmCharts"]) {
            let item = read(file, item)?;
            objects.extend(self.render_item(file, &item, &home, namespace)?);
        }
        for it in &mut objects {
            json_patch::merge(it, &json!({"metadata": {"annotations": {MARK: "true"}}}));
        }
        Ok(objects)
    }

    fn render_item(
        &self,
        file: &str,
        item: &Item,
        home: &str,
        namespace: &str,
    ) -> Result<Vec<Value>, Error> {
        let Item { name, repo, .. } = item;
        let version =
            if item.version.is_null() { String::new() } else { json::unquoted(&item.version) };
        let is_versioned = !version.is_empty() && !repo.is_empty();
        let below = if is_versioned { format!("{name}-{version}/{name}") } else { name.clone() };
        let local = resolve(home, &below).unwrap_or_default();
        let chart = if self.tree.file(&join(&local, CHART))?.is_some() {
            Chart::Directory(self.tree, &local)
        } else if repo.is_empty() {
            return Err(invalid(file, 0, format!("{name} has no repo, and {local} has no chart")));
        } else {
            Chart::Remote { url: repo, name, version: &version }
        };
        let switches = [
            ("--include-crds", item.include_crds),
            ("--skip-tests", item.skip_tests),
            ("--no-hooks", item.skip_hooks),
        ];
        let has_apis = !item.api_versions.is_empty();
        let mut template = Template {
            chart,
            name: first_set(&[&item.release_name, &item.name_template, DEFAULT_NAME]).to_owned(),
            namespace: first_set(&[&item.namespace, namespace]).to_owned(),
            flags: switches.iter().filter(|(_, is_on)| *is_on).map(|&(it, _)| it.into()).collect(),
            files: Vec::new(),
            kube_version: first_set(&[&item.kube_version, &self.top.kube_version]),
            api_versions: if has_apis { &item.api_versions } else { &self.top.api_versions },
            reading: Reading::ChartOutput,
        };
        template.add_values(self.values(file, item)?);
        for path in &item.additional_values_files {
            template.add_values(self.read_values(file, path)?);
        }
        template.objects(self.part)
    }

    /// Merges `valuesFile` and `valuesInline`. A null removes a value from the other one.
    fn values(&self, file: &str, item: &Item) -> Result<Vec<u8>, Error> {
        let path = &item.values_file;
        let content = if path.is_empty() { Vec::new() } else { self.read_values(file, path)? };
        if item.values_inline.as_object().is_none_or(serde_json::Map::is_empty) {
            return Ok(content);
        }
        let written = manifests::mapping(path, &content)?;
        let (mut weak, strong) = match item.values_merge.as_str() {
            "" | "override" => (written, &item.values_inline),
            "replace" => (item.values_inline.clone(), &json!({})),
            "merge" if !path.is_empty() => (item.values_inline.clone(), &written),
            other => {
                return Err(Error::Unsupported(format!(
                    "{file}: valuesMerge: {other} is not supported for {}; use override or \
                     replace, or merge with a valuesFile",
                    item.name
                )));
            }
        };
        json_patch::merge(&mut weak, strong);
        Ok(yaml::to_string(&weak).into_bytes())
    }

    fn read_values(&self, file: &str, given: &str) -> Result<Vec<u8>, Error> {
        if given.contains("://") {
            return Err(Error::Unsupported(format!(
                "{file}: a URL is not supported as a file of values; commit the file"
            )));
        }
        let path = inside(file, given)?;
        let content = self.tree.file(&path)?;
        let content = content.ok_or_else(|| invalid(file, 0, format!("{given} does not exist")))?;
        refuse_encrypted(&path, &content)?;
        Ok(content)
    }
}

fn read(file: &str, item: &Value) -> Result<Item, Error> {
    let mut fields = item.as_object().cloned().unwrap_or_default();
    fields.retain(|name, value| !value.is_null() && name != "debug");
    let item = Item::deserialize(Value::Object(fields));
    let item = item.map_err(|it| invalid(file, 0, format!("helmCharts: {it}")))?;
    let templated = item.name_template.contains("{{").then_some("nameTemplate");
    if let Some(field) = item.unknown.keys().next().map(String::as_str).or(templated) {
        return Err(Error::Unsupported(format!(
            "{file}: {field} in helmCharts is not supported; correct or remove the field"
        )));
    }
    Ok(item)
}

/// Resolves a path in the kustomization `file`.
fn inside(file: &str, path: &str) -> Result<String, Error> {
    let outside = || invalid(file, 0, format!("{path} lies outside of the repository"));
    resolve(split(file).0, path).ok_or_else(outside)
}

fn first_set<'a>(texts: &[&'a str]) -> &'a str {
    texts.iter().find(|it| !it.is_empty()).copied().unwrap_or_default()
}
