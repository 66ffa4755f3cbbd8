//! Edits objects. A backup may contain any JSON, so no function here can panic.

use serde_json::{Map, Value};

/// Returns the items of the list at a JSON pointer.
pub(crate) fn items_mut<'a>(value: &'a mut Value, pointer: &str) -> &'a mut [Value] {
    value.pointer_mut(pointer).and_then(Value::as_array_mut).map_or(&mut [], Vec::as_mut_slice)
}

/// Removes keys from the map at a JSON pointer.
pub(crate) fn remove(value: &mut Value, pointer: &str, keys: &[&str]) {
    if let Some(fields) = value.pointer_mut(pointer).and_then(Value::as_object_mut) {
        fields.retain(|key, _| !keys.contains(&key.as_str()));
    }
}

/// Filters the list at a JSON pointer.
pub(crate) fn retain(value: &mut Value, pointer: &str, keep: impl FnMut(&Value) -> bool) {
    if let Some(items) = value.pointer_mut(pointer).and_then(Value::as_array_mut) {
        items.retain(keep);
    }
}

/// Sets a field. Anything but a map on its path is replaced by one.
pub(crate) fn set(mut value: &mut Value, path: &[&str], new: impl Into<Value>) {
    for key in path {
        if !value.is_object() {
            *value = Value::Object(Map::new());
        }
        value = &mut value[*key];
    }
    *value = new.into();
}

/// Whether a server would omit the value.
pub(crate) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(Value::is_null),
        _ => false,
    }
}
