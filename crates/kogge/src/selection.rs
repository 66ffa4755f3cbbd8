//! Lists the clusters of a fleet, and distinguishes a mistyped name from an empty result. A name
//! counts as wrong only if the hub confirms that.

use std::time::Duration;

use anyhow::{anyhow, bail};
use futures::{StreamExt as _, stream};
use kogge_api::{
    fleet::{Cluster, select_clusters},
    kind::CLUSTER,
};
use kogge_client::{Client, encode, kubeconfig_files::Access};
use kogge_model::{
    Resource, object,
    text::{self, suggestion},
};
use serde_json::Value;

const MOST_NAMED: usize = 5;
const CONCURRENCY: usize = 64;
const TIMEOUT: Duration = Duration::from_secs(5);

/// The flag that selects the clusters of a command that reads them.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Clusters {
    /// Clusters, as a,b or 'eu-*' or region=eu or LABEL=VALUE [default: the context's cluster, or all]
    #[arg(id = "cluster", long = "cluster", alias = "clusters", value_name = "NAMES", value_delimiter = ',', value_parser = term)]
    terms: Vec<String>,
}

impl Clusters {
    pub fn is_set(&self) -> bool {
        !self.terms.is_empty()
    }

    /// Returns names and patterns of names. None stands for all clusters.
    pub async fn patterns(&self, access: &Access, hub: &Client) -> anyhow::Result<Vec<String>> {
        resolve(hub, if self.terms.is_empty() { access.cluster.as_slice() } else { &self.terms })
            .await
    }
}

/// Parses a cluster's name that may contain `*`, or `KEY=VALUE`. kubectl's `cluster/` may come first.
pub fn term(text: &str) -> Result<String, String> {
    if text.contains('=') {
        return Ok(text.to_owned());
    }
    let name = text.strip_prefix("cluster/").unwrap_or(text);
    // The archive of Events has the name `_hub`.
    kogge_model::names::dns_label(&name.replace(['*', '_', '?'], "x")).map(|()| name.to_owned())
}

/// Replaces the terms with a key by the names of their clusters. The others need no right to list.
pub async fn resolve(hub: &Client, terms: &[String]) -> anyhow::Result<Vec<String>> {
    let (keyed, mut names): (Vec<_>, Vec<_>) =
        terms.iter().cloned().partition(|it| it.contains('='));
    if !keyed.is_empty() {
        names.extend(select(hub, &keyed).await?.into_iter().map(|it| it.metadata.name));
    }
    Ok(names)
}

/// Returns the clusters that match any term. Fails for a term that matches none.
pub async fn select(hub: &Client, terms: &[String]) -> anyhow::Result<Vec<Cluster>> {
    let all: Vec<Cluster> = crate::kinds::readable(&list(hub).await?);
    let selected = select_clusters(&Vec::from_iter(&all), terms).map_err(|it| anyhow!(it))?;
    Ok(selected.into_iter().cloned().collect())
}

/// Leaves out the read-only clusters that a pattern or a label has selected, with a warning. Fails for one
/// that a term names, and if the terms select no other.
pub fn managed(mut clusters: Vec<Cluster>, terms: &[String]) -> anyhow::Result<Vec<Cluster>> {
    let read_only: Vec<_> = clusters.extract_if(.., |it| it.spec.is_read_only()).collect();
    for cluster in &read_only {
        let name = &cluster.metadata.name;
        if terms.contains(name) || clusters.is_empty() && !terms.is_empty() {
            bail!(
                "nothing was changed: {}",
                kogge_api::fleet::read_only(cluster).unwrap_or_default()
            );
        }
    }
    if !read_only.is_empty() {
        let names = text::list(read_only.iter().map(|it| &it.metadata.name), MOST_NAMED);
        eprintln!("warning: read-only clusters are left out: {names}");
    }
    Ok(clusters)
}

/// The error for a name or a pattern that none of the `known` clusters has.
pub fn no_match(pattern: &str, known: &[String]) -> anyhow::Error {
    let hint = suggestion(pattern, known.iter().map(String::as_str));
    anyhow!("no cluster matches {pattern:?}{hint}; see: kubectl get clusters")
}

/// Fails if neither the hub nor a cluster has the namespace. For commands that found nothing in it.
pub async fn check_namespace(hub: &Client, namespace: &str) -> anyhow::Result<()> {
    let path = format!("/api/v1/namespaces/{}", encode(namespace));
    if !hub.raw(&path).await.is_err_and(|it| it.is_not_found()) {
        return Ok(());
    }
    let Ok(clusters) = cluster_names(hub).await else { return Ok(()) };
    let has = clusters.iter().map(async |cluster| {
        let path = format!("/clusters/{cluster}{path}");
        matches!(tokio::time::timeout(TIMEOUT, hub.raw(&path)).await, Ok(Ok(_)))
    });
    if stream::iter(has).buffer_unordered(CONCURRENCY).any(std::future::ready).await {
        return Ok(());
    }
    let hint = crate::kinds::similar_object(hub, &Resource::namespaces(), "", namespace).await;
    bail!("namespace {namespace:?} is neither on the hub nor on a cluster that you can read{hint}")
}

/// Fails if the fleet lacks one of the clusters.
pub async fn check_clusters(hub: &Client, names: &[String]) -> anyhow::Result<()> {
    let Ok(known) = cluster_names(hub).await else { return Ok(()) };
    match names.iter().find(|it| !known.contains(it)) {
        Some(name) => Err(no_match(name, &known)),
        None => Ok(()),
    }
}

/// Returns the sorted names of a hub's clusters.
pub async fn cluster_names(hub: &Client) -> anyhow::Result<Vec<String>> {
    let mut names: Vec<String> =
        list(hub).await?.iter().map(|it| object::name(it).into()).collect();
    names.sort();
    Ok(names)
}

async fn list(hub: &Client) -> anyhow::Result<Vec<Value>> {
    const LIMIT: Duration = Duration::from_secs(15);
    let resource = CLUSTER.resource();
    let listed = tokio::time::timeout(LIMIT, hub.list(&resource, "", "")).await;
    match listed.map_err(|_| anyhow!("the hub did not answer within {LIMIT:?}"))? {
        Err(error) if error.is_not_found() => {
            Err(anyhow!("the server is not a hub; select the fleet's context with --context"))
        }
        listed => Ok(listed?),
    }
}
