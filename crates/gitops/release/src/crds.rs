//! Finds the CustomResourceDefinitions in the folders `crds` of a chart and its enabled subcharts.
//!
//! The hub applies them itself, since `helm` neither upgrades nor labels them.

use std::collections::BTreeMap;

use kogge_api::flux::Action;
use kogge_fetch::archive;
use kogge_model::{
    object::{items, text},
    yaml::{self, Reading},
};
use serde_json::{Map, Value, json};

use crate::values::{self, merge};

/// Helm's limit for a chart after decompression, in bytes. All subcharts share it here.
const LARGEST: u64 = 100 << 20;
const DEEPEST: usize = 8;

/// Files by their path in the chart.
type Files = BTreeMap<String, Vec<u8>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
    Skip,
    /// Creates missing definitions.
    Create,
    /// Creates missing definitions, and updates existing ones.
    CreateReplace,
}

impl Policy {
    pub fn of(options: &Action) -> Self {
        match options.crds.as_str() {
            "Skip" => Self::Skip,
            "CreateReplace" => Self::CreateReplace,
            "" if options.skip_crds => Self::Skip,
            _ => Self::Create,
        }
    }
}

/// Returns the definitions of a packed chart, with these labels.
pub fn of(
    chart: &[u8],
    values: &Map<String, Value>,
    labels: &BTreeMap<String, String>,
) -> Result<Vec<Value>, String> {
    let mut search = Search { found: Vec::new(), space: LARGEST };
    let files = search.unpack(chart)?;
    search.visit(&files, &json!(values), None, 0)?;
    for it in &mut search.found {
        merge(it, &json!({"metadata": {"labels": labels}}));
    }
    Ok(search.found)
}

struct Search {
    found: Vec<Value>,
    /// The bytes that further archives may have.
    space: u64,
}

impl Search {
    fn unpack(&mut self, chart: &[u8]) -> Result<Files, String> {
        let files = archive::read(chart, self.space);
        let files = files.map_err(|error| format!("could not unpack the chart: {error}"))?;
        self.space = self.space.saturating_sub(files.values().map(|it| it.len() as u64).sum());
        let inside = |(path, content): (String, _)| {
            let (_, below) = path.split_once('/')?;
            Some((below.into(), content))
        };
        Ok(files.into_iter().filter_map(inside).collect())
    }

    /// `tags` are those of the top chart's values.
    fn visit(
        &mut self,
        files: &Files,
        given: &Value,
        tags: Option<&Value>,
        depth: usize,
    ) -> Result<(), String> {
        self.found.extend(definitions(files)?);
        let mut values = read(files, "values.yaml");
        if given.is_object() {
            merge(&mut values, given);
        }
        let tags = tags.unwrap_or(&values["tags"]);
        let chart = read(files, "Chart.yaml");
        let old = read(files, "requirements.yaml");
        let dependencies = [items(&chart, "/dependencies"), items(&old, "/dependencies")].concat();
        let subcharts = if depth < DEEPEST { self.subcharts(files)? } else { Vec::new() };
        for subchart in subcharts {
            let name = read(&subchart, "Chart.yaml")["name"].take();
            let listed = |it: &&Value| it["name"] == name;
            let unlisted = json!({"name": name});
            let mut uses: Vec<&Value> = dependencies.iter().filter(listed).collect();
            if uses.is_empty() {
                uses.push(&unlisted);
            }
            let defaults = read(&subchart, "values.yaml");
            // One use is enough: all aliases of a subchart have the same definitions.
            if let Some(it) = uses.into_iter().find(|it| is_enabled(it, &defaults, &values, tags)) {
                self.visit(&subchart, &values[alias(it)], Some(tags), depth + 1)?;
            }
        }
        Ok(())
    }

    fn subcharts(&mut self, files: &Files) -> Result<Vec<Files>, String> {
        let mut packed = Vec::new();
        let mut folders = BTreeMap::<&str, Files>::new();
        for (path, content) in files {
            let Some(below) = path.strip_prefix("charts/") else { continue };
            if below.starts_with(['_', '.']) {
                continue;
            }
            if let Some((folder, path)) = below.split_once('/') {
                folders.entry(folder).or_default().insert(path.to_owned(), content.clone());
            } else if extension(below) == "tgz" {
                packed.push(self.unpack(content)?);
            }
        }
        Ok(packed.into_iter().chain(folders.into_values()).collect())
    }
}

fn extension(path: &str) -> String {
    path.rsplit_once('.').map(|(_, extension)| extension.to_lowercase()).unwrap_or_default()
}

/// A missing or invalid file is empty. Helm reports the latter.
fn read(files: &Files, path: &str) -> Value {
    let text = files.get(path).map(|it| String::from_utf8_lossy(it)).unwrap_or_default();
    values::file(&text).unwrap_or_else(|_| json!({}))
}

fn definitions(files: &Files) -> Result<Vec<Value>, String> {
    let mut found = Vec::new();
    for (path, content) in files {
        if path.starts_with("crds/") && ["yaml", "yml", "json"].contains(&&*extension(path)) {
            let objects = yaml::objects(&String::from_utf8_lossy(content), Reading::Helm);
            let objects = objects.map_err(|error| format!("{path}: {error}"))?;
            found.extend(objects.into_iter().map(|it| it.value));
        }
    }
    found.retain(|it| it["kind"] == "CustomResourceDefinition");
    Ok(found)
}

fn alias(dependency: &Value) -> &str {
    dependency["alias"].as_str().unwrap_or_else(|| text(dependency, "/name"))
}

/// The first condition with a boolean decides. Without one, a subchart is off if its tags are.
fn is_enabled(dependency: &Value, defaults: &Value, parent: &Value, tags: &Value) -> bool {
    let mut values = json!({ alias(dependency): defaults });
    merge(&mut values, parent);
    let at = |path: &str| path.trim().split('.').fold(&values, |at, key| &at[key]).as_bool();
    text(dependency, "/condition").split(',').find_map(at).unwrap_or_else(|| {
        let set = items(dependency, "/tags").iter().filter_map(|it| tags[it.as_str()?].as_bool());
        set.reduce(|one, other| one || other).unwrap_or(true)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn crd(name: &str) -> Vec<u8> {
        let it = json!({"apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition", "metadata": {"name": name}});
        it.to_string().into()
    }

    fn pack<const N: usize>(files: [(&str, Vec<u8>); N]) -> Vec<u8> {
        archive::write(&files.into_iter().map(|(path, it)| (format!("c/{path}"), it)).collect())
    }

    #[track_caller]
    fn check(values: &Value, want: &[&str]) {
        let dependencies = "dependencies: [{name: db, alias: store, condition: store.enabled}, \
                            {name: ui, tags: [front]}]";
        let db = pack([
            ("Chart.yaml", "name: db".into()),
            ("values.yaml", "enabled: false".into()),
            ("crds/a.yaml", crd("db")),
        ]);
        let chart = pack([
            ("Chart.yaml", dependencies.into()),
            ("crds/a.yaml", crd("top")),
            ("crds/README.md", "text".into()),
            ("charts/db-1.0.0.tgz", db),
            ("charts/ui/Chart.yaml", "name: ui".into()),
            ("charts/ui/crds/a.json", crd("ui")),
        ]);
        let found = of(&chart, values.as_object().unwrap(), &BTreeMap::new()).unwrap();
        assert_eq!(found.iter().map(kogge_model::object::name).collect::<Vec<_>>(), want);
    }

    #[test]
    fn only_enabled_subcharts_add_definitions() {
        check(&json!({}), &["top", "ui"]);
        check(&json!({"store": {"enabled": true}, "tags": {"front": false}}), &["top", "db"]);
    }
}
