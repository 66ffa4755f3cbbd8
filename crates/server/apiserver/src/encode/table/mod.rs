//! Encodes objects as `meta.k8s.io` Tables, which `kubectl get` prints.
//!
//! Each built-in kind has columns and a function that returns its cells, in a file for each family.
//! The columns of custom kinds come from `additionalPrinterColumns` (`custom`). Other kinds show
//! their name and creation.

mod access;
mod age;
mod apps;
mod autoscaling;
mod batch;
mod cells;
mod cluster;
mod core;
mod custom;
mod events;
mod networking;
mod pods;
mod storage;
#[cfg(test)]
mod tests;

use jiff::Timestamp;
use kogge_model::well_known::RBAC_GROUP;
use serde_json::{Value, json};

use crate::{registry::Resource, view::LabelColumn};

/// Name, type and priority of a column.
type Column = (&'static str, &'static str, u8);

const NAME: Column = string("Name");
const AGE: Column = string("Age");

const fn string(name: &'static str) -> Column {
    (name, "string", 0)
}

const fn integer(name: &'static str) -> Column {
    (name, "integer", 0)
}

/// A column of text that only `-o wide` shows.
const fn wide(name: &'static str) -> Column {
    (name, "string", 1)
}

/// The columns and cells of a kind. The name comes before them, unless they include it.
pub(super) struct Printer {
    pub columns: &'static [Column],
    pub cells: fn(&Value, Timestamp) -> Vec<Value>,
}

impl Printer {
    fn includes_name(&self) -> bool {
        self.columns.iter().any(|column| column.0 == NAME.0)
    }
}

/// The object that a row contains, next to its cells.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Include {
    None,
    #[default]
    Metadata,
    Object,
}

impl Include {
    /// Parses `includeObject` of a query. Unknown values mean the default.
    pub fn parse(text: &str) -> Self {
        match text {
            "None" => Self::None,
            "Object" => Self::Object,
            _ => Self::Metadata,
        }
    }
}

/// Renders tables of one kind, for a whole list or watch.
pub(crate) struct Tables<'a> {
    resource: &'a Resource,
    printer: Option<&'static Printer>,
    custom: Vec<custom::Column<'a>>,
    /// `v1` or `v1beta1` of meta.k8s.io.
    version: &'a str,
    include: Include,
    label: Option<LabelColumn>,
}

impl<'a> Tables<'a> {
    pub fn new(resource: &'a Resource, version: &'a str, include: Include) -> Self {
        let printer = if resource.custom { None } else { printer(&resource.group, &resource.kind) };
        let custom = if resource.custom { custom::columns(&resource.columns) } else { Vec::new() };
        Self { resource, printer, custom, version, include, label: None }
    }

    pub fn with_column(self, label: Option<LabelColumn>) -> Self {
        Self { label, ..self }
    }

    /// Encodes a table with its columns. Holds only one parsed object at a time.
    pub fn encode(
        &self,
        objects: impl Iterator<Item = Value>,
        metadata: &Value,
        now: Timestamp,
    ) -> Vec<u8> {
        let version = self.version;
        let columns = self.columns();
        let mut out = format!(
            r#"{{"kind":"Table","apiVersion":"meta.k8s.io/{version}","metadata":{metadata},"columnDefinitions":{columns},"rows":["#
        )
        .into_bytes();
        for (index, object) in objects.enumerate() {
            if index > 0 {
                out.push(b',');
            }
            let row = self.row(&object, now);
            serde_json::to_writer(&mut out, &row).expect("JSON always serialises into memory");
        }
        out.extend_from_slice(b"]}");
        out
    }

    /// Renders a table. `metadata` is the one of the list.
    pub fn render<'o>(
        &self,
        objects: impl IntoIterator<Item = &'o Value>,
        metadata: &Value,
        with_columns: bool,
        now: Timestamp,
    ) -> Value {
        let rows: Vec<Value> = objects.into_iter().map(|it| self.row(it, now)).collect();
        json!({
            "kind": "Table",
            "apiVersion": format!("meta.k8s.io/{}", self.version),
            "metadata": metadata,
            // A watch sends the columns only with its first table.
            "columnDefinitions": if with_columns { self.columns() } else { Value::Null },
            "rows": rows,
        })
    }

    fn columns(&self) -> Value {
        let mut columns = self.columns_of_kind();
        if let Some(label) = self.label {
            columns.insert(1, definition(label.name, "string", "", "", 0));
        }
        columns.into()
    }

    fn columns_of_kind(&self) -> Vec<Value> {
        let plain = |(name, kind, priority): &Column| {
            let format = if *name == "Name" { "name" } else { "" };
            definition(name, kind, format, "", i32::from(*priority))
        };
        if let Some(printer) = self.printer {
            let name = (!printer.includes_name()).then_some(&NAME);
            return name.into_iter().chain(printer.columns).map(plain).collect();
        }
        if !self.resource.custom {
            return [NAME, ("Created At", "date", 0)].iter().map(plain).collect();
        }
        let name = plain(&NAME);
        let own = self.custom.iter().map(|custom_column| {
            let custom_column = custom_column.column;
            definition(
                &custom_column.name,
                &custom_column.column_type,
                &custom_column.format,
                &custom_column.description,
                custom_column.priority,
            )
        });
        std::iter::once(name).chain(own).collect()
    }

    fn row(&self, object: &Value, now: Timestamp) -> Value {
        let mut cells = match self.printer {
            Some(printer) => {
                let name = (!printer.includes_name()).then(|| cells::name(object));
                name.into_iter().chain((printer.cells)(object, now)).collect()
            }
            None if self.resource.custom => custom::cells(&self.custom, object, now),
            None => vec![cells::name(object), object["metadata"]["creationTimestamp"].clone()],
        };
        if let Some(column) = self.label {
            let value = object["metadata"]["labels"][column.label].as_str();
            cells.insert(1, value.unwrap_or(column.absent).into());
        }
        let mut row = json!({ "cells": cells });
        match self.include {
            Include::None => {}
            Include::Object => row["object"] = object.clone(),
            Include::Metadata => {
                row["object"] = json!({
                    "kind": "PartialObjectMetadata",
                    "apiVersion": format!("meta.k8s.io/{}", self.version),
                    "metadata": object["metadata"],
                });
            }
        }
        if let Some(condition) = pods::condition(self.resource, object) {
            row["conditions"] = json!([condition]);
        }
        row
    }
}

fn definition(name: &str, kind: &str, format: &str, about: &str, priority: i32) -> Value {
    json!({"name": name, "type": kind, "format": format, "description": about, "priority": priority})
}

fn printer(group: &str, kind: &str) -> Option<&'static Printer> {
    match group {
        "" if kind == "Pod" => Some(&pods::POD),
        "" | "events.k8s.io" if kind == "Event" => Some(&events::EVENT),
        "" => core::printer(kind),
        "apps" => apps::printer(kind),
        "batch" => batch::printer(kind),
        "autoscaling" | "policy" => autoscaling::printer(kind),
        "networking.k8s.io" | "discovery.k8s.io" => networking::printer(kind),
        "storage.k8s.io" => storage::printer(kind),
        RBAC_GROUP | "admissionregistration.k8s.io" => access::printer(kind),
        _ => cluster::printer(kind),
    }
}
