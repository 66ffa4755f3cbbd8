//! Builds one work from one template. Pure.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use kogge_agent::link::{Handling, Mode, Work};
use kogge_model::{
    ObjectKey, object,
    well_known::{CONFLICT_RESOLUTION, NAMESPACE_NAME_LABEL, RETAIN_REPLICAS},
};
use kogge_placement::reserved::{ALLOW_OVERWRITE, RESERVED};
use kogge_sync::ownership::is_custom;
use serde_json::{Value, json};

pub(crate) type Labels = BTreeMap<String, String>;

/// The differences between the copies of one template. Clusters with equal ones share a work.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Variant {
    /// The cluster's share of divided replicas. For a Job, the pods that run at a time.
    pub replicas: Option<u32>,
    /// The replicas of the template.
    pub total: Option<u32>,
    /// The cluster's share of the completions of a Job.
    pub completions: Option<u32>,
    /// The preserved state from which the copy continues.
    pub labels: Labels,
    /// An autoscaler on the cluster sets its replicas.
    pub autoscaled: bool,
    pub suspended: bool,
    pub preserved: bool,
    /// The object is a volume claim that a workload needs.
    pub holds_data: bool,
}

/// Builds a cluster's copy of a template, which is given as its author wrote it.
pub fn render(template: &Value, mode: Mode, variant: &Variant) -> Arc<Work> {
    let mut object = template.clone();
    for (key, value) in &variant.labels {
        object["metadata"]["labels"][key.as_str()] = value.as_str().into();
    }
    // A binding from Karmada counts a Pod as one replica, but a Pod has no such field.
    // `revised` finds the field of a custom resource.
    let has_field = !kogge_sync::pod::is_pod(template) && !is_custom(object::group(template));
    if let Some(replicas) = variant.replicas.filter(|_| has_field) {
        let field = if object["kind"] == "Job" { "parallelism" } else { "replicas" };
        object["spec"][field] = replicas.into();
    }
    if let Some(total) = variant.total {
        kogge_sync::retention::mark(&mut object, total);
    }
    let mut initial = Vec::new();
    if let Some(completions) = variant.completions {
        object["spec"]["completions"] = completions.into();
        // Completions are immutable, and another division may give another number.
        initial.push("completions".to_owned());
        // A cluster refuses more failed indexes than the copy has.
        if Some(u64::from(completions)) < object["spec"]["maxFailedIndexes"].as_u64() {
            object["spec"]["maxFailedIndexes"] = completions.into();
            initial.push("maxFailedIndexes".to_owned());
        }
    }
    initial.extend(initial_replicas(&object, variant.autoscaled));
    let Variant { suspended, holds_data, .. } = *variant;
    let preserved = variant.preserved || holds_data;
    work(
        &object,
        mode,
        Handling { initial, suspended, preserved, holds_data, ..Handling::default() },
    )
}

/// Returns the field `replicas` if only the creation of the object sets it.
pub(super) fn initial_replicas(object: &Value, autoscaled: bool) -> Option<String> {
    let is_autoscaled = autoscaled || object::label(object, RETAIN_REPLICAS) == Some("true");
    (is_autoscaled && object.pointer("/spec/replicas").is_some()).then(|| "replicas".to_owned())
}

/// Returns the mode of an object. `by_policy` is the mode of its policy, or of its dependent's
/// policy. An existing Namespace is no conflict, since objects in it use it anyway.
pub fn mode(template: &Value, by_policy: Mode) -> Mode {
    let mode = match object::annotation(template, CONFLICT_RESOLUTION) {
        Some("abort") => Mode::Abort,
        Some("overwrite") => Mode::Overwrite,
        _ => by_policy,
    };
    let is_namespace = template["apiVersion"] == "v1" && template["kind"] == "Namespace";
    if is_namespace && mode == Mode::Abort { Mode::Ensure } else { mode }
}

/// Builds the namespace for other works, with its labels and annotations on the hub. The cluster
/// uses an existing one and creates a missing one.
pub fn namespace(name: &str, on_hub: Option<&Value>, variant: &Variant) -> Arc<Work> {
    let mut object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    for map in ["labels", "annotations"] {
        let Some(entries) = on_hub.and_then(|it| it["metadata"][map].as_object()) else { continue };
        let mut entries = entries.clone();
        for own in [NAMESPACE_NAME_LABEL, RESERVED, ALLOW_OVERWRITE] {
            entries.remove(own);
        }
        if !entries.is_empty() {
            object["metadata"][map] = entries.into();
        }
    }
    let suspended = variant.suspended;
    let preserved = variant.preserved;
    work(&object, Mode::Ensure, Handling { suspended, preserved, ..Handling::default() })
}

/// Builds a work that keeps an object as it is. The hub no longer has its content. If an agent
/// applied the work all the same, the API server would refuse it.
pub fn held(key: &ObjectKey, api_version: &str) -> Arc<Work> {
    Arc::new(Work {
        key: key.clone(),
        api_version: api_version.to_owned(),
        manifest: Bytes::from_static(b"{}"),
        hash: String::new(),
        mode: Mode::Abort,
        handling: Handling { suspended: true, ..Handling::default() },
    })
}

pub fn work(object: &Value, mode: Mode, handling: Handling) -> Arc<Work> {
    let manifest = kogge_sync::canonical::bytes(object);
    Arc::new(Work {
        key: ObjectKey::of(object),
        api_version: object::text(object, "/apiVersion").to_owned(),
        hash: hash(&manifest, &handling),
        manifest: Bytes::from(manifest),
        mode,
        handling,
    })
}

/// A suspension changes nothing on the cluster, so it is not part of the hash.
fn hash(manifest: &[u8], handling: &Handling) -> String {
    if handling.initial.is_empty() && !handling.preserved {
        return kogge_sync::canonical::hash(manifest);
    }
    let more = format!("{:?} {}", handling.initial, handling.is_preserved());
    kogge_sync::canonical::hash(&[manifest, more.as_bytes()].concat())
}
