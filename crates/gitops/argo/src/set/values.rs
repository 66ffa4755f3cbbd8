//! The shapes of parameters: nested for Go's templates, and flat for plain ones and for selectors.

use serde_json::{Map, Value};

/// Returns the leaves of a value by their path with dots. A list is a leaf unless `enters_lists`.
pub fn flatten(value: &Value, enters_lists: bool) -> Map<String, Value> {
    let children: Vec<(String, &Value)> = match value {
        Value::Object(fields) => fields.iter().map(|(name, it)| (name.clone(), it)).collect(),
        Value::Array(items) if enters_lists => {
            items.iter().enumerate().map(|(at, it)| (at.to_string(), it)).collect()
        }
        leaf => return Map::from_iter([(String::new(), leaf.clone())]),
    };
    let mut leaves = Map::new();
    for (name, child) in children {
        for (rest, leaf) in flatten(child, enters_lists) {
            leaves.insert(
                if rest.is_empty() { name.clone() } else { format!("{name}.{rest}") },
                leaf,
            );
        }
    }
    leaves
}

/// Returns a map of texts, in which Go has printed each leaf. A million is `1e+06` there.
pub fn flat(params: &Value) -> Value {
    let printed = |leaf: Value| match leaf {
        Value::String(text) => text,
        Value::Null => "<nil>".to_owned(),
        other => kogge_gotemplate::render("{{.}}", &other, kogge_gotemplate::MissingKey::Default)
            .unwrap_or_else(|_| other.to_string()),
    };
    let leaves = flatten(params, true).into_iter();
    Value::Object(leaves.map(|(name, leaf)| (name, printed(leaf).into())).collect())
}

/// Merges maps recursively. All other values of `top` replace those of `base`.
pub fn merge(base: &mut Value, top: Value) {
    match (base, top) {
        (Value::Object(base), Value::Object(top)) => {
            for (name, value) in top {
                merge(base.entry(name).or_insert(Value::Null), value);
            }
        }
        (base, top) => *base = top,
    }
}
