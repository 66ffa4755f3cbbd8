//! The marks by which another tool owns objects on a cluster. Pure.

use serde_json::Value;

/// The label with the name of an object's former tool. It selects the objects for the way back.
pub const ADOPTED: &str = kogge_model::well_known::ADOPTED_FROM;

pub const MAPS: [&str; 2] = ["labels", "annotations"];

pub struct Tool {
    pub name: &'static str,
    /// Whether the tool owns an object. False after the handover.
    pub owns: fn(&Value) -> bool,
    /// Whether an entry of `managedFields` is the tool's.
    pub is_manager: fn(&Value) -> bool,
    /// Whether a label or an annotation holds the tool's state, and so is not content.
    pub is_record: fn(&str) -> bool,
    /// Whether the handover removes a label or an annotation.
    pub is_removed: fn(&str) -> bool,
    /// The `managedFields` of an object that an instance takes over. Only Flux has instances.
    pub successors: fn(&Value) -> Value,
    pub unplaced: fn(&Value) -> Unplaced,
}

/// The meaning of an object of the tool for which the hub has no work.
pub enum Unplaced {
    /// The object only has the tool's label.
    Foreign,
    /// The hub will have a work for the object, so kogge takes it.
    NeededLater,
    Unneeded,
    /// The object would get no more changes.
    Needed,
}

pub fn is_kogges(key: &str) -> bool {
    key.starts_with("kogge.dev/")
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
