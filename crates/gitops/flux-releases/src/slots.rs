//! Shares the Helm processes among namespaces and clusters.
//!
//! A run gets its place in all limits at once, so one that waits holds nothing. Neither one
//! namespace, nor all tenants, nor failing releases can use all runs of the hub or of a cluster.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use kogge_model::{ObjectKey, locks};
use kogge_owners::place::Place;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, oneshot},
    time::Instant,
};

const ON_CLUSTER: usize = 8;
/// Processes that load and render a chart. The others only wait for objects, which needs memory but
/// no processor.
const RENDERING: usize = 4;
const RENDERING_IN_NAMESPACE: usize = 2;
const RENDERING_OF_TENANTS: usize = 3;

/// A run that needs a process.
#[derive(Clone)]
pub(super) struct Ask {
    pub release: ObjectKey,
    pub place: Place,
    pub is_tenant: bool,
    /// It is a retry or a remediation.
    pub has_failed: bool,
}

/// At most `size` runs for which `counts` holds, if it holds for the new one.
struct Limit<'a> {
    size: usize,
    counts: Box<dyn Fn(&Ask) -> bool + 'a>,
}

impl Ask {
    /// The narrowest limits come first.
    fn limits(&self, total: usize) -> Vec<Limit<'_>> {
        fn limit<'a>(size: usize, counts: impl Fn(&Ask) -> bool + 'a) -> Limit<'a> {
            Limit { size: size.max(1), counts: Box::new(counts) }
        }
        let is_neighbour = move |other: &Self| other.release.namespace == self.release.namespace;
        let is_here = move |other: &Self| other.place == self.place && self.place != Place::Hub;
        let mut all = vec![
            limit(ON_CLUSTER / 2, move |it| is_here(it) && is_neighbour(it)),
            limit(total / 8, move |it| it.has_failed && is_neighbour(it)),
            limit(total / 2, is_neighbour),
            limit(ON_CLUSTER * 3 / 4, move |it| is_here(it) && it.is_tenant),
            limit(ON_CLUSTER, is_here),
            limit(total / 4, |it| it.has_failed),
            limit(total * 3 / 4, |it| it.is_tenant),
            limit(total, |_| true),
        ];
        all.retain(|it| (it.counts)(self));
        all
    }
}

struct Running {
    ask: Ask,
    since: Instant,
    is_rendering: bool,
}

struct Waiting {
    ask: Ask,
    start: oneshot::Sender<()>,
}

/// Runs by the order of their arrival.
struct Queue {
    total: usize,
    next: u64,
    running: BTreeMap<u64, Running>,
    waiting: BTreeMap<u64, Waiting>,
}

impl Queue {
    /// The runs that fill a limit of this one. Empty if it may start.
    fn blockers(&self, ask: &Ask) -> Vec<&Running> {
        let full = ask.limits(self.total).into_iter().find_map(|limit| {
            let all: Vec<_> = self.running.values().filter(|it| (limit.counts)(&it.ask)).collect();
            (all.len() >= limit.size).then_some(all)
        });
        full.unwrap_or_default()
    }

    fn start(&mut self, id: u64) {
        let Some(Waiting { ask, start }) = self.waiting.remove(&id) else { return };
        self.running.insert(id, Running { ask, since: Instant::now(), is_rendering: false });
        // Without a receiver the slot is about to be dropped.
        let _ = start.send(());
    }

    fn set_rendering(&mut self, id: u64, is_rendering: bool) {
        if let Some(run) = self.running.get_mut(&id) {
            run.is_rendering = is_rendering;
        }
    }

    /// The namespace with the fewest runs goes first.
    fn next_to_start(&self) -> Option<u64> {
        let runs_of = |ask: &Ask| {
            let all = self.running.values();
            all.filter(|it| it.ask.release.namespace == ask.release.namespace).count()
        };
        let free = self.waiting.iter().filter(|(_, it)| self.blockers(&it.ask).is_empty());
        free.min_by_key(|(_, it)| runs_of(&it.ask)).map(|(id, _)| *id)
    }
}

pub(super) struct Slots {
    queue: Arc<Mutex<Queue>>,
    rendering: Arc<Semaphore>,
    rendering_of_tenants: Arc<Semaphore>,
    rendering_by_namespace: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

/// Frees its process, or leaves the queue, when it is dropped.
pub(super) struct Slot {
    queue: Arc<Mutex<Queue>>,
    id: u64,
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut queue = locks::lock(&self.queue);
        queue.waiting.remove(&self.id);
        if queue.running.remove(&self.id).is_some() {
            while let Some(id) = queue.next_to_start() {
                queue.start(id);
            }
        }
    }
}

/// The right to render a chart, until it is dropped.
pub(super) struct Rendering {
    _permits: Vec<OwnedSemaphorePermit>,
    queue: Arc<Mutex<Queue>>,
    id: u64,
}

impl Drop for Rendering {
    fn drop(&mut self) {
        locks::lock(&self.queue).set_rendering(self.id, false);
    }
}

impl Slots {
    pub fn new(total: usize) -> Self {
        let queue = Queue { total, next: 0, running: BTreeMap::new(), waiting: BTreeMap::new() };
        Self {
            queue: Arc::new(Mutex::new(queue)),
            rendering: Arc::new(Semaphore::new(RENDERING)),
            rendering_of_tenants: Arc::new(Semaphore::new(RENDERING_OF_TENANTS)),
            rendering_by_namespace: Mutex::default(),
        }
    }

    /// Waits for a process.
    pub async fn acquire(&self, ask: Ask) -> Slot {
        let (start, started) = oneshot::channel();
        let slot = {
            let mut queue = locks::lock(&self.queue);
            let id = queue.next;
            let is_free = queue.blockers(&ask).is_empty();
            queue.next += 1;
            queue.waiting.insert(id, Waiting { ask, start });
            if is_free {
                queue.start(id);
            }
            Slot { queue: self.queue.clone(), id }
        };
        // The sender lives as long as the slot waits.
        let _ = started.await;
        slot
    }

    pub async fn render(&self, slot: &Slot, ask: &Ask) -> Rendering {
        let own = {
            let mut all = locks::lock(&self.rendering_by_namespace);
            all.retain(|_, it| Arc::strong_count(it) > 1);
            let new = || Arc::new(Semaphore::new(RENDERING_IN_NAMESPACE));
            all.entry(ask.release.namespace.clone()).or_insert_with(new).clone()
        };
        let mut permits = Vec::new();
        let of_tenants = ask.is_tenant.then(|| self.rendering_of_tenants.clone());
        for limit in [Some(own), of_tenants, Some(self.rendering.clone())].into_iter().flatten() {
            // No semaphore is ever closed.
            permits.extend(limit.acquire_owned().await);
        }
        locks::lock(&self.queue).set_rendering(slot.id, true);
        Rendering { _permits: permits, queue: self.queue.clone(), id: slot.id }
    }

    /// The releases for whose end a queued one waits, each with the start of its run.
    pub fn ahead_of(&self, release: &ObjectKey) -> Vec<(ObjectKey, Instant)> {
        let queue = locks::lock(&self.queue);
        let own = queue.waiting.values().find(|it| it.ask.release == *release);
        let others = queue.running.values().filter(|it| it.ask.release != *release);
        let rendering = || others.filter(|it| it.is_rendering).collect();
        let blockers = own.map_or_else(rendering, |it| queue.blockers(&it.ask));
        blockers.into_iter().map(|it| (it.ask.release.clone(), it.since)).collect()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    fn ask(namespace: &str, cluster: &str) -> Ask {
        Ask {
            release: ObjectKey::new("", "", namespace, cluster),
            place: if cluster.is_empty() { Place::Hub } else { Place::Cluster(cluster.to_owned()) },
            is_tenant: namespace != "platform",
            has_failed: false,
        }
    }

    fn fill(slots: &Slots, ask: &Ask) -> Vec<Slot> {
        std::iter::from_fn(|| slots.acquire(ask.clone()).now_or_never()).collect()
    }

    #[test]
    fn failing_releases_and_tenants_leave_runs_of_the_hub_for_others() {
        let slots = Slots::new(32);
        let failed = |namespace| Ask { has_failed: true, ..ask(namespace, "") };
        let asks = [
            failed("a"),
            failed("b"),
            failed("c"),
            ask("a", ""),
            ask("c", ""),
            ask("platform", ""),
        ];
        let all = asks.map(|it| fill(&slots, &it));
        assert_eq!(all.each_ref().map(Vec::len), [4, 4, 0, 12, 4, 8]);
        drop(all);
        assert_eq!(fill(&slots, &failed("c")).len(), 4);
    }

    #[test]
    fn tenants_leave_one_rendering_to_the_platform() {
        let slots = Slots::new(32);
        let render = |ask: Ask| {
            let slot = slots.acquire(ask.clone()).now_or_never().unwrap();
            let rendering = slots.render(&slot, &ask).now_or_never();
            (slot, rendering)
        };
        let of_tenant = |namespace| render(Ask { is_tenant: true, ..ask(namespace, "eu") });
        let held = ["a", "a", "b", "b"].map(of_tenant);
        assert_eq!(held.iter().filter(|it| it.1.is_some()).count(), 3);
        assert_eq!(slots.ahead_of(&ask("c", "eu").release).len(), 3);
        assert!(render(Ask { is_tenant: false, ..ask("platform", "us") }).1.is_some());
    }

    #[test]
    fn tenants_leave_runs_of_a_cluster_for_the_platform() {
        let slots = Slots::new(32);
        let asks = [ask("a", "eu"), ask("b", "eu"), ask("platform", "eu"), ask("a", "us")];
        assert_eq!(asks.map(|it| fill(&slots, &it)).each_ref().map(Vec::len), [4, 2, 2, 4]);
    }

    #[test]
    fn free_run_goes_to_the_namespace_with_the_fewest() {
        let slots = Slots::new(8);
        let _busy = fill(&slots, &ask("a", ""));
        let mut other = fill(&slots, &ask("b", ""));
        let mut early = Box::pin(slots.acquire(ask("b", "")));
        let mut late = Box::pin(slots.acquire(ask("c", "")));
        assert!((&mut early).now_or_never().is_none() && (&mut late).now_or_never().is_none());
        assert_eq!(slots.ahead_of(&ask("c", "").release).len(), 6);

        other.pop();
        let started = (&mut late).now_or_never();
        assert!(started.is_some() && early.now_or_never().is_none());
    }
}
