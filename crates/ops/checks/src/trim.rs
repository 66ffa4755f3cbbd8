//! Reduces an object before it enters a snapshot, so that a snapshot has no value of a Secret.

use kogge_model::{json::text, secrets, well_known::LAST_APPLIED};
use kogge_sync::takeover::{self, Earlier};
use serde_json::{Value, json};

use crate::conceal;

/// The kinds that controllers create in large numbers.
const NUMEROUS: [&str; 4] = ["Pod", "ReplicaSet", "Node", "EndpointSlice"];

/// The fields of a container's status that no rule reads.
const UNREAD_STATUS: [&str; 4] = ["containerID", "imageID", "user", "volumeMounts"];

/// The key that [`trim`] adds to the entry of an earlier deployer in `managedFields`.
pub(crate) const SOLE_FIELDS: &str = "soleFields";

/// Removes the large and the secret parts of an object that has `apiVersion` and `kind`.
///
/// Entries of `managedFields` lose `fieldsV1`, and numerous kinds lose all entries. The last applied
/// configuration keeps only its `apiVersion` and `kind`. A Secret has `keys`, a list, instead of
/// `data` and `stringData`. Credentials in ConfigMaps and variables are redacted.
pub fn trim(object: &mut Value) {
    if NUMEROUS.contains(&text(&object["kind"])) {
        remove_unread(object);
    }
    let earlier = takeover::earlier_deployers(object);
    if let Some(Value::Array(entries)) = object.pointer_mut("/metadata/managedFields") {
        for Earlier { index, sole_fields } in earlier {
            entries[index][SOLE_FIELDS] = sole_fields.into();
        }
        for entry in entries.iter_mut().filter_map(Value::as_object_mut) {
            entry.remove("fieldsV1");
        }
    }
    let annotations = object.pointer_mut("/metadata/annotations");
    if let Some(applied) = annotations.and_then(|it| it.get_mut(LAST_APPLIED)) {
        let old: Value = serde_json::from_str(text(applied)).unwrap_or_default();
        *applied = json!({"apiVersion": old["apiVersion"], "kind": old["kind"]}).to_string().into();
    }
    if object["kind"] == "Secret" && secrets::holds_secrets(object) {
        reduce_secret(object);
    }
    conceal::redact_credentials(object);
    // The rules above have read the values. A workload keeps them, since other rules need its spec.
    if object["kind"] == "ConfigMap"
        && secrets::holds_secrets(object)
        && let Some(data) = object.get_mut("data")
    {
        secrets::hide_values(data, conceal::REDACTED);
    }
}

fn remove_unread(object: &mut Value) {
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        metadata.remove("managedFields");
    }
    let Some(Value::Object(status)) = object.get_mut("status") else { return };
    status.remove("images");
    for list in ["containerStatuses", "initContainerStatuses"] {
        let containers = status.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten();
        for container in containers.filter_map(Value::as_object_mut) {
            container.retain(|field, _| !UNREAD_STATUS.contains(&field.as_str()));
        }
    }
}

fn reduce_secret(secret: &mut Value) {
    conceal::describe_secret(secret);
    let Some(fields) = secret.as_object_mut() else { return };
    let mut keys = Vec::new();
    for field in ["data", "stringData"] {
        if let Some(Value::Object(values)) = fields.remove(field) {
            keys.extend(values.into_iter().map(|(key, _)| Value::from(key)));
        }
    }
    fields.insert("keys".to_owned(), keys.into());
}
