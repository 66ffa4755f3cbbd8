//! Reads the objects of a kind from one cluster.
//!
//! Each cluster resolves the kind's name itself, since clusters serve different kinds and versions.

use std::time::Duration;

use anyhow::anyhow;
use http::{HeaderMap, HeaderValue, header::ACCEPT};
use kogge_client::{Client, encode};
use kogge_model::{Resource, object};
use serde_json::{Value, json};

use crate::kinds::resource_named;

const JSON: &str = "application/json";
const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json";

/// The objects in one response, as kubectl requests them.
const PAGE_SIZE: usize = 500;

/// All responses of a cluster may take this many timeouts. It ends a list without a last page.
const TOTAL_TIMEOUTS: u32 = 6;

/// An empty name, namespace or selector selects all objects.
#[derive(Debug)]
pub(super) struct Query<'a> {
    pub kind: &'a str,
    pub name: &'a str,
    pub namespace: &'a str,
    pub selector: &'a str,
    pub as_table: bool,
    pub timeout: Duration,
}

/// The objects of one cluster.
#[derive(Debug)]
pub(super) struct Listing {
    pub cluster: String,
    pub resource: Resource,
    /// The `columnDefinitions` of a Table.
    pub columns: Vec<Value>,
    /// Objects, or the rows of a Table if the query asks for one.
    pub items: Vec<Value>,
}

/// `None` if the cluster does not serve the kind.
pub(super) async fn fetch(
    hub: &Client,
    cluster: &str,
    query: &Query<'_>,
) -> anyhow::Result<Option<Listing>> {
    let prepare: fn(&mut HeaderMap) = if query.as_table { accept_table } else { |_| () };
    let client = kogge_client::through_hub(hub, cluster, prepare);
    let Some(resource) = within(query.timeout, resource_named(&client, query.kind)).await?? else {
        return Ok(None);
    };
    let mut listing =
        Listing { cluster: cluster.to_owned(), resource, columns: Vec::new(), items: Vec::new() };
    let total = query.timeout.saturating_mul(TOTAL_TIMEOUTS);
    within(total, listing.read(&client, query)).await??;
    Ok(Some(listing))
}

fn accept_table(headers: &mut HeaderMap) {
    // Discovery asks for a media type of its own.
    if headers.get(ACCEPT).is_some_and(|it| it == JSON) {
        headers.insert(ACCEPT, HeaderValue::from_static(TABLE));
    }
}

async fn within<T>(limit: Duration, request: impl Future<Output = T>) -> anyhow::Result<T> {
    let response = tokio::time::timeout(limit, request).await;
    response.map_err(|_| anyhow!("no answer within {limit:?}; --timeout allows more time"))
}

impl Listing {
    async fn read(&mut self, client: &Client, query: &Query<'_>) -> anyhow::Result<()> {
        let mut next = String::new();
        loop {
            let path = self.path(query, &next);
            let page = match within(query.timeout, client.raw(&path)).await? {
                Err(error) if error.is_not_found() && !query.name.is_empty() => return Ok(()),
                page => serde_json::from_str(&page?).map_err(|it| anyhow!("invalid JSON: {it}"))?,
            };
            object::text(&page, "/metadata/continue").clone_into(&mut next);
            self.append(page, query);
            if next.is_empty() {
                return Ok(());
            }
        }
    }

    /// Whether the query names one object. A name in all namespaces needs a list.
    fn is_single(&self, query: &Query<'_>) -> bool {
        let spans_namespaces = self.resource.namespaced && query.namespace.is_empty();
        !query.name.is_empty() && !spans_namespaces
    }

    fn path(&self, query: &Query<'_>, next: &str) -> String {
        if self.is_single(query) {
            // As in kubectl's paths, these characters in the names of roles stay plain.
            let name = encode(query.name).replace("%3A", ":").replace("%40", "@");
            return self.resource.path(query.namespace, Some(&name));
        }
        let mut path = format!("{}?limit={PAGE_SIZE}", self.resource.path(query.namespace, None));
        let parameters = [
            ("labelSelector=", query.selector),
            ("fieldSelector=metadata.name%3D", query.name),
            ("continue=", next),
        ];
        for (start, value) in parameters.into_iter().filter(|(_, value)| !value.is_empty()) {
            path.push_str(&format!("&{start}{}", encode(value)));
        }
        path
    }

    fn append(&mut self, mut page: Value, query: &Query<'_>) {
        if query.as_table && page["apiVersion"] == "meta.k8s.io/v1" {
            if self.columns.is_empty() {
                self.columns = take_list(&mut page, "columnDefinitions");
            }
            return self.items.extend(take_list(&mut page, "rows"));
        }
        let objects =
            if self.is_single(query) { vec![page] } else { take_list(&mut page, "items") };
        if !query.as_table {
            return self.items.extend(objects);
        }
        // An aggregated API may have no tables.
        self.columns = vec![json!({"name": "Name"})];
        let row = |it: &Value| json!({"cells": [object::name(it)], "object": it});
        self.items.extend(objects.iter().map(row));
    }
}

fn take_list(page: &mut Value, field: &str) -> Vec<Value> {
    page.get_mut(field).and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default()
}
