//! Expands an ApplicationSet to its Applications.
//!
//! The result is complete or an error, so a failed generator or template removes nothing.
//!
//! Reading order: `spec` has the fields. `generators` computes parameters with `git` and `clusters`, and
//! `template` inserts them. `stages` converts a RollingSync. `convert` makes the Kustomization that has the
//! expansion as its build, and `status` reports its result.

pub mod clusters;
pub mod convert;
mod generators;
pub mod git;
mod spec;
mod stages;
pub mod status;
pub mod template;
#[cfg(test)]
mod tests;
pub mod values;

use std::collections::BTreeSet;

use kogge_api::argo::{APPLICATION, Destination};
use kogge_model::{
    json::{is_set, items},
    object,
    yaml::{self, Reading},
};
use serde_json::{Value, json};

pub use self::spec::{GENERATORS, selectors, sources, uses_clusters};
use self::{
    clusters::Cluster,
    generators::Generators,
    git::Checkout,
    spec::{SetSpec, SyncMode},
    template::Style,
    values::merge,
};
use crate::convert::FINALIZER;

const MOST_APPLICATIONS: usize = 5_000;
/// The bytes of all Applications of a set, as JSON.
const LARGEST: usize = 64 << 20;

/// Flux's mark for an object that is created, and never changed.
const SSA: &str = "kustomize.toolkit.fluxcd.io/ssa";
const IF_NOT_PRESENT: &str = "IfNotPresent";

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Argo CD could expand the set, and kogge cannot.
    #[error("{0}")]
    Unsupported(String),
    #[error("{0}")]
    Invalid(String),
}

impl Error {
    fn at(field: &str, why: impl std::fmt::Display) -> Self {
        Self::Invalid(format!("{field}: {why}"))
    }
}

/// An ApplicationSet with all that its generators read.
pub struct Set<'a> {
    pub name: &'a str,
    pub namespace: &'a str,
    pub spec: &'a Value,
    pub clusters: &'a [Cluster],
    /// One for each of the set's [`sources`].
    pub checkouts: &'a [Checkout<'a>],
    /// Returns the name that the fleet has for a destination.
    pub find: &'a dyn Fn(&Destination) -> Option<String>,
}

/// Refuses a result with a name that no object may have, as a missing key of a template gives.
pub fn check_names(objects: Vec<Value>) -> Result<Vec<Value>, Error> {
    for name in objects.iter().map(object::name) {
        kogge_model::names::dns_subdomain(name)
            .map_err(|why| Error::at("spec.template.metadata.name", format!("{name:?} {why}")))?;
    }
    Ok(objects)
}

/// Returns the Applications, and the StagedRollout of a RollingSync.
pub fn expand(set: &Set<'_>) -> Result<Vec<Value>, Error> {
    let spec = SetSpec::read(set.spec)?;
    let style = spec.style()?;
    let generators = Generators::new(set, style);
    let mut applications = Vec::new();
    let mut names = BTreeSet::new();
    let mut size = 0;
    for (index, generator) in spec.generators.iter().enumerate() {
        let field = format!("spec.generators[{index}]");
        let template = with_own_template(generator, &spec.template);
        for (entry, params) in generators.params(generator, &field)?.iter().enumerate() {
            let entry = format!("entry {} of {field}{}", entry + 1, origin(params));
            let mut application = application(&spec, &template, style, params)
                .map_err(|why| Error::at(&entry, why))?;
            application["metadata"]["namespace"] = set.namespace.into();
            let name = object::name(&application);
            if !names.insert(name.to_owned()) {
                return Err(Error::at(
                    &entry,
                    format!("an earlier entry has the name {name:?} too"),
                ));
            }
            size += application.to_string().len();
            if names.len() > MOST_APPLICATIONS || size > LARGEST {
                let limit = format!("{MOST_APPLICATIONS} Applications or {} MiB", LARGEST >> 20);
                return Err(Error::at(&field, format!("the set has more than {limit}")));
            }
            applications.push(application);
        }
    }
    let rollout = stages::rollout(set, &spec.strategy, &mut applications)?;
    Ok(rollout.into_iter().chain(applications).collect())
}

/// Whether the set of a generated Application never updates it. Its Kustomization has the same mark.
pub fn is_created_only(generated: &Value) -> bool {
    object::annotation(generated, SSA) == Some(IF_NOT_PRESENT)
}

/// The path or the name by which a user finds an entry.
fn origin(params: &Value) -> String {
    let known = [&params["path"]["path"], &params["path"], &params["name"]];
    let found = known.into_iter().find_map(Value::as_str);
    found.map(|it| format!(" ({it:.100})")).unwrap_or_default()
}

/// The fields that a generator's own template sets win.
pub fn with_own_template(generator: &Value, shared: &Value) -> Value {
    let mut template = shared.clone();
    for kind in GENERATORS {
        merge(&mut template, without_empty(&generator[kind]["template"]));
    }
    template
}

fn without_empty(map: &Value) -> Value {
    let set = kogge_model::json::entries(map).filter(|(_, field)| is_set(field));
    let shortened =
        |field: &Value| if field.is_object() { without_empty(field) } else { field.clone() };
    set.map(|(name, field)| (name.clone(), shortened(field)))
        .collect::<serde_json::Map<_, _>>()
        .into()
}

fn application(
    spec: &SetSpec,
    template: &Value,
    style: Style,
    params: &Value,
) -> Result<Value, String> {
    let mut rendered =
        style.render_all(template, params).map_err(|why| format!("spec.template: {why}"))?;
    if !rendered["metadata"].is_object() || !rendered["spec"].is_object() {
        return Err("spec.template needs the maps metadata and spec".to_owned());
    }
    let mut application = json!({"apiVersion": APPLICATION.api_version(), "kind": APPLICATION.name,
        "metadata": rendered["metadata"].take(), "spec": rendered["spec"].take()});
    let has_finalizer = !items(&application["metadata"]["finalizers"]).is_empty();
    if !has_finalizer && !spec.sync_policy.preserve_resources_on_deletion {
        application["metadata"]["finalizers"] = json!([FINALIZER]);
    }
    if let Some(patch) = &spec.template_patch {
        let patched = style.render(patch, params).and_then(|it| patch_with(&mut application, &it));
        patched.map_err(|why| format!("spec.templatePatch: {why}"))?;
    }
    let metadata = &application["metadata"];
    if let Some(field) = ["labels", "annotations"]
        .iter()
        .find(|it| is_set(&metadata[it]) && !metadata[it].is_object())
    {
        return Err(format!("metadata.{field} is not a map"));
    }
    if object::name(&application).is_empty() {
        return Err("metadata.name is empty".to_owned());
    }
    for field in ["labels", "annotations"] {
        if !application["metadata"][field].is_object() {
            application["metadata"][field] = json!({});
        }
    }
    if matches!(spec.sync_policy.applications_sync, SyncMode::CreateOnly | SyncMode::CreateDelete) {
        application["metadata"]["annotations"][SSA] = IF_NOT_PRESENT.into();
    }
    Ok(application)
}

/// As in Argo CD, a patch adds finalizers, replaces other lists, and cannot change the project.
fn patch_with(application: &mut Value, text: &str) -> Result<(), String> {
    let documents = yaml::documents(text, Reading::Kubectl);
    // The message of the parser may quote a value.
    let documents =
        documents.map_err(|it| format!("line {} of the result is not valid YAML", it.line))?;
    let Some(patch) = documents.into_iter().map(|it| it.value).find(|it| !it.is_null()) else {
        return Ok(());
    };
    let is_map = |field: &str| patch.get(field).is_none_or(Value::is_object);
    if !patch.is_object() || !is_map("metadata") || !is_map("spec") {
        return Err("the result, its metadata and its spec must be maps".to_owned());
    }
    if patch.to_string().contains("\"$patch\"") {
        return Err("the directive $patch is not supported".to_owned());
    }
    let project = application["spec"]["project"].clone();
    let earlier = items(&application["metadata"]["finalizers"]).to_vec();
    for field in ["metadata", "spec"] {
        patch.get(field).inspect(|part| json_patch::merge(&mut application[field], part));
    }
    application["spec"]["project"] = project;
    if let Some(Value::Array(finalizers)) = application.pointer_mut("/metadata/finalizers") {
        finalizers.retain(|it| !earlier.contains(it));
        finalizers.extend(earlier);
    }
    Ok(())
}
