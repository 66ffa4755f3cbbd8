//! One watch for each kind in use. It covers the objects with kogge's label.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::StreamExt as _;
use kogge_client::{
    Client, Fault,
    watch::{Scope, WatchEvent, watch},
};
use tokio::{sync::mpsc, task::AbortHandle};

use crate::{MANAGED_LABEL, inventory::Inventory};

/// Group and kind. One watch covers all versions of a kind.
pub(crate) type GroupKind = (String, String);

/// Wait before the agent looks again for a kind that is not served. Its CustomResourceDefinition
/// may be applied soon.
const UNKNOWN_KIND_RETRY: Duration = Duration::from_secs(1);

pub(crate) enum KindEvent {
    Watch(WatchEvent),
    /// The kind cannot be watched.
    NoWatch {
        /// The cluster's error.
        message: String,
        /// The cluster does not serve the kind.
        is_unknown: bool,
    },
}

pub(crate) struct Watches {
    client: Client,
    inventory: Arc<Inventory>,
    send: mpsc::Sender<(GroupKind, KindEvent)>,
    running: BTreeMap<GroupKind, AbortHandle>,
}

impl Watches {
    pub fn new(
        client: Client,
        inventory: Arc<Inventory>,
    ) -> (Self, mpsc::Receiver<(GroupKind, KindEvent)>) {
        let (send, receive) = mpsc::channel(256);
        (Self { client, inventory, send, running: BTreeMap::new() }, receive)
    }

    /// Starts the watch of a kind if it is not running.
    pub fn ensure(&mut self, api_version: &str, kind: &str) -> GroupKind {
        let group = api_version.split_once('/').map_or("", |(group, _)| group);
        let id: GroupKind = (group.to_owned(), kind.to_owned());
        if self.running.contains_key(&id) {
            return id;
        }
        let (client, inventory, send) =
            (self.client.clone(), self.inventory.clone(), self.send.clone());
        let (api_version, kind) = (api_version.to_owned(), kind.to_owned());
        let task = tokio::spawn({
            let id = id.clone();
            async move { follow(&client, &inventory, &api_version, &kind, &id, &send).await }
        });
        self.running.insert(id.clone(), task.abort_handle());
        id
    }
}

impl Drop for Watches {
    fn drop(&mut self) {
        for task in self.running.values() {
            task.abort();
        }
    }
}

async fn follow(
    client: &Client,
    inventory: &Inventory,
    api_version: &str,
    kind: &str,
    id: &GroupKind,
    send: &mpsc::Sender<(GroupKind, KindEvent)>,
) {
    let resource = loop {
        let found = match client.resource(api_version, kind).await {
            Ok(found) => inventory.add(&found).await.map(|()| found),
            Err(error) => Err(error),
        };
        match found {
            Ok(found) => break found,
            Err(error) => {
                let is_unknown = matches!(error.fault, Fault::NoSuchKind { .. });
                let event = KindEvent::NoWatch { message: error.chain(), is_unknown };
                if send.send((id.clone(), event)).await.is_err() {
                    return;
                }
                tokio::time::sleep(UNKNOWN_KIND_RETRY).await;
            }
        }
    };
    let scope = Scope {
        label_selector: format!("{MANAGED_LABEL}=true"),
        metadata_only: !kogge_sync::status::is_reported(&resource.group, &resource.kind),
        // The restart policy of a pod decides whether it has finished.
        without_spec: resource.kind != "Pod",
        ..Scope::default()
    };
    let mut events = std::pin::pin!(watch(client.clone(), resource, scope));
    while let Some(event) = events.next().await {
        if send.send((id.clone(), KindEvent::Watch(event))).await.is_err() {
            return;
        }
    }
}
