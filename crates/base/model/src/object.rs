//! Reads objects of any kind: their metadata, their conditions and their pod template.
//!
//! A *path* is a JSON pointer such as `/spec/replicas`, or the name of one field. A value of the
//! wrong type counts as missing. kogge's own kinds are read through their types in `kogge_api`.

use std::collections::BTreeMap;

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use serde_json::Value;

use crate::json;

/// Returns the value at a path, or null. Unlike [`Value::pointer`], it allocates only for escapes.
pub fn at<'a>(object: &'a Value, path: &str) -> &'a Value {
    let Some(steps) = path.strip_prefix('/') else {
        return if path.is_empty() { object } else { &object[path] };
    };
    if steps.contains('~') {
        return object.pointer(path).unwrap_or(&Value::Null);
    }
    steps.split('/').fold(object, |value, step| match value {
        Value::Array(_) => step.parse().map_or(&Value::Null, |index: usize| &value[index]),
        _ => &value[step],
    })
}

/// The text at a path, empty if there is none.
pub fn text<'a>(object: &'a Value, path: &str) -> &'a str {
    json::text(at(object, path))
}

/// The whole number at a path.
pub fn number(object: &Value, path: &str) -> Option<i64> {
    at(object, path).as_i64()
}

/// The whole number at a path, 0 if there is none. Kubernetes omits counts that are 0.
pub fn count(object: &Value, path: &str) -> i64 {
    json::count(at(object, path))
}

/// The list at a path, empty if there is none.
pub fn items<'a>(object: &'a Value, path: &str) -> &'a [Value] {
    json::items(at(object, path))
}

/// The group of an object, empty for the core group.
pub fn group(object: &Value) -> &str {
    group_of(text(object, "apiVersion"))
}

/// The group in an `apiVersion`, empty for the core group.
pub fn group_of(api_version: &str) -> &str {
    api_version.split_once('/').map_or("", |(group, _)| group)
}

/// The `apiVersion` of a group's version. The core group is empty.
pub fn api_version(group: &str, version: &str) -> String {
    if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") }
}

pub fn name(object: &Value) -> &str {
    json::text(&object["metadata"]["name"])
}

pub fn namespace(object: &Value) -> &str {
    json::text(&object["metadata"]["namespace"])
}

pub fn uid(object: &Value) -> &str {
    json::text(&object["metadata"]["uid"])
}

pub fn resource_version(object: &Value) -> &str {
    json::text(&object["metadata"]["resourceVersion"])
}

pub fn label<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    object["metadata"]["labels"][key].as_str()
}

pub fn annotation<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    object["metadata"]["annotations"][key].as_str()
}

pub fn is_deleting(object: &Value) -> bool {
    object["metadata"].get("deletionTimestamp").is_some()
}

/// The condition of this type in the object's status.
pub fn condition<'a>(object: &'a Value, kind: &str) -> Option<&'a Value> {
    condition_in(&object["status"], kind)
}

/// The condition of this type in a status.
pub fn condition_in<'a>(status: &'a Value, kind: &str) -> Option<&'a Value> {
    items(status, "conditions").iter().find(|condition| condition["type"] == kind)
}

/// Whether the object's condition of this type is `True`.
pub fn is_true(object: &Value, kind: &str) -> bool {
    condition(object, kind).is_some_and(|condition| condition["status"] == "True")
}

pub fn is_ready(object: &Value) -> bool {
    is_true(object, "Ready")
}

/// Returns the kind and the name of a pod's controller, or of the Deployment of that. `hash` is the
/// pod's label `pod-template-hash`.
pub fn workload_of<'a>(kind: &'a str, name: &'a str, hash: Option<&str>) -> (&'a str, &'a str) {
    let hash = hash.filter(|_| kind == "ReplicaSet");
    let deployment = hash.and_then(|it| name.strip_suffix(it)?.strip_suffix('-'));
    deployment.map_or((kind, name), |it| ("Deployment", it))
}

/// The group of a kind of Kubernetes that is a pod or controls pods.
pub fn workload_group(kind: &str) -> Option<&'static str> {
    match kind {
        "Pod" => Some(""),
        "Job" => Some("batch"),
        "DaemonSet" | "Deployment" | "ReplicaSet" | "StatefulSet" => Some("apps"),
        _ => None,
    }
}

/// The fields that lead to the pod template in a workload of Kubernetes. A Pod is its own template.
pub fn pod_template_path(group: &str, kind: &str) -> Option<&'static [&'static str]> {
    match (group, kind) {
        ("", "Pod") => Some(&[]),
        ("batch", "CronJob") => Some(&["spec", "jobTemplate", "spec", "template"]),
        ("apps" | "extensions", "Deployment" | "StatefulSet" | "DaemonSet" | "ReplicaSet")
        | ("batch", "Job")
        | ("", "ReplicationController") => Some(&["spec", "template"]),
        _ => None,
    }
}

/// The pod template of an object, with `metadata` and `spec`, or null. Custom workloads, such as
/// Argo's Rollout, are expected to keep it where a Deployment does.
pub fn pod_template(object: &Value) -> &Value {
    let path =
        ["", "batch"].iter().find_map(|group| pod_template_path(group, text(object, "kind")));
    path.unwrap_or(&["spec", "template"]).iter().fold(object, |value, field| &value[field])
}

/// Returns the claims of a JSON Web Token, without verifying it.
pub fn claims(token: &str) -> Option<Value> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?).ok()
}

/// Decodes a value of a Secret.
pub fn secret_data(secret: &Value, key: &str) -> Option<Vec<u8>> {
    STANDARD.decode(secret["data"][key].as_str()?).ok()
}

/// Decodes all values of a Secret.
pub fn secret_fields(secret: &Value) -> BTreeMap<String, Vec<u8>> {
    let names = json::entries(&secret["data"]).map(|(name, _)| name);
    names.filter_map(|name| Some((name.clone(), secret_data(secret, name)?))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn paths_find_the_same_values_as_json_pointers() {
        let object = json!({"a": [{"b": 1}, 2], "c/d": {"~": 3}, "0": 4, "": 5});
        for path in ["", "/", "/a/0/b", "/a/1", "/a/2", "/a/b", "/a/1/x", "/c~1d/~0", "/0", "/x/y"]
        {
            assert_eq!(at(&object, path), object.pointer(path).unwrap_or(&Value::Null), "{path}");
        }
        assert_eq!(at(&object, "c/d"), &json!({"~": 3}), "a field's name has no steps");
    }

    #[test]
    fn each_workload_has_its_pod_template() {
        let pod = json!({"kind": "Pod", "spec": {"nodeName": "a"}});
        assert_eq!(pod_template(&pod), &pod);
        let job = json!({"template": pod});
        assert_eq!(pod_template(&json!({"kind": "Rollout", "spec": job})), &pod);
        let cron = json!({"kind": "CronJob", "spec": {"jobTemplate": {"spec": job}}});
        assert_eq!(pod_template(&cron), &pod);
        assert_eq!(pod_template(&json!({"kind": "Secret"})), &Value::Null);
    }
}
