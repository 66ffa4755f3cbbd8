//! The stored form of deletions that clusters have not carried out: one ConfigMap for each object.

use kogge_model::{ObjectKey, object, well_known::KUBE_SYSTEM};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

const PREFIX: &str = "kogge-deletion-";

/// The key of the record about an object.
pub fn record_key(deleted: &ObjectKey) -> ObjectKey {
    let hash = kogge_sync::canonical::hash(deleted.to_string().as_bytes());
    ObjectKey { name: format!("{PREFIX}{}", &hash[..32]), ..prefix() }
}

/// All records have a key that starts like this one.
pub fn prefix() -> ObjectKey {
    ObjectKey::new("", "ConfigMap", KUBE_SYSTEM, PREFIX)
}

pub fn is_record(key: &ObjectKey) -> bool {
    key.name.starts_with(PREFIX) && key.namespace == KUBE_SYSTEM && key.kind == "ConfigMap"
}

pub fn record(deleted: &ObjectKey, clusters: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": record_key(deleted).name, "namespace": KUBE_SYSTEM},
        "data": {"object": json!(deleted).to_string(), "clusters": clusters.to_string()}})
}

/// Returns the deleted object and its state on the clusters. A record that cannot be read deletes
/// nothing.
pub fn read<T: DeserializeOwned>(record: &Value) -> Option<(ObjectKey, T)> {
    let deleted = serde_json::from_str(object::text(record, "/data/object")).ok()?;
    Some((deleted, serde_json::from_str(object::text(record, "/data/clusters")).ok()?))
}
