//! The stored and the served form of objects, as bytes.
//!
//! The store contains the complete JSON, starting with `{"kind":..,"apiVersion":..,"metadata":{..`,
//! without a resourceVersion, which the store assigns. To serve an object, its kind, apiVersion and
//! resourceVersion are written in front without parsing the rest. This module also has the
//! functions for metadata of parsed objects.

use bytes::Bytes;
use jiff::Timestamp;
use kogge_model::Part;
use serde_json::{Map, Value};

use crate::depth;

const METADATA: &[u8] = br#""metadata":{"#;

/// Encodes an object for the store.
pub(crate) fn to_stored(object: &Value, api_version: &str) -> Bytes {
    let mut out = Vec::with_capacity(1024);
    out.extend_from_slice(b"{\"kind\":");
    write(&mut out, &object["kind"]);
    out.extend_from_slice(b",\"apiVersion\":");
    write(&mut out, &api_version.into());
    out.extend_from_slice(b",\"metadata\":");
    write_object(&mut out, object["metadata"].as_object(), |it| it != "resourceVersion");
    for (key, value) in object.as_object().into_iter().flatten() {
        if !matches!(key.as_str(), "kind" | "apiVersion" | "metadata") {
            out.push(b',');
            write_pair(&mut out, key, value);
        }
    }
    out.push(b'}');
    // The store would also keep the spare capacity of the buffer.
    Bytes::copy_from_slice(&out)
}

fn write_object(out: &mut Vec<u8>, object: Option<&Map<String, Value>>, keep: fn(&str) -> bool) {
    out.push(b'{');
    let fields = object.into_iter().flatten().filter(|(key, _)| keep(key));
    for (index, (key, value)) in fields.enumerate() {
        if index > 0 {
            out.push(b',');
        }
        write_pair(out, key, value);
    }
    out.push(b'}');
}

fn write_pair(out: &mut Vec<u8>, key: &str, value: &Value) {
    serde_json::to_writer(&mut *out, key).expect("a string always serialises into memory");
    out.push(b':');
    write(out, value);
}

fn write(out: &mut Vec<u8>, value: &Value) {
    serde_json::to_writer(out, value).expect("JSON always serialises into memory");
}

/// The start of every served object of one kind and version.
pub(crate) fn head(api_version: &str, kind: &str) -> String {
    format!(
        "{{\"kind\":{},\"apiVersion\":{},\"metadata\":{{\"resourceVersion\":\"",
        Value::from(kind),
        Value::from(api_version)
    )
}

/// Appends the served form of stored bytes: `head`, the revision and the rest.
pub(crate) fn write_served(out: &mut Vec<u8>, head: &str, stored: &[u8], revision: u64) {
    let tail = after_head(stored);
    out.reserve(head.len() + tail.len() + 24);
    out.extend_from_slice(head.as_bytes());
    out.extend_from_slice(revision.to_string().as_bytes());
    out.push(b'"');
    if !tail.starts_with(b"}") {
        out.push(b',');
    }
    out.extend_from_slice(tail);
}

/// The bytes after `"metadata":{`. Only kind and apiVersion come before it. They are validated
/// names and cannot contain that text.
fn after_head(stored: &[u8]) -> &[u8] {
    let at = stored.windows(METADATA.len()).position(|window| window == METADATA);
    at.map_or(b"}}", |at| &stored[at + METADATA.len()..])
}

/// Parses a stored object and adds its resourceVersion.
pub(crate) fn parse(stored: &[u8], revision: u64, api_version: &str) -> Value {
    parse_part(stored, Part::Whole, revision, api_version)
}

/// Like [`parse`], for at least this part of the object.
pub(crate) fn parse_part(stored: &[u8], part: Part, revision: u64, api_version: &str) -> Value {
    let mut object = depth::read_part(stored, part);
    object["apiVersion"] = api_version.into();
    object["metadata"]["resourceVersion"] = revision.to_string().into();
    object
}

/// Whether two objects differ at most in the timestamps of field managers. Such a difference does
/// not need a write.
pub(crate) fn same_content(one: &Value, other: &Value) -> bool {
    let meta = &one["metadata"];
    let others = &other["metadata"];
    without(one, "metadata") == without(other, "metadata")
        && without(meta, "managedFields") == without(others, "managedFields")
        && without_times(meta) == without_times(others)
}

/// The entries of `managedFields` without their timestamps.
fn without_times(meta: &Value) -> Vec<Vec<(&String, &Value)>> {
    meta["managedFields"].as_array().into_iter().flatten().map(|it| without(it, "time")).collect()
}

/// All fields except one.
fn without<'a>(object: &'a Value, field: &str) -> Vec<(&'a String, &'a Value)> {
    object.as_object().into_iter().flatten().filter(|it| it.0 != field).collect()
}

/// The fields of an object that depend on its version, without its status.
pub fn content(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let fields = object.as_object().into_iter().flatten();
    fields.filter(|it| !matches!(it.0.as_str(), "apiVersion" | "metadata" | "status"))
}

pub(crate) fn meta<'a>(object: &'a Value, field: &str) -> &'a str {
    object["metadata"][field].as_str().unwrap_or_default()
}

pub(crate) fn set_meta(object: &mut Value, field: &str, value: impl Into<Value>) {
    object["metadata"][field] = value.into();
}

pub(crate) fn remove_meta(object: &mut Value, field: &str) -> Option<Value> {
    object.get_mut("metadata")?.as_object_mut()?.remove(field)
}

pub(crate) fn finalizers(object: &Value) -> Vec<String> {
    kogge_model::json::strings(&object["metadata"]["finalizers"])
}

pub(crate) fn set_finalizers(object: &mut Value, finalizers: Vec<String>) {
    if finalizers.is_empty() {
        remove_meta(object, "finalizers");
    } else {
        set_meta(object, "finalizers", finalizers);
    }
}

pub(crate) fn is_terminating(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_string()
}

/// Formats a time like `metav1.Time`: RFC 3339 in whole seconds.
pub(crate) fn time(at: Timestamp) -> String {
    format!("{at:.0}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn served(head: &str, stored: &[u8], revision: u64) -> Vec<u8> {
        let mut out = Vec::new();
        write_served(&mut out, head, stored, revision);
        out
    }

    #[test]
    fn object_is_served_with_its_revision() {
        let object = json!({"spec": {"a": 1}, "metadata": {"name": "x", "resourceVersion": "7"},
            "apiVersion": "g/v1", "kind": "K"});
        let stored = to_stored(&object, "g/v1");
        assert_eq!(
            stored,
            r#"{"kind":"K","apiVersion":"g/v1","metadata":{"name":"x"},"spec":{"a":1}}"#
        );
        let served = served(&head("g/v2", "K"), &stored, 12);
        let parsed: Value = serde_json::from_slice(&served).unwrap();
        assert_eq!(
            parsed,
            json!({"kind": "K", "apiVersion": "g/v2", "spec": {"a": 1},
                "metadata": {"name": "x", "resourceVersion": "12"}})
        );
        assert_eq!(parsed, parse(&stored, 12, "g/v2"));
    }

    #[test]
    fn empty_metadata_is_served_as_valid_json() {
        let stored = to_stored(&json!({"kind": "K", "apiVersion": "v1", "metadata": {}}), "v1");
        let parsed: Value = serde_json::from_slice(&served(&head("v1", "K"), &stored, 1)).unwrap();
        assert_eq!(parsed["metadata"], json!({"resourceVersion": "1"}));
    }

    #[test]
    fn time_is_in_whole_seconds() {
        let at: Timestamp = "2024-05-06T07:08:09.9Z".parse().unwrap();
        assert_eq!(time(at), "2024-05-06T07:08:09Z");
    }
}
