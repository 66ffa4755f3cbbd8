//! Bindings that carry the decision of another control plane into the hub. Pure.
//!
//! An administrator creates such a binding just before its template. Placement treats it as its own
//! last decision, so the template keeps its policy and its division of replicas. The first decision
//! replaces the annotation, and the binding is read-only from then on. A restore creates such
//! bindings too, but without clusters: nothing runs before the present policy has decided.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use kogge_api::{
    kind::BINDING,
    work::{ResourceBinding, TargetCluster},
};
use kogge_engine::bindings;
use kogge_model::{
    object::{annotation, name},
    well_known::{EARLIER_CLUSTERS, HANDED_OVER},
};
use serde_json::{Value, json};

use super::binding::{previous, shares};

/// The time that a binding waits for its template: twice the time limit of a request.
const PATIENCE: SignedDuration = SignedDuration::from_mins(2);

/// Returns the binding to create before a copy of its template. `None` if it names no template.
pub fn handed_over(binding: &Value) -> Option<Value> {
    let [first, hashed] = bindings::keys_for(&bindings::template_of(binding)?);
    let key = if name(binding) == hashed.name { hashed } else { first };
    let mut new = json!({"apiVersion": BINDING.api_version(), "kind": key.kind, "spec": binding["spec"],
        "metadata": {"name": key.name, "namespace": key.namespace,
            "annotations": binding["metadata"]["annotations"]}});
    if let Some(labels) = binding["metadata"].get("labels") {
        new["metadata"]["labels"] = labels.clone();
    }
    new["metadata"]["annotations"][HANDED_OVER] = "true".into();
    let template = new["spec"]["resource"].as_object_mut()?;
    template.retain(|name, _| name != "uid" && name != "resourceVersion");
    Some(new)
}

pub fn is_handed_over(binding: &Value) -> bool {
    annotation(binding, HANDED_OVER).is_some()
}

/// The clusters that a restored template had at the time of its backup, with their replicas.
pub(super) fn earlier_clusters(binding: Option<&ResourceBinding>) -> Option<BTreeMap<String, u32>> {
    let recorded = binding?.metadata.annotations.get(EARLIER_CLUSTERS)?;
    let clusters: Option<Vec<TargetCluster>> = serde_json::from_str(recorded).ok()?;
    previous(binding).is_empty().then(|| shares(&clusters.unwrap_or_default()))
}

/// Whether a binding stays although its template does not exist.
pub(super) fn awaits_template(binding: &ResourceBinding, now: Timestamp) -> bool {
    let is_young = |created: Timestamp| now.duration_since(created) < PATIENCE;
    binding.metadata.annotations.contains_key(HANDED_OVER)
        && binding.metadata.creation_timestamp.is_some_and(is_young)
}
