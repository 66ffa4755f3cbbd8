//! Merges a configuration into a live value, and removes paths from a value.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{
    path::Step,
    set::Set,
    shape::{
        Grain, MaybeType, as_items, as_map, child, grain, item_step, item_steps, shared_grain,
    },
};
use crate::schema::Type;

/// Merges `config` into `live`. Each leaf of `config` replaces the live one. All others stay.
pub fn merge(ty: MaybeType, live: &Value, config: &Value) -> Value {
    match shared_grain(ty, Some(live), Some(config)) {
        Some(Grain::Map) => {
            let live = as_map(Some(live));
            // Two empty containers are leaves, so that null and `{}` differ.
            if live.is_empty() && as_map(Some(config)).is_empty() {
                return config.clone();
            }
            let mut out = live.clone();
            for (key, value) in as_map(Some(config)) {
                let merged = match live.get(key) {
                    Some(old) => merge(child(ty, key).0, old, value),
                    None => value.clone(),
                };
                out.insert(key.clone(), merged);
            }
            Value::Object(out)
        }
        Some(Grain::List)
            if !(as_items(Some(live)).is_empty() && as_items(Some(config)).is_empty()) =>
        {
            Value::Array(merge_items(ty, as_items(Some(live)), as_items(Some(config))))
        }
        _ => config.clone(),
    }
}

/// Items that are only in `live` keep their position. Shared items have the order of `config`, and
/// new items their position in `config` between them.
fn merge_items(ty: MaybeType, live: &[Value], config: &[Value]) -> Vec<Value> {
    let live_steps = item_steps(ty, live);
    let config_steps = item_steps(ty, config);
    let inner = ty.and_then(Type::item);
    let in_live: BTreeMap<&Step, &Value> = live_steps.iter().zip(live).rev().collect();
    let in_config: BTreeMap<&Step, usize> =
        config_steps.iter().enumerate().map(|(at, step)| (step, at)).collect();

    let mut out = Vec::with_capacity(live.len().max(config.len()));
    let mut taken = 0;
    let emit = |out: &mut Vec<Value>, at: usize| {
        let merged = match in_live.get(&config_steps[at]) {
            Some(old) => merge(inner, old, &config[at]),
            None => config[at].clone(),
        };
        out.push(merged);
    };
    for (step, item) in live_steps.iter().zip(live) {
        let Some(&wanted) = in_config.get(step) else {
            out.push(item.clone());
            continue;
        };
        // A shared item that is out of order moves to its position in `config`.
        let next_shared = (taken..config.len()).find(|at| in_live.contains_key(&config_steps[*at]));
        if next_shared == Some(wanted) {
            while taken <= wanted {
                emit(&mut out, taken);
                taken += 1;
            }
        }
    }
    while taken < config.len() {
        emit(&mut out, taken);
        taken += 1;
    }
    out
}

/// Removes the members of `set` from `value`. `emptied` replaces a container that loses its last
/// content.
pub fn remove(ty: MaybeType, value: &Value, set: &Set, emptied: fn(&Value) -> Value) -> Value {
    if set.is_empty() {
        return value.clone();
    }
    let out = match (grain(ty, value), value) {
        (Grain::Map, Value::Object(map)) if !map.is_empty() => {
            let kept = map.iter().filter_map(|(key, value)| {
                let kept = match set.get(&Step::field(key)) {
                    Some(node) if node.member => return None,
                    Some(node) => remove(child(ty, key).0, value, &node.below, emptied),
                    None => value.clone(),
                };
                Some((key.clone(), kept))
            });
            Value::Object(kept.collect())
        }
        (Grain::List, Value::Array(items)) if !items.is_empty() => {
            let inner = ty.and_then(Type::item);
            let kept = item_steps(ty, items).into_iter().zip(items);
            let kept = kept.filter_map(|(step, item)| match set.get(&step) {
                Some(node) if node.member => None,
                Some(node) => Some(remove(inner, item, &node.below, emptied)),
                None => Some(item.clone()),
            });
            Value::Array(kept.collect())
        }
        _ => return value.clone(),
    };
    match &out {
        Value::Object(map) if map.is_empty() => emptied(&out),
        Value::Array(items) if items.is_empty() => emptied(&out),
        _ => out,
    }
}

/// Collects the reasons why `config` cannot be applied: unknown fields, wrong types, and list items
/// with missing or duplicate keys. Messages start with the path.
pub fn check(ty: MaybeType, config: &Value, path: &mut String, errors: &mut Vec<String>) {
    let Some(ty) = ty else { return };
    if config.is_null() {
        return;
    }
    if let Some(expected) = expected(ty, config) {
        errors.push(format!("{path}: expected {expected}, got {}", type_name(config)));
        return;
    }
    match config {
        Value::Object(map) => {
            for (key, value) in map {
                let (inner, named) = child(Some(ty), key);
                let len = path.len();
                path.push_str(&Step::field(key).to_string());
                if ty.shape() == crate::schema::Shape::Object && !named && !ty.preserves_unknown() {
                    errors.push(format!("{path}: field not declared in schema"));
                } else {
                    check(inner, value, path, errors);
                }
                path.truncate(len);
            }
        }
        Value::Array(items) => check_items(ty, items, path, errors),
        _ => {}
    }
}

fn check_items(ty: Type, items: &[Value], path: &mut String, errors: &mut Vec<String>) {
    let keyed = grain(Some(ty), &Value::Array(Vec::new())) == Grain::List;
    let mut seen = std::collections::BTreeSet::new();
    for (at, item) in items.iter().enumerate() {
        let step = if keyed {
            match item_step(Some(ty), item) {
                Ok(step) => step,
                Err(key) => {
                    errors.push(format!(
                        "{path}: element {at}: associative list with keys has an element that \
                         omits key field {key:?} (and doesn't have default value)"
                    ));
                    continue;
                }
            }
        } else {
            Step::Index(i64::try_from(at).unwrap_or(i64::MAX))
        };
        let len = path.len();
        if !seen.insert(step.clone()) {
            errors.push(format!("{path}: duplicate entries for key {step}"));
        }
        path.push_str(&step.to_string());
        check(ty.item(), item, path, errors);
        path.truncate(len);
    }
}

fn expected(ty: Type, value: &Value) -> Option<&'static str> {
    use crate::schema::{Format, Shape};
    let is_scalar = !(value.is_object() || value.is_array());
    let (fits, name) = match ty.shape() {
        Shape::Any => (true, ""),
        // Quantities are declared as strings, but many clients write numbers. Any scalar is
        // accepted.
        Shape::String if ty.format() == Format::Quantity => (is_scalar, "any scalar"),
        Shape::IntOrString => (is_scalar, "any scalar"),
        Shape::String => (value.is_string(), "string"),
        Shape::Integer | Shape::Number => (value.is_number(), "numeric (int or float)"),
        Shape::Boolean => (value.is_boolean(), "boolean"),
        Shape::Object | Shape::Map => (value.is_object(), "map"),
        Shape::List => (value.is_array(), "list"),
    };
    (!fits).then_some(name)
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "list",
        Value::Object(_) => "map",
    }
}
