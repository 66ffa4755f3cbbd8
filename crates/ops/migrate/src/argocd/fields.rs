//! Tracks the conversion of an object's fields. A rule takes each field that it converts, and the
//! report names those that remain. So it also names the fields of a newer Argo CD.

use std::collections::BTreeSet;

use kogge_argo::set::values::flatten;
use serde_json::Value;

pub struct Fields {
    /// The path of `rest` in its object, such as `spec.sources[1]`.
    path: String,
    rest: Value,
    notes: BTreeSet<String>,
}

impl Fields {
    pub fn new(path: &str, value: Value) -> Self {
        Self { path: path.to_owned(), rest: value, notes: BTreeSet::new() }
    }

    /// `field` is a path with dots, such as `helm.values`.
    pub fn get(&self, field: &str) -> &Value {
        field.split('.').fold(&self.rest, |at, name| &at[name])
    }

    /// The fields that no rule has taken yet.
    pub fn rest(&self) -> &Value {
        &self.rest
    }

    pub fn take(&mut self, field: &str) -> Value {
        let found = field.split('.').try_fold(&mut self.rest, |at, name| at.get_mut(name));
        found.map(Value::take).unwrap_or_default()
    }

    pub fn text(&mut self, field: &str) -> String {
        scalar(&self.take(field))
    }

    pub fn flag(&mut self, field: &str) -> bool {
        self.take(field) == true
    }

    pub fn list(&mut self, field: &str) -> Vec<Value> {
        if let Value::Array(items) = self.take(field) { items } else { Vec::new() }
    }

    /// Takes a list, and converts each item with `rule`.
    pub fn each<T>(&mut self, field: &str, mut rule: impl FnMut(&mut Self) -> T) -> Vec<T> {
        let items = self.list(field).into_iter().enumerate();
        items.map(|(at, it)| self.nested(&format!("{field}[{at}]"), it, &mut rule)).collect()
    }

    /// Converts the `value` that was taken from `field`.
    pub fn nested<T>(&mut self, field: &str, value: Value, rule: impl FnOnce(&mut Self) -> T) -> T {
        let mut inner = Self::new(&self.name(field), value);
        let result = rule(&mut inner);
        self.notes.extend(inner.finish());
        result
    }

    pub fn note(&mut self, field: &str, text: &str) {
        self.notes.insert(self.about(field, text));
    }

    /// Returns a message that starts with the full name of a field.
    pub fn about(&self, field: &str, text: &str) -> String {
        format!("{}: {text}", self.name(field))
    }

    fn name(&self, field: &str) -> String {
        format!("{}.{field}", self.path).trim_matches('.').to_owned()
    }

    /// Returns the notes, and a line for each field that is set and was not taken.
    pub fn finish(mut self) -> BTreeSet<String> {
        let rest = flatten(&self.rest.take(), false);
        for (field, _) in rest.iter().filter(|(_, value)| is_set(value)) {
            self.note(field, "not carried over");
        }
        self.notes
    }
}

/// Whether a field is in use. The number 0 counts. Unlike in `kogge_model::json::is_set`, a list
/// of empty items counts too.
pub fn is_set(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => false,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => fields.values().any(is_set),
        _ => true,
    }
}

/// Returns a string without quotes, and nothing for null.
pub fn scalar(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Sets a field unless its value is empty or false.
pub fn put(target: &mut Value, field: &str, value: impl Into<Value>) {
    let value = value.into();
    if is_set(&value) {
        *field.split('.').fold(target, |at, name| &mut at[name]) = value;
    }
}
