//! The fields of a stored object that affect its placement and its content on clusters.

use std::collections::BTreeMap;

use kogge_model::well_known::DEPLOYMENT_REVISION;
use kogge_sync::strip::INTERNAL_MANAGER;
use serde::Deserialize;
use serde_json::value::RawValue;

/// Fields by name, as stored JSON.
type Fields<'a> = BTreeMap<&'a str, &'a str>;

/// All fields except the resourceVersion, the status, the revision annotation, and the managers of
/// these two. The other field managers are relevant, since clusters get only fields that somebody
/// set.
#[derive(Debug, PartialEq)]
pub(super) struct RelevantFields<'a> {
    fields: Fields<'a>,
    metadata: Fields<'a>,
    annotations: Fields<'a>,
    managers: Vec<&'a str>,
}

/// Reads the relevant fields without copying them. `None` if that is impossible, for example
/// because of escapes in a key.
pub(super) fn of(object: &[u8]) -> Option<RelevantFields<'_>> {
    #[derive(Deserialize)]
    struct FieldsEntry<'a> {
        manager: Option<&'a str>,
        operation: Option<&'a str>,
        subresource: Option<&'a str>,
    }
    let mut fields = read(str::from_utf8(object).ok()?)?;
    fields.remove("status");
    let mut metadata = read(fields.remove("metadata")?)?;
    metadata.remove("resourceVersion");
    let mut annotations = read(metadata.remove("annotations").unwrap_or("{}"))?;
    annotations.remove(DEPLOYMENT_REVISION);
    let all = metadata.remove("managedFields").unwrap_or("[]");
    let all: Vec<&RawValue> = serde_json::from_str(all).ok()?;
    let of_status = |entry: FieldsEntry<'_>| {
        entry.subresource == Some("status")
            || (entry.manager, entry.operation) == (Some(INTERNAL_MANAGER), Some("Update"))
    };
    let all = all.into_iter().map(RawValue::get);
    let managers = all.filter(|it| !serde_json::from_str(it).is_ok_and(of_status)).collect();
    Some(RelevantFields { fields, metadata, annotations, managers })
}

fn read(object: &str) -> Option<Fields<'_>> {
    let fields: BTreeMap<&str, &RawValue> = serde_json::from_str(object).ok()?;
    Some(fields.into_iter().map(|(key, value)| (key, value.get())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(other: &str, same: bool) {
        let object = r#"{"kind":"A","metadata":{"name":"a","resourceVersion":"1","managedFields":[{"manager":"x","fieldsV1":{"f:spec":{}}}]},"spec":{"a":1}}"#;
        assert_eq!(of(object.as_bytes()) == of(other.as_bytes()), same, "{other}");
    }

    #[test]
    fn only_the_status_is_irrelevant() {
        let with = |version: u32, managers: &str, rest: &str| {
            format!(
                r#"{{"kind":"A","metadata":{{"name":"a","resourceVersion":"{version}","managedFields":[{managers}]}},{rest}}}"#
            )
        };
        let x = r#"{"manager":"x","fieldsV1":{"f:spec":{}}}"#;
        let status = r#"{"manager":"k","subresource":"status","fieldsV1":{"f:status":{}}}"#;
        check(&with(2, x, r#""spec":{"a":1},"status":{"b":2}"#), true);
        check(&with(2, &format!("{x},{status}"), r#""spec":{"a":1},"status":{"b":3}"#), true);
        let hub = r#"{"manager":"kogge-hub","operation":"Update"}"#;
        let annotated = |key: &str| {
            let annotations = format!(r#""annotations":{{"{key}":"1"}},"name""#);
            with(2, &format!("{x},{hub}"), r#""spec":{"a":1}"#).replace(r#""name""#, &annotations)
        };
        check(&annotated(DEPLOYMENT_REVISION), true);
        check(&annotated("team"), false);
        check(&with(2, x, r#""spec":{"a":2}"#), false);
        check(&with(2, &x.replace('x', "y"), r#""spec":{"a":1}"#), false);
        check(&with(2, "", r#""spec":{"a":1}"#), false);
        check(&with(2, x, r#""data":{},"spec":{"a":1}"#), false);
    }
}
