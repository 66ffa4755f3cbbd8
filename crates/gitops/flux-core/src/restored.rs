//! After a recovery, an instance runs only after the instances that have written it.
//!
//! A restored HelmRelease has the version of the backup until its Kustomization has run. If it ran
//! first, it would roll the cluster back for a moment. A hub that starts cannot know whether a recovery
//! has just ended. So it keeps this order for each writer that has something new to apply.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
    time::Duration,
};

use kogge_api::reason;
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, locks, object};
use kogge_owners::{lineage, owner::Owner};
use serde_json::Value;
use tokio::time::Instant;

/// A writer may depend on an instance in its own result, so the wait has an end.
const LONGEST_WAIT: Duration = Duration::from_mins(10);

/// Most waits are shorter, and should cause no alert.
const QUIET_WAIT: Duration = Duration::from_secs(30);

pub struct Restored {
    started: Instant,
    /// The instances that have not run since their cluster was held, each with its last attempt to
    /// open the cluster.
    held: Mutex<BTreeMap<ObjectKey, Instant>>,
    /// The instances that have run within [`LONGEST_WAIT`] after the start.
    run: Mutex<BTreeSet<ObjectKey>>,
}

impl Default for Restored {
    fn default() -> Self {
        Self { started: Instant::now(), held: Mutex::default(), run: Mutex::default() }
    }
}

impl Restored {
    pub fn record_hold(&self, instance: ObjectKey) {
        locks::lock(&self.held).insert(instance, Instant::now());
    }

    /// The wait for a cluster that is away does not count against [`LONGEST_WAIT`].
    pub fn record_outage(&self, instance: ObjectKey) {
        locks::lock(&self.held).entry(instance).and_modify(|since| *since = Instant::now());
    }

    /// `obstacle` is the reason of a run that has ended early.
    pub fn record_run(&self, instance: &ObjectKey, obstacle: Option<&str>) {
        let before_apply = [
            reason::CLUSTER_NOT_ACCEPTED,
            reason::CLUSTER_NOT_REACHABLE,
            reason::DEPENDENCY_NOT_READY,
            reason::ARTIFACT_FAILED,
        ];
        if obstacle.is_some_and(|reason| before_apply.contains(&reason)) {
            return;
        }
        locks::lock(&self.held).remove(instance);
        if self.started.elapsed() < LONGEST_WAIT {
            locks::lock(&self.run).insert(instance.clone());
        }
    }

    /// A wait after a plain start never counts as long, because most starts follow no recovery.
    pub fn has_waited_long(&self, instance: &ObjectKey) -> bool {
        locks::lock(&self.held).get(instance).is_some_and(|since| since.elapsed() > QUIET_WAIT)
    }

    /// The writer of an instance that has to run first. `is_behind` tests whether a writer has something new.
    pub fn awaited_by(
        &self,
        cache: &Cache,
        instance: &Value,
        is_behind: impl Fn(&Owner) -> bool,
    ) -> Option<ObjectKey> {
        let key = ObjectKey::of(instance);
        let was_held = self.was_held(&key);
        let is_first = self.has_yet_to_run(&key) && !object::is_deleting(instance);
        if !was_held && !is_first {
            return None;
        }
        let goes_first = |writer: Owner| {
            let is_due = was_held && self.was_held(&writer.key)
                || is_first && self.has_yet_to_run(&writer.key) && is_behind(&writer);
            is_due && !writer.spec.suspend && !writer.is_deleting()
        };
        lineage::writers(cache, instance)
            .find(|key| Owner::find(cache, key).is_some_and(goes_first))
    }

    fn was_held(&self, instance: &ObjectKey) -> bool {
        locks::lock(&self.held).get(instance).is_some_and(|since| since.elapsed() < LONGEST_WAIT)
    }

    fn has_yet_to_run(&self, instance: &ObjectKey) -> bool {
        self.started.elapsed() < LONGEST_WAIT && !locks::lock(&self.run).contains(instance)
    }
}
