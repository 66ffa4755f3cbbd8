//! Checks that the server can build a type graph from a schema.

use kogge_model::{
    go_regex,
    json::{entries, items, text},
};
use regex::Regex;
use serde_json::Value;

use crate::{path::Path, status::Cause, validate::causes::Causes};

const TYPES: [&str; 6] = ["array", "boolean", "integer", "number", "object", "string"];

const UNSUPPORTED: [&str; 10] = [
    "$ref",
    "definitions",
    "dependencies",
    "deprecated",
    "discriminator",
    "id",
    "patternProperties",
    "readOnly",
    "writeOnly",
    "xml",
];

/// `field` is the path of the schema in its definition.
pub fn check(schema: &Value, field: &str) -> Vec<Cause> {
    let path = Path::Root.field(field);
    let mut causes = Causes::default();
    match text(&schema["type"]) {
        "object" => {}
        "" => causes.required(&path.field("type"), "must not be empty at the root"),
        _ => causes.invalid(&path.field("type"), &schema["type"], "must be object at the root"),
    }
    node(schema, &path, true, &mut causes);
    causes.done()
}

fn node(schema: &Value, path: &Path, is_root: bool, causes: &mut Causes) {
    let Some(fields) = schema.as_object() else { return };
    let is_open = schema["x-kubernetes-preserve-unknown-fields"] == true
        || schema["x-kubernetes-int-or-string"] == true;
    if !is_root && !is_open && text(&schema["type"]).is_empty() {
        causes.required(&path.field("type"), "must not be empty for specified object fields");
    }
    one_of(schema, path, "type", &TYPES, causes);
    for key in UNSUPPORTED.into_iter().filter(|it| fields.contains_key(*it)) {
        causes.forbidden(&path.field(key), &format!("{key} is not supported"));
    }
    if fields.contains_key("properties")
        && fields.get("additionalProperties").is_some_and(|it| it != true)
    {
        let why = "additionalProperties and properties are mutual exclusive";
        causes.forbidden(&path.field("additionalProperties"), why);
    }
    if schema["uniqueItems"] == true {
        let why =
            "uniqueItems cannot be set to true since the runtime complexity becomes quadratic";
        causes.forbidden(&path.field("uniqueItems"), why);
    }
    if let Some(pattern) = schema["pattern"].as_str()
        // A pattern that is only too large is left to the clusters.
        && let Err(regex::Error::Syntax(error)) = Regex::new(&go_regex::translate(pattern))
    {
        let last = error.lines().last().unwrap_or_default();
        let why = format!("must be a valid regular expression, but isn't: {last}");
        causes.invalid(&path.field("pattern"), &schema["pattern"], why);
    }
    if schema["type"] == "array" && !fields.contains_key("items") {
        causes.required(&path.field("items"), "must be specified");
    }
    extensions(schema, path, causes);
    for (name, field) in entries(&schema["properties"]) {
        node(field, &path.field("properties").key(name), false, causes);
    }
    for name in ["additionalProperties", "items"] {
        node(&schema[name], &path.field(name), false, causes);
    }
    if schema["items"].is_array() {
        causes.forbidden(&path.field("items"), "items must be a schema object and not an array");
    }
}

/// An empty text counts as none.
fn one_of(schema: &Value, path: &Path, field: &str, supported: &[&str], causes: &mut Causes) {
    if schema[field] != "" {
        causes.one_of(schema, path, field, supported);
    }
}

fn extensions(schema: &Value, path: &Path, causes: &mut Causes) {
    const LIST_TYPE: &str = "x-kubernetes-list-type";
    const KEYS: &str = "x-kubernetes-list-map-keys";
    let ty = Value::from(text(&schema["type"]));
    one_of(schema, path, LIST_TYPE, &["atomic", "map", "set"], causes);
    if !text(&schema[LIST_TYPE]).is_empty() && ty != "array" {
        let why = format!("must be array if {LIST_TYPE} is specified");
        causes.invalid(&path.field("type"), &ty, why);
    }
    let keys = items(&schema[KEYS]);
    let item = &schema["items"];
    if schema[LIST_TYPE] == "map" && keys.is_empty() {
        causes.required(&path.field(KEYS), &format!("must not be empty if {LIST_TYPE} is map"));
    }
    for key in keys {
        let property = &item["properties"][text(key)];
        if property.is_null() {
            causes.invalid(&path.field(KEYS), key, "entries must all be names of item properties");
        } else if !items(&item["required"]).contains(key) && property.get("default").is_none() {
            let why = format!(
                "this property is in {KEYS}, so it must have a default or be a required property"
            );
            let list = path.field("items");
            causes.required(&list.field("properties").key(text(key)).field("default"), &why);
        }
    }
    one_of(schema, path, "x-kubernetes-map-type", &["atomic", "granular"], causes);
    if schema["x-kubernetes-embedded-resource"] == true && ty != "object" {
        let why = "must be object if x-kubernetes-embedded-resource is true";
        causes.invalid(&path.field("type"), &ty, why);
    }
}
