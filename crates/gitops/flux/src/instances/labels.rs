//! The guard for changed labels: they delete no data and no definitions without an approval.
//!
//! A label reaches an instance in many ways: by overrides, by its writer, by a source, or by a
//! ConfigMap that it reads at its next interval. The hub cannot trace that. So after each change of
//! a cluster's labels, its instances hold all such deletions until the change has reached them all.
//! The same holds for a nested instance that a changed policy has given to another parent.

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    ObjectMeta, condition,
    flux::{ClusterLabels, Instance},
};
use kogge_model::{duration, object};
use kogge_sync::canonical;
use serde_json::{Value, json};

use super::leaving;
use crate::{context::Context, destination::Place};

const DIGITS: usize = 16;
/// The guard lasts at least this long, and this many intervals of the cluster's slowest instance.
const SHORTEST_GUARD: Duration = Duration::from_mins(10);
const INTERVALS: u32 = 2;

/// The record for an instance's status at the start of a run. `None` for other objects.
pub(crate) fn observe(
    hub: &Context,
    metadata: &ObjectMeta,
    before: Option<&ClusterLabels>,
) -> Option<ClusterLabels> {
    let name = Instance::of_metadata(metadata)?.cluster;
    let clusters = hub.fleet.clusters();
    let Some(cluster) = clusters.iter().find(|it| it.name == name) else { return before.cloned() };
    let hash = canonical::hash(&canonical::bytes(&json!(cluster.labels)))[..DIGITS].to_owned();
    let now = Timestamp::from_second((hub.now)().as_second()).ok();
    let root = leaving::root(hub, &json!({"metadata": metadata}));
    let root = root.map(|it| format!("{}/{}", it.namespace, it.name)).unwrap_or_default();
    let is_same = |it: &ClusterLabels| it.hash == hash && (it.root.is_empty() || it.root == root);
    let changed_at = before.and_then(|it| if is_same(it) { it.changed_at } else { now });
    Some(ClusterLabels { hash, root, changed_at })
}

/// The cause of an instance's deletions that no person may have meant, while the guard lasts.
pub(crate) fn unasked(metadata: &ObjectMeta, labels: Option<&ClusterLabels>) -> Option<String> {
    let cluster = Instance::of_metadata(metadata)?.cluster;
    let ClusterLabels { root, changed_at, .. } = labels?;
    let or_owner = if root.is_empty() { "" } else { " or the owner of this instance" };
    Some(format!("the labels of {cluster}{or_owner} have changed at {}", (*changed_at)?))
}

/// Whether the guard ends if the run that starts now holds nothing.
pub(crate) fn may_end(
    hub: &Context,
    metadata: &ObjectMeta,
    labels: Option<&ClusterLabels>,
) -> bool {
    let Some((own, labels)) = Instance::of_metadata(metadata).zip(labels) else { return false };
    let age = labels.changed_at.and_then(|it| (hub.now)().duration_since(it).try_into().ok());
    let Some(age) = age.filter(|it| *it >= SHORTEST_GUARD) else { return false };
    let near = leaving::owners_at(hub, &Place::Cluster(own.cluster.to_owned()));
    near.iter().all(|it| has_followed(it, &labels.hash, age))
}

/// Whether an instance has run with labels of this age, and has read its inputs again since.
fn has_followed(instance: &Value, hash: &str, age: Duration) -> bool {
    let interval = duration::parse_go(object::text(instance, "/spec/interval")).unwrap_or_default();
    age >= interval.saturating_mul(INTERVALS)
        && instance["status"]["clusterLabels"]["hash"] == hash
        && instance["status"]["observedGeneration"] == instance["metadata"]["generation"]
        && object::is_true(instance, condition::READY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_guard_lasts_until_an_instance_is_ready_and_has_had_two_intervals() {
        let followed = |hash: &str, ready: &str, hours: u64| {
            let instance = json!({"spec": {"interval": "1h"}, "status": {
                "clusterLabels": {"hash": hash}, "conditions": [{"type": "Ready", "status": ready}]}});
            has_followed(&instance, "new", Duration::from_hours(hours))
        };
        assert!(followed("new", "True", 2));
        assert!(!followed("new", "True", 1));
        assert!(!followed("new", "False", 2));
        assert!(!followed("old", "True", 2));
    }
}
