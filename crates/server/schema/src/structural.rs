//! Builds the type graphs of custom kinds from the OpenAPI v3 schemas of CustomResourceDefinitions.

use std::borrow::Cow;

use kogge_model::go_regex;
use regex::Regex;
use serde_json::{Map, Value};

use super::{
    Format, Rules, Schema, Shape, builtin,
    graph::{Builder, Field, Flags, NONE, Node},
};

impl Schema {
    /// Builds the graph of `schema` as it is. Parts that are not understood accept any value.
    /// `definition` decides whether a definition may contain them.
    pub fn structural(schema: &Value) -> Self {
        let mut builder = Builder::default();
        let root = add(&mut builder, schema, false);
        builder.schema.root = root;
        builder.finish()
    }

    /// Builds the graph of a kind: [`Schema::structural`] with Kubernetes' apiVersion, kind and
    /// metadata. Without a schema, all other fields accept any value.
    pub fn of_kind(schema: &Value) -> Self {
        let mut builder = Builder::default();
        let root = add(&mut builder, schema, true);
        builder.schema.root = root;
        builder.finish()
    }
}

fn add(builder: &mut Builder, schema: &Value, is_resource: bool) -> u32 {
    let Some(schema) = schema.as_object() else {
        let open = Node { flags: preserving(), ..Node::default() };
        return if is_resource { resource(builder, open, &Map::new()) } else { builder.node(open) };
    };
    let is = |key: &str| schema.get(key) == Some(&Value::Bool(true));
    let mut node = Node { shape: shape(schema), ..Node::default() };
    if schema.get("type").and_then(Value::as_str) == Some("integer") {
        node.format = integer_format(schema);
    }
    if node.shape == Shape::IntOrString {
        node.format = Format::IntOrString;
    }
    let embedded = is("x-kubernetes-embedded-resource");
    for (flag, set) in [
        (Flags::PRESERVE, is("x-kubernetes-preserve-unknown-fields")),
        (Flags::EMBEDDED, embedded),
        (Flags::NULLABLE, is("nullable")),
    ] {
        if set {
            node.flags.set(flag);
        }
    }
    extensions(builder, &mut node, schema);
    if let Some(item) = schema.get("items").or_else(|| schema.get("additionalProperties")) {
        // `additionalProperties: true` means the same as an empty schema.
        let item = if item.is_boolean() { &Value::Null } else { item };
        node.item = add(builder, item, false);
    }
    if let Some(default) = schema.get("default") {
        node.default = builder.value(default.clone());
    }
    let rules = rules(builder, schema);
    if let Some(rules) = rules {
        node.rules = builder.rules(rules);
    }
    let none = Map::new();
    let properties = schema.get("properties").and_then(Value::as_object).unwrap_or(&none);
    if is_resource || embedded {
        return resource(builder, node, properties);
    }
    if !properties.is_empty() {
        let fields = fields(builder, properties);
        let name = builder.text(Cow::Borrowed(""));
        node.body = builder.body(name, fields, false);
    }
    builder.node(node)
}

fn preserving() -> Flags {
    let mut flags = Flags::default();
    flags.set(Flags::PRESERVE);
    flags
}

/// Adds a node with `properties` and the fields that every object has.
fn resource(builder: &mut Builder, mut node: Node, properties: &Map<String, Value>) -> u32 {
    let own: Map<String, Value> = properties
        .iter()
        .filter(|(name, _)| !matches!(name.as_str(), "apiVersion" | "kind" | "metadata"))
        .map(|(name, schema)| (name.clone(), schema.clone()))
        .collect();
    let mut fields = fields(builder, &own);
    let text = builder.node(Node { shape: Shape::String, ..Node::default() });
    let link = builtin().object_meta();
    let metadata = builder.node(Node { shape: Shape::Object, link, ..Node::default() });
    for (name, node) in [("apiVersion", text), ("kind", text), ("metadata", metadata)] {
        let name = builder.text(Cow::Borrowed(name));
        fields.push(Field { name, node, path: 0, required: false, omit_empty: false });
    }
    let name = builder.text(Cow::Borrowed(""));
    node.shape = Shape::Object;
    node.item = NONE;
    node.body = builder.body(name, fields, false);
    builder.node(node)
}

fn fields(builder: &mut Builder, properties: &Map<String, Value>) -> Vec<Field> {
    let mut fields = Vec::with_capacity(properties.len());
    for (name, schema) in properties {
        let node = add(builder, schema, false);
        let name = builder.text(Cow::Owned(name.clone()));
        fields.push(Field { name, node, path: 0, required: false, omit_empty: false });
    }
    fields
}

fn shape(schema: &Map<String, Value>) -> Shape {
    if schema.get("x-kubernetes-int-or-string") == Some(&Value::Bool(true)) {
        return Shape::IntOrString;
    }
    let preserves = schema.get("x-kubernetes-preserve-unknown-fields") == Some(&Value::Bool(true));
    match schema.get("type").and_then(Value::as_str) {
        Some("string") => Shape::String,
        Some("integer") => Shape::Integer,
        Some("number") => Shape::Number,
        Some("boolean") => Shape::Boolean,
        Some("array") => Shape::List,
        Some("object") if schema.contains_key("additionalProperties") => Shape::Map,
        Some("object") if schema.contains_key("properties") || !preserves => Shape::Object,
        _ if schema.contains_key("properties") => Shape::Object,
        _ => Shape::Any,
    }
}

fn integer_format(schema: &Map<String, Value>) -> Format {
    match schema.get("format").and_then(Value::as_str) {
        Some("int32") => Format::Int32,
        _ => Format::Int64,
    }
}

fn extensions(builder: &mut Builder, node: &mut Node, schema: &Map<String, Value>) {
    let word = |key: &str| schema.get(key).and_then(Value::as_str).unwrap_or_default();
    match word("x-kubernetes-list-type") {
        "set" => node.flags.set(Flags::LIST_SET),
        "map" => node.flags.set(Flags::LIST_MAP),
        "atomic" => node.flags.set(Flags::LIST_ATOMIC),
        _ => {}
    }
    if node.flags.has(Flags::LIST_MAP) {
        node.keys = builder.keys(texts(schema.get("x-kubernetes-list-map-keys")));
    }
    if word("x-kubernetes-map-type") == "atomic" {
        node.flags.set(Flags::ATOMIC);
    }
    let merge_key = word("x-kubernetes-patch-merge-key");
    if !merge_key.is_empty() {
        node.merge_key = builder.text(Cow::Owned(merge_key.to_owned()));
    }
    let strategies = word("x-kubernetes-patch-strategy").split(',');
    strategies.filter_map(Flags::strategy).for_each(|it| node.flags.set(it));
}

fn texts(list: Option<&Value>) -> impl Iterator<Item = &str> {
    list.and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
}

fn rules(builder: &mut Builder, schema: &Map<String, Value>) -> Option<Rules> {
    const KEYS: [&str; 20] = [
        "minimum",
        "maximum",
        "multipleOf",
        "minLength",
        "maxLength",
        "minItems",
        "maxItems",
        "minProperties",
        "maxProperties",
        "uniqueItems",
        "pattern",
        "format",
        "enum",
        "required",
        "allOf",
        "anyOf",
        "oneOf",
        "not",
        "exclusiveMinimum",
        "exclusiveMaximum",
    ];
    if !KEYS.iter().any(|key| schema.contains_key(*key)) {
        return None;
    }
    let number = |key: &str| schema.get(key).and_then(Value::as_f64);
    let count = |key: &str| schema.get(key).and_then(Value::as_u64);
    let is = |key: &str| schema.get(key) == Some(&Value::Bool(true));
    let word = |key: &str| schema.get(key).and_then(Value::as_str);
    let mut branches = |key: &str| -> Vec<u32> {
        let all = schema.get(key).and_then(Value::as_array).into_iter().flatten();
        all.map(|it| add(builder, it, false)).collect()
    };
    let all_of = branches("allOf");
    let any_of = branches("anyOf");
    let one_of = branches("oneOf");
    Some(Rules {
        minimum: number("minimum"),
        maximum: number("maximum"),
        exclusive_minimum: is("exclusiveMinimum"),
        exclusive_maximum: is("exclusiveMaximum"),
        multiple_of: number("multipleOf"),
        min_length: count("minLength"),
        max_length: count("maxLength"),
        min_items: count("minItems"),
        max_items: count("maxItems"),
        min_properties: count("minProperties"),
        max_properties: count("maxProperties"),
        pattern: word("pattern").and_then(|it| Regex::new(&go_regex::translate(it)).ok()),
        format: word("format").unwrap_or_default().into(),
        one_of_values: schema.get("enum").and_then(Value::as_array).cloned().unwrap_or_default(),
        required: texts(schema.get("required")).map(Into::into).collect(),
        all_of,
        any_of,
        one_of,
        not: schema.get("not").map(|it| add(builder, it, false)),
    })
}
