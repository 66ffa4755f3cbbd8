//! The queue and the reconciles of a controller, in the names of client-go and controller-runtime.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex},
};

use kogge_model::locks;
use prometheus_client::{
    encoding::DescriptorEncoder,
    metrics::{counter::Counter, histogram::Histogram},
};
use tokio::time::Instant;

use crate::encode::Encode as _;

/// Upper bounds in seconds. A fetch or a render can take minutes.
const BUCKETS: [f64; 11] = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0, 10.0, 60.0, 300.0];

/// The end of a reconcile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Success,
    /// A success with a time for the next check.
    RequeueAfter,
    /// Another writer was first. The key is retried, but this is no error.
    Requeue,
    Error,
    Panic,
}

/// Created by [`Registry::controller`](crate::Registry::controller).
#[derive(Debug)]
pub struct ControllerMetrics {
    name: &'static str,
    concurrency: usize,
    /// The times at which the queued keys are due.
    due: Times,
    /// The starts of the running reconciles.
    running: Times,
    adds: Counter,
    /// Indexed by [`Outcome`].
    outcomes: [Counter; 5],
    queue_duration: Histogram,
    work_duration: Histogram,
}

/// A task that waits for a worker. Dropping it takes it from the queue.
#[derive(Debug)]
pub struct Queued {
    metrics: Arc<ControllerMetrics>,
    since: Instant,
}

/// A running reconcile.
#[derive(Debug)]
pub struct Reconcile {
    metrics: Arc<ControllerMetrics>,
    started: Instant,
}

impl ControllerMetrics {
    pub(crate) fn new(name: &'static str, concurrency: usize) -> Self {
        Self {
            name,
            concurrency,
            due: Times::default(),
            running: Times::default(),
            adds: Counter::default(),
            outcomes: Default::default(),
            queue_duration: Histogram::new(BUCKETS),
            work_duration: Histogram::new(BUCKETS),
        }
    }

    /// Records a key that is due `at`. `before` is its time if it was queued already.
    pub fn schedule(&self, before: Option<Instant>, at: Instant) {
        if let Some(before) = before {
            self.due.remove(before);
        } else {
            self.adds.inc();
        }
        self.due.add(at);
    }

    /// Records the start of a key that was scheduled for `due`.
    pub fn start(self: &Arc<Self>, due: Instant) -> Reconcile {
        self.due.remove(due);
        self.queue_duration.observe(due.elapsed().as_secs_f64());
        self.begin()
    }

    /// Records a task that waits for its worker itself, and can be cancelled meanwhile.
    pub fn enqueue(self: &Arc<Self>) -> Queued {
        let since = Instant::now();
        self.schedule(None, since);
        Queued { metrics: self.clone(), since }
    }

    /// Records one reconcile of a loop that does not schedule its keys.
    pub async fn measure<T, E>(
        self: &Arc<Self>,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        self.adds.inc();
        let reconcile = self.begin();
        let result = work.await;
        reconcile.finish(if result.is_ok() { Outcome::Success } else { Outcome::Error });
        result
    }

    /// Records the number of waiting keys of a loop that does not schedule them.
    pub fn set_depth(&self, depth: usize) {
        let mut due = locks::lock(&self.due.0);
        due.clear();
        due.extend((depth > 0).then(|| (Instant::now(), depth)));
    }

    fn begin(self: &Arc<Self>) -> Reconcile {
        let started = Instant::now();
        self.running.add(started);
        Reconcile { metrics: self.clone(), started }
    }

    fn count(&self, outcomes: &[Outcome]) -> u64 {
        outcomes.iter().map(|it| self.outcomes[*it as usize].get()).sum()
    }
}

impl Queued {
    pub fn start(self) -> Reconcile {
        self.metrics.queue_duration.observe(self.since.elapsed().as_secs_f64());
        self.metrics.begin()
    }
}

impl Drop for Queued {
    fn drop(&mut self) {
        self.metrics.due.remove(self.since);
    }
}

impl Reconcile {
    pub fn finish(self, outcome: Outcome) {
        self.metrics.outcomes[outcome as usize].inc();
        self.metrics.work_duration.observe(self.started.elapsed().as_secs_f64());
    }
}

impl Drop for Reconcile {
    fn drop(&mut self) {
        self.metrics.running.remove(self.started);
    }
}

/// Instants, each with the number of its occurrences.
#[derive(Debug, Default)]
struct Times(Mutex<BTreeMap<Instant, usize>>);

impl Times {
    fn add(&self, at: Instant) {
        *locks::lock(&self.0).entry(at).or_default() += 1;
    }

    fn remove(&self, at: Instant) {
        let mut times = locks::lock(&self.0);
        if let Some(count @ 2..) = times.remove(&at) {
            times.insert(at, count - 1);
        }
    }

    fn count_past(&self) -> usize {
        locks::lock(&self.0).range(..=Instant::now()).map(|(_, count)| count).sum()
    }

    /// The seconds since each instant, the longest first.
    fn ages(&self) -> Vec<f64> {
        let times = locks::lock(&self.0);
        let all = times.iter().flat_map(|(at, count)| std::iter::repeat_n(at, *count));
        all.map(|it| it.elapsed().as_secs_f64()).collect()
    }
}

pub(crate) fn collect(all: &[Arc<ControllerMetrics>], out: &mut DescriptorEncoder) -> fmt::Result {
    collect_queues(all, out)?;
    collect_reconciles(all, out)
}

fn collect_queues(all: &[Arc<ControllerMetrics>], out: &mut DescriptorEncoder) -> fmt::Result {
    let each = || all.iter().map(|it| ([("name", it.name), ("controller", it.name)], it));
    let depths = each().map(|(labels, it)| (labels, it.due.count_past()));
    out.gauges("workqueue_depth", "Keys that are due and wait for a worker.", depths)?;
    let adds = each().map(|(labels, it)| (labels, it.adds.get()));
    out.counters("workqueue_adds", "Keys that were added to the queue.", adds)?;
    let retried = [Outcome::Requeue, Outcome::Error, Outcome::Panic];
    let retries = each().map(|(labels, it)| (labels, it.count(&retried)));
    out.counters("workqueue_retries", "Keys that were added again after a failure.", retries)?;
    out.family(
        "workqueue_queue_duration_seconds",
        "Time for which a due key waited for a worker.",
        each().map(|(labels, it)| (labels, it.queue_duration.clone())),
    )?;
    out.family(
        "workqueue_work_duration_seconds",
        "Time that a worker needed for a key.",
        each().map(|(labels, it)| (labels, it.work_duration.clone())),
    )?;
    out.gauges(
        "workqueue_unfinished_work_seconds",
        "Sum of the ages of the running reconciles.",
        each().map(|(labels, it)| (labels, it.running.ages().iter().fold(0.0, |a, b| a + b))),
    )?;
    out.gauges(
        "workqueue_longest_running_processor_seconds",
        "Age of the oldest running reconcile.",
        each().map(|(labels, it)| (labels, it.running.ages().first().copied().unwrap_or(0.0))),
    )
}

fn collect_reconciles(all: &[Arc<ControllerMetrics>], out: &mut DescriptorEncoder) -> fmt::Result {
    const ERRORS: &[Outcome] = &[Outcome::Error, Outcome::Panic];
    const RESULTS: [(&str, &[Outcome]); 4] = [
        ("success", &[Outcome::Success]),
        ("requeue_after", &[Outcome::RequeueAfter]),
        ("requeue", &[Outcome::Requeue]),
        ("error", ERRORS),
    ];
    let each = || all.iter().map(|it| ([("controller", it.name)], it));
    let results = each().flat_map(|([name], it)| {
        RESULTS.map(|(result, outcomes)| ([name, ("result", result)], it.count(outcomes)))
    });
    out.counters("controller_runtime_reconcile", "Finished reconciles.", results)?;
    let errors = each().map(|(labels, it)| (labels, it.count(ERRORS)));
    out.counters("controller_runtime_reconcile_errors", "Reconciles that failed.", errors)?;
    let panics = each().map(|(labels, it)| (labels, it.count(&[Outcome::Panic])));
    out.counters("controller_runtime_reconcile_panics", "Reconciles that panicked.", panics)?;
    let times = each().map(|(labels, it)| (labels, it.work_duration.clone()));
    out.family("controller_runtime_reconcile_time_seconds", "Duration of a reconcile.", times)?;
    let active = each().map(|(labels, it)| (labels, it.running.count_past()));
    out.gauges("controller_runtime_active_workers", "Running reconciles.", active)?;
    let limits = each().map(|(labels, it)| (labels, it.concurrency));
    out.gauges("controller_runtime_max_concurrent_reconciles", "Number of workers.", limits)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::Registry;

    #[track_caller]
    fn check(registry: &Registry, name: &str, expected: &str) {
        let text = registry.text();
        let line = text.lines().find(|it| it.starts_with(&format!("{name}{{"))).unwrap();
        assert_eq!(line.rsplit(' ').next(), Some(expected), "{line}");
    }

    #[tokio::test(start_paused = true)]
    async fn depth_counts_only_keys_that_are_due() {
        let registry = Registry::default();
        let metrics = registry.controller("a", 1);
        let now = Instant::now();
        let later = Instant::now() + Duration::from_mins(1);
        for at in [now, later, later, later] {
            metrics.schedule(None, at);
        }
        check(&registry, "workqueue_depth", "1");
        metrics.schedule(Some(later), now);
        check(&registry, "workqueue_depth", "2");
        tokio::time::advance(Duration::from_mins(1)).await;
        check(&registry, "workqueue_depth", "4");
        check(&registry, "workqueue_adds_total", "4");
    }

    #[tokio::test(start_paused = true)]
    async fn cancelled_tasks_leave_the_queue_and_their_worker() {
        let registry = Registry::default();
        let metrics = registry.controller("a", 1);
        let running = metrics.enqueue().start();
        let waiting = metrics.enqueue();
        check(&registry, "workqueue_depth", "1");
        check(&registry, "controller_runtime_active_workers", "1");
        drop((running, waiting));
        check(&registry, "workqueue_depth", "0");
        check(&registry, "controller_runtime_active_workers", "0");
    }

    #[tokio::test(start_paused = true)]
    async fn stuck_reconcile_is_visible_before_it_ends() {
        let registry = Registry::default();
        let metrics = registry.controller("a", 2);
        let now = Instant::now();
        let [first, second] = [(); 2].map(|()| metrics.start(now));
        tokio::time::advance(Duration::from_secs(7)).await;
        check(&registry, "workqueue_longest_running_processor_seconds", "7.0");
        check(&registry, "workqueue_unfinished_work_seconds", "14.0");
        first.finish(Outcome::Panic);
        second.finish(Outcome::Requeue);
        check(&registry, "controller_runtime_active_workers", "0");
        check(&registry, "controller_runtime_reconcile_errors_total", "1");
        check(&registry, "workqueue_retries_total", "2");
    }
}
