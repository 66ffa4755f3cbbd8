//! The names, scope, schema and columns of a kind. The API server's table of kinds consists of
//! them.

use serde_json::Value;

use crate::{
    Kind,
    schema::{Schema, root},
};

/// One version of one kind.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    pub group: &'static str,
    pub version: &'static str,
    pub kind: &'static str,
    /// The resource name in paths, in lower case.
    pub plural: &'static str,
    pub singular: String,
    pub short_names: &'static [&'static str],
    pub categories: &'static [&'static str],
    pub namespaced: bool,
    /// The kind has a `status` subresource. Writes to the main resource then ignore the status.
    pub has_status: bool,
    /// Only the hub writes objects of this kind.
    pub read_only: bool,
    /// `OpenAPI` v3 structural schema of the whole object, with descriptions.
    pub schema: Value,
    /// Columns after NAME (and NAMESPACE).
    pub columns: Vec<Column>,
}

impl Row {
    /// Returns a row without short names, categories and columns, for a kind with a required spec
    /// and a status.
    pub(crate) fn new(kind: Kind, about: &str, spec: Schema, status: Schema) -> Self {
        let schema = root(about, [("spec", spec), ("status", status)]);
        Self::with_schema(kind, schema.required(&["spec"]))
    }

    /// Like [`Row::new`], for a kind with other top-level fields.
    pub(crate) fn with_schema(kind: Kind, schema: Schema) -> Self {
        Self {
            group: kind.group,
            version: kind.version,
            kind: kind.name,
            plural: kind.plural,
            singular: kind.name.to_lowercase(),
            short_names: &[],
            categories: &[],
            namespaced: kind.namespaced,
            has_status: true,
            read_only: false,
            schema: schema.build(),
            columns: Vec::new(),
        }
    }

    pub fn api_version(&self) -> String {
        format!("{}/{}", self.group, self.version)
    }
}

/// A column of a table, as in `additionalPrinterColumns` of a CRD.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    pub name: &'static str,
    pub kind: ColumnType,
    /// Kubernetes' simple `JSONPath`, from the object's root: `.status.x`.
    pub path: &'static str,
    /// 0 is always shown, 1 only with `-o wide`.
    pub priority: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnType {
    String,
    Integer,
    Boolean,
    Date,
}

impl ColumnType {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::String => "string",
            Self::Integer => "integer",
            Self::Boolean => "boolean",
            Self::Date => "date",
        }
    }
}

impl Column {
    pub(crate) fn text(name: &'static str, path: &'static str) -> Self {
        Self { name, kind: ColumnType::String, path, priority: 0 }
    }

    pub(crate) fn integer(name: &'static str, path: &'static str) -> Self {
        Self { kind: ColumnType::Integer, ..Self::text(name, path) }
    }

    pub(crate) fn boolean(name: &'static str, path: &'static str) -> Self {
        Self { kind: ColumnType::Boolean, ..Self::text(name, path) }
    }

    pub(crate) fn date(name: &'static str, path: &'static str) -> Self {
        Self { kind: ColumnType::Date, ..Self::text(name, path) }
    }

    pub(crate) fn age() -> Self {
        Self::date("Age", ".metadata.creationTimestamp")
    }

    /// The status of the condition Ready.
    pub(crate) fn ready() -> Self {
        Self::text("Ready", r#".status.conditions[?(@.type=="Ready")].status"#)
    }

    /// The message of the condition Ready.
    pub(crate) fn status() -> Self {
        Self::text("Status", r#".status.conditions[?(@.type=="Ready")].message"#)
    }

    /// Shows the column only with `-o wide`.
    pub(crate) fn wide(self) -> Self {
        Self { priority: 1, ..self }
    }
}
