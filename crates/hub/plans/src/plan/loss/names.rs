//! Predicts where the names in DNS point without some clusters, by the rules of their controller.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    dns::{DnsCluster, DnsName, KIND, Listing, Need},
    fleet::Cluster,
    kind::CLUSTER,
};
use kogge_dns::{
    decide::is_preferred,
    listing::{self, Health, Sight},
    moves,
};
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object};
use kogge_plan::{Impact, Loss, Remark, Stranded, list};
use kogge_state::context::Context;

use super::MAY_FAIL;
use crate::plan::reader::Reader;

/// The replicas by cluster of each template that moves.
type Moved = BTreeMap<ObjectKey, BTreeMap<String, Option<u32>>>;

/// `moved` is `None` if the hub is lost too.
pub(super) fn describe(
    reader: &Reader,
    lost: &BTreeSet<String>,
    moved: Option<&Moved>,
    loss: &mut Loss,
) {
    let hub = &reader.live.hub;
    let mut all = hub.cache.shared_all::<DnsName>(KIND);
    all.retain(|name| {
        name.status.listed().any(|it| lost.contains(&it.name))
            && reader.may("get", &KIND.key(&name.metadata.namespace, &name.metadata.name))
    });
    for name in &all {
        let before = list(&listed(&name.status.clusters));
        let mut ways = Vec::new();
        if let Some(moved) = moved {
            let remaining = remaining(hub, name, lost, loss.is_drain);
            if !remaining.is_empty() {
                ways.push(format!("goes from {before} to {}", list(&remaining)));
            }
            let new = new_clusters(&hub.cache, name, lost, moved);
            if !new.is_empty() {
                let new = list(&new);
                ways.push(format!("can use {new} once it has ready pods and an address there"));
            }
        }
        let message = if moved.is_none() {
            format!("stays on {before}, since no hub is left to change it")
        } else if ways.is_empty() {
            format!("stays on {before}, since no other cluster serves it")
        } else {
            ways.join(", and ")
        };
        let has_users = name.status.listed().any(|it| moves::wait(name, &it.name, true).is_some());
        if has_users && ways.is_empty() && name.status.listed().all(|it| lost.contains(&it.name)) {
            let impact = if may_fail(&hub.cache, name) { Impact::Accepted } else { Impact::Down };
            loss.stranded.push(Stranded {
                object: name.spec.object.clone(),
                impact,
                reason: format!("{} {message}", name.spec.name),
                instance_on: None,
            });
        }
        loss.names.push(Remark::new(&name.spec.name, message));
    }
}

fn may_fail(cache: &Cache, name: &DnsName) -> bool {
    let instances = name.status.listed().flat_map(|it| &it.instances);
    let mut owners = name.status.templates().chain(instances).filter_map(|it| cache.value(it));
    owners.any(|it| object::annotation(&it, MAY_FAIL) == Some("true"))
}

fn listed(all: &[DnsCluster]) -> Vec<String> {
    all.iter().filter(|it| it.state.is_listed()).map(|it| it.name.clone()).collect()
}

/// The choice among the clusters that serve now.
fn remaining(
    hub: &Context,
    name: &DnsName,
    lost: &BTreeSet<String>,
    is_drain: bool,
) -> Vec<String> {
    let mut stored = name.status.clusters.clone();
    // Only an outage brings users back to a drained cluster.
    stored.retain(|it| !is_drain || it.state != Listing::Leaving);
    stored.retain(|it| it.ready_since.is_some() && !lost.contains(&it.name));
    let sight = |cluster: &DnsCluster| {
        let addresses = cluster.addresses.clone();
        Sight::new(&cluster.name, Health::Serves { addresses, lacks: Vec::new() })
    };
    let clusters = hub.cache.shared_all::<Cluster>(CLUSTER);
    listed(&listing::decide(listing::Observed {
        now: (hub.now)(),
        stored: &stored,
        sights: stored.iter().map(sight).collect(),
        is_preferred: &|it| is_preferred(name, &clusters, it),
    }))
}

/// The clusters that do not serve now, and have all that the name needs after the moves.
fn new_clusters(
    cache: &Cache,
    name: &DnsName,
    lost: &BTreeSet<String>,
    moved: &Moved,
) -> Vec<String> {
    let DnsName { spec, status, .. } = name;
    let goals = status.templates().filter_map(|it| moved.get(it)).flat_map(BTreeMap::keys);
    let mut all: BTreeSet<&String> = goals.filter(|it| !lost.contains(*it)).collect();
    all.retain(|cluster| {
        let is_there = |template: &ObjectKey| match moved.get(template) {
            Some(after) => after.contains_key(*cluster),
            None => cache.binding(template).is_some_and(|it| it.spec.is_placed_on(cluster)),
        };
        let is_met = |need: &Need| need.any_of.iter().any(is_there);
        // The object of an instance never moves.
        let is_new =
            status.on(cluster).map_or(spec.origin.is_empty(), |it| it.ready_since.is_none());
        is_new && status.needs.iter().all(is_met)
    });
    all.into_iter().cloned().collect()
}
