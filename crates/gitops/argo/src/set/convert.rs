//! Turns an ApplicationSet into the Kustomization that writes its Applications, and back.
//!
//! That Kustomization runs on the hub. So its Applications are renamed, removed and planned as those of
//! any other writer.

use kogge_api::{
    ObjectMeta,
    argo::{APPLICATION_SET, SetDefinition, Source},
    flux::SourceRef,
    kind::KUSTOMIZATION,
};
use kogge_model::{json::text, object};
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::{
    convert::{Copied, drop_nulls, drop_writer},
    sources,
};

/// A set often has the name of an Application.
const PREFIX: &str = "appset-";

pub fn kustomization_name(set: &str) -> String {
    format!("{PREFIX}{set}")
}

pub fn set_name(kustomization: &str) -> Option<&str> {
    kustomization.strip_prefix(PREFIX)
}

/// The project whose credentials the Git generators have. As in Argo CD, a template counts as none.
pub fn project(spec: &Value) -> &str {
    Some(text(&spec["template"]["spec"]["project"]))
        .filter(|it| !it.contains("{{"))
        .unwrap_or_default()
}

/// One reference for each of the set's sources. An Application with the same URL, revision and project
/// has the same source, and so the same commit.
pub fn references(spec: &Value) -> Vec<SourceRef> {
    let reference = |it: &Source| sources::reference(it, project(spec));
    super::sources(spec).iter().filter_map(reference).collect()
}

/// `stored_on` is the cluster of the instance whose result has the set, if any.
pub fn to_kustomization(set: &Value, stored_on: &str) -> Result<Value, String> {
    let mut metadata = set["metadata"].clone();
    drop_nulls(&mut metadata);
    let metadata = ObjectMeta::deserialize(&metadata).map_err(|it| format!("metadata: {it}"))?;
    let spec = &set["spec"];
    if !spec.is_object() {
        return Err("spec is missing".to_owned());
    }
    let Copied { labels, annotations, active } = Copied::of(&metadata);
    // A mode that the expansion refuses prunes nothing.
    let mode = text(&spec["syncPolicy"]["applicationsSync"]);
    let mut own = sources::fields(references(spec));
    own["prune"] = ["", "sync", "create-delete"].contains(&mode).into();
    own["deletionPolicy"] = "Delete".into();
    own["applicationSet"] =
        json!(SetDefinition { annotations, stored_on: stored_on.to_owned(), spec: spec.clone() });
    let metadata = json!({"name": kustomization_name(&metadata.name), "namespace": metadata.namespace,
        "labels": labels, "annotations": active});
    Ok(json!({"apiVersion": KUSTOMIZATION.api_version(), "kind": KUSTOMIZATION.name,
        "metadata": metadata, "spec": own}))
}

/// Returns the ApplicationSet that shows a Kustomization from Git.
pub fn to_set(kustomization: &Value) -> Option<Value> {
    let SetDefinition { annotations, spec, .. } = SetDefinition::of(kustomization)?;
    let labels = kustomization["metadata"]["labels"].as_object().cloned().unwrap_or_default();
    let metadata = json!({"name": set_name(object::name(kustomization))?,
        "namespace": object::namespace(kustomization), "labels": labels, "annotations": annotations});
    let mut set = json!({"apiVersion": APPLICATION_SET.api_version(), "kind": APPLICATION_SET.name,
        "metadata": metadata, "spec": spec});
    drop_writer(&mut set);
    Some(set)
}
