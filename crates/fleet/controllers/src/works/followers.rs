//! Lets the objects without pods reach a cluster before the workload that moves there, and in
//! the same revision.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use kogge_api::work::{BindingSpec, EvictionTask};
use kogge_model::{ObjectKey, locks};
use tokio::time::Instant;

use super::WorksController;

pub(super) const CHECK: Duration = Duration::from_millis(20);

/// The longest wait. A cluster may never get an object, for example if it lacks its kind.
const HEAD_START: Duration = Duration::from_millis(500);

/// The time at which each waiting workload began to wait.
#[derive(Default)]
pub(super) struct HeadStarts(Mutex<BTreeMap<ObjectKey, Instant>>);

/// Only a binding with this text has eviction tasks.
pub(super) const HAS_TASKS: &str = r#""fromCluster":"#;

/// The failovers and drains that have brought one of these templates to a cluster.
pub(super) fn arrivals(moving: &[BindingSpec], cluster: &str) -> Vec<EvictionTask> {
    let is_new_there = |task: &&EvictionTask| {
        let before = &task.clusters_before_failover;
        !before.is_empty() && before.iter().all(|it| it != cluster)
    };
    let placed = moving.iter().filter(|it| it.is_placed_on(cluster));
    placed.flat_map(|it| &it.graceful_eviction_tasks).filter(is_new_there).cloned().collect()
}

impl WorksController {
    /// The bindings with eviction tasks, among those of a template and of the workloads that it follows.
    pub(super) fn moving(&self, key: &ObjectKey) -> Vec<BindingSpec> {
        let cache = &self.hub.cache;
        let workloads = self.policies.units.workloads(&self.hub, key);
        let moving = workloads.iter().chain([key]).filter(|template| {
            cache.stored_binding(template).is_some_and(|it| it.mentions(HAS_TASKS))
        });
        moving.filter_map(|it| Some(cache.binding(it)?.spec)).collect()
    }

    /// A new workload does not wait, and neither does one that the hub renders at its start.
    pub(super) fn awaits_followers(&self, key: &ObjectKey, binding: &BindingSpec) -> bool {
        let Some(HeadStarts(waiting)) = &self.head_starts else { return false };
        let works = &self.hub.works;
        let lacks_one = || {
            let all = binding.clusters.iter().map(|it| &it.name).chain(binding.old_copies());
            let new: Vec<&String> = all.filter(|it| works.get(it, key).is_none()).collect();
            let lacks =
                |follower: &ObjectKey| new.iter().any(|name| works.get(name, follower).is_none());
            !new.is_empty() && self.policies.units.followers(&self.hub, key).iter().any(lacks)
        };
        let waits = !key.namespace.is_empty() && works.has_desired_objects(key) && lacks_one();
        let mut waiting = locks::lock(waiting);
        if waits && waiting.entry(key.clone()).or_insert_with(Instant::now).elapsed() < HEAD_START {
            return true;
        }
        waiting.remove(key);
        false
    }
}
