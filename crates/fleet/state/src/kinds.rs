//! Groups, keys and fields of stored kinds that several modules read.

use std::sync::Arc;

use kogge_api::{
    condition, find_condition,
    fleet::{Cluster, ClusterStatus},
    kind::CLUSTER,
    reason,
};
use kogge_engine::cache::{Cache, Changed, Object};
use kogge_model::ObjectKey;

/// The taint of a cluster that is leaving the fleet. Workloads that can run elsewhere move away.
pub const LEAVING: &str = "kogge.dev/leaving";

pub fn cluster_key(name: &str) -> ObjectKey {
    CLUSTER.key("", name)
}

pub fn is_cluster(key: &ObjectKey) -> bool {
    CLUSTER.matches(key)
}

pub fn stored_cluster(cache: &Cache, name: &str) -> Option<Arc<Cluster>> {
    cache.shared(&cluster_key(name))
}

/// Whether a drain has come so far that other clusters send no requests to the cluster.
pub fn is_withdrawn(cluster: &Cluster) -> bool {
    let step = find_condition(&cluster.status.conditions, condition::MAINTENANCE);
    step.is_some_and(|it| [reason::DRAIN_STOPPING, reason::DRAINED].contains(&it.reason.as_str()))
}

/// Whether a change of a Cluster is only one of its usage, as most are.
pub fn is_usage_only(change: &Changed) -> bool {
    let [now, before] = [&change.object, &change.previous]
        .map(|it| it.as_ref().and_then(Object::shared::<Cluster>));
    let is_same = now
        .zip(before)
        .is_some_and(|(now, before)| differs_only_in_usage(&now.status, &before.status));
    is_same && change.is_status_only()
}

/// Also true for equal statuses.
pub fn differs_only_in_usage(one: &ClusterStatus, other: &ClusterStatus) -> bool {
    let mut same = one.clone();
    if let Some((own, other)) = same.resource_summary.as_mut().zip(other.resource_summary.as_ref())
    {
        own.allocated.clone_from(&other.allocated);
    }
    same == *other
}
