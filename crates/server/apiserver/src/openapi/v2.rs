//! OpenAPI v2, as JSON and as the protobuf of gnostic. Argo CD and Terraform read only this version.
//!
//! It cannot express all of version 3. A schema then accepts more, since clients validate with it.

use kogge_model::json::{entries, items, text};
use serde_json::{Map, Value, json};

use super::{Kind, document};

const COPIED: [&str; 5] = ["type", "format", "description", "enum", "pattern"];

pub fn document(kinds: &[Kind]) -> Value {
    let newer = document::document(kinds);
    let each = |all: &Value, convert: fn(&Value) -> Value| -> Map<String, Value> {
        entries(all).map(|(name, it)| (name.clone(), convert(it))).collect()
    };
    json!({
        "swagger": "2.0",
        "info": {"title": "Kubernetes", "version": "unversioned"},
        "paths": each(&newer["paths"], path),
        "definitions": each(&newer["components"]["schemas"], definition),
    })
}

fn is_extension(name: &str) -> bool {
    name.starts_with("x-")
}

/// Quantity and IntOrString have several types.
fn definition(newer: &Value) -> Value {
    let mut older = schema(newer);
    if newer.get("oneOf").is_some() && newer.get("type").is_none() {
        older["type"] = "string".into();
    }
    older
}

fn schema(newer: &Value) -> Value {
    let kept =
        entries(newer).filter(|(key, _)| is_extension(key) || COPIED.contains(&key.as_str()));
    let mut older: Map<String, Value> =
        kept.map(|(key, value)| (key.clone(), value.clone())).collect();
    if let Some(target) = newer["$ref"].as_str().or(newer["allOf"][0]["$ref"].as_str()) {
        older.insert(
            "$ref".into(),
            target.replace("#/components/schemas/", "#/definitions/").into(),
        );
    }
    if newer["nullable"] == true || newer["x-kubernetes-preserve-unknown-fields"] == true {
        // Clients need the type of a kind itself.
        let is_kind = older.contains_key("x-kubernetes-group-version-kind");
        older.remove(if is_kind { "x-kubernetes-preserve-unknown-fields" } else { "type" });
        return older.into();
    }
    for field in ["items", "additionalProperties"].into_iter().filter(|it| newer[it].is_object()) {
        older.insert(field.into(), schema(&newer[field]));
    }
    if let Some(all) = newer["properties"].as_object() {
        older.insert(
            "properties".into(),
            all.iter()
                .map(|(key, value)| (key.clone(), schema(value)))
                .collect::<Map<_, _>>()
                .into(),
        );
    }
    let is_needed = |name: &&Value| {
        newer["properties"][text(name)]["nullable"] != true
            && newer["properties"][text(name)].get("default").is_none()
    };
    let required: Vec<_> = items(&newer["required"]).iter().filter(is_needed).cloned().collect();
    older.extend((!required.is_empty()).then(|| ("required".to_owned(), required.into())));
    older.into()
}

fn path(newer: &Value) -> Value {
    let part = |(name, it): (&String, &Value)| {
        (name.clone(), if name == "parameters" { parameters(it) } else { operation(it) })
    };
    Value::Object(entries(newer).map(part).collect())
}

fn parameters(newer: &Value) -> Value {
    let one = |it: &Value| json!({"name": it["name"], "in": it["in"], "required": it["required"] == true, "type": it["schema"]["type"]});
    items(newer).iter().map(one).collect()
}

fn operation(newer: &Value) -> Value {
    let mut older = Value::Object(
        entries(newer)
            .filter(|(key, _)| is_extension(key))
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect(),
    );
    let result = schema(&newer["responses"]["200"]["content"]["application/json"]["schema"]);
    older["responses"] = json!({"200": {"description": "OK", "schema": result}});
    older["parameters"] = parameters(&newer["parameters"]);
    if let Some(bodies) = newer["requestBody"]["content"].as_object() {
        older["consumes"] = bodies.keys().cloned().collect();
    }
    older
}

/// An encoded message. The numbers of its fields are those of gnostic's OpenAPIv2.proto.
#[derive(Default)]
struct Message(Vec<u8>);

impl Message {
    fn varint(&mut self, mut number: usize) {
        while number >= 0x80 {
            self.0.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        self.0.push(number.to_le_bytes()[0]);
    }

    fn bytes(mut self, field: usize, bytes: &[u8]) -> Self {
        self.varint(field << 3 | 2);
        self.varint(bytes.len());
        self.0.extend_from_slice(bytes);
        self
    }

    /// A string, or a list of strings, or nothing for null.
    fn texts(self, field: usize, value: &Value) -> Self {
        let all = items(value).iter().chain([value]).filter_map(Value::as_str);
        all.fold(self, |message, it| message.bytes(field, it.as_bytes()))
    }

    fn nested(self, field: usize, all: impl IntoIterator<Item = Self>) -> Self {
        all.into_iter().fold(self, |message, it| message.bytes(field, &it.0))
    }

    /// Becomes a field of a new message.
    fn within(self, field: usize) -> Self {
        Self::default().nested(field, [self])
    }

    fn named(self, name: &str) -> Self {
        Self::default().bytes(1, name.as_bytes()).nested(2, [self])
    }

    fn extensions(self, field: usize, holder: &Value) -> Self {
        let all = entries(holder).filter(|(key, _)| is_extension(key));
        self.nested(field, all.map(|(name, it)| Self::any(it).named(name)))
    }

    /// gnostic keeps any value as YAML, of which JSON is a part.
    fn any(value: &Value) -> Self {
        Self::default().bytes(2, value.to_string().as_bytes())
    }
}

pub fn protobuf(document: &Value) -> Vec<u8> {
    let info = Message::default()
        .texts(1, &document["info"]["title"])
        .texts(2, &document["info"]["version"]);
    let paths = Message::default()
        .nested(2, entries(&document["paths"]).map(|(name, it)| encode_path(it).named(name)));
    let head = Message::default().texts(1, &document["swagger"]).nested(2, [info]);
    head.nested(8, [paths]).nested(9, [encode_schemas(&document["definitions"])]).0
}

fn encode_schemas(all: &Value) -> Message {
    Message::default().nested(1, entries(all).map(|(name, it)| encode_schema(it).named(name)))
}

fn encode_schema(schema: &Value) -> Message {
    let inner = |name: &str| schema.get(name).map(|it| encode_schema(it).within(1));
    Message::default()
        .texts(1, &schema["$ref"])
        .texts(2, &schema["format"])
        .texts(4, &schema["description"])
        .texts(13, &schema["pattern"])
        .texts(19, &schema["required"])
        .nested(20, items(&schema["enum"]).iter().map(Message::any))
        .nested(21, inner("additionalProperties"))
        .nested(22, schema.get("type").map(|it| Message::default().texts(1, it)))
        .nested(23, inner("items"))
        .nested(25, schema.get("properties").map(encode_schemas))
        .extensions(31, schema)
}

fn encode_path(path: &Value) -> Message {
    let methods = [(2, "get"), (3, "put"), (4, "post"), (5, "delete"), (8, "patch")];
    let add = |message: Message, (field, name): (usize, &str)| {
        message.nested(field, path.get(name).map(encode_operation))
    };
    methods
        .into_iter()
        .fold(Message::default(), add)
        .nested(9, items(&path["parameters"]).iter().map(encode_parameter))
}

fn encode_operation(operation: &Value) -> Message {
    let result = encode_schema(&operation["responses"]["200"]["schema"]).within(1);
    let response = Message::default().bytes(1, b"OK").nested(2, [result]);
    Message::default()
        .texts(7, &operation["consumes"])
        .nested(8, items(&operation["parameters"]).iter().map(encode_parameter))
        .nested(9, [response.within(1).named("200").within(1)])
        .extensions(13, operation)
}

fn encode_parameter(parameter: &Value) -> Message {
    // A parameter in the path starts with the field `required`.
    let (start, type_field, place) =
        if parameter["in"] == "path" { (vec![1 << 3, 1], 5, 4) } else { (Vec::new(), 6, 3) };
    let own = Message(start)
        .texts(2, &parameter["in"])
        .texts(4, &parameter["name"])
        .texts(type_field, &parameter["type"]);
    own.within(place).within(2).within(1)
}
