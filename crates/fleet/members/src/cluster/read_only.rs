//! Keeps the hub's side of a cluster's access in step with the cluster's side. Pure.

use kogge_api::{
    Condition,
    condition::READ_ONLY,
    find_condition,
    fleet::{Cluster, read_only_condition},
    reason::CLUSTER_NOT_ACCEPTED,
    set_condition,
};

use super::decide::{Effect, Observed};

/// Records that a cluster is read-only, so that only an acceptance ends it. A cluster with objects of
/// the fleet stays managed, since they would otherwise start again elsewhere.
pub(super) fn record(seen: &Observed, cluster: &Cluster) -> Option<Effect> {
    let is_due = seen.has_rights == Some(false) && !seen.has_objects;
    (is_due && !cluster.spec.is_read_only()).then_some(Effect::SetReadOnly)
}

pub(super) fn update(conditions: &mut Vec<Condition>, seen: &Observed, cluster: &Cluster) {
    // Until the agent reports, its last answer holds.
    let last = find_condition(conditions, READ_ONLY).map(|it| it.reason == CLUSTER_NOT_ACCEPTED);
    let has_rights = seen.has_rights.or(last).unwrap_or(!cluster.spec.is_read_only());
    match read_only_condition(cluster, has_rights) {
        Some(condition) => _ = set_condition(conditions, condition, seen.now),
        None => conditions.retain(|it| it.kind != READ_ONLY),
    }
}
