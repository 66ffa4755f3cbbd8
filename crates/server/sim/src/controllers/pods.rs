//! Functions that the controllers of several kinds share, mostly about pods.

use std::{cmp::Reverse, collections::BTreeMap};

use jiff::{SignedDuration, Timestamp};
use kogge_model::object::{self, condition, is_ready};
use serde_json::{Value, json};

use super::{
    Effect,
    kind::{Key, Kind},
};

const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";

/// Whether the pod has been ready for its owner's `minReadySeconds`.
pub(super) fn is_available(pod: &Value, owner: &Value, now: Timestamp) -> bool {
    is_ready(pod) && until_available(pod, owner, now).is_none()
}

/// Returns the time until a ready pod is available. `None` if it is available or not ready.
pub(super) fn until_available(
    pod: &Value,
    owner: &Value,
    now: Timestamp,
) -> Option<SignedDuration> {
    let min_ready = SignedDuration::from_secs(object::count(owner, "/spec/minReadySeconds"));
    let ready = condition(pod, "Ready").filter(|it| it["status"] == "True")?;
    let since: Timestamp = ready["lastTransitionTime"].as_str()?.parse().ok()?;
    let remaining = min_ready - now.duration_since(since);
    (min_ready.is_positive() && remaining.is_positive()).then_some(remaining)
}

/// Returns the time until the next of these ready pods is available.
pub(super) fn next_available<'a>(
    pods: impl IntoIterator<Item = &'a Value>,
    owner: &Value,
    now: Timestamp,
) -> Option<SignedDuration> {
    pods.into_iter().filter_map(|it| until_available(it, owner, now)).min()
}

/// Whether the pod is neither finished nor being deleted.
pub(super) fn is_active(pod: &Value) -> bool {
    !object::is_deleting(pod) && !is_finished(pod)
}

pub(super) fn is_finished(pod: &Value) -> bool {
    matches!(phase(pod), "Succeeded" | "Failed")
}

pub(super) fn phase(pod: &Value) -> &str {
    pod["status"]["phase"].as_str().unwrap_or_default()
}

/// Returns the desired replicas, by default 1.
pub(super) fn replicas(workload: &Value) -> i64 {
    workload.pointer("/spec/replicas").and_then(Value::as_i64).unwrap_or(1)
}

/// Returns a pod from the template, controlled by `owner`. Without a name it gets a generated one.
pub(super) fn from_template(owner: &Value, template: &Value, name: Option<&str>) -> Value {
    let mut pod = json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": template["metadata"], "spec": template["spec"]});
    if !pod["metadata"].is_object() {
        pod["metadata"] = json!({});
    }
    // Kubernetes ignores a name in the template.
    pod["metadata"].as_object_mut().map(|it| it.remove("name"));
    pod["metadata"]["namespace"] = object::namespace(owner).into();
    match name {
        Some(name) => pod["metadata"]["name"] = name.into(),
        None => pod["metadata"]["generateName"] = format!("{}-", object::name(owner)).into(),
    }
    pod["metadata"]["ownerReferences"] = json!([controller_ref(owner)]);
    pod
}

/// Returns the owner reference of an object that `owner` controls.
pub(super) fn controller_ref(owner: &Value) -> Value {
    json!({
        "apiVersion": owner["apiVersion"], "kind": owner["kind"],
        "name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"],
        "controller": true, "blockOwnerDeletion": true,
    })
}

/// Returns a patch of the object's status if a field differs. `Null` removes a field.
pub(super) fn status_patch(key: &Key, current: &Value, status: &Value) -> Option<Effect> {
    let fields = status.as_object()?;
    let same = fields.iter().all(|(key, value)| {
        current["status"].get(key).unwrap_or(&Value::Null) == value
            // The API server does not store zeros.
            || (*value == 0 && current["status"].get(key).is_none())
    });
    (!same).then(|| Effect::Patch {
        key: key.clone(),
        subresource: Some("status"),
        patch: json!({"status": status}),
    })
}

/// A condition without its times.
#[derive(Clone, Copy)]
pub(super) struct ConditionFields<'a> {
    pub kind: &'a str,
    pub value: &'a str,
    pub reason: &'a str,
    pub message: &'a str,
}

/// Returns a condition. It keeps the transition time of the object's condition of this type if
/// the status is the same.
pub(super) fn new_condition(holder: &Value, fields: ConditionFields<'_>, now: Timestamp) -> Value {
    let ConditionFields { kind, value, reason, message } = fields;
    let before = condition(holder, kind).filter(|it| it["status"] == value);
    let since = before.map(|it| it["lastTransitionTime"].clone());
    let since = since.unwrap_or_else(|| crate::time::seconds(now).into());
    json!({"type": kind, "status": value, "reason": reason, "message": message,
        "lastTransitionTime": since})
}

/// Deletes `count` pods in the order of Kubernetes: first pods without a node, then pods that do
/// not run, are not ready, have a low deletion cost, share their node with many others, are young.
pub(super) fn to_delete(mut pods: Vec<&Value>, count: usize) -> Vec<Effect> {
    let node = |it: &Value| object::text(it, "/spec/nodeName").to_owned();
    let mut pods_by_node: BTreeMap<String, usize> = BTreeMap::new();
    for pod in &pods {
        *pods_by_node.entry(node(pod)).or_default() += 1;
    }
    pods.sort_by_cached_key(|pod| {
        let cost = object::annotation(pod, DELETION_COST).and_then(|cost| cost.parse::<i64>().ok());
        let neighbours = pods_by_node.get(&node(pod)).copied().unwrap_or(0);
        let created = object::text(pod, "/metadata/creationTimestamp").to_owned();
        (
            !node(pod).is_empty(),
            phase(pod) == "Running",
            is_ready(pod),
            cost.unwrap_or(0),
            Reverse(neighbours),
            Reverse(created),
        )
    });
    pods.into_iter().take(count).map(|it| Effect::Delete(Key::of(Kind::Pod, it))).collect()
}

pub(super) fn count<'a>(items: impl IntoIterator<Item = &'a Value>) -> i64 {
    i64::try_from(items.into_iter().count()).unwrap_or(i64::MAX)
}

/// Returns a short hash of the value.
pub(super) fn hash(value: &Value) -> String {
    // FNV-1a over the text is the same on every machine and in every build.
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    for byte in value.to_string().bytes() {
        hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    }
    format!("{:010x}", hash >> 24)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_useful_pod_is_deleted_first() {
        let pod = |name: &str, node: &str, ready: &str, cost: &str, created: &str| {
            json!({"metadata": {"name": name, "namespace": "shop", "creationTimestamp": created,
                    "annotations": {DELETION_COST: cost}},
                "spec": {"nodeName": node}, "status": {"phase": "Running",
                "conditions": [{"type": "Ready", "status": ready}]}})
        };
        let pods = [
            pod("old", "a", "True", "0", "2026-01-01T00:00:00Z"),
            pod("young", "a", "True", "0", "2026-01-02T00:00:00Z"),
            pod("alone", "b", "True", "0", "2026-01-03T00:00:00Z"),
            pod("dear", "a", "True", "5", "2026-01-04T00:00:00Z"),
            pod("unready", "a", "False", "9", "2026-01-01T00:00:00Z"),
            pod("unbound", "", "False", "9", "2026-01-01T00:00:00Z"),
        ];
        let effects = to_delete(pods.iter().collect(), 6);
        let names = effects.iter().map(|it| match it {
            Effect::Delete(key) => key.name.as_str(),
            _ => "?",
        });
        let names: Vec<&str> = names.collect();
        assert_eq!(names, ["unbound", "unready", "young", "old", "alone", "dear"]);
    }

    #[test]
    fn a_pod_is_available_after_min_ready_seconds() {
        let ready: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
        let pod = json!({"status": {"conditions": [{"type": "Ready", "status": "True",
            "lastTransitionTime": "2026-01-01T00:00:00Z"}]}});
        let owner = json!({"spec": {"minReadySeconds": 10}});
        let at = |seconds: i64| ready + SignedDuration::from_secs(seconds);
        assert_eq!(until_available(&pod, &owner, at(4)), Some(SignedDuration::from_secs(6)));
        assert!(!is_available(&pod, &owner, at(9)));
        assert!(is_available(&pod, &owner, at(10)));
        assert!(is_available(&pod, &json!({}), ready));
    }
}
