//! Watches the objects on the members.

use std::collections::BTreeMap;

use anyhow::Context as _;
use futures::StreamExt as _;
use kogge_client::{
    Client,
    watch::{Scope, WatchEvent},
};
use kogge_model::Resource;
use serde_json::Value;
use tokio::sync::watch;

use crate::TIMEOUT;

/// A member and its objects in namespace `shop`. They are watched, since polling would need more
/// CPU time than the measured work.
pub struct Member {
    pub client: Client,
    pub deployments: Watched,
    pub config_maps: Watched,
}

/// The newest version of each object, by name.
pub struct Watched {
    seen: watch::Receiver<BTreeMap<String, Value>>,
    task: tokio::task::JoinHandle<()>,
}

impl Drop for Watched {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Watched {
    pub fn start(client: Client, resource: Resource) -> Self {
        let (send, seen) = watch::channel(BTreeMap::new());
        let task = tokio::spawn(async move {
            let scope = Scope { namespace: "shop".to_owned(), ..Scope::default() };
            let mut stream = std::pin::pin!(kogge_client::watch::watch(client, resource, scope));
            let named = |it: Value| (kogge_model::object::name(&it).to_owned(), it);
            while let Some(seen) = stream.next().await {
                send.send_modify(|objects| match seen {
                    WatchEvent::Reset { items, .. } => {
                        *objects = items.into_iter().map(named).collect();
                    }
                    WatchEvent::Applied(object) => objects.extend([named(object)]),
                    WatchEvent::Deleted(object) => {
                        objects.remove(kogge_model::object::name(&object));
                    }
                    WatchEvent::Broken(_) => {}
                });
            }
        });
        Self { seen, task }
    }

    pub async fn wait(
        &self,
        what: &str,
        wanted: impl Fn(&BTreeMap<String, Value>) -> bool,
    ) -> anyhow::Result<()> {
        let mut seen = self.seen.clone();
        let waited = tokio::time::timeout(TIMEOUT, seen.wait_for(wanted)).await;
        let _ = waited.with_context(|| format!("{what}: not in time"))??;
        Ok(())
    }

    pub fn uid(&self, name: &str) -> String {
        self.seen
            .borrow()
            .get(name)
            .map(|it| kogge_model::object::uid(it).to_owned())
            .unwrap_or_default()
    }
}
