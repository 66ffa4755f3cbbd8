//! The clusters that an ApplicationSet of Argo CD can generate Applications for.

use kogge_api::argo::{Destination, IN_CLUSTER_NAME};
use kogge_argo::set::clusters::{Cluster, Member};
use kogge_placement::destination::{aliases, find_from};

use crate::context::Context;

/// A cluster stays in the list while it is down, and until it has left the fleet. A tenant learns nothing
/// about the clusters that it may not use.
pub fn known_to(hub: &Context, namespace: &str, stored_on: &str) -> Vec<Cluster> {
    let fleet = hub.fleet.all_clusters();
    let in_cluster = Destination { name: IN_CLUSTER_NAME.to_owned(), ..Destination::default() };
    let local = find_from(stored_on, &in_cluster, &fleet);
    let limits = hub.tenants.limits_in(namespace);
    let allowed = fleet.iter().filter(|it| limits.forbidding(it).is_none());
    let known = allowed.map(|cluster| {
        Cluster::of(&Member {
            name: &cluster.name,
            endpoint: &cluster.endpoint,
            aliases: aliases(cluster).collect(),
            is_local: local.is_some_and(|it| it.name == cluster.name),
            labels: &cluster.labels,
            annotations: &cluster.annotations,
        })
    });
    known.collect()
}

/// The name that the fleet has for the destination of a generated Application.
pub fn name_of(hub: &Context, stored_on: &str, destination: &Destination) -> Option<String> {
    find_from(stored_on, destination, &hub.fleet.all_clusters()).map(|it| it.name.clone())
}
