//! Pods that are templates. Most of a pod's spec is immutable.
//!
//! A cluster changes a new pod on admission: it adds tolerations, and webhooks rewrite probes. A
//! later apply must repeat these values, or the cluster refuses it. An annotation with a hash of
//! the template's immutable fields distinguishes such changes from a template that was replaced.

use kogge_model::{
    ObjectKey,
    object::{items, text},
    well_known::SPEC_HASH,
};
use serde_json::Value;

use crate::canonical;

/// Whether an object is a Job or a Pod. These cannot be changed, repaired or undone.
pub fn runs_once(key: &ObjectKey) -> bool {
    matches!((key.group.as_str(), key.kind.as_str()), ("batch", "Job") | ("", "Pod"))
}

/// The fields of the spec that may change, beside the images.
const MUTABLE: [&str; 3] = ["activeDeadlineSeconds", "schedulingGates", "tolerations"];

const CONTAINERS: [&str; 2] = ["initContainers", "containers"];

pub fn is_pod(object: &Value) -> bool {
    object["kind"] == "Pod" && object["apiVersion"] == "v1"
}

/// Whether the object is a pod that runs once, and has done so.
pub fn has_finished(object: &Value) -> bool {
    is_pod(object)
        && matches!(text(object, "/spec/restartPolicy"), "Never" | "OnFailure")
        && matches!(text(object, "/status/phase"), "Succeeded" | "Failed")
}

/// Whether a list has this toleration, with any `tolerationSeconds`.
pub fn has_toleration(all: &[Value], toleration: &Value) -> bool {
    let fields = ["key", "operator", "value", "effect"];
    all.iter().any(|it| fields.iter().all(|field| it[field] == toleration[field]))
}

/// Whether kogge created `live` from a template with other immutable fields than `prepared`.
pub fn is_replaced(prepared: &Value, live: &Value) -> bool {
    recorded_hash(live).is_some_and(|it| Some(it) != recorded_hash(prepared))
}

/// Prepares a pod for an apply. If `live` was created from the same template, the pod gets its
/// immutable values and keeps its tolerations.
pub fn prepare(pod: &mut Value, live: Option<&Value>) {
    pod["metadata"]["annotations"][SPEC_HASH] = hash(pod["spec"].clone()).into();
    let Some(live) = live.filter(|it| recorded_hash(it) == recorded_hash(pod)) else { return };
    let spec = &mut pod["spec"];
    let live = &live["spec"];
    copy_values(spec, live, &[&MUTABLE[..], &CONTAINERS].concat());
    for field in CONTAINERS {
        let running = items(&live[field], "");
        for container in items_mut(spec, field).into_iter().flatten() {
            if let Some(live) = running.iter().find(|it| it["name"] == container["name"]) {
                // A live `env` may have duplicates, which server-side apply refuses.
                copy_values(container, live, &["image", "env"]);
            }
        }
    }
    // An apply replaces this list as a whole.
    if let Some(tolerations) = items_mut(spec, "tolerations") {
        let mut added = items(live, "/tolerations").to_vec();
        added.retain(|it| !has_toleration(tolerations, it));
        tolerations.extend(added);
    }
    // A gate that a controller has removed cannot be added again.
    if let Some(gates) = items_mut(spec, "schedulingGates") {
        gates.retain(|it| items(live, "/schedulingGates").contains(it));
    }
}

fn recorded_hash(pod: &Value) -> Option<&str> {
    pod["metadata"]["annotations"][SPEC_HASH].as_str()
}

fn hash(mut spec: Value) -> String {
    if let Some(fields) = spec.as_object_mut() {
        fields.retain(|name, _| !MUTABLE.contains(&name.as_str()));
    }
    for field in CONTAINERS {
        for container in items_mut(&mut spec, field).into_iter().flatten() {
            if let Some(fields) = container.as_object_mut() {
                // The pull policy is a default that follows from the image.
                fields.retain(|name, _| name != "image" && name != "imagePullPolicy");
            }
        }
    }
    canonical::hash(&canonical::bytes(&spec))
}

/// Gives the fields of `object` their live values, except for the `kept` ones.
fn copy_values(object: &mut Value, live: &Value, kept: &[&str]) {
    for (name, value) in object.as_object_mut().into_iter().flatten() {
        if let Some(live) = live.get(name).filter(|_| !kept.contains(&name.as_str())) {
            value.clone_from(live);
        }
    }
}

fn items_mut<'a>(spec: &'a mut Value, field: &str) -> Option<&'a mut Vec<Value>> {
    spec.get_mut(field)?.as_array_mut()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn prepared(image: &str, argument: &str, live: Option<&Value>) -> Value {
        let mut pod = json!({"spec": {"tolerations": [{"key": "own"}], "nodeSelector": {"a": "b"},
            "schedulingGates": [{"name": "quota"}],
            "containers": [{"name": "web", "image": image, "args": [argument]}]}});
        prepare(&mut pod, live);
        pod
    }

    #[test]
    fn later_applies_repeat_the_values_that_the_cluster_set() {
        let mut live = prepared("web:1", "x", None);
        live["spec"] = json!({"tolerations": [{"key": "own"}, {"key": "added"}],
            "nodeSelector": {"a": "b", "c": "d"}, "nodeName": "node-1",
            "containers": [{"name": "proxy"}, {"name": "web", "image": "web:1", "args": ["x", "y"]}]});
        let pod = prepared("web:2", "x", Some(&live));
        let want = json!({"tolerations": [{"key": "own"}, {"key": "added"}],
            "nodeSelector": {"a": "b", "c": "d"}, "schedulingGates": [],
            "containers": [{"name": "web", "image": "web:2", "args": ["x", "y"]}]});
        assert_eq!(pod["spec"], want);
        assert!(!is_replaced(&pod, &live));
    }

    #[test]
    fn other_immutable_fields_replace_only_a_pod_that_kogge_created() {
        let live = prepared("web:1", "x", None);
        let pod = prepared("web:1", "z", Some(&live));
        assert_eq!(pod["spec"]["containers"][0]["args"], json!(["z"]));
        assert!(is_replaced(&pod, &live));
        assert!(!is_replaced(&pod, &json!({"spec": live["spec"]})));
    }
}
