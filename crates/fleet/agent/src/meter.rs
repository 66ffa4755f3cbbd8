//! Counts the agent's work, and reports a sample at a fixed interval.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use futures::stream::BoxStream;
use kogge_model::locks;
use tokio::{
    sync::{mpsc, oneshot},
    time::{sleep, timeout},
};

use crate::{
    effects::EffectResult,
    link::{Desired, HubLink, Report},
    metrics::{Autoscaler, BUCKETS, Objects, SAMPLE_INTERVAL, Sample, Scaling},
    view::View,
};

/// The wait before the first sample. Most clusters are listed by then.
const FIRST_SAMPLE: Duration = Duration::from_secs(1);

/// The wait for the numbers of objects. The loop does not answer before it has its inventory.
const OBJECTS_TIMEOUT: Duration = Duration::from_secs(1);

/// Requests to the loop that owns the objects' states.
pub(crate) type ObjectRequests = mpsc::Receiver<oneshot::Sender<Objects>>;

#[derive(Clone, Copy)]
pub(crate) enum Operation {
    Apply,
    Delete,
}

/// A hub link that also counts. It reads readiness and repairs from the reports that pass it.
pub(crate) struct Meter {
    inner: Arc<dyn HubLink>,
    sample: Mutex<Sample>,
    objects: mpsc::Sender<oneshot::Sender<Objects>>,
}

impl Meter {
    pub fn new(inner: Arc<dyn HubLink>) -> (Arc<Self>, ObjectRequests) {
        let (objects, requests) = mpsc::channel(1);
        (Arc::new(Self { inner, sample: Mutex::default(), objects }), requests)
    }

    /// Reports samples. Never returns.
    pub async fn run(&self, view: &View) {
        sleep(FIRST_SAMPLE).await;
        loop {
            let objects = self.objects().await;
            let mut sample = Sample { objects, ..self.lock().clone() };
            // The watches of a cluster that does not answer keep their last state.
            if sample.ready == Some(Ok(())) {
                sample.cluster = view.sums();
            } else {
                sample.autoscalers.clear();
            }
            sample.limit(|_| true);
            self.inner.report(Report::Metrics(Box::new(sample)));
            sleep(SAMPLE_INTERVAL).await;
        }
    }

    async fn objects(&self) -> Option<Objects> {
        let (answer, objects) = oneshot::channel();
        self.objects.try_send(answer).ok()?;
        timeout(OBJECTS_TIMEOUT, objects).await.ok()?.ok()
    }

    pub fn count_operation(&self, operation: Operation, result: &EffectResult, took: Duration) {
        let sample = &mut *self.lock();
        let results = match operation {
            Operation::Apply => &mut sample.applies,
            Operation::Delete => &mut sample.deletions,
        };
        match result {
            EffectResult::Failed { .. } => results.error += 1,
            _ if result.is_conflict() => results.conflict += 1,
            _ => results.success += 1,
        }
        let bucket = BUCKETS.partition_point(|it| *it < took.as_secs_f64());
        let count = &mut sample.durations.counts[bucket];
        // Prometheus takes the overflow for a restart.
        *count = count.wrapping_add(1);
        sample.durations.micros += u64::try_from(took.as_micros()).unwrap_or(0);
    }

    pub fn count_scaling(&self, count: impl FnOnce(&mut Scaling)) {
        count(&mut self.lock().scaling);
    }

    pub fn update_autoscalers(&self, update: impl FnOnce(&mut BTreeMap<String, Autoscaler>)) {
        update(&mut self.lock().autoscalers);
    }

    fn lock(&self) -> MutexGuard<'_, Sample> {
        locks::lock(&self.sample)
    }
}

impl HubLink for Meter {
    fn desired(&self) -> BoxStream<'static, Desired> {
        self.inner.desired()
    }

    fn report(&self, report: Report) {
        match &report {
            Report::Cluster(state) => {
                let ready = state.ready.clone();
                self.lock().ready = ready.map(|result| result.map_err(|it| it.reason.into_owned()));
            }
            Report::Drift(drift) if !drift.stays => self.lock().healed += 1,
            _ => {}
        }
        self.inner.report(report);
    }
}
