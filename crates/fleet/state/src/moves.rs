//! Counts the moves of failover since the start of the hub.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use kogge_api::work::{APPLICATION_FAILURE, DRAIN, EvictionTask};

#[derive(Default)]
pub struct Moves {
    cluster: AtomicU64,
    application: AtomicU64,
}

impl Moves {
    /// Counts the tasks that a write has added to a binding.
    pub fn record(&self, before: &[EvictionTask], after: &[EvictionTask]) {
        let is_new =
            |it: &&EvictionTask| before.iter().all(|old| old.from_cluster != it.from_cluster);
        for task in after.iter().filter(is_new).filter(|it| !it.reason.starts_with(DRAIN)) {
            let is_application = task.reason == APPLICATION_FAILURE;
            let count = if is_application { &self.application } else { &self.cluster };
            count.fetch_add(1, Relaxed);
        }
    }

    pub fn by_cause(&self) -> [(&'static str, u64); 2] {
        [("cluster", self.cluster.load(Relaxed)), ("application", self.application.load(Relaxed))]
    }
}
