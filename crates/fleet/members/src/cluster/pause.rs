//! The status of a cluster while the data of some namespaces is restored. No IO.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_api::{
    ObjectMeta,
    condition::REPAIR_PAUSED,
    fleet::{ClusterStatus, paused_namespaces},
    set_condition,
};
use kogge_model::text::list;
use kogge_sync::gate::Wait;

const MOST_NAMED: usize = 10;

/// `confirmed` has the namespaces that the agent reports as paused.
pub(super) fn update(
    status: &mut ClusterStatus,
    cluster: &ObjectMeta,
    confirmed: Option<&BTreeSet<String>>,
    now: Timestamp,
) {
    let wanted = paused_namespaces(cluster);
    status.paused_namespaces =
        confirmed.iter().flat_map(|it| it.intersection(&wanted)).cloned().collect();
    if wanted.is_empty() {
        status.conditions.retain(|it| it.kind != REPAIR_PAUSED);
    } else {
        let wait =
            Wait::Restore { cluster: cluster.name.clone(), namespace: list(&wanted, MOST_NAMED) };
        set_condition(&mut status.conditions, wait.condition(REPAIR_PAUSED, true), now);
    }
}
