//! The flags that `create` and `schedule` share: the sources, objects and location of a backup.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{bail, ensure};
use kogge_backup::{BackupSpec, GoDuration, names};
use kogge_client::Client;
use kogge_model::{duration::parse_flag, glob::Syntax, object, well_known};

use super::{
    access::{
        hub::{Hub, Kind},
        store,
    },
    filters::Filters,
    grant, location,
};
use crate::{
    flags,
    selection::{self, cluster_names},
};

#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Request {
    /// Directory on the hub's machine, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or
    /// azure://ACCOUNT/CONTAINER/PREFIX. Adds a location if the hub lacks it
    #[arg(id = store::URL, long = "to", value_name = "URL")]
    url: Option<String>,
    /// Name of a location [default: the default location]
    #[arg(long, value_name = "NAME", value_parser = super::name, conflicts_with = store::URL)]
    storage_location: Option<String>,
    /// Back up only this cluster [default: the context's cluster, or the hub and all clusters]
    #[arg(long, value_name = "NAME", value_parser = cluster)]
    #[arg(conflicts_with_all = ["clusters", "hub_only"])]
    cluster: Option<String>,
    /// Back up the hub and these clusters, as a,b or 'eu-*' or region=eu or LABEL=VALUE
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = selection::term)]
    clusters: Vec<String>,
    /// Back up the hub, and no cluster
    #[arg(long, conflicts_with = "clusters")]
    hub_only: bool,
    /// Time after which the hub deletes a backup, such as 72h or 90d [default: 30d]
    #[arg(long, value_name = "TIME", value_parser = parse_flag)]
    ttl: Option<Duration>,
    /// Do not run `kogge backup grant` for the first backup of clusters
    #[arg(long)]
    no_grant: bool,
    #[command(flatten)]
    filters: Filters,
    #[command(flatten)]
    settings: location::Settings,
}

impl Request {
    /// Returns the spec of a Backup, without its location.
    pub fn spec(&self) -> anyhow::Result<BackupSpec> {
        let spec = serde_json::from_value(self.filters.spec())?;
        Ok(BackupSpec { ttl: self.ttl.map(GoDuration), ..spec })
    }

    /// Returns the annotations that select the sources.
    pub fn annotations(&self, hub: &Hub) -> BTreeMap<String, String> {
        let (key, value) = match self.single_cluster(hub) {
            Some(cluster) => (well_known::CLUSTER_LABEL, cluster.clone()),
            None if self.hub_only => return BTreeMap::new(),
            None if self.clusters.is_empty() => (names::CLUSTERS, "*".to_owned()),
            None => (names::CLUSTERS, self.clusters.join(",")),
        };
        [(key.to_owned(), value)].into()
    }

    /// Sets up the location and the rights on clusters. Returns the name of the location, which
    /// is empty for the default one.
    pub async fn prepare(&self, hub: &Hub) -> anyhow::Result<String> {
        let terms = self.single_cluster(hub).map_or(&self.clusters[..], std::slice::from_ref);
        let patterns = &selection::resolve(&hub.client, terms).await?;
        if !patterns.is_empty() {
            clusters(&hub.client, patterns).await?;
        }
        let location = match &self.url {
            Some(url) => location::for_url(hub, url, &self.settings).await?,
            None => self.existing_location(hub).await?,
        };
        if !self.hub_only && !self.no_grant {
            grant::for_backup(&hub.client, patterns).await;
        }
        Ok(location)
    }

    fn single_cluster<'a>(&'a self, hub: &'a Hub) -> Option<&'a String> {
        let has_other_sources = self.hub_only || !self.clusters.is_empty();
        self.cluster.as_ref().or(hub.context_cluster.as_ref().filter(|_| !has_other_sources))
    }

    async fn existing_location(&self, hub: &Hub) -> anyhow::Result<String> {
        let name = self.storage_location.clone().unwrap_or_default();
        let all = match hub.list(Kind::Location, "").await {
            // The hub checks the location too.
            Err(error) if error.is_forbidden() => return Ok(name),
            all => all?,
        };
        ensure!(
            all.iter().any(location::is_for_objects),
            "the hub has no location for backups; set one with --to DIR or --to s3://BUCKET/PREFIX"
        );
        if !name.is_empty() && all.iter().all(|it| object::name(it) != name) {
            bail!("there is no location {name}; to list them, run: kogge backup location list");
        }
        Ok(name)
    }
}

/// Returns the managed clusters that match a pattern, or all if there is no pattern.
pub async fn clusters(hub: &Client, patterns: &[String]) -> anyhow::Result<Vec<String>> {
    let mut names = cluster_names(hub).await?;
    for pattern in patterns {
        let is_used = names.iter().any(|it| Syntax::Velero.matches(pattern, it));
        let hint = kogge_model::text::suggestion(pattern, names.iter().map(String::as_str));
        ensure!(is_used, "the fleet has no cluster {pattern}{hint}; see: kubectl get clusters");
    }
    names.retain(|name| {
        patterns.is_empty() || patterns.iter().any(|it| Syntax::Velero.matches(it, name))
    });
    if names.is_empty() {
        return Ok(names);
    }
    let managed = selection::managed(selection::select(hub, &names).await?, patterns)?;
    Ok(managed.into_iter().map(|it| it.metadata.name).collect())
}

pub fn cluster(text: &str) -> Result<String, &'static str> {
    flags::dns_label(text).map_err(|_| "it must be the name of one cluster")
}
