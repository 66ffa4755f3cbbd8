//! The ConfigMap that lists the kinds in use on a cluster and the hub that owns it.
//!
//! A new agent, or the agent of a hub that lost its disk, reads it to find all objects with kogge's
//! label. A kind is added before its first object is applied, so that every owned object can be
//! found.

use std::collections::BTreeSet;

use kogge_client::{Apply, Client, Error};
use kogge_model::{Resource, well_known::SYSTEM_NAMESPACE};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::FIELD_MANAGER;

/// The ConfigMap's name. Its namespace is [`SYSTEM_NAMESPACE`].
pub const NAME: &str = "kogge-inventory";

/// An API version and a kind, such as `apps/v1` and `Deployment`.
pub type Kind = (String, String);

pub(crate) struct Inventory {
    client: Client,
    written: Mutex<BTreeSet<Kind>>,
    /// The id of the hub that owns the cluster, as last read or written.
    hub: Mutex<Option<String>>,
}

impl Inventory {
    pub fn new(client: Client) -> Self {
        Self { client, written: Mutex::default(), hub: Mutex::default() }
    }

    /// Returns the kinds in use. A new cluster has none.
    pub async fn read(&self) -> Result<BTreeSet<Kind>, Error> {
        let Some(found) = find(&self.client).await? else { return Ok(BTreeSet::new()) };
        *self.hub.lock().await =
            found.pointer("/data/hub").and_then(|it| it.as_str()).map(str::to_owned);
        let kinds = kinds_in(&found);
        self.written.lock().await.extend(kinds.iter().cloned());
        Ok(kinds)
    }

    /// Claims the cluster for a hub. If another hub owns it, returns the id of that hub.
    pub async fn claim(&self, hub: &str) -> Result<Option<String>, Error> {
        let kinds = self.read().await?;
        let owner = self.hub.lock().await.clone();
        match owner {
            Some(owner) if owner == hub => Ok(None),
            Some(owner) => Ok(Some(owner)),
            None => {
                *self.hub.lock().await = Some(hub.to_owned());
                self.write(&kinds).await?;
                Ok(None)
            }
        }
    }

    /// Adds a kind. Returns after the cluster has stored it.
    pub async fn add(&self, resource: &Resource) -> Result<(), Error> {
        let kind = (resource.api_version(), resource.kind.clone());
        let mut written = self.written.lock().await;
        if written.contains(&kind) {
            return Ok(());
        }
        let mut all = written.clone();
        all.insert(kind);
        self.write(&all).await?;
        *written = all;
        Ok(())
    }

    async fn write(&self, kinds: &BTreeSet<Kind>) -> Result<(), Error> {
        let options = Apply { manager: FIELD_MANAGER, force: true, dry_run: false };
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": SYSTEM_NAMESPACE}});
        let namespaces = Resource::namespaces();
        self.client.apply(&namespaces, &namespace, options).await?;
        let lines: Vec<String> =
            kinds.iter().map(|(api_version, kind)| format!("{api_version} {kind}")).collect();
        let mut object = json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": NAME, "namespace": SYSTEM_NAMESPACE},
            "data": {"kinds": lines.join("\n")}});
        if let Some(hub) = &*self.hub.lock().await {
            object["data"]["hub"] = hub.as_str().into();
        }
        self.client.apply(&config_maps(), &object, options).await?;
        Ok(())
    }
}

/// Returns the kinds that kogge uses on a cluster. A new cluster has none.
pub async fn kinds(client: &Client) -> Result<BTreeSet<Kind>, Error> {
    Ok(find(client).await?.as_ref().map(kinds_in).unwrap_or_default())
}

/// Returns the id of the hub that owns a cluster.
pub async fn owner(client: &Client) -> Result<Option<String>, Error> {
    let found = find(client).await?;
    Ok(found.and_then(|it| Some(it.pointer("/data/hub")?.as_str()?.to_owned())))
}

async fn find(client: &Client) -> Result<Option<Value>, Error> {
    match client.get(&config_maps(), SYSTEM_NAMESPACE, NAME).await {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) => Err(error),
    }
}

fn kinds_in(inventory: &Value) -> BTreeSet<Kind> {
    let lines = kogge_model::object::text(inventory, "/data/kinds").lines();
    let kinds = lines.filter_map(|line| line.split_once(' '));
    kinds.map(|(api_version, kind)| (api_version.to_owned(), kind.to_owned())).collect()
}

fn config_maps() -> Resource {
    Resource::config_maps()
}
