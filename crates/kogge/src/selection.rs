//! Lists the clusters of a fleet, and distinguishes a mistyped name from an empty result. A name
//! counts as wrong only if the hub confirms that.

use std::time::Duration;

use anyhow::{anyhow, bail};
use futures::{StreamExt as _, stream};
use kogge_api::kind::CLUSTER;
use kogge_client::{Client, encode};
use kogge_model::object;

const CONCURRENCY: usize = 64;
const TIMEOUT: Duration = Duration::from_secs(5);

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
    bail!("namespace {namespace:?} is neither on the hub nor on a cluster that you can read")
}

/// Fails if the fleet lacks one of the clusters.
pub async fn check_clusters(hub: &Client, names: &[String]) -> anyhow::Result<()> {
    let Ok(known) = cluster_names(hub).await else { return Ok(()) };
    match names.iter().find(|it| !known.contains(it)) {
        Some(name) => bail!("no cluster matches {name:?}; see: kubectl get clusters"),
        None => Ok(()),
    }
}

/// Returns the sorted names of a hub's clusters.
pub async fn cluster_names(hub: &Client) -> anyhow::Result<Vec<String>> {
    const LIMIT: Duration = Duration::from_secs(15);
    let resource = CLUSTER.resource();
    let listed = tokio::time::timeout(LIMIT, hub.list(&resource, "", "")).await;
    match listed.map_err(|_| anyhow!("the hub did not answer within {LIMIT:?}"))? {
        Err(error) if error.is_not_found() => {
            Err(anyhow!("the server is not a hub; select the fleet's context with --context"))
        }
        listed => {
            let mut names: Vec<String> = listed?.iter().map(|it| object::name(it).into()).collect();
            names.sort();
            Ok(names)
        }
    }
}
