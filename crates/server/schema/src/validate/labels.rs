//! Labels, and selectors over them.

use kogge_model::object::{items, text};
use serde_json::Value;

use super::causes::{Causes, entries};
use crate::{names, path::Path};

/// Validates the labels in `field` of `holder`. `path` is the path of the labels.
pub fn labels(holder: &Value, field: &str, path: &Path, causes: &mut Causes) {
    for (key, value) in entries(holder, field) {
        if let Some(why) = names::label_key(key) {
            causes.invalid(path, &key.into(), why);
        }
        if let Some(why) = names::label_value(value.as_str().unwrap_or_default()) {
            causes.invalid(path, value, why);
        }
    }
}

pub fn selector(selector: &Value, path: &Path, causes: &mut Causes) {
    labels(selector, "matchLabels", &path.field("matchLabels"), causes);
    let expressions = path.field("matchExpressions");
    for (index, expression) in items(selector, "matchExpressions").iter().enumerate() {
        let path = expressions.index(index);
        let values = path.field("values");
        causes.check(text(expression, "key"), &path.field("key"), names::label_key);
        causes.text(expression, &path, "values", names::label_value);
        match (text(expression, "operator"), items(expression, "values").is_empty()) {
            ("In" | "NotIn", true) => {
                causes.required(&values, "must be specified when `operator` is 'In' or 'NotIn'");
            }
            ("Exists" | "DoesNotExist", false) => {
                let why = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
                causes.forbidden(&values, why);
            }
            ("In" | "NotIn" | "Exists" | "DoesNotExist", _) => {}
            (other, _) => {
                let why = "not a valid selector operator";
                causes.invalid(&path.field("operator"), &other.into(), why);
            }
        }
    }
}

pub fn is_empty(selector: &Value) -> bool {
    entries(selector, "matchLabels").next().is_none()
        && items(selector, "matchExpressions").is_empty()
}

/// Whether a selector matches these labels. An unknown operator matches nothing.
pub fn matches(selector: &Value, labels: &Value) -> bool {
    let label = |key: &str| labels.get(key).and_then(Value::as_str);
    let exact = entries(selector, "matchLabels").all(|(key, value)| label(key) == value.as_str());
    exact
        && items(selector, "matchExpressions").iter().all(|expression| {
            let value = label(text(expression, "key"));
            let listed =
                || items(expression, "values").iter().any(|listed| listed.as_str() == value);
            match text(expression, "operator") {
                "In" => value.is_some() && listed(),
                "NotIn" => value.is_none() || !listed(),
                "Exists" => value.is_some(),
                "DoesNotExist" => value.is_none(),
                _ => false,
            }
        })
}
