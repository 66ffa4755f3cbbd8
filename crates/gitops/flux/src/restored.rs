//! After a recovery, an instance runs only after the instances that have written it.
//!
//! A restored HelmRelease has the version of the backup until its Kustomization has run. If it ran
//! first, it would roll the cluster back for a moment.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use kogge_api::reason;
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, locks, object};
use kogge_owners::lineage;
use serde_json::Value;
use tokio::time::Instant;

/// A writer may depend on an instance in its own result, so the wait has an end.
const LONGEST_WAIT: Duration = Duration::from_mins(10);

/// Most waits are shorter, and should cause no alert.
const QUIET_WAIT: Duration = Duration::from_secs(30);

/// The instances that have not run since their cluster was held, each with its last attempt to
/// open the cluster.
#[derive(Default)]
pub(crate) struct Restored(Mutex<BTreeMap<ObjectKey, Instant>>);

impl Restored {
    pub fn record_hold(&self, instance: ObjectKey) {
        locks::lock(&self.0).insert(instance, Instant::now());
    }

    /// The wait for a cluster that is away does not count against [`LONGEST_WAIT`].
    pub fn record_outage(&self, instance: ObjectKey) {
        locks::lock(&self.0).entry(instance).and_modify(|it| *it = Instant::now());
    }

    /// `obstacle` is the reason of a run that has ended early.
    pub fn record_run(&self, instance: &ObjectKey, obstacle: Option<&str>) {
        let before_apply = [
            reason::CLUSTER_NOT_ACCEPTED,
            reason::CLUSTER_NOT_REACHABLE,
            reason::DEPENDENCY_NOT_READY,
            reason::ARTIFACT_FAILED,
        ];
        if obstacle.is_none_or(|it| !before_apply.contains(&it)) {
            locks::lock(&self.0).remove(instance);
        }
    }

    pub fn has_waited_long(&self, instance: &ObjectKey) -> bool {
        locks::lock(&self.0).get(instance).is_some_and(|it| it.elapsed() > QUIET_WAIT)
    }

    /// The writer of an instance that has to run first.
    pub fn awaited_by(&self, cache: &Cache, instance: &Value) -> Option<ObjectKey> {
        let is_restored = |key: &ObjectKey| {
            locks::lock(&self.0).get(key).is_some_and(|it| it.elapsed() < LONGEST_WAIT)
        };
        if !is_restored(&ObjectKey::of(instance)) {
            return None;
        }
        let runs =
            |writer: Value| writer["spec"]["suspend"] != true && !object::is_deleting(&writer);
        lineage::writers(cache, instance)
            .find(|it| is_restored(it) && cache.value(it).is_some_and(runs))
    }
}
