//! Records Kubernetes events about objects on the hub. Repeated events are counted.
//!
//! Events about Flux's kinds and staged rollouts also go to the Alerts, through a queue of their own.

use std::{
    borrow::Cow,
    collections::BTreeMap,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::future::join_all;
use jiff::Timestamp;
use kogge_api::kind::{CLUSTER_ROLLOUT, ROLLOUT};
use kogge_client::Client;
use kogge_model::{ObjectKey, Resource, object};
use prometheus_client::metrics::counter::Counter;
use serde_json::{Value, json};
use tokio::{sync::mpsc, time::Instant};

/// The number of events that wait to be written. Further events are dropped, or their sender waits.
const QUEUE_LENGTH: usize = 1_000;

/// The number of events that wait for the Alerts. One commit may cause several events for each of
/// thousands of Kustomizations.
const ALERTS_QUEUE_LENGTH: usize = 10_000;

/// The prefix of an object's annotations that its notifications show.
const SHOWN_ANNOTATIONS: &str = "event.toolkit.fluxcd.io/";

/// The number of events that are written at a time, so that they share one write to disk.
const CONCURRENCY: usize = 64;

/// After so many batches in a row without a [`PAUSE`] between them, the writer makes that pause
/// before each batch that is not full. A steady trickle would otherwise need a commit for each event.
const STEADY: u32 = 20;
const PAUSE: Duration = Duration::from_millis(50);

/// The number of written events that are remembered to count their repetitions.
const REMEMBERED: usize = 2_000;

#[derive(Clone, Debug)]
pub struct Event {
    pub about: ObjectKey,
    pub api_version: String,
    pub uid: String,
    pub warning: bool,
    pub reason: Cow<'static, str>,
    pub message: String,
    /// `None` unless the object has one of Flux's kinds, or is a staged rollout.
    pub for_alerts: Option<Box<ForAlerts>>,
}

/// The parts of an event that only Alerts use.
#[derive(Clone, Debug, Default)]
pub struct ForAlerts {
    pub resource_version: String,
    pub labels: BTreeMap<String, String>,
    /// The object's annotations with the prefix [`SHOWN_ANNOTATIONS`], without it.
    pub annotations: BTreeMap<String, String>,
    /// The controller's facts, such as `revision`.
    pub metadata: BTreeMap<String, String>,
    pub is_commit_status: bool,
}

#[derive(Clone)]
pub struct Recorder {
    send: mpsc::Sender<Event>,
    alerts: Arc<OnceLock<mpsc::Sender<Event>>>,
    dropped: Dropped,
    all_dropped: Counter,
}

/// The number of events that were dropped since the last warning about them.
type Dropped = Arc<AtomicU64>;

/// The events that wait to be written.
pub struct Queue {
    receive: mpsc::Receiver<Event>,
    dropped: Dropped,
    in_a_row: u32,
}

impl Event {
    /// Creates an event about a stored object.
    pub fn about(
        object: &Value,
        warning: bool,
        reason: impl Into<Cow<'static, str>>,
        message: String,
    ) -> Self {
        let about = ObjectKey::of(object);
        let has_alerts = about.group.ends_with(".fluxcd.io")
            || ROLLOUT.matches(&about)
            || CLUSTER_ROLLOUT.matches(&about);
        Self {
            about,
            api_version: object::text(object, "/apiVersion").to_owned(),
            uid: object::uid(object).to_owned(),
            warning,
            reason: reason.into(),
            message,
            for_alerts: has_alerts.then(|| Box::new(ForAlerts::of(object))),
        }
    }

    /// Adds Flux's metadata for notifications, such as `originRevision`. Skips an empty value.
    #[must_use]
    pub fn with(mut self, key: &str, value: &str) -> Self {
        if let Some(it) = self.for_alerts.as_mut().filter(|_| !value.is_empty()) {
            it.metadata.insert(key.to_owned(), value.to_owned());
        }
        self
    }

    #[must_use]
    pub fn with_revision(self, revision: &str) -> Self {
        self.with("revision", revision)
    }

    /// Marks an event that reports the condition `Ready`. Only these set the status of a commit.
    #[must_use]
    pub fn as_commit_status(mut self) -> Self {
        if let Some(it) = &mut self.for_alerts {
            it.is_commit_status = true;
        }
        self
    }
}

impl ForAlerts {
    fn of(object: &Value) -> Self {
        let with_prefix = |field: &str, prefix: &str| {
            let all = object["metadata"][field].as_object().into_iter().flatten();
            all.filter_map(|(key, it)| {
                Some((key.strip_prefix(prefix)?.into(), it.as_str()?.into()))
            })
            .collect()
        };
        Self {
            resource_version: object::resource_version(object).to_owned(),
            labels: with_prefix("labels", ""),
            annotations: with_prefix("annotations", SHOWN_ANNOTATIONS),
            ..Self::default()
        }
    }
}

impl Recorder {
    pub fn new() -> (Self, Queue) {
        let (send, receive) = mpsc::channel(QUEUE_LENGTH);
        let dropped = Dropped::default();
        (
            Self {
                send,
                alerts: Arc::default(),
                dropped: dropped.clone(),
                all_dropped: Counter::default(),
            },
            Queue { receive, dropped, in_a_row: 0 },
        )
    }

    /// Returns a queue of all future events about Flux's kinds. Only the first caller's queue gets
    /// any.
    pub fn for_alerts(&self) -> mpsc::Receiver<Event> {
        let (send, receive) = mpsc::channel(ALERTS_QUEUE_LENGTH);
        self.alerts.get_or_init(|| send);
        receive
    }

    /// The number of waiting events, and of those dropped since the start.
    pub fn backlog(&self) -> (usize, u64) {
        (QUEUE_LENGTH - self.send.capacity(), self.all_dropped.get())
    }

    fn count_dropped(&self) {
        self.dropped.fetch_add(1, Ordering::Relaxed);
        self.all_dropped.inc();
    }

    fn forward(&self, event: &mut Event) {
        let (Some(alerts), Some(details)) = (self.alerts.get(), event.for_alerts.take()) else {
            return;
        };
        if alerts.try_send(Event { for_alerts: Some(details), ..event.clone() }).is_err() {
            self.count_dropped();
        }
    }

    /// Queues an event, or drops it if too many are waiting, so that the caller never waits.
    pub fn record(&self, mut event: Event) {
        self.forward(&mut event);
        if self.send.try_send(event).is_err() {
            self.count_dropped();
        }
    }

    /// Gives an event only to the Alerts. It is for news that the object's status has too.
    pub fn announce(&self, mut event: Event) {
        self.forward(&mut event);
    }

    /// Queues an event that must not be lost. Waits while the queue is full.
    pub async fn record_reliably(&self, mut event: Event) {
        self.forward(&mut event);
        // The queue is gone only while the hub stops.
        let _ = self.send.send(event).await;
    }
}

impl Queue {
    /// Returns the waiting events with the number of times that each was recorded. `None` when the
    /// recorder is gone.
    async fn batch(&mut self) -> Option<BTreeMap<Id, (Event, u32)>> {
        let mut batch: BTreeMap<Id, (Event, u32)> = BTreeMap::new();
        let idle_since = Instant::now();
        let mut next = Some(self.next().await?);
        self.in_a_row =
            if idle_since.elapsed() < PAUSE { STEADY.min(self.in_a_row + 1) } else { 0 };
        if self.in_a_row == STEADY && self.receive.len() < CONCURRENCY {
            tokio::time::sleep(PAUSE).await;
            // The events are too far apart for a pause to help.
            if self.receive.is_empty() {
                self.in_a_row = 0;
            }
        }
        while let Some(event) = next {
            let id = (event.about.clone(), event.message.clone());
            let (_, count) = batch.entry(id).or_insert((event, 0));
            *count += 1;
            next = if batch.len() < CONCURRENCY { self.receive.try_recv().ok() } else { None };
        }
        Some(batch)
    }

    async fn next(&mut self) -> Option<Event> {
        if self.receive.is_empty() {
            let dropped = self.dropped.swap(0, Ordering::Relaxed);
            if dropped > 0 {
                tracing::warn!(target: "kogge_hub::engine::events", dropped, "events were dropped: too many were waiting");
            }
        }
        self.receive.recv().await
    }
}

/// Writes events until the recorder is gone.
pub async fn write(client: Client, mut queue: Queue, now: fn() -> Timestamp) {
    let client = client.with_receipts();
    let mut known = Known::default();
    while let Some(batch) = queue.batch().await {
        if known.len() > REMEMBERED {
            known.clear();
        }
        let mut writing = Vec::new();
        for (id, (event, count)) in batch {
            let before = known.remove(&id);
            writing.push(write_one(&client, id, event, count, before, now()));
        }
        known.extend(join_all(writing).await.into_iter().flatten());
    }
}

/// The object of an event and its message.
type Id = (ObjectKey, String);

/// The names and counts of written events.
type Known = BTreeMap<Id, (String, u32)>;

async fn write_one(
    client: &Client,
    id: Id,
    event: Event,
    count: u32,
    before: Option<(String, u32)>,
    now: Timestamp,
) -> Option<(Id, (String, u32))> {
    let events = Resource::events();
    let written = if let Some((name, before)) = before {
        let count = before + count;
        let again = json!({"count": count, "lastTimestamp": second(now)});
        let merged = client.merge(&events, namespace_of(&event.about), &name, None, &again);
        merged.await.map(|_| (name, count))
    } else {
        let created = client.create(&events, &object(&event, count, now)).await;
        created.map(|it| (object::name(&it).to_owned(), count))
    };
    // If the event has expired or its namespace is being deleted, the next one is created again.
    written
        .inspect_err(|error| tracing::debug!(target: "kogge_hub::engine::events", error = error.chain(), "could not write an event"))
        .ok()
        .map(|known| (id, known))
}

/// Returns an Event of Kubernetes, without a name.
pub fn object(event: &Event, count: u32, now: Timestamp) -> Value {
    let about = &event.about;
    let namespace = namespace_of(about);
    json!({
        "apiVersion": "v1", "kind": "Event",
        "metadata": {"generateName": format!("{}.", about.name.replace(':', "-")), "namespace": namespace},
        "involvedObject": {
            "apiVersion": event.api_version, "kind": about.kind, "name": about.name,
            "namespace": about.namespace, "uid": event.uid,
        },
        "type": if event.warning { "Warning" } else { "Normal" },
        "reason": event.reason, "message": event.message, "count": count,
        "firstTimestamp": second(now), "lastTimestamp": second(now),
        "source": {"component": "kogge"}, "reportingComponent": "kogge",
    })
}

/// The namespace of an event. kubectl expects events about cluster-scoped objects in `default`.
fn namespace_of(about: &ObjectKey) -> &str {
    if about.namespace.is_empty() { "default" } else { &about.namespace }
}

/// Formats a time in whole seconds, as Kubernetes requires for events.
fn second(at: Timestamp) -> String {
    format!("{at:.0}")
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt as _, future::join_all};

    use super::*;

    const MOVES: usize = 2_000;

    fn event(number: usize) -> Event {
        Event {
            about: ObjectKey::new("apps", "Deployment", "shop", "web"),
            api_version: "apps/v1".into(),
            uid: String::new(),
            warning: true,
            reason: "FailedOver".into(),
            message: number.to_string(),
            for_alerts: None,
        }
    }

    #[tokio::test]
    async fn full_queue_drops_events_unless_they_are_reliable() {
        let (recorder, mut queue) = Recorder::new();
        for number in 0..QUEUE_LENGTH + 7 {
            recorder.record(event(number));
        }
        let record = join_all((0..MOVES).map(|it| recorder.record_reliably(event(it))));
        let read = async {
            for _ in 0..QUEUE_LENGTH {
                queue.next().await;
            }
            let mut received = Vec::new();
            while received.len() < MOVES {
                received.extend(queue.next().await.map(|it| it.message));
            }
            received.sort();
            received
        };
        let (_, received) = tokio::join!(record, read);
        let mut all: Vec<String> = (0..MOVES).map(|it| it.to_string()).collect();
        all.sort();
        assert_eq!(received, all);
        assert!(queue.next().now_or_never().is_none());
        assert_eq!(queue.dropped.load(Ordering::Relaxed), 0, "logged and reset");
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_steady_trickle_is_gathered() {
        for (interval, batches) in [(PAUSE * 2, 100..=100), (PAUSE / 10, 20..=30)] {
            let (recorder, mut queue) = Recorder::new();
            tokio::spawn(async move {
                for number in 0..100 {
                    recorder.record(event(number));
                    tokio::time::sleep(interval).await;
                }
            });
            let mut sizes = Vec::new();
            while let Some(batch) = queue.batch().await {
                sizes.push(batch.len());
            }
            assert_eq!(sizes.iter().sum::<usize>(), 100);
            assert!(batches.contains(&sizes.len()), "{sizes:?}");
        }
    }

    #[tokio::test]
    async fn repeated_event_in_the_queue_is_written_once_with_its_count() {
        let (recorder, mut queue) = Recorder::new();
        for number in [1, 2, 1, 1] {
            recorder.record(event(number));
        }
        let batch = queue.batch().await.expect("events wait");
        let counts: Vec<_> = batch.values().map(|it| (it.0.message.as_str(), it.1)).collect();
        assert_eq!(counts, [("1", 3), ("2", 1)]);
        for number in 0..=CONCURRENCY {
            recorder.record(event(number));
        }
        assert_eq!(queue.batch().await.map(|it| it.len()), Some(CONCURRENCY));
        drop(recorder);
        assert_eq!(queue.batch().await.map(|it| it.len()), Some(1));
        assert!(queue.batch().await.is_none());
    }
}
