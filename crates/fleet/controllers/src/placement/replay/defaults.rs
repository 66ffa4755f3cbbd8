//! Completes a case that a Go program or a person wrote without an API server. Pure.

use kogge_model::object::{namespace, text};
use serde_json::{Value, json};

/// The fields of policies for which Go writes an empty string instead of leaving them out.
const ENUMS: [&str; 7] = [
    "activationPreference",
    "conflictResolution",
    "dynamicWeight",
    "preemption",
    "purgeMode",
    "replicaDivisionPreference",
    "replicaSchedulingType",
];

/// Removes the nulls and the empty enums that Go writes for unset fields.
pub(super) fn remove_unset(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            let is_empty_enum = |name: &str, it: &Value| it == "" && ENUMS.contains(&name);
            fields.retain(|name, it| !it.is_null() && !is_empty_enum(name, it));
            fields.values_mut().for_each(remove_unset);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_unset),
        _ => {}
    }
}

/// Takes the fields that a template lacks from the policy and the binding. Karmada's scheduler reads
/// only the binding, so its cases may have a template without pods.
pub(super) fn complete_template(template: &mut Value, policy: &Value, binding: &Value) {
    let spec = &binding["spec"];
    set_default(template, &["metadata", "uid"], &spec["resource"]["uid"]);
    set_default(template, &["metadata", "namespace"], &policy["metadata"]["namespace"]);
    let is_workload = ["Deployment", "StatefulSet"].contains(&text(template, "/kind"));
    if is_workload && template["spec"].get("template").is_none() {
        set_default(template, &["spec", "replicas"], &spec["replicas"]);
        let resources = json!({"requests": spec["replicaRequirements"]["resourceRequest"]});
        let pod = json!({"spec": {"containers": [{"name": "app", "resources": resources}]}});
        set_default(template, &["spec", "template"], &pod);
    }
}

/// A policy without selectors selects the template.
pub(super) fn complete_policy(policy: &mut Value, template: &Value) {
    let selector = json!({"apiVersion": template["apiVersion"], "kind": template["kind"],
        "namespace": namespace(template)});
    set_default(policy, &["spec", "resourceSelectors"], &json!([selector]));
}

/// Sets a field that is missing. Leaves parents of another type to the error of the parser.
pub(super) fn set_default(object: &mut Value, path: &[&str], value: &Value) {
    let (Value::Object(fields), false) = (object, value.is_null()) else { return };
    match path {
        [] => {}
        [name] => drop(fields.entry(*name).or_insert_with(|| value.clone())),
        [name, rest @ ..] => set_default(fields.entry(*name).or_insert(json!({})), rest, value),
    }
}
