//! Compares two versions of an object, field by field and with their values.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A field that differs. A value is null if the field is absent or hidden.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Field {
    /// For example `spec.containers[web].image` or `metadata.labels[kogge.dev/site]`.
    pub path: String,
    pub old: Value,
    pub new: Value,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hidden: bool,
}

impl Field {
    /// Removes both values.
    pub fn hide(&mut self) {
        self.old = Value::Null;
        self.new = Value::Null;
        self.hidden = true;
    }

    /// The line that replaces the values of a hidden field.
    pub fn hidden_line(&self) -> Option<String> {
        self.hidden.then(|| format!("{}: changed (hidden, since it may be a secret)", self.path))
    }
}

/// Returns the fields that differ. Items of a list are matched by name if they have one, and else
/// by position. A list is one field if neither is possible.
pub fn compare(old: &Value, new: &Value) -> Vec<Field> {
    compare_at("", old, new)
}

fn compare_at(path: &str, old: &Value, new: &Value) -> Vec<Field> {
    if old == new {
        return Vec::new();
    }
    let inner = match (old, new) {
        (Value::Object(_) | Value::Null, Value::Object(_) | Value::Null) => maps(path, old, new),
        (Value::Array(old), Value::Array(new)) => lists(path, old, new),
        _ => Vec::new(),
    };
    if inner.is_empty() { vec![whole(path, old, new)] } else { inner }
}

fn whole(path: &str, old: &Value, new: &Value) -> Field {
    Field { path: path.to_owned(), old: old.clone(), new: new.clone(), hidden: false }
}

fn maps(path: &str, old: &Value, new: &Value) -> Vec<Field> {
    let entries = [old, new].into_iter().filter_map(Value::as_object).flatten();
    let keys: BTreeSet<&str> = entries.map(|(key, _)| key.as_str()).collect();
    let below = |key: &str| match path {
        "" => key.to_owned(),
        _ if key.contains(['.', '/', ' ']) => format!("{path}[{key}]"),
        _ => format!("{path}.{key}"),
    };
    keys.into_iter().flat_map(|it| compare_at(&below(it), &old[it], &new[it])).collect()
}

fn lists(path: &str, old: &[Value], new: &[Value]) -> Vec<Field> {
    if let (Some(old), Some(new)) = (by_name(old), by_name(new)) {
        let names: BTreeSet<&str> = old.keys().chain(new.keys()).copied().collect();
        let item = |name: &str| {
            let path = format!("{path}[{name}]");
            let [old, new] = [&old, &new].map(|it| it.get(name).copied().unwrap_or(&Value::Null));
            if old.is_null() || new.is_null() {
                vec![whole(&path, old, new)]
            } else {
                compare_at(&path, old, new)
            }
        };
        return names.into_iter().flat_map(item).collect();
    }
    if old.len() != new.len() {
        return Vec::new();
    }
    let pairs = old.iter().zip(new).enumerate();
    pairs.flat_map(|(at, (old, new))| compare_at(&format!("{path}[{at}]"), old, new)).collect()
}

/// `None` unless each item has a name of its own.
fn by_name(items: &[Value]) -> Option<BTreeMap<&str, &Value>> {
    let named: BTreeMap<_, _> =
        items.iter().filter_map(|it| Some((it["name"].as_str()?, it))).collect();
    (named.len() == items.len()).then_some(named)
}
