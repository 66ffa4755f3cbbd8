//! The progress of failover for each affected template. It complements the bindings.
//!
//! It is in memory only, since a restarted hub assesses everything again with the same result.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use kogge_api::work::MoveReport;
use kogge_model::{ObjectKey, locks};

/// The content of the binding's condition `Failover`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailoverStatus {
    /// Whether the template has left every failed cluster.
    pub done: bool,
    pub reason: String,
    pub moves: Vec<MoveReport>,
}

impl FailoverStatus {
    /// A line for each cluster.
    pub fn message(&self) -> String {
        let line = |report: &MoveReport| format!("{}: {}", report.cluster_name, report.message);
        self.moves.iter().map(line).collect::<Vec<_>>().join("\n")
    }
}

#[derive(Clone, Default)]
pub struct FailoverStatuses(Arc<Mutex<BTreeMap<ObjectKey, FailoverStatus>>>);

impl FailoverStatuses {
    pub fn get(&self, template: &ObjectKey) -> Option<FailoverStatus> {
        locks::lock(&self.0).get(template).cloned()
    }

    /// Replaces all statuses. Returns the templates for which they changed.
    pub fn replace(&self, all: BTreeMap<ObjectKey, FailoverStatus>) -> Vec<ObjectKey> {
        let mut known = locks::lock(&self.0);
        let gone = known.keys().filter(|it| !all.contains_key(*it));
        let new = all.iter().filter(|(key, it)| known.get(*key) != Some(*it));
        let changed = gone.chain(new.map(|(key, _)| key)).cloned().collect();
        *known = all;
        changed
    }
}
