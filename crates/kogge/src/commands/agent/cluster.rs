//! The cluster that the agent serves: that of a kubeconfig, or the one that runs its pod.

use std::{fmt, net::IpAddr, path::Path};

use anyhow::{Context as _, bail, ensure};
use kogge_agent::{election, rights};
use kogge_client::{
    Address, Client, NamedWrite,
    kubeconfig_files::{Loaded, in_pod},
};
use kogge_model::Resource;

use super::identity_secret::ObjectName;
use crate::flags;

pub struct Cluster {
    pub client: Client,
    /// `None` in a pod without a kubeconfig.
    kubeconfig: Option<Loaded>,
    context: Option<String>,
}

impl Cluster {
    /// As in kubectl, a kubeconfig comes before the ServiceAccount of a pod.
    pub async fn connect(file: Option<&Path>, context: Option<&str>) -> anyhow::Result<Self> {
        let Some(loaded) = Loaded::find(file, None)? else {
            let client = if context.is_none() { in_pod().await? } else { None };
            let missing = "the cluster's kubeconfig was not found; set it with --kubeconfig";
            return Ok(Self { client: client.context(missing)?, kubeconfig: None, context: None });
        };
        let loaded = loaded.direct(context)?;
        let client = loaded.client(context).await?;
        Ok(Self { client, kubeconfig: Some(loaded), context: context.map(str::to_owned) })
    }

    /// Replaces the only client by one that writes just these two objects.
    pub fn lock(&mut self, secret: Option<&ObjectName>, lease: Option<&ObjectName>) {
        let mut writes = vec![NamedWrite::Reviews];
        for (resource, object) in [(Resource::secrets(), secret), (election::leases(), lease)] {
            if let Some(ObjectName { namespace, name }) = object.cloned() {
                writes.push(NamedWrite::Object { resource, namespace, name });
            }
        }
        self.client = self.client.read_only_except(writes);
    }

    /// Returns the address in the kubeconfig, unless only this machine can use it.
    pub fn address(&self) -> Option<Address> {
        let server = self.kubeconfig.as_ref()?.server(self.context.as_deref()).ok()?;
        let is_local = |host: &str| {
            host == "localhost" || host.parse().is_ok_and(|it: IpAddr| it.is_loopback())
        };
        server.parse().ok().filter(|it: &Address| !is_local(&it.host))
    }

    /// Returns the name of the context.
    pub fn default_name(&self) -> anyhow::Result<String> {
        let loaded = self.kubeconfig.as_ref().context("an agent in a pod needs --name")?;
        let context = loaded.context(self.context.as_deref())?;
        match flags::cluster_name(context) {
            Ok(name) => Ok(name),
            Err(_) => bail!("context {context:?} is not a valid cluster name; set one with --name"),
        }
    }

    /// Checks the cluster's version and the agent's rights. Returns the cluster's id.
    pub async fn check(&self) -> anyhow::Result<String> {
        kogge_join::check_version(&self.client).await?;
        let denied = rights::denied(&self.client).await;
        let denied = denied.context("could not check the agent's rights")?;
        let denied: Vec<String> = denied.iter().map(ToString::to_string).collect();
        ensure!(denied.is_empty(), "the agent lacks rights on the cluster: {}", denied.join(", "));
        Ok(kogge_join::cluster_id(&self.client).await?)
    }
}

/// Names the source of the credentials.
impl fmt::Display for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.kubeconfig {
            Some(loaded) => write!(f, "{loaded}"),
            None => f.write_str("the pod's ServiceAccount"),
        }
    }
}
