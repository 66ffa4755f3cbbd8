//! The startup taints and the late extended resources of a new node. Pure.

use kogge_model::{json, object};
use serde_json::{Map, Value, json};

const TAINT_PREFIX: &str = "startup-taint.cluster-autoscaler.kubernetes.io/";
/// The startup taint of a group whose template has none.
const OWN_TAINT: &str = "startup-taint.cluster-autoscaler.kubernetes.io/simulator";

fn is_startup_taint(taint: &Value) -> bool {
    json::text(&taint["key"]).starts_with(TAINT_PREFIX)
}

/// Returns the taints of a new node of `group`.
pub(super) fn taints(group: &Value, is_starting: bool) -> Vec<Value> {
    let mut taints = object::items(group, "/spec/template/taints").to_vec();
    if !is_starting {
        taints.retain(|it| !is_startup_taint(it));
    } else if !taints.iter().any(is_startup_taint) {
        taints.push(json!({"key": OWN_TAINT, "effect": "NoSchedule"}));
    }
    taints
}

/// Returns the patch that removes the group's startup taints from a node, if it has some.
pub(super) fn untaint(node: &Value, group: &Value) -> Option<Value> {
    let declared = object::items(group, "/spec/template/taints");
    let is_declared = |taint: &Value| declared.iter().any(|it| it["key"] == taint["key"]);
    let goes = |it: &Value| it["key"] == OWN_TAINT || (is_startup_taint(it) && is_declared(it));
    let all = object::items(node, "/spec/taints");
    let others: Vec<&Value> = all.iter().filter(|it| !goes(it)).collect();
    (others.len() < all.len()).then(|| {
        json!({"metadata": {"resourceVersion": object::resource_version(node)},
            "spec": {"taints": (!others.is_empty()).then_some(others)}})
    })
}

/// Returns the extended resources of the group's template.
fn devices(group: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let capacity = group["spec"]["template"]["capacity"].as_object().into_iter().flatten();
    capacity.filter(|(name, amount)| name.contains('/') && **amount != "0" && **amount != 0)
}

/// Sets the extended resources in the status of a new node to 0.
pub(super) fn hide_devices(status: &mut Value, group: &Value) {
    for (name, _) in devices(group) {
        status["capacity"][name] = "0".into();
        status["allocatable"][name] = "0".into();
    }
}

/// Returns the patch of a node's status that reports its hidden extended resources, if it has some.
pub(super) fn report_devices(node: &Value, group: &Value) -> Option<Value> {
    let hidden = devices(group).filter(|(name, _)| node["status"]["capacity"][*name] == "0");
    let hidden: Map<String, Value> =
        hidden.map(|(name, amount)| (name.clone(), amount.clone())).collect();
    (!hidden.is_empty()).then(|| json!({"status": {"capacity": hidden, "allocatable": hidden}}))
}
