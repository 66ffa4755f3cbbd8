//! Starts the Kustomizations and HelmReleases of a hub, after it has all their objects.

use std::collections::{BTreeMap, BTreeSet};

use kogge_client::{
    Client, Fault,
    command_error::{Context as _, Result},
};
use kogge_model::{ObjectKey, object};
use serde_json::{Value, json};

use super::marks::{self, KUSTOMIZATION, RELEASE};
use crate::adopt::requests::{all, merge, resource_of};

/// The annotation of an object that is suspended only until the takeover ends.
const HELD: &str = "kogge.dev/adopting";

#[derive(Default)]
pub struct Start {
    /// The namespaces that get the hub's rights.
    pub trusted: BTreeSet<String>,
    pub inventories: BTreeMap<ObjectKey, Vec<Value>>,
}

/// Suspends an object until [`Start::apply`], unless it is suspended anyway.
pub fn hold(object: &mut Value) {
    if object["spec"]["suspend"] != true {
        object["spec"]["suspend"] = true.into();
        object["metadata"]["annotations"][HELD] = "true".into();
    }
}

impl Start {
    pub async fn apply(&self, hub: &Client) -> Result<()> {
        self.trust(hub).await.context("could not give Flux's namespaces admin rights")?;
        let owners = owners(hub).await?;
        // With its inventory, a Kustomization also prunes objects that leave Git from now on.
        all(owners.iter().map(|it| self.write_inventory(hub, it))).await?;
        let held = owners.iter().filter(|it| object::annotation(it, HELD).is_some());
        let resume = json!({"metadata": {"annotations": {HELD: null}}, "spec": {"suspend": null}});
        all(held.map(|it| merge(hub, it, resume.clone()))).await?;
        Ok(())
    }

    async fn trust(&self, hub: &Client) -> Result<()> {
        if self.trusted.is_empty() {
            return Ok(());
        }
        Ok(kogge_owners::tenancy::trust::add(hub, &Vec::from_iter(self.trusted.clone())).await?)
    }

    async fn write_inventory(&self, hub: &Client, stored: &Value) -> Result<()> {
        let key = ObjectKey::of(stored);
        let entries =
            self.inventories.get(&key).filter(|_| stored["status"]["inventory"].is_null());
        let Some(entries) = entries else { return Ok(()) };
        let by_id: BTreeMap<&str, &Value> =
            entries.iter().map(|it| (object::text(it, "/id"), it)).collect();
        let entries: Vec<&Value> = by_id.into_values().collect();
        let status = json!({"status": {"inventory": {"entries": entries}}});
        let resource = resource_of(hub, stored).await?;
        hub.merge(&resource, &key.namespace, &key.name, Some("status"), &status).await?;
        Ok(())
    }
}

/// Lists the Kustomizations and HelmReleases of a hub or a cluster.
pub async fn owners(server: &Client) -> Result<Vec<Value>> {
    let mut found = Vec::new();
    for key in [KUSTOMIZATION, RELEASE].into_iter().filter_map(|it| marks::key(it, "", "")) {
        match server.resource_of_kind(&key.group, &key.kind).await {
            Err(error) if matches!(error.fault, Fault::NoSuchKind { .. }) => {}
            resource => found.extend(server.list(&resource?, "", "").await?),
        }
    }
    Ok(found)
}
