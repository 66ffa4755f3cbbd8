//! The cluster's ResourceQuotas that limit pods. Placement counts them as a limit of its capacity.

use std::collections::BTreeMap;

use futures::StreamExt as _;
use kogge_client::{
    Client,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{ObjectKey, Resource, quota::Quota};
use serde_json::Value;
use tokio::sync::watch as channel;

/// A change of the usage alone waits for the next report, which counts the same pods.
pub(crate) struct Quotas(channel::Sender<BTreeMap<ObjectKey, (Value, Quota)>>);

impl Quotas {
    pub fn new() -> Self {
        Self(channel::Sender::default())
    }

    /// Keeps the quotas up to date, and calls `on_usage` after each change. Never returns.
    pub async fn follow(&self, client: &Client, on_usage: impl Fn()) {
        let resource = Resource::new("", "v1", "ResourceQuota", "resourcequotas", true);
        let entry = |it: &Value| (ObjectKey::of(it), (it["spec"].clone(), Quota::read(it)));
        let mut events = std::pin::pin!(watch(client.clone(), resource, Scope::default()));
        while let Some(event) = events.next().await {
            self.0.send_if_modified(|all| match event {
                WatchEvent::Reset { items, .. } => {
                    std::mem::replace(all, items.iter().map(entry).collect()) != *all
                }
                WatchEvent::Applied(it) => {
                    let (key, known) = entry(&it);
                    all.insert(key, known).is_none_or(|(spec, _)| spec != it["spec"])
                }
                WatchEvent::Deleted(it) => all.remove(&ObjectKey::of(&it)).is_some(),
                WatchEvent::Broken(_) => false,
            });
            on_usage();
        }
    }

    /// Notifies of new limits.
    pub fn changes(&self) -> channel::Receiver<BTreeMap<ObjectKey, (Value, Quota)>> {
        self.0.subscribe()
    }

    pub fn report(&self) -> Vec<Quota> {
        let all = self.0.borrow();
        all.values().map(|(_, quota)| quota).filter(|it| !it.left.is_empty()).cloned().collect()
    }
}
