//! Renders a tree to objects, as Flux's kustomize-controller does.
//!
//! All YAML files of a directory without a kustomization are read in process, at any depth, by
//! kustomize's rules. A `kustomization.yaml` at any depth needs one run of kustomize or kubectl. So
//! do the options that only kustomize supports: prefixes, images, patches and components.
//!
//! Reading order: `plan`, `plain` with `scalars`, `merge`, `build_files` with `mentions` and
//! `remote`, `kustomize` with `process`, `queue`, `confine`, `filter` and `secrets`, then
//! `namespace`.

mod build_files;
mod confine;
mod error;
#[cfg(target_os = "linux")]
mod filter;
mod kustomize;
mod memo;
mod mentions;
mod merge;
mod namespace;
mod options;
mod origin;
mod plain;
mod plan;
mod process;
mod queue;
mod remote;
mod scalars;
mod secrets;

use std::collections::BTreeMap;

use serde_json::{Map, Value};

pub use confine::try_system_calls;
pub use error::BuildError;
pub use memo::Renderer;
pub use options::Options;
use plan::Plan;

use crate::tree::Tree;

/// The file names of a kustomization, in the order in which kustomize looks for them.
pub const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// An object and its origin in the repository.
#[derive(Debug, Clone, PartialEq)]
pub struct RenderedObject {
    pub value: Value,
    /// The path of the object's file from the root of the repository. If kustomize does not report
    /// the file, this is the path of the kustomization.
    pub file: String,
    /// The line of the file on which the object starts, from 1. 0 for objects that kustomize built.
    pub line: usize,
}

/// Renders `tree` without a cache. An empty result is a success, which a caller that prunes objects
/// must consider.
pub fn render(tree: &Tree, options: &Options) -> Result<Vec<RenderedObject>, BuildError> {
    run(Plan::of(tree, options)?, options)
}

fn run(plan: Plan, options: &Options) -> Result<Vec<RenderedObject>, BuildError> {
    let mut objects = match plan {
        Plan::Build(files) => kustomize::build(&files, options)?,
        Plan::Plain(mut objects) => {
            if let Some(namespace) = options.target_namespace.as_ref().filter(|it| !it.is_empty()) {
                namespace::set(&mut objects, namespace);
            }
            objects
        }
    };
    for object in &mut objects {
        refuse_encrypted(object)?;
        add_metadata(&mut object.value, "labels", &options.labels);
        add_metadata(&mut object.value, "annotations", &options.annotations);
    }
    refuse_duplicates(&objects)?;
    Ok(objects)
}

fn refuse_encrypted(object: &RenderedObject) -> Result<(), BuildError> {
    if object.value.get("sops").is_some_and(Value::is_object) {
        let reason = "it is encrypted with SOPS, which is not supported yet";
        return Err(BuildError::invalid(&object.file, object.line, reason));
    }
    Ok(())
}

fn add_metadata(value: &mut Value, field: &str, added: &BTreeMap<String, String>) {
    if added.is_empty() {
        return;
    }
    let map = &mut value["metadata"][field];
    if !map.is_object() {
        *map = Value::Object(Map::new());
    }
    for (key, text) in added {
        map[key.as_str()] = text.as_str().into();
    }
}

/// Refuses two definitions of the same object. Versions of a group do not distinguish objects.
fn refuse_duplicates(objects: &[RenderedObject]) -> Result<(), BuildError> {
    let mut seen = BTreeMap::new();
    for object in objects {
        if let Some(first) = seen.insert(identity(&object.value), object) {
            let [group, kind, namespace, name] = identity(&object.value);
            let kind = if group.is_empty() { kind } else { format!("{kind}.{group}") };
            let name = if namespace.is_empty() { name } else { format!("{namespace}/{name}") };
            return Err(BuildError::Invalid {
                file: object.file.clone(),
                line: object.line,
                reason: format!("{kind} {name} is also in {}", place(&first.file, first.line)),
            });
        }
    }
    Ok(())
}

/// Group, kind, namespace, name.
fn identity(value: &Value) -> [String; 4] {
    let text =
        |pointer| value.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned();
    let group =
        text("/apiVersion").rsplit_once('/').map(|(group, _)| group.to_owned()).unwrap_or_default();
    [group, text("/kind"), text("/metadata/namespace"), text("/metadata/name")]
}

/// `file:line`, or the file alone.
fn place(file: &str, line: usize) -> String {
    if line == 0 { file.to_owned() } else { format!("{file}:{line}") }
}
