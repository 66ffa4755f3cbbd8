//! A list that a watch keeps up to date. It holds only the fields that pages show.

use std::{collections::BTreeMap, pin::pin, sync::Arc};

use futures::StreamExt as _;
use kogge_client::{
    Client, encode,
    watch::{Scope, WatchEvent, watch_as},
};
use kogge_model::{Resource, object, well_known};
use serde_json::Value;
use tokio::sync::watch::Sender;

use super::api;
use crate::problem::Result;

/// The fields of an object that pages show. A change of other fields updates no page.
pub trait Row: PartialEq + Send + Sync + 'static {
    fn of(object: &Value) -> Self;
}

/// The whole object, for kinds with few objects.
impl Row for Value {
    fn of(object: &Value) -> Self {
        object.clone()
    }
}

/// Sorted by namespace and name.
pub type Rows<R> = Vec<Arc<R>>;

type Name = (String, String);

/// `None` until the first response.
pub(super) type Listed<R> = Option<Result<BTreeMap<Name, Arc<R>>>>;

/// Selects objects of one kind.
#[derive(Clone, Debug)]
pub struct Query {
    pub(super) resource: Resource,
    pub(super) scope: Scope,
}

impl Query {
    pub fn all(resource: Resource) -> Self {
        Self { resource, scope: Scope::default() }
    }

    /// An empty namespace stands for all.
    pub fn namespace(mut self, namespace: &str) -> Self {
        self.scope.namespace = encode(namespace);
        self
    }

    /// Adds terms to the label selector.
    pub fn labels(mut self, terms: &str) -> Self {
        append(&mut self.scope.label_selector, terms);
        self
    }

    /// Limits a kind of the fleet view to these clusters.
    pub fn clusters(self, names: &[&str]) -> Self {
        let mut names = names.to_vec();
        names.sort_unstable();
        self.labels(&format!("{} in ({})", well_known::CLUSTER_LABEL, names.join(",")))
    }

    pub fn field(mut self, path: &str, value: &str) -> Self {
        append(&mut self.scope.field_selector, &format!("{path}={value}"));
        self
    }

    pub(super) fn path(&self) -> String {
        format!("{}?{}", self.resource.path(&self.scope.namespace, None), self.scope.selectors())
    }
}

fn append(selector: &mut String, terms: &str) {
    if !selector.is_empty() && !terms.is_empty() {
        selector.push(',');
    }
    selector.push_str(terms);
}

/// Lists without a watch.
pub(super) async fn once<R: Row>(client: &Client, query: &Query) -> Result<Rows<R>> {
    let mut list: Value = api::get(client, &query.path()).await?;
    let row = |item: &mut Value| {
        item["apiVersion"] = query.resource.api_version().into();
        item["kind"] = query.resource.kind.as_str().into();
        Arc::new(R::of(item))
    };
    Ok(list["items"].as_array_mut().into_iter().flatten().map(row).collect())
}

pub(super) async fn follow<R: Row>(client: Client, query: Query, list: Sender<Listed<R>>) {
    let row = |item: Value| {
        let name = (object::namespace(&item).to_owned(), object::name(&item).to_owned());
        (name, Arc::new(R::of(&item)))
    };
    let mut events = pin!(watch_as(client, query.resource, query.scope, row));
    while let Some(event) = events.next().await {
        list.send_if_modified(|it| record(it, event));
    }
}

/// Returns whether the event has changed the list.
fn record<R: Row>(list: &mut Listed<R>, event: WatchEvent<(Name, Arc<R>)>) -> bool {
    match (event, &mut *list) {
        (WatchEvent::Reset { items, .. }, _) => *list = Some(Ok(items.into_iter().collect())),
        (WatchEvent::Broken(error), _) => *list = Some(Err(error.into())),
        (WatchEvent::Applied((name, row)), Some(Ok(rows))) => {
            return rows.insert(name, row.clone()) != Some(row);
        }
        (WatchEvent::Deleted((name, _)), Some(Ok(rows))) => return rows.remove(&name).is_some(),
        _ => return false,
    }
    true
}
