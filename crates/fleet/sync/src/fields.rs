//! FieldsV1, the field sets of managedFields, as JSON. Keys start with `f:` for a field, `k:` for a
//! list item by its keys, `v:` by its value and `i:` by its index. `.` is the parent itself. An
//! empty set is a leaf and covers the whole value.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_model::object::{items, text};
use serde_json::{Map, Value};

/// One manager's entry in managedFields.
#[derive(Clone, Copy, Debug)]
pub struct Entry<'a> {
    pub manager: &'a str,
    /// `Apply` or `Update`.
    pub operation: &'a str,
    pub subresource: &'a str,
    pub time: Option<Timestamp>,
    pub fields: &'a Value,
}

/// The entries of an object's managedFields.
pub fn entries(object: &Value) -> impl Iterator<Item = Entry<'_>> {
    items(object, "/metadata/managedFields").iter().map(|entry| Entry {
        manager: text(entry, "/manager"),
        operation: text(entry, "/operation"),
        subresource: text(entry, "/subresource"),
        time: text(entry, "/time").parse().ok(),
        fields: entry.get("fieldsV1").unwrap_or(&Value::Null),
    })
}

/// The keys of FieldsV1 from the root to a leaf.
pub type Path<'a> = Vec<&'a str>;

/// Returns the paths of all owned leaves and of parents that are owned themselves (`.`).
pub fn paths(fields: &Value) -> BTreeSet<Path<'_>> {
    fn walk<'a>(fields: &'a Value, at: &mut Path<'a>, found: &mut BTreeSet<Path<'a>>) {
        let Some(children) = fields.as_object() else { return };
        if children.is_empty() {
            found.insert(at.clone());
        }
        for (key, child) in children {
            if key == "." {
                found.insert(at.clone());
                continue;
            }
            at.push(key);
            walk(child, at, found);
            at.pop();
        }
    }
    let mut found = BTreeSet::new();
    walk(fields, &mut Vec::new(), &mut found);
    // An empty set at the root owns nothing.
    found.remove(&Vec::new());
    found
}

/// Whether a field set contains this path or a leaf above it.
pub fn owns(fields: &Value, path: &[&str]) -> bool {
    let mut at = fields;
    for (depth, key) in path.iter().enumerate() {
        if depth > 0 && at.as_object().is_some_and(Map::is_empty) {
            return true;
        }
        match at.get(*key) {
            Some(child) => at = child,
            None => return false,
        }
    }
    at.as_object().is_some_and(|it| it.is_empty() || it.contains_key("."))
}

/// Formats a path, such as `spec.template.spec.containers[name=web].image`.
pub fn show(path: &[&str]) -> String {
    let mut text = String::new();
    for key in path {
        let (kind, rest) = key.split_once(':').unwrap_or(("f", key));
        match kind {
            "f" if rest.contains(['.', '/']) => text += &["[", rest, "]"].concat(),
            "f" if text.is_empty() => text += rest,
            "f" => text += &[".", rest].concat(),
            "k" => text += &["[", &show_keys(rest), "]"].concat(),
            _ => text += &["[", rest.trim_matches('"'), "]"].concat(),
        }
    }
    text
}

fn show_keys(keys: &str) -> String {
    let parsed: Map<String, Value> = serde_json::from_str(keys).unwrap_or_default();
    let pairs = parsed.iter().map(|(key, value)| match value {
        Value::String(text) => format!("{key}={text}"),
        other => format!("{key}={other}"),
    });
    pairs.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn paths_are_shown_in_dotted_form() {
        let fields = json!({
            "f:metadata": {"f:labels": {".": {}, "f:app.kubernetes.io/name": {}}},
            "f:spec": {"f:template": {"f:spec": {"f:containers": {"k:{\"name\":\"web\"}": {"f:image": {}}}}}}});
        let shown: Vec<String> = paths(&fields).iter().map(|it| show(it)).collect();
        assert_eq!(
            shown,
            [
                "metadata.labels",
                "metadata.labels[app.kubernetes.io/name]",
                "spec.template.spec.containers[name=web].image",
            ]
        );
    }

    #[test]
    fn owning_a_leaf_includes_the_fields_below_it() {
        let fields = json!({"f:a": {}, "f:b": {"f:x": {}}, "f:c": {".": {}}});
        assert!(owns(&fields, &["f:a"]));
        assert!(owns(&fields, &["f:a", "f:deep"]));
        assert!(owns(&fields, &["f:b", "f:x"]));
        assert!(owns(&fields, &["f:c"]));
        assert!(!owns(&fields, &["f:b"]));
        assert!(!owns(&fields, &["f:b", "f:y"]));
        assert!(!owns(&json!({}), &["f:b"]));
    }
}
