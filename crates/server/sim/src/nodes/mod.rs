//! The provider of simulated node groups. Each group is a [`kogge_cloud::Cloud`].
//!
//! The contract of a provider is in `kogge_api::nodes`. Older agents name no instance: they annotate
//! a drained node with `kogge.dev/delete=true`, and lower `desiredSize`.
//!
//! Reading order: `behaviour` (the annotations), `machines` (instances and their nodes), `startup`,
//! `status`, `heartbeats` (leases and status reports), `objects` (the objects that are written),
//! `state` (observe and apply), `first_taint`, `errors`, this file (the loop).

mod behaviour;
mod errors;
mod first_taint;
mod heartbeats;
mod machines;
mod objects;
mod startup;
mod state;
mod status;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, time::Duration};

use futures::{FutureExt as _, StreamExt as _};
use kogge_client::{
    Client, Error,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{Resource, object, well_known};
use serde_json::Value;
use tokio::time::{Instant, sleep_until};

use self::{heartbeats::Heartbeats, state::State};
use crate::{
    config::{GroupSpec, NodesConfig},
    kinds,
    kubelet::Kubelet,
    kubelet_api::{KubeletApi, KubeletListener},
    provisioner,
};

/// `spec.provider` of simulated groups.
pub const PROVIDER: &str = "simulator";
/// Time between two attempts of a failed request.
const RETRY: Duration = Duration::from_secs(1);
/// Timeout while nothing is due.
const IDLE: Duration = Duration::from_hours(24);

/// Adds simulated nodes to a real cluster, with the API of their kubelets and with volumes. Does
/// not return.
pub async fn run_nodes(config: NodesConfig, listener: KubeletListener) {
    let kubelet = Kubelet::new(&config);
    let api = KubeletApi::new(config.clone(), &kubelet);
    let volumes = Box::pin(provisioner::run(config.client.clone()));
    let nodes = Box::pin(run(config, kubelet, Some(listener.port())));
    tokio::join!(nodes, listener.serve(api), volumes);
}

/// Keeps the nodes of all simulated groups and simulates the pods on them. `port` is that of a
/// [`KubeletListener`]. Does not return.
pub(crate) async fn run(config: NodesConfig, kubelet: Kubelet, port: Option<u16>) {
    let mut logged = String::new();
    while let Err(error) = prepare(&config.client, &config.groups).await {
        let error = error.chain();
        if error != logged {
            tracing::warn!(error, "could not prepare node groups");
        }
        logged = error;
        tokio::time::sleep(RETRY).await;
    }
    let state = State::new(config, &kubelet, port);
    tokio::join!(run_groups(state), kubelet.run());
}

/// A node group as the API server returns it.
pub struct PreparedGroup {
    pub group: Value,
    /// False if the group existed. An existing group keeps its spec.
    pub is_new: bool,
}

/// Defines or updates the kind NodeGroup, and creates the missing groups.
pub async fn prepare(client: &Client, groups: &[GroupSpec]) -> Result<Vec<PreparedGroup>, Error> {
    let kind = kinds::node_groups();
    if let Err(error) = client.define(&kind, &kogge_api::nodes::definition()).await? {
        tracing::warn!(error = error.chain(), "could not update the CRD of node groups");
    }
    let mut prepared = Vec::new();
    for spec in groups {
        prepared.push(match client.create(&kind, &objects::group(spec)).await {
            Err(error) if error.is_conflict() => {
                let group = client.get(&kind, "", &spec.name).await?;
                PreparedGroup { group, is_new: false }
            }
            created => PreparedGroup { group: created?, is_new: true },
        });
    }
    Ok(prepared)
}

/// Accepts the conflict with an object that already exists.
fn ignore_conflict<T>(created: Result<T, Error>) -> Result<(), Error> {
    match created {
        Err(error) if !error.is_conflict() => Err(error),
        _ => Ok(()),
    }
}

async fn run_groups(mut state: State) {
    let client = state.config.client.clone();
    let labelled =
        Scope { label_selector: well_known::NODE_GROUP_LABEL.to_owned(), ..Scope::default() };
    let mut groups = Box::pin(watch(client.clone(), kinds::node_groups(), Scope::default()));
    let mut nodes = Box::pin(watch(client, Resource::nodes(), labelled));
    let mut faults = state.config.faults.watch();
    let mut heartbeats = Heartbeats::default();
    let mut recheck = Instant::now() + IDLE;
    loop {
        let next_heartbeat = heartbeats.next().unwrap_or_else(|| Instant::now() + IDLE);
        tokio::select! {
            Some(event) = groups.next() => handle(&mut state.groups, event),
            Some(event) = nodes.next() => handle(&mut state.nodes, event),
            Ok(()) = faults.changed() => {}
            () = sleep_until(recheck) => {}
            () = sleep_until(next_heartbeat) => {
                state.send_heartbeats(heartbeats.take_due(Instant::now())).await;
                continue;
            }
        }
        while let Some(Some(event)) = groups.next().now_or_never() {
            handle(&mut state.groups, event);
        }
        while let Some(Some(event)) = nodes.next().now_or_never() {
            handle(&mut state.nodes, event);
        }
        let after = if state.is_synced() { state.reconcile().await } else { None };
        recheck = Instant::now() + after.unwrap_or(IDLE);
        heartbeats.sync(state.running_nodes(), Instant::now());
    }
}

/// Objects by name. `None` until the first list has arrived.
type Objects = Option<BTreeMap<String, Value>>;

fn handle(objects: &mut Objects, event: WatchEvent) {
    let named = |it: Value| (object::name(&it).to_owned(), it);
    // The simulator records the responses to its requests, so the watch may be behind.
    let is_outdated = |reported: &Value| {
        let version = |item: &Value| object::resource_version(item).parse::<u64>().unwrap_or(0);
        let known = objects.as_ref().and_then(|all| all.get(object::name(reported)));
        known.is_some_and(|known| version(reported) < version(known))
    };
    match event {
        WatchEvent::Reset { items, .. } => *objects = Some(items.into_iter().map(named).collect()),
        WatchEvent::Applied(it) | WatchEvent::Deleted(it) if is_outdated(&it) => {}
        WatchEvent::Applied(it) => objects.get_or_insert_default().extend([named(it)]),
        WatchEvent::Deleted(it) => drop(objects.get_or_insert_default().remove(object::name(&it))),
        WatchEvent::Broken(error) => tracing::debug!(error = %error.chain(), "a watch broke"),
    }
}
