//! Limits the nesting of stored objects.
//!
//! Programs process objects recursively, and JSON parsers, including kogge's, stop at 128 levels.
//! The limit leaves space for the levels that a list or a watch event adds. The deepest public
//! CustomResourceDefinitions (Argo Workflows) have 37 levels.

use kogge_model::{Part, json::levels};
use serde_json::{Map, Value, value::RawValue};

use crate::status::Cause;

/// The maximum levels of maps and lists in an object.
pub const LIMIT: usize = 100;

/// `metadata.managedFields` repeats the path of each field and needs these additional levels.
const MANAGED_FIELDS_LEVELS: usize = 6;

/// The maximum levels in a request. It exceeds [`LIMIT`], so that errors can name the field, and so
/// that objects from older versions can be written back.
pub(crate) const REQUEST_LIMIT: usize = 126;

/// The maximum levels that an object may have after a step of a JSON patch, before the next one.
const PATCH_LIMIT: usize = 128;

/// The maximum steps of a path in an error.
const MAX_STEPS: usize = 5;

/// The levels in which [`read`] searches for the field that is too deep.
const SEARCH_LEVELS: usize = 3;

/// The cause for the first field that is nested too deeply. `None` if the object is valid.
pub(crate) fn fault(object: &Value) -> Option<Cause> {
    let metadata = object["metadata"].as_object();
    let (owners, metadata): (Vec<_>, Vec<_>) =
        metadata.into_iter().flatten().partition(|(field, _)| *field == "managedFields");
    let fields = object.as_object()?.iter().filter(|(key, _)| *key != "metadata");
    let checked = fields
        .map(|(key, value)| (key.clone(), value, LIMIT - 1))
        .chain(metadata.into_iter().map(|(key, it)| (format!("metadata.{key}"), it, LIMIT - 2)))
        // Checked last, since managed fields are only too deep because of another field.
        .chain(
            owners
                .into_iter()
                .map(|(key, it)| (format!("metadata.{key}"), it, LIMIT + MANAGED_FIELDS_LEVELS)),
        );
    let mut faults = checked.filter_map(|(start, value, levels_left)| {
        let steps = below(value, levels_left)?;
        Some(cause(steps, &start))
    });
    faults.next()
}

/// Checks a write. An object that an older version stored may keep its depth, so that it can be
/// changed and deleted.
pub(crate) fn new_fault(object: &Value, live: Option<&Value>) -> Option<Cause> {
    let is_deeper = |live| levels(live) < levels(object);
    fault(object).filter(|_| live.is_none_or(is_deeper))
}

fn cause(mut steps: Vec<String>, start: &str) -> Cause {
    steps.reverse();
    steps.truncate(MAX_STEPS - 1);
    Cause::invalid(
        format!("{start}{}", steps.concat()),
        format!("Invalid value: an object may be at most {LIMIT} levels deep"),
    )
}

/// Returns the path to a map or list that is nested in `levels` others, with the last step first.
fn below(value: &Value, levels: usize) -> Option<Vec<String>> {
    let found = |inner: &Value, step: &dyn Fn() -> String| {
        let mut steps = below(inner, levels - 1)?;
        steps.push(step());
        Some(steps)
    };
    match value {
        Value::Object(_) | Value::Array(_) if levels == 0 => Some(Vec::new()),
        Value::Object(map) => {
            map.iter().find_map(|(key, inner)| found(inner, &|| format!(".{key}")))
        }
        Value::Array(list) => {
            let mut items = list.iter().enumerate();
            items.find_map(|(index, inner)| found(inner, &|| format!("[{index}]")))
        }
        _ => None,
    }
}

/// An upper bound for the depth of an object after some steps of a JSON patch, each of which can
/// nest one part in another. With it, most steps need no check of the object.
#[derive(Debug)]
pub(crate) struct Growth(usize);

impl Growth {
    pub fn of(object: &Value) -> Self {
        Self(levels(object))
    }

    /// Records that `value` was added below `steps` levels.
    pub fn add(&mut self, steps: usize, value: &Value) {
        self.0 = self.0.max(steps + levels(value));
    }

    /// Records that a part was moved or copied from below `from` levels to below `to` levels.
    pub fn moved(&mut self, from: usize, to: usize) {
        self.0 = self.0.max(to + self.0.saturating_sub(from));
    }

    /// The cause if `object` is too deep even for the next step.
    pub fn fault(&mut self, object: &Value) -> Option<Cause> {
        if self.0 > PATCH_LIMIT {
            self.0 = levels(object);
        }
        if self.0 > PATCH_LIMIT { fault(object) } else { None }
    }
}

/// Parses a stored object. Fields that are too deep to parse become null. Only older versions have
/// stored such fields.
pub fn read(stored: &[u8]) -> Value {
    read_part(stored, Part::Whole)
}

/// Like [`read`], for at least this part of the object.
pub fn read_part(stored: &[u8], part: Part) -> Value {
    part.parse(stored).or_else(|_| Part::Whole.parse(stored)).unwrap_or_else(|error| {
        let text = std::str::from_utf8(stored).unwrap_or_default();
        let object = shallow(text, SEARCH_LEVELS);
        let kind = &object["kind"];
        let metadata = &object["metadata"];
        tracing::warn!(
            %error, %kind, namespace = %metadata["namespace"], name = %metadata["name"],
            "could not read all of a stored object: fields that are nested too deeply are null",
        );
        object
    })
}

/// Parses an object and searches `levels` levels for fields that cannot be parsed.
fn shallow(json: &str, levels: usize) -> Value {
    if let Ok(value) = serde_json::from_str(json) {
        return value;
    }
    if levels == 0 {
        return Value::Null;
    }
    // `RawValue` finds the end of a value without recursion.
    let fields: Map<String, Value> = match serde_json::from_str::<
        std::collections::BTreeMap<String, &RawValue>,
    >(json)
    {
        Ok(raw) => raw.into_iter().map(|(key, it)| (key, shallow(it.get(), levels - 1))).collect(),
        Err(_) => return Value::Null,
    };
    Value::Object(fields)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn nested(levels: usize) -> Value {
        (1..levels).fold(json!({}), |inner, _| json!({ "a": inner }))
    }

    #[track_caller]
    fn check(object: &Value, field: Option<&str>) {
        assert_eq!(fault(object).map(|it| it.field).as_deref(), field);
    }

    #[test]
    fn error_names_the_deep_field() {
        check(&json!({"spec": nested(99), "metadata": {"labels": {}}}), None);
        check(&json!({"spec": nested(100)}), Some("spec.a.a.a.a"));
        check(&json!({"spec": {"list": [1, nested(98)]}}), Some("spec.list[1].a.a"));
        check(
            &json!({"metadata": {"annotations": nested(99)}}),
            Some("metadata.annotations.a.a.a.a"),
        );
        check(&json!({"metadata": {"managedFields": [nested(105)]}}), None);
        check(
            &json!({"metadata": {"managedFields": [nested(106)]}}),
            Some("metadata.managedFields[0].a.a.a"),
        );
    }

    #[test]
    fn deep_field_is_read_as_null() {
        let deep = format!("{}{}", "[".repeat(100_000), "]".repeat(100_000));
        let stored = format!(
            r#"{{"kind":"A","metadata":{{"name":"a"}},"spec":{{"b":1,"c":{{"d":{deep},"e":2}}}}}}"#
        );
        let whole = json!({"kind": "A", "metadata": {"name": "a"}, "spec": {"b": 1, "c": {"d": null, "e": 2}}});
        assert_eq!(read(stored.as_bytes()), whole);
        assert_eq!(read(b"{"), Value::Null);
    }
}
