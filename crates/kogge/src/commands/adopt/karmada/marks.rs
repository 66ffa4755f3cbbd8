//! The labels and annotations in which Karmada keeps its state. Pure.

use kogge_api::policy::is_record;
use kogge_client::object::label;
use serde_json::Value;

/// The label of each object that Karmada owns on a cluster.
pub const MANAGED: &str = "karmada.io/managed";

/// The label that replaces [`MANAGED`]. It selects the objects for the way back.
pub const ADOPTED: &str = "kogge.dev/adopted-from";

pub const MAPS: [&str; 2] = ["labels", "annotations"];

/// Whether Karmada writes this key to objects on clusters.
pub fn is_karmadas(key: &str) -> bool {
    is_record(key) || key == MANAGED || key == "work.karmada.io/conflict-resolution"
}

pub fn is_kogges(key: &str) -> bool {
    key.starts_with("kogge.dev/")
}

/// Whether the object is a part of Karmada or of its API server.
pub fn is_system(object: &Value) -> bool {
    let labels = ["karmada.io/system", "karmada.io/bootstrapping", "kubernetes.io/bootstrapping"];
    labels.iter().any(|it| label(object, it).is_some())
}

/// Whether the object is an EndpointSlice that Karmada has copied for a ServiceImport.
pub fn is_imported_slice(object: &Value) -> bool {
    let (key, manager) = kogge_agent::IMPORTED_SLICE_LABEL;
    label(object, key) == Some(manager)
}

/// Removes the labels and annotations with matching keys.
pub fn without(mut object: Value, is_match: impl Fn(&str) -> bool) -> Value {
    for map in MAPS {
        if let Some(Value::Object(entries)) = object["metadata"].get_mut(map) {
            entries.retain(|key, _| !is_match(key));
        }
    }
    object
}
