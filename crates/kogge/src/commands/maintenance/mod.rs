//! The commands that take clusters out of service, or keep changes from them.
//!
//! They only change Clusters, and the hub does the work. `drain` has `cordon`, `uncordon` and `drain`,
//! and `freeze` has `freeze` and `unfreeze`.

pub mod drain;
pub mod freeze;

use std::time::Duration;

use anyhow::Context as _;
use kogge_api::{Condition, find_condition, fleet::Cluster, kind::CLUSTER, read};
use kogge_client::Client;
use serde_json::Value;

use crate::{kubeconfig::Target, selection};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Clusters {
    /// Clusters, as names or 'eu-*' or region=eu or LABEL=VALUE
    #[arg(required_unless_present = "cluster", value_name = "CLUSTER", value_delimiter = ',', value_parser = selection::term)]
    terms: Vec<String>,
    /// The same, as in other commands
    #[arg(long, alias = "clusters", value_name = "NAMES", value_delimiter = ',', value_parser = selection::term)]
    cluster: Vec<String>,
    /// Only show the effect, and change nothing
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    target: Target,
}

/// The hub, and the selected clusters.
pub struct Selected {
    hub: Client,
    pub clusters: Vec<Cluster>,
    dry_run: bool,
}

impl Clusters {
    pub async fn select(&self) -> anyhow::Result<Selected> {
        let hub = self.target.client().await?;
        let terms = [&self.terms[..], &self.cluster].concat();
        let clusters = match (selection::select(&hub, &terms).await, &terms[..]) {
            // kubectl's `KIND NAME`, unless a cluster has that name.
            (Err(_), [kind, names @ ..])
                if matches!(&**kind, "cluster" | "clusters") && !names.is_empty() =>
            {
                selection::select(&hub, names).await
            }
            (selected, _) => selected,
        };
        Ok(Selected {
            clusters: selection::managed(clusters?, &terms)?,
            hub,
            dry_run: self.dry_run,
        })
    }
}

impl Selected {
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.clusters.iter().map(|it| it.metadata.name.as_str())
    }

    /// Ends a line about a change.
    pub fn note(&self) -> &'static str {
        if self.dry_run { " (dry run)" } else { "" }
    }

    async fn get(&self, name: &str) -> anyhow::Result<Cluster> {
        Ok(read(&self.hub.get(&CLUSTER.resource(), "", name).await?)?)
    }

    async fn condition(&self, name: &str, kind: &str) -> anyhow::Result<Option<Condition>> {
        Ok(find_condition(&self.get(name).await?.status.conditions, kind).cloned())
    }

    pub async fn change(&self, name: &str, patch: impl Fn(Cluster) -> Value) -> anyhow::Result<()> {
        if self.dry_run {
            return Ok(());
        }
        change_cluster(&self.hub, name, patch).await
    }
}

/// Writes the merge patch for a Cluster's newest version, since the hub changes its lists too.
pub async fn change_cluster(
    hub: &Client,
    name: &str,
    mut patch: impl FnMut(Cluster) -> Value,
) -> anyhow::Result<()> {
    loop {
        let cluster: Cluster = read(&hub.get(&CLUSTER.resource(), "", name).await?)?;
        let version = cluster.metadata.resource_version.clone();
        let mut patch = patch(cluster);
        patch["metadata"]["resourceVersion"] = version.into();
        match hub.merge(&CLUSTER.resource(), "", name, None, &patch).await {
            Err(error) if error.is_conflict() => {}
            written => {
                return written
                    .map(drop)
                    .with_context(|| format!("could not change cluster {name}"));
            }
        }
    }
}
