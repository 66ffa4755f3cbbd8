//! Limits the number of Helm processes. Neither one namespace nor failing releases can use all.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use kogge_model::locks;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Most of the processes only wait for objects. That needs memory, but no processor.
pub(super) const TOTAL: usize = 32;
const IN_NAMESPACE: usize = 16;
/// Runs after a failure: retries and remediations.
const AFTER_FAILURE: usize = 8;
const AFTER_FAILURE_IN_NAMESPACE: usize = 4;
/// Processes that load and render a chart.
const RENDERING: usize = 4;
const RENDERING_IN_NAMESPACE: usize = 2;

pub(super) struct Slots {
    hub: Limits,
    namespaces: Mutex<BTreeMap<String, Arc<Limits>>>,
}

struct Limits {
    total: Arc<Semaphore>,
    after_failure: Arc<Semaphore>,
    rendering: Arc<Semaphore>,
}

/// Frees its slots when it is dropped.
pub(super) struct Slot {
    _permits: Vec<OwnedSemaphorePermit>,
    _namespace: Arc<Limits>,
}

impl Limits {
    fn new(sizes: [usize; 3]) -> Self {
        let [total, after_failure, rendering] = sizes.map(|it| Arc::new(Semaphore::new(it)));
        Self { total, after_failure, rendering }
    }
}

impl Default for Slots {
    fn default() -> Self {
        Self { hub: Limits::new([TOTAL, AFTER_FAILURE, RENDERING]), namespaces: Mutex::default() }
    }
}

impl Slots {
    /// Waits for the slot of a process, and then for one to render.
    pub async fn acquire(&self, namespace: &str, has_failed: bool) -> (Slot, Slot) {
        let (own, hub) = (self.limits_of(namespace), &self.hub);
        let mut needed =
            if has_failed { vec![&own.after_failure, &hub.after_failure] } else { vec![] };
        needed.extend([&own.total, &hub.total]);
        let process = slot(&own, needed).await;
        (process, slot(&own, vec![&own.rendering, &hub.rendering]).await)
    }

    fn limits_of(&self, namespace: &str) -> Arc<Limits> {
        let mut all = locks::lock(&self.namespaces);
        all.retain(|_, it| 1 < Arc::strong_count(it));
        let sizes = [IN_NAMESPACE, AFTER_FAILURE_IN_NAMESPACE, RENDERING_IN_NAMESPACE];
        all.entry(namespace.to_owned()).or_insert_with(|| Arc::new(Limits::new(sizes))).clone()
    }
}

/// All callers use the same order, so that none waits for another in a circle.
async fn slot(namespace: &Arc<Limits>, needed: Vec<&Arc<Semaphore>>) -> Slot {
    let mut permits = Vec::new();
    for it in needed {
        // No semaphore is ever closed.
        permits.extend(it.clone().acquire_owned().await);
    }
    Slot { _permits: permits, _namespace: namespace.clone() }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn failing_releases_and_a_busy_namespace_leave_slots_for_others() {
        let slots = Slots::default();
        let start =
            |namespace, has_failed| Some(slots.acquire(namespace, has_failed).now_or_never()?.0);
        let fill = |namespace, has_failed| -> Vec<Slot> {
            std::iter::from_fn(|| start(namespace, has_failed)).collect()
        };
        let all =
            [fill("a", true), fill("b", true), fill("c", true), fill("a", false), fill("c", false)];
        assert_eq!(all.each_ref().map(Vec::len), [4, 4, 0, 12, 12]);
        assert!(start("d", false).is_none());
        drop(all);
        assert!(start("c", true).is_some());
    }
}
