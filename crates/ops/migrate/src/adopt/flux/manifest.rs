//! Restores the manifest that Flux has applied, from a running object. Pure.
//!
//! The running object also has fields of the cluster, such as an autoscaler's replicas or an
//! injected certificate. The hub must not get these, since its agents would keep them fixed.

use kogge_agent::FIELD_MANAGER;
use kogge_model::object;
use serde_json::{Map, Value};

use super::marks::{self, unite};
use crate::adopt::tool::{is_kogges, without};

/// Returns Flux's entries of `managedFields`. After a handover kogge's entry has their fields. That
/// lasts beyond the way back, until Flux applies the object again.
pub fn entries(live: &Value) -> Vec<&Value> {
    let all = object::items(live, "/metadata/managedFields").iter();
    let own: Vec<&Value> = all.clone().filter(|it| marks::successor(it).is_some()).collect();
    if !own.is_empty() {
        return own;
    }
    all.filter(|it| it["manager"] == FIELD_MANAGER).collect()
}

/// Returns the whole object if it has no record of Flux's fields.
pub fn of(live: &Value) -> Value {
    let mut fields = Value::Null;
    for entry in entries(live) {
        unite(&mut fields, &entry["fieldsV1"]);
    }
    // An API server stores `stringData` in `data`.
    if live["kind"] == "Secret" && fields["f:stringData"].is_object() {
        let plain = fields["f:stringData"].take();
        unite(&mut fields["f:data"], &plain);
    }
    let mut manifest = extract(live, &fields);
    for name in ["apiVersion", "kind"] {
        manifest[name] = live[name].clone();
    }
    for name in ["name", "namespace"] {
        if let Some(it) = live["metadata"].get(name) {
            manifest["metadata"][name] = it.clone();
        }
    }
    if let Some(Value::Object(metadata)) = manifest.get_mut("metadata") {
        metadata.remove("managedFields");
    }
    // kogge's annotations on a Namespace grant rights, so only its Kustomization may set them.
    let is_handed_over = entries(live).iter().any(|it| it["manager"] == FIELD_MANAGER);
    let drops_own = is_handed_over || live["kind"] == "Namespace";
    without(manifest, |it| drops_own && is_kogges(it))
}

/// Returns the parts of a value that a `FieldsV1` set lists. A leaf of the set stands for all.
fn extract(value: &Value, fields: &Value) -> Value {
    let Some(fields) = fields.as_object().filter(|it| !it.is_empty()) else { return value.clone() };
    match value {
        Value::Object(map) => {
            let field = |(name, it): (&String, &Value)| {
                Some((name.clone(), extract(it, fields.get(&format!("f:{name}"))?)))
            };
            map.iter().filter_map(field).collect()
        }
        Value::Array(items) => items.iter().filter_map(|it| extract_item(it, fields)).collect(),
        other => other.clone(),
    }
}

/// The set names an item of a list by its value, or by the values of its key fields.
fn extract_item(item: &Value, fields: &Map<String, Value>) -> Option<Value> {
    fields.iter().find_map(|(name, inner)| {
        let (form, id) = name.split_once(':')?;
        match (form, id.parse().ok()?) {
            ("v", value) => (*item == value).then_some(value),
            ("k", Value::Object(keys)) if keys.iter().all(|(key, value)| item[key] == *value) => {
                let mut part = extract(item, inner);
                part.as_object_mut()?.extend(keys);
                Some(part)
            }
            _ => None,
        }
    })
}
