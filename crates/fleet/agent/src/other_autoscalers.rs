//! Reads the status of cluster-autoscaler and the NodePools of Karpenter into the view.
//!
//! Both change every few seconds, so a watch would save nothing.

use std::time::Duration;

use jiff::Timestamp;
use kogge_autoscale::others::{Others, STATUS_CONFIG_MAP, node_pools};
use kogge_client::{Client, Error, Fault};
use kogge_model::Resource;

use crate::view::View;

/// The intervals of the requests with and without another autoscaler.
const INTERVAL: Duration = Duration::from_secs(5);
const IDLE_INTERVAL: Duration = Duration::from_secs(30);

/// Never returns. After a failed request the last result stays.
pub(crate) async fn follow(client: &Client, view: &View, now: fn() -> Timestamp) {
    let mut changes = view.changes();
    let mut serves_pools = view.serves_node_pools();
    while view.nodes().is_none() && changes.changed().await.is_ok() {}
    loop {
        let has_pools = *serves_pools.borrow_and_update();
        if let Ok(others) = read(client, view, has_pools, now()).await {
            view.set_others(others.remembering(&view.others()));
        }
        let interval = if view.others().names().is_empty() { IDLE_INTERVAL } else { INTERVAL };
        tokio::select! {
            () = tokio::time::sleep(interval) => {}
            Ok(()) = serves_pools.changed() => {}
        }
    }
}

async fn read(
    client: &Client,
    view: &View,
    has_pools: bool,
    now: Timestamp,
) -> Result<Others, Error> {
    let statuses = client.list_with_node_rights(&Resource::config_maps(), STATUS_CONFIG_MAP).await;
    let pools =
        if has_pools { if_readable(client.list(&node_pools(), "", "").await)? } else { None };
    let statuses = if_readable(statuses)?.unwrap_or_default();
    let nodes = view.nodes().unwrap_or_default();
    Ok(Others::read(&statuses, &pools.unwrap_or_default(), &nodes, now))
}

/// An object that kogge may not read counts as absent.
fn if_readable<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(error) if matches!(error.fault, Fault::NotFound(_) | Fault::Forbidden(_)) => Ok(None),
        other => other.map(Some),
    }
}
