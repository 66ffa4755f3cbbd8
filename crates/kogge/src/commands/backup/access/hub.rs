//! Velero's kinds on the hub.

use anyhow::{Context as _, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::{kind::FEDERATION, velero::API_VERSION};
use kogge_backup::Backup;
use kogge_bucket::{KEY_SECRET, Keys};
use kogge_client::{Client, Error, Fault};
use kogge_model::{Resource, well_known::SYSTEM_NAMESPACE};
use serde_json::Value;

use super::files::HubFiles;
use crate::kubeconfig::Target;

#[derive(Clone, Copy, Debug)]
pub enum Kind {
    Backup,
    Restore,
    Schedule,
    Location,
    DeleteRequest,
}

impl Kind {
    pub fn resource(self) -> Resource {
        let kind = match self {
            Self::Backup => "Backup",
            Self::Restore => "Restore",
            Self::Schedule => "Schedule",
            Self::Location => "BackupStorageLocation",
            Self::DeleteRequest => "DeleteBackupRequest",
        };
        Resource::new("velero.io", "v1", kind, &format!("{}s", kind.to_lowercase()), true)
    }
}

#[derive(Clone)]
pub struct Hub {
    pub client: Client,
    /// The cluster that the user's context leads to. `None` for the fleet.
    pub context_cluster: Option<String>,
    /// Whether the hub's address is one of this machine.
    pub is_local: bool,
}

impl Hub {
    pub async fn connect(target: &Target) -> anyhow::Result<Self> {
        let access = target.access()?;
        let client = access.client().await?;
        let server = access.server();
        ensure!(
            is_hub(&client).await?,
            "{server} is not a hub; select one with --context, or read a backup without a hub with \
             --from"
        );
        ensure!(
            serves(&client, API_VERSION, "Backup").await?,
            "the hub at {server} is too old to take backups; upgrade it"
        );
        let url: Option<http::Uri> = access.server().parse().ok();
        let host = url.as_ref().and_then(http::Uri::host);
        let is_local = matches!(host, Some("localhost" | "127.0.0.1" | "[::1]"));
        Ok(Self { client, context_cluster: access.cluster, is_local })
    }

    pub async fn get(&self, kind: Kind, name: &str) -> Result<Option<Value>, Error> {
        crate::kinds::find(&self.client, &kind.resource(), SYSTEM_NAMESPACE, name).await
    }

    pub async fn list(&self, kind: Kind, selector: &str) -> Result<Vec<Value>, Error> {
        self.client.list(&kind.resource(), SYSTEM_NAMESPACE, selector).await
    }

    pub async fn create(&self, kind: Kind, object: &Value) -> Result<Value, Error> {
        self.client.create(&kind.resource(), object).await
    }

    pub async fn merge(&self, kind: Kind, name: &str, patch: &Value) -> Result<Value, Error> {
        self.client.merge(&kind.resource(), SYSTEM_NAMESPACE, name, None, patch).await
    }

    pub async fn backup(&self, name: &str) -> anyhow::Result<Backup> {
        let found = self.get(Kind::Backup, name).await?;
        let found = found.with_context(|| {
            format!("there is no backup {name}; to list them, run: kogge backup list")
        })?;
        Ok(Backup::from_value(&found)?)
    }

    /// Lists the Backups with a label selector. Leaves out those with an invalid field.
    pub async fn backups(&self, selector: &str) -> Result<Vec<Backup>, Error> {
        let all = self.list(Kind::Backup, selector).await?;
        Ok(all.iter().filter_map(|it| Backup::from_value(it).ok()).collect())
    }

    pub fn files(&self, kind: Kind, name: &str) -> HubFiles {
        let path = format!("{}/files", kind.resource().path(SYSTEM_NAMESPACE, Some(name)));
        HubFiles { client: self.client.clone(), path }
    }

    /// Reads the private keys of a location from its Secret, with the caller's rights.
    pub async fn keys(&self, location: &str) -> anyhow::Result<Keys> {
        let found = self.get(Kind::Location, location).await?.unwrap_or_default();
        let name = found["spec"]["config"][KEY_SECRET].as_str();
        let name = name.with_context(|| format!("location {location} has no private key"))?;
        let secret = self.client.get(&Resource::secrets(), SYSTEM_NAMESPACE, name).await?;
        let mut keys = Keys::default();
        for (key, value) in secret["data"].as_object().into_iter().flatten() {
            let failed = || format!("{key} in Secret {name} is not an age key");
            let bytes = STANDARD.decode(value.as_str().unwrap_or_default()).ok();
            let text = bytes.and_then(|it| String::from_utf8(it).ok()).with_context(failed)?;
            keys.add(&text).with_context(failed)?;
        }
        Ok(keys)
    }
}

/// A cluster that runs Velero has its kinds too, but no Federations.
pub async fn is_hub(client: &Client) -> Result<bool, Error> {
    serves(client, &FEDERATION.api_version(), FEDERATION.name).await
}

async fn serves(client: &Client, api_version: &str, kind: &str) -> Result<bool, Error> {
    match client.resource(api_version, kind).await {
        Err(Error { fault: Fault::NoSuchKind { .. }, .. }) => Ok(false),
        found => found.map(|_| true),
    }
}
