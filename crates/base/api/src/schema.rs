//! Structural schemas. A type derives [`HasSchema`]. The builders serve the kinds and fields that
//! have no type of their own. Each takes the description first, which `kubectl explain` shows.

use std::collections::BTreeMap;

use jiff::Timestamp;
pub(crate) use kogge_derive::HasSchema;
use serde_json::{Map, Value, json};

/// A type with a schema. The field that has the type gives the description.
pub(crate) trait HasSchema {
    fn schema() -> Schema;

    /// The schema of a list of this type.
    fn list() -> Schema {
        list("", Self::schema())
    }
}

macro_rules! has_schema {
    ($($type:ty => $builder:ident),*) => {$(
        impl HasSchema for $type {
            fn schema() -> Schema {
                $builder("")
            }
        }
    )*};
}

has_schema!(String => text, bool => boolean, i64 => integer, u32 => count, usize => count);
has_schema!(Timestamp => time, Value => anything);

impl<T: HasSchema> HasSchema for Option<T> {
    fn schema() -> Schema {
        T::schema()
    }
}

impl<T: HasSchema + Eq> HasSchema for kogge_model::Interned<T> {
    fn schema() -> Schema {
        T::schema()
    }
}

impl<T: HasSchema> HasSchema for Box<T> {
    fn schema() -> Schema {
        T::schema()
    }
}

impl<T: HasSchema> HasSchema for Vec<T> {
    fn schema() -> Schema {
        T::list()
    }
}

impl<T: HasSchema> HasSchema for BTreeMap<String, T> {
    fn schema() -> Schema {
        map("", T::schema())
    }
}

/// A schema under construction.
#[derive(Clone, Debug)]
pub(crate) struct Schema(Map<String, Value>);

fn of(kind: &str, about: &str) -> Schema {
    Schema(Map::new()).with("type", kind).with("description", about)
}

pub(crate) fn text(about: &str) -> Schema {
    of("string", about)
}

pub(crate) fn time(about: &str) -> Schema {
    text(about).with("format", "date-time")
}

/// A Go duration, as `1m30s`.
pub(crate) fn duration(about: &str) -> Schema {
    text(about).duration()
}

pub(crate) fn integer(about: &str) -> Schema {
    of("integer", about).with("format", "int64")
}

/// A whole number that is not negative.
pub(crate) fn count(about: &str) -> Schema {
    of("integer", about).with("format", "int32").with("minimum", 0)
}

pub(crate) fn boolean(about: &str) -> Schema {
    of("boolean", about)
}

pub(crate) fn one_of(about: &str, words: &[&str]) -> Schema {
    text(about).words(words)
}

/// A quantity, as `500m` or `16Gi`; a bare number is accepted.
pub(crate) fn quantity(about: &str) -> Schema {
    let mut schema = Schema(Map::new()).with("description", about);
    schema = schema.with("x-kubernetes-int-or-string", true);
    schema.with("anyOf", json!([{"type": "integer"}, {"type": "string"}]))
}

/// Quantities by the name of their resource.
pub(crate) fn quantities(about: &str) -> Schema {
    map(about, quantity("Amount."))
}

pub(crate) fn list(about: &str, item: Schema) -> Schema {
    of("array", about).with("items", item.build())
}

/// A list with a unique key field. The field is required, unless `item` has its own required
/// fields.
pub(crate) fn list_by(about: &str, key: &str, item: Schema) -> Schema {
    let item = if item.0.contains_key("required") { item } else { item.required(&[key]) };
    list(about, item).keyed(key)
}

pub(crate) fn map(about: &str, item: Schema) -> Schema {
    of("object", about).with("additionalProperties", item.build())
}

pub(crate) fn object<const N: usize>(about: &str, fields: [(&str, Schema); N]) -> Schema {
    of("object", about).fields(fields)
}

/// An object of any shape, kept as given.
pub(crate) fn anything(about: &str) -> Schema {
    of("object", about).with("x-kubernetes-preserve-unknown-fields", true)
}

/// Any JSON value, kept as given.
pub(crate) fn any_value(about: &str) -> Schema {
    Schema(Map::new()).with("description", about).with("x-kubernetes-preserve-unknown-fields", true)
}

impl Schema {
    fn with(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.0.insert(key.to_owned(), value.into());
        self
    }

    pub fn about(self, about: &str) -> Self {
        self.with("description", about)
    }

    /// Describes the items of a list, or the values of a map.
    pub fn each(mut self, about: &str) -> Self {
        let key = if self.0.contains_key("items") { "items" } else { "additionalProperties" };
        self.0[key]["description"] = about.into();
        self
    }

    /// Makes a field of the items the unique key of a list.
    pub fn keyed(self, key: &str) -> Self {
        self.with("x-kubernetes-list-type", "map").with("x-kubernetes-list-map-keys", json!([key]))
    }

    pub fn duration(self) -> Self {
        self.pattern(r"^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$")
    }

    pub fn words(self, words: &[&str]) -> Self {
        self.with("enum", words.to_vec())
    }

    /// Takes the fields of another object. It must come before the own fields.
    pub fn flatten(self, mut other: Self) -> Self {
        self.with("properties", other.0["properties"].take())
    }

    /// Adds a field that the type lacks, since kogge does not read it.
    pub fn field(self, name: &str, schema: Self) -> Self {
        self.fields([(name, schema)])
    }

    /// Adds fields to an object.
    pub fn fields<const N: usize>(mut self, fields: [(&str, Schema); N]) -> Self {
        let all = self.0.entry("properties").or_insert_with(|| Value::Object(Map::new()));
        if let Value::Object(all) = all {
            all.extend(fields.into_iter().map(|(name, it)| (name.to_owned(), it.build())));
        }
        self
    }

    pub fn required(self, names: &[&str]) -> Self {
        self.with("required", names.to_vec())
    }

    pub fn default(self, value: impl Into<Value>) -> Self {
        self.with("default", value)
    }

    pub fn pattern(self, pattern: &str) -> Self {
        self.with("pattern", pattern)
    }

    pub fn range(self, least: i64, most: i64) -> Self {
        self.with("minimum", least).with("maximum", most)
    }

    pub fn at_least_one(self) -> Self {
        self.with("minItems", 1)
    }

    pub fn not_empty(self) -> Self {
        self.with("minLength", 1)
    }

    pub fn build(self) -> Value {
        Value::Object(self.0)
    }
}

/// The schema of a whole object: `fields`, and `apiVersion`, `kind` and `metadata`.
pub(crate) fn root<const N: usize>(about: &str, fields: [(&str, Schema); N]) -> Schema {
    object(about, fields).fields([
        ("apiVersion", text("API version of this object.")),
        ("kind", text("Kind of this object.")),
        ("metadata", Schema(Map::new()).with("type", "object")),
    ])
}

/// A reference to an object by name, in the same namespace.
pub(crate) fn local_reference(about: &str) -> Schema {
    object(about, [("name", text("Name of the object.").not_empty())]).required(&["name"])
}
