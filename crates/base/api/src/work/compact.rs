//! Writes a policy's fields into a binding as Karmada does, without nulls and empty lists.

use serde::{Serialize, Serializer};
use serde_json::{Value, json};

pub(super) fn serialize<S: Serializer>(field: &impl Serialize, out: S) -> Result<S::Ok, S::Error> {
    without_nulls(json!(field)).serialize(out)
}

/// Removes nulls and empty lists. The API server does not store nulls, so a binding with them would
/// always differ from the stored one.
fn without_nulls(mut value: Value) -> Value {
    if let Some(fields) = value.as_object_mut() {
        let before = std::mem::take(fields);
        let kept = before.into_iter().map(|(key, it)| (key, without_nulls(it)));
        fields.extend(kept.filter(|(_, it)| !it.is_null() && *it != json!([])));
    } else if let Some(items) = value.as_array_mut() {
        let before = std::mem::take(items);
        items.extend(before.into_iter().map(without_nulls));
    }
    value
}
