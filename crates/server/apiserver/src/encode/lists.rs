//! Encodes lists of objects. Plain JSON is written without parsing the stored objects.

use bytes::Bytes;
use http::Response;
use kogge_model::Part;
use serde_json::{Map, Value, json};

use super::{
    Stored, partial,
    table::{Include, Tables},
};
use crate::{
    accept::Form,
    body::Body,
    call::Call,
    response::{json_bytes, pretty},
};

/// The metadata of a list.
#[derive(Clone, Debug, Default)]
pub(crate) struct ListMeta {
    pub revision: u64,
    pub continue_token: Option<String>,
    pub remaining: Option<usize>,
}

impl ListMeta {
    fn to_value(&self) -> Value {
        let mut meta = Map::new();
        meta.insert("resourceVersion".into(), self.revision.to_string().into());
        if let Some(token) = &self.continue_token {
            meta.insert("continue".into(), token.clone().into());
        }
        if let Some(remaining) = self.remaining {
            meta.insert("remainingItemCount".into(), remaining.into());
        }
        meta.into()
    }
}

pub(crate) fn list(call: &Call, items: &[Stored], meta: &ListMeta) -> Response<Body> {
    let resource = &call.resource;
    let bytes = match call.accept.form {
        Form::Object => {
            let kind = format!("{}List", resource.kind);
            joined(&kind, &resource.api_version, meta, items, |out, it| {
                resource.write_served(out, &it.bytes, it.revision);
            })
        }
        Form::Metadata => {
            joined("PartialObjectMetadataList", "meta.k8s.io/v1", meta, items, |out, it| {
                out.extend_from_slice(&partial(&it.bytes, it.revision));
            })
        }
        Form::Table(version) => table(call, version, items, Some(meta)),
    };
    json_bytes(200, pretty(bytes, call.options.pretty))
}

fn joined(
    kind: &str,
    api_version: &str,
    meta: &ListMeta,
    items: &[Stored],
    write: impl Fn(&mut Vec<u8>, &Stored),
) -> Bytes {
    let size: usize = items.iter().map(|it| it.bytes.len() + 64).sum();
    let mut out = Vec::with_capacity(size + 256);
    let head = format!(
        "{{\"kind\":{},\"apiVersion\":{},\"metadata\":{},\"items\":[",
        Value::from(kind),
        Value::from(api_version),
        meta.to_value()
    );
    out.extend_from_slice(head.as_bytes());
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        write(&mut out, item);
    }
    out.extend_from_slice(b"]}");
    out.into()
}

/// Whether the client is kubectl, and only prints the rows.
pub(crate) fn is_printed_table(call: &Call) -> bool {
    matches!(call.accept.form, Form::Table(_))
        && call.user_agent.starts_with("kubectl/")
        && Include::parse(&call.options.include_object) != Include::Object
}

/// Objects as a Table. `meta` is `None` for a single object.
pub(super) fn table(
    call: &Call,
    version: &str,
    items: &[Stored],
    meta: Option<&ListMeta>,
) -> Bytes {
    let include = Include::parse(&call.options.include_object);
    // kubectl prints no field managers in a table, and would need most of its time to decode them.
    let is_for_printing = is_printed_table(call)
        && !call.resource.columns.iter().any(|it| it.json_path.contains("managedFields"));
    let part = if is_for_printing { Part::UNMANAGED } else { Part::Whole };
    let objects = items.iter().map(|it| call.resource.read_part(&it.bytes, part, it.revision));
    let metadata = match (meta, items.first()) {
        (Some(meta), _) => meta.to_value(),
        (None, Some(one)) => json!({"resourceVersion": one.revision.to_string()}),
        (None, None) => json!({}),
    };
    let tables = Tables::new(&call.resource, version, include);
    tables.with_column(call.column).encode(objects, &metadata, call.state.now()).into()
}
