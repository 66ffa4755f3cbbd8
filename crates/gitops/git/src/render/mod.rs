//! Renders a tree to objects, as Flux's kustomize-controller does.
//!
//! All YAML files of a directory without a kustomization are read in process, at any depth, by
//! kustomize's rules. A `kustomization.yaml` at any depth needs one run of kustomize or kubectl. So
//! do the options that only kustomize supports: prefixes, images, patches and components.
//!
//! Reading order: `plan`, `plain` with `scalars`, `merge` with `known`, `build_files` with
//! `mentions`, `remote` and `bases`, `kustomize` with `process`, `confine`, `filter` and
//! `secrets`, then `namespace`. `finish` follows every build, with `decryption` and `variables`.
//! `spec` reads the options from a Kustomization.

mod bases;
mod build_files;
mod confine;
mod decryption;
mod error;
#[cfg(target_os = "linux")]
mod filter;
mod finish;
mod known;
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
mod program;
mod remote;
mod scalars;
mod secrets;
mod spec;
mod variables;

use std::collections::BTreeMap;

use serde_json::Value;

pub use confine::try_system_calls;
pub use decryption::{Decryption, DecryptionKeys};
pub use error::BuildError;
pub use finish::finish_objects;
pub use memo::Renderer;
pub use options::Options;
use plan::Plan;
pub use plan::read_kustomization;
pub use program::{Confined, Start, run_offline};
pub use spec::{Lookup, add_keys};
pub use variables::Variables;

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
    finish::finish(build(Plan::of(tree, options)?, options)?, options)
}

/// Reads the output of a chart, and adds the common metadata of `options`. `file` names that text in errors.
pub fn render_chart_output(
    file: &str,
    text: &str,
    options: &Options,
) -> Result<Vec<RenderedObject>, BuildError> {
    let objects = plain::of_chart(file, text, &options.owner)?;
    finish::finish(Built { objects, has_secret_patches: false }, options)
}

/// The objects of a build, before they are decrypted and get variables and metadata.
struct Built {
    objects: Vec<RenderedObject>,
    /// A patch was encrypted, so any object may contain a secret.
    has_secret_patches: bool,
}

fn build(plan: Plan, options: &Options) -> Result<Built, BuildError> {
    match plan {
        Plan::Build(files) => kustomize::build(&files, options),
        Plan::Plain(mut objects) => {
            if let Some(namespace) = options.target_namespace.as_ref().filter(|it| !it.is_empty()) {
                namespace::set(&mut objects, namespace);
            }
            Ok(Built { objects, has_secret_patches: false })
        }
    }
}

/// Refuses two definitions of the same object. Versions of a group do not distinguish objects.
fn refuse_duplicates(objects: &[RenderedObject]) -> Result<(), BuildError> {
    let mut seen = BTreeMap::new();
    for object in objects {
        if let Some(first) = seen.insert(identity(&object.value), object) {
            let name = describe(&object.value);
            let first = place(&first.file, first.line);
            let reason = format!("{name} is also in {first}");
            return Err(BuildError::invalid(&object.file, object.line, reason));
        }
    }
    Ok(())
}

/// Names an object in errors: `Deployment.apps shop/web`.
fn describe(value: &Value) -> String {
    let [group, kind, namespace, name] = identity(value);
    let kind = if group.is_empty() { kind } else { format!("{kind}.{group}") };
    let name = if namespace.is_empty() { name } else { format!("{namespace}/{name}") };
    format!("{kind} {name}")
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
