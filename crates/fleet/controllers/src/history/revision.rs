//! The form of a revision, as kubectl reads it. Pure.
//!
//! A Deployment's revision is a ReplicaSet without replicas. The revision of a StatefulSet or a
//! DaemonSet is a ControllerRevision, with a patch that restores the pod template.

use kogge_model::{
    ObjectKey, object,
    well_known::{CHANGE_CAUSE, DEPLOYMENT_REVISION, LAST_APPLIED},
};
use kogge_sync::canonical;
use serde_json::{Value, json};

/// The characters of the hash at the end of a revision's name.
pub(super) const HASH_LENGTH: usize = 10;

const LONGEST_NAME: usize = 253;
const REPLICA_SET: &str = "ReplicaSet";

pub(super) fn has_history(key: &ObjectKey) -> bool {
    key.group == "apps" && ["Deployment", "StatefulSet", "DaemonSet"].contains(&key.kind.as_str())
}

/// The kind of the revisions of a kind of workload.
pub(super) fn kind(workload: &str) -> &'static str {
    if workload == "Deployment" { REPLICA_SET } else { "ControllerRevision" }
}

/// The start of the names of a workload's revisions.
pub(super) fn prefix(workload: &str) -> String {
    let kept: String = workload.chars().take(LONGEST_NAME - HASH_LENGTH - 1).collect();
    format!("{}-", kept.trim_end_matches('.'))
}

/// The name of a workload's revision with this pod template.
pub(super) fn name(workload: &Value, template: &Value) -> String {
    let name = object::name(workload);
    let hash = canonical::hash(&canonical::bytes(&json!([workload["kind"], name, template])));
    prefix(name) + &hash[..HASH_LENGTH]
}

pub(super) fn workload_of(revision: &Value) -> Option<ObjectKey> {
    let owner = revision.pointer("/metadata/ownerReferences/0")?;
    let kind = owner["kind"].as_str()?;
    let name = owner["name"].as_str()?;
    Some(ObjectKey::new("apps", kind, object::namespace(revision), name)).filter(has_history)
}

/// Whether the workload owns the revision, or adopts it. It adopts the revisions that a workload of
/// the same name has left behind with `--cascade=orphan`.
pub(super) fn belongs_to(revision: &Value, workload: &Value) -> bool {
    match object::text(revision, "/metadata/ownerReferences/0/uid") {
        "" => object::name(revision) == name(workload, &template(revision)),
        owner => owner == object::uid(workload),
    }
}

pub(super) fn template(revision: &Value) -> Value {
    let mut template = revision.get("data").unwrap_or(revision)["spec"]["template"].clone();
    if let Some(fields) = template.as_object_mut() {
        fields.remove("$patch");
    }
    template
}

/// The number of a revision. 0 if it has none.
pub(super) fn number(revision: &Value) -> i64 {
    let annotated = || object::annotation(revision, DEPLOYMENT_REVISION)?.parse().ok();
    revision["revision"].as_i64().or_else(annotated).unwrap_or(0)
}

/// Builds the revision of a workload's pod template. [`as_current`] completes it.
pub(super) fn new(workload: &Value, name: &str) -> Value {
    let kind = kind(object::text(workload, "/kind"));
    let mut revision = json!({"apiVersion": "apps/v1", "kind": kind,
        "metadata": {"name": name, "namespace": object::namespace(workload)}});
    let template = &workload["spec"]["template"];
    // kubectl lists revisions with the workload's selector.
    if let Some(labels) = template.pointer("/metadata/labels") {
        revision["metadata"]["labels"] = labels.clone();
    }
    if kind == REPLICA_SET {
        revision["spec"] = json!({"selector": workload["spec"]["selector"]});
        return revision;
    }
    revision["data"] = json!({"spec": {"template": template}});
    revision["data"]["spec"]["template"]["$patch"] = "replace".into();
    // An undo does not restore the annotations of these workloads. So the cause is copied only
    // once, or that of the undone change would replace it.
    if let Some(cause) = object::annotation(workload, CHANGE_CAUSE) {
        revision["metadata"]["annotations"] = json!({CHANGE_CAUSE: cause});
    }
    revision
}

/// Returns a revision with its owner, and without replicas.
pub(super) fn as_owned(mut revision: Value, workload: &Value) -> Value {
    revision["metadata"]["ownerReferences"] = json!([{
        "apiVersion": "apps/v1", "kind": workload["kind"], "name": object::name(workload),
        "uid": object::uid(workload), "controller": true, "blockOwnerDeletion": true}]);
    if revision["kind"] == REPLICA_SET {
        revision["spec"]["replicas"] = 0.into();
    }
    revision
}

/// Returns a revision as the workload's current one, with this number.
pub(super) fn as_current(revision: Value, workload: &Value, number: i64) -> Value {
    let mut revision = as_owned(revision, workload);
    if revision["kind"] != REPLICA_SET {
        revision["revision"] = number.into();
        return revision;
    }
    // An undo replaces the Deployment's annotations with those of the revision.
    let annotations = workload["metadata"]["annotations"].as_object();
    let mut annotations = annotations.cloned().unwrap_or_default();
    annotations.remove(LAST_APPLIED);
    annotations.insert(DEPLOYMENT_REVISION.to_owned(), number.to_string().into());
    revision["metadata"]["annotations"] = annotations.into();
    revision["spec"]["template"] = workload["spec"]["template"].clone();
    revision
}
