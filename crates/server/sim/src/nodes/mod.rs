//! Keeps as many simulated nodes as the `desiredSize` of each node group.
//!
//! To grow a group, an autoscaler raises its `desiredSize`. To shrink it, the autoscaler annotates
//! a drained node with `kogge.dev/delete=true` and lowers `desiredSize`. No other node is deleted.
//!
//! Reading order: [`decide`] (the rules), `heartbeats` (leases and status reports), `objects` (the
//! objects that are written), `state` (observe and apply), `first_taint`, `errors`, this file (the
//! loop).

mod decide;
mod errors;
mod first_taint;
mod heartbeats;
mod objects;
mod state;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, time::Duration};

use futures::{FutureExt as _, StreamExt as _};
use kogge_client::{
    Client, Error,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{Resource, well_known};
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

/// Defines the kind NodeGroup if the cluster does not serve it, and creates the missing groups.
pub async fn prepare(client: &Client, groups: &[GroupSpec]) -> Result<Vec<PreparedGroup>, Error> {
    let kind = kinds::node_groups();
    if client.list(&kind, "", "").await.is_err() {
        let rows = kogge_api::rows();
        let row = rows.iter().find(|it| it.kind == kind.kind && it.group == kind.group);
        let definition = objects::definition(row.expect("the api crate has this kind"));
        ignore_conflict(client.create(&kinds::definitions(), &definition).await)?;
        // The API server serves a new kind a moment after its definition.
        let deadline = Instant::now() + Duration::from_secs(10);
        while let Err(error) = client.list(&kind, "", "").await {
            if deadline < Instant::now() {
                return Err(error);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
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
    let mut recheck = IDLE;
    loop {
        let next_heartbeat = heartbeats.next().unwrap_or_else(|| Instant::now() + IDLE);
        tokio::select! {
            Some(event) = groups.next() => handle(&mut state.groups, event),
            Some(event) = nodes.next() => handle(&mut state.nodes, event),
            Ok(()) = faults.changed() => {}
            () = tokio::time::sleep(recheck) => {}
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
        recheck = if state.is_synced() { state.reconcile().await } else { None }.unwrap_or(IDLE);
        heartbeats.sync(state.running_nodes(), Instant::now());
    }
}

/// Objects by name. `None` until the first list has arrived.
type Objects = Option<BTreeMap<String, Value>>;

fn handle(objects: &mut Objects, event: WatchEvent) {
    let named = |it: Value| (kogge_model::object::name(&it).to_owned(), it);
    match event {
        WatchEvent::Reset { items, .. } => *objects = Some(items.into_iter().map(named).collect()),
        WatchEvent::Applied(object) => {
            objects.get_or_insert_default().extend([named(object)]);
        }
        WatchEvent::Deleted(object) => {
            objects.get_or_insert_default().remove(kogge_model::object::name(&object));
        }
        WatchEvent::Broken(error) => tracing::debug!(error = %error.chain(), "a watch broke"),
    }
}
