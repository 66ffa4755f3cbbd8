//! The ReplicaSets of a Deployment: their templates, revisions and annotations.

use kogge_model::{
    object,
    well_known::{DEPLOYMENT_REVISION, LAST_APPLIED},
};
use serde_json::{Map, Value, json};

use super::rollout::bounds;
use crate::controllers::{
    Effect,
    kind::{Key, Kind},
    pods::{controller_ref, hash, replicas},
};

pub(super) const HASH: &str = "pod-template-hash";
const HISTORY: &str = "deployment.kubernetes.io/revision-history";
const DESIRED: &str = "deployment.kubernetes.io/desired-replicas";
const MAX_REPLICAS: &str = "deployment.kubernetes.io/max-replicas";

/// Whether the set has the Deployment's current template. Ignores the label with the hash.
pub(super) fn has_template(set: &Value, deployment: &Value) -> bool {
    let mut template = set["spec"]["template"].clone();
    if let Some(labels) = template["metadata"]["labels"].as_object_mut() {
        labels.remove(HASH);
    }
    template == deployment["spec"]["template"]
}

pub(super) fn revision(holder: &Value) -> u64 {
    object::annotation(holder, DEPLOYMENT_REVISION).and_then(|it| it.parse().ok()).unwrap_or(0)
}

/// Returns the revision of the new set, which is higher than that of every old set.
pub(super) fn next_revision(new: Option<&Value>, old: &[&Value]) -> u64 {
    let next = old.iter().map(|it| revision(it)).max().unwrap_or(0) + 1;
    new.map_or(next, |it| revision(it).max(next))
}

pub(super) fn new_set(deployment: &Value, count: i64, revision: u64) -> Value {
    let template = &deployment["spec"]["template"];
    let hash = hash(template);
    let mut template = template.clone();
    template["metadata"]["labels"][HASH] = hash.clone().into();
    let mut selector = deployment["spec"]["selector"].clone();
    selector["matchLabels"][HASH] = hash.clone().into();
    json!({
        "apiVersion": "apps/v1", "kind": "ReplicaSet",
        "metadata": {
            "name": format!("{}-{hash}", object::name(deployment)),
            "namespace": object::namespace(deployment),
            "labels": template["metadata"]["labels"],
            "annotations": annotations(deployment, None, revision),
            "ownerReferences": [controller_ref(deployment)],
        },
        "spec": {"replicas": count, "minReadySeconds": deployment["spec"]["minReadySeconds"],
            "selector": selector, "template": template},
    })
}

/// Returns the annotations of the new set: those of the Deployment, its revision, its earlier
/// revisions, and the replicas of the Deployment.
fn annotations(deployment: &Value, set: Option<&Value>, new_revision: u64) -> Map<String, Value> {
    let of = |it: &Value| it["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
    let mut annotations = set.map(of).unwrap_or_default();
    let copied = of(deployment).into_iter().filter(|(key, _)| key != LAST_APPLIED);
    annotations.extend(copied.filter(|(key, _)| !key.starts_with("deployment.kubernetes.io/")));
    if let Some(before) = set.map(revision).filter(|it| *it > 0 && *it != new_revision) {
        let mut history: Vec<String> = annotations
            .get(HISTORY)
            .and_then(Value::as_str)
            .map(|it| it.split(',').map(str::to_owned).collect())
            .unwrap_or_default();
        history.push(before.to_string());
        annotations.insert(HISTORY.to_owned(), history.join(",").into());
    }
    annotations.insert(DEPLOYMENT_REVISION.to_owned(), new_revision.to_string().into());
    annotations.extend(sizes(deployment));
    annotations
}

fn sizes(deployment: &Value) -> [(String, Value); 2] {
    let desired = replicas(deployment);
    let max = desired + bounds(deployment, desired).0;
    [
        (DESIRED.to_owned(), desired.to_string().into()),
        (MAX_REPLICAS.to_owned(), max.to_string().into()),
    ]
}

/// Patches the replicas and annotations of a set if they differ. Only the new set has a `revision`.
pub(super) fn update(
    deployment: &Value,
    set: &Value,
    count: i64,
    revision: Option<u64>,
) -> Option<Effect> {
    let known = set["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
    let desired = match revision {
        Some(revision) => annotations(deployment, Some(set), revision),
        None => known.clone().into_iter().chain(sizes(deployment)).collect(),
    };
    let mut patch = json!({});
    if desired != known {
        patch["metadata"] = json!({"annotations": desired});
    }
    if replicas(set) != count {
        patch["spec"]["replicas"] = count.into();
    }
    let min_ready = &deployment["spec"]["minReadySeconds"];
    if revision.is_some() && min_ready.as_i64() != set["spec"]["minReadySeconds"].as_i64() {
        patch["spec"]["minReadySeconds"] = min_ready.clone();
    }
    let changed = patch.as_object().is_some_and(|it| !it.is_empty());
    let key = Key::of(Kind::ReplicaSet, set);
    changed.then_some(Effect::Patch { key, subresource: None, patch })
}

/// Writes the current revision to the Deployment's annotation.
pub(super) fn record_revision(deployment: &Value, revision: u64) -> Option<Effect> {
    let revision = revision.to_string();
    let same = object::annotation(deployment, DEPLOYMENT_REVISION) == Some(revision.as_str());
    (!same).then(|| Effect::Patch {
        key: Key::of(Kind::Deployment, deployment),
        subresource: None,
        patch: json!({"metadata": {"annotations": {DEPLOYMENT_REVISION: revision}}}),
    })
}

/// Deletes the oldest empty sets beyond `revisionHistoryLimit`.
pub(super) fn trim(deployment: &Value, old: &[&Value]) -> Vec<Effect> {
    let limit = deployment["spec"]["revisionHistoryLimit"].as_u64().unwrap_or(10);
    let is_empty = |replica_set: &&&Value| {
        replicas(replica_set) == 0
            && replica_set["status"]["replicas"].as_i64().unwrap_or(0) == 0
            && replica_set["status"]["observedGeneration"] == replica_set["metadata"]["generation"]
    };
    let mut empty: Vec<&&Value> = old.iter().filter(is_empty).collect();
    empty.sort_by_key(|it| revision(it));
    let surplus = empty.len().saturating_sub(usize::try_from(limit).unwrap_or(usize::MAX));
    let oldest = empty.into_iter().take(surplus);
    oldest.map(|it| Effect::Delete(Key::of(Kind::ReplicaSet, it))).collect()
}
