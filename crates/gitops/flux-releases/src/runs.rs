//! The runs of Helm. Each is a task of its own, so that it holds no worker of the controller.

use std::{
    collections::BTreeMap,
    panic::AssertUnwindSafe,
    sync::{Arc, Mutex, OnceLock},
};

use futures::FutureExt as _;
use kogge_api::{Message, flux::HelmRelease};
use kogge_engine::{
    long_tasks::{LongTask, LongTasks},
    runner::Handle,
};
use kogge_metrics::{ControllerMetrics, Outcome, Registry};
use kogge_model::{ObjectKey, locks};
use kogge_release::{
    Finished,
    helm::{Activity, Program},
};
use tokio::{
    sync::{Notify, OnceCell},
    task::JoinSet,
    time::Instant,
};

use super::slots::{Ask, Rendering, Slots};

/// A queued run names the runs ahead of it that have lasted this long. Naming short runs too would
/// rewrite the status of each queued release again and again.
pub(super) const LONG_QUEUE: std::time::Duration = std::time::Duration::from_secs(15);

pub(super) struct Runs {
    all: Mutex<BTreeMap<ObjectKey, Run>>,
    slots: Arc<Slots>,
    program: OnceCell<Program>,
    queue: Arc<OnceLock<Handle>>,
    metrics: Arc<ControllerMetrics>,
    long_tasks: LongTasks,
}

/// Dropping a run ends its Helm.
struct Run {
    uid: String,
    generation: i64,
    state: Arc<Mutex<State>>,
    interrupt: Arc<Notify>,
    activity: Activity,
    _task: JoinSet<()>,
}

struct State {
    progress: Progress,
    /// The last reason why Helm's wait could not end. Helm may delete a hook before it fails.
    obstacle: Option<String>,
    /// Lasts from the start of Helm until its result is recorded.
    long_task: Option<LongTask>,
}

#[derive(Clone)]
pub(super) enum Progress {
    /// The run waits for a slot.
    Queued,
    /// Has the HelmRelease as it was at the start, like the next one.
    Running(Box<HelmRelease>, Instant),
    Ended(Box<HelmRelease>, Box<Finished>),
}

fn outcome(result: &std::thread::Result<Result<(), Message>>) -> Outcome {
    match result {
        Ok(Ok(())) => Outcome::Success,
        Ok(Err(_)) => Outcome::Error,
        Err(_) => Outcome::Panic,
    }
}

impl Runs {
    pub fn new(
        queue: Arc<OnceLock<Handle>>,
        metrics: &Registry,
        long_tasks: LongTasks,
        total: usize,
    ) -> Self {
        let metrics = metrics.controller("helm", total);
        Self {
            all: Mutex::default(),
            slots: Arc::new(Slots::new(total)),
            program: OnceCell::new(),
            queue,
            metrics,
            long_tasks,
        }
    }

    /// Searches for Helm until it is found.
    pub async fn program(&self) -> Result<Program, String> {
        self.program.get_or_try_init(Program::find).await.cloned()
    }

    /// Runs `work` when a slot is free. It must drop its argument when it has rendered its chart. The
    /// key is enqueued at the start and at the end.
    pub fn start<F: Future<Output = Result<(), Message>> + Send>(
        &self,
        ask: Ask,
        release: &HelmRelease,
        mut done: Finished,
        activity: Activity,
        work: impl FnOnce(Rendering) -> F + Send + 'static,
    ) {
        let state = Arc::new(Mutex::new(State {
            progress: Progress::Queued,
            obstacle: None,
            long_task: None,
        }));
        let slots = self.slots.clone();
        let queue = self.queue.clone();
        let shared = state.clone();
        let key = ask.release.clone();
        let own = key.clone();
        let started = Box::new(release.clone());
        let interrupt = Arc::new(Notify::new());
        let interrupted = interrupt.clone().notified_owned();
        let mut task = JoinSet::new();
        let queued = self.metrics.enqueue();
        let long_tasks = self.long_tasks.clone();
        task.spawn(async move {
            let report = |progress| {
                locks::lock(&shared).progress = progress;
                queue.get().inspect(|it| it.enqueue(own.clone()));
            };
            let slot = slots.acquire(ask.clone()).await;
            let rendering = slots.render(&slot, &ask).await;
            let long_task = long_tasks.begin().await;
            locks::lock(&shared).long_task = Some(long_task);
            let begun = Instant::now();
            let measured = queued.start();
            report(Progress::Running(started.clone(), begun));
            let result = tokio::select! {
                result = AssertUnwindSafe(work(rendering)).catch_unwind() => result,
                () = interrupted => Ok(Err("the hub ended helm, since a change or an undo has replaced this version".into())),
            };
            measured.finish(outcome(&result));
            let result = result.unwrap_or_else(|_| Err("the hub's task for Helm panicked".into()));
            let obstacle = locks::lock(&shared).obstacle.take().map(|it| format!("; {it}"));
            done.result = result.map(|()| Vec::new()).map_err(|mut error| {
                error.text.extend(obstacle);
                error
            });
            done.duration = begun.elapsed();
            report(Progress::Ended(started, Box::new(done)));
        });
        let uid = release.metadata.uid.clone();
        let generation = release.metadata.generation;
        locks::lock(&self.all)
            .insert(key, Run { uid, generation, state, interrupt, activity, _task: task });
    }

    /// `None` if a HelmRelease has no run. A change drops a run that is still queued.
    pub fn progress(&self, key: &ObjectKey, release: &HelmRelease) -> Option<Progress> {
        let mut all = locks::lock(&self.all);
        let run = all.get(key)?;
        let progress = locks::lock(&run.state).progress.clone();
        let is_outdated =
            matches!(progress, Progress::Queued) && run.generation != release.metadata.generation;
        if is_outdated || run.uid != release.metadata.uid {
            all.remove(key);
            return None;
        }
        Some(progress)
    }

    /// For a queued run, the releases that it waits for and that have been running for long.
    pub fn ahead_of(&self, key: &ObjectKey) -> Option<Vec<ObjectKey>> {
        let state = locks::lock(&self.all).get(key)?.state.clone();
        let is_queued = matches!(locks::lock(&state).progress, Progress::Queued);
        let ahead = self.slots.ahead_of(key).into_iter();
        let long = ahead.filter(|(_, since)| since.elapsed() >= LONG_QUEUE);
        is_queued.then(|| long.map(|(release, _)| release).collect())
    }

    /// The text for a condition, if the HelmRelease has changed since the start of its run.
    pub fn waiting_change(&self, key: &ObjectKey, release: &HelmRelease) -> Option<String> {
        let is_changed = locks::lock(&self.all).get(key)?.generation != release.metadata.generation;
        is_changed.then(|| "the newest change waits until this action ends or times out".to_owned())
    }

    /// With `ends`, the run fails now.
    pub fn set_obstacle(&self, key: &ObjectKey, obstacle: Option<String>, ends: bool) {
        if let Some(run) = locks::lock(&self.all).get(key) {
            locks::lock(&run.state).obstacle = obstacle;
            if ends {
                run.interrupt.notify_one();
            }
        }
    }

    /// Ends a run, unless that could interrupt a hook or a Job.
    pub fn end_if_safe(&self, key: &ObjectKey) {
        if let Some(run) = locks::lock(&self.all).get(key).filter(|it| it.activity.seal()) {
            run.interrupt.notify_one();
        }
    }

    pub fn has(&self, key: &ObjectKey) -> bool {
        locks::lock(&self.all).contains_key(key)
    }

    pub fn remove(&self, key: &ObjectKey) {
        locks::lock(&self.all).remove(key);
    }
}
