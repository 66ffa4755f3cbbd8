//! Runs controllers. Each has a queue of keys, and no key is reconciled twice at the same time.
//!
//! A controller names the keys that a change affects, and reconciles them. Retries, debouncing,
//! the pause during a recovery, metrics and logging are in this file only.

use std::{
    collections::{BTreeSet, HashMap},
    future::Future,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::future::BoxFuture;
use kogge_client::Fault;
use kogge_metrics::{ControllerMetrics, Outcome, Reconcile, Registry};
use kogge_model::{ObjectKey, backoff::Backoff, locks};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::{Id, JoinError, JoinSet},
    time::Instant,
};

use crate::{cache::Changed, causes::Causes, recovery::Recovering, timetable::Timetable};

/// The waits after failures.
const RETRY: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_mins(1));

/// The longest sleep while no key is due.
const IDLE: Duration = Duration::from_mins(1);

/// With more waiting keys, a queue starts delayed keys only once in each [`TICK`]. They then share
/// one wake-up, and their writes share one commit.
const CROWDED: usize = 100;
const TICK: Duration = Duration::from_millis(100);

/// The time after which a key is reconciled again without an event.
pub type Requeue = Option<Duration>;

pub trait Controller: Send + Sync + 'static {
    const NAME: &'static str;

    /// The number of keys that are reconciled at a time.
    const CONCURRENCY: usize = 16;

    /// Whether the namespace with the fewest running keys goes first. Other namespaces then have a
    /// quarter more places than one can take. This is for controllers whose keys a tenant can make slow.
    const TAKES_TURNS: bool = false;

    /// The time in which the events about a key are gathered before it is reconciled.
    const DEBOUNCE: Duration = Duration::ZERO;

    /// Whether the controller waits while the hub's state may be incomplete. Controllers that
    /// decide where workloads run do.
    const PAUSED_IN_RECOVERY: bool = false;

    /// Whether a reconcile runs in the scope of its [`Causes`]. This is only for controllers whose
    /// effects follow from the changes that enqueued the key.
    const FOLLOWS_REQUESTS: bool = false;

    /// Updates the controller's own indexes with a changed object. Returns the keys for which an
    /// index has changed. It is called once for each change, in their order.
    fn index(&self, _: &Changed) -> Vec<ObjectKey> {
        Vec::new()
    }

    /// Returns the other keys that a change affects. Only computes.
    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey>;

    fn reconcile(
        &self,
        key: &ObjectKey,
    ) -> impl Future<Output = Result<Requeue, kogge_client::Error>> + Send;
}

/// The queue of a running controller.
#[derive(Clone)]
pub struct Handle {
    messages: mpsc::UnboundedSender<Message>,
    inbox: Inbox,
}

/// The causes of the keys in the channel. A key is in the channel at most once.
type Inbox = Arc<Mutex<HashMap<ObjectKey, Causes>>>;

enum Message {
    Enqueue(ObjectKey),
    Wait(Waiter),
}

/// A caller that waits for the keys that were enqueued before its call.
struct Waiter {
    keys: BTreeSet<ObjectKey>,
    needs_success: bool,
    done: oneshot::Sender<()>,
}

impl Handle {
    pub fn enqueue(&self, key: ObjectKey) {
        let causes = Causes::current().unwrap_or_else(Causes::other);
        let mut inbox = locks::lock(&self.inbox);
        if let Some(earlier) = inbox.get_mut(&key) {
            earlier.extend(causes);
        } else if self.messages.send(Message::Enqueue(key.clone())).is_ok() {
            inbox.insert(key, causes);
        }
    }

    /// Returns when every key that was enqueued until now has been reconciled once, or has failed.
    pub async fn caught_up(&self) {
        self.wait(false).await;
    }

    /// Like [`Handle::caught_up`], but a key that fails counts only after a retry has succeeded. The
    /// exception is a write that the API server refuses as invalid or forbidden, since a retry will not help.
    pub async fn succeeded(&self) {
        self.wait(true).await;
    }

    async fn wait(&self, needs_success: bool) {
        let (done, answer) = oneshot::channel();
        let _ = self.messages.send(Message::Wait(Waiter {
            keys: BTreeSet::new(),
            needs_success,
            done,
        }));
        // The runner is gone only when the hub stops.
        let _ = answer.await;
    }
}

pub(crate) fn start<C: Controller>(
    controller: Arc<C>,
    recovering: watch::Receiver<Option<Recovering>>,
    metrics: &Registry,
    tasks: &mut JoinSet<()>,
) -> Handle {
    let reconcile = Box::new(move |key: ObjectKey| -> BoxFuture<'static, Finished> {
        let controller = controller.clone();
        Box::pin(async move { controller.reconcile(&key).await })
    });
    let erased = Erased {
        name: C::NAME,
        concurrency: C::CONCURRENCY,
        takes_turns: C::TAKES_TURNS,
        debounce: C::DEBOUNCE,
        paused_in_recovery: C::PAUSED_IN_RECOVERY,
        follows_requests: C::FOLLOWS_REQUESTS,
        reconcile,
    };
    start_queue(erased, recovering, metrics, tasks)
}

/// A [`Controller`] without its type. A generic queue and its tasks would be compiled once for each
/// controller.
struct Erased {
    name: &'static str,
    concurrency: usize,
    takes_turns: bool,
    debounce: Duration,
    paused_in_recovery: bool,
    follows_requests: bool,
    reconcile: Box<dyn Fn(ObjectKey) -> BoxFuture<'static, Finished> + Send>,
}

fn start_queue(
    controller: Erased,
    recovering: watch::Receiver<Option<Recovering>>,
    metrics: &Registry,
    tasks: &mut JoinSet<()>,
) -> Handle {
    let (send, receive) = mpsc::unbounded_channel();
    let inbox = Inbox::default();
    let queue = Queue {
        metrics: metrics.controller(controller.name, controller.concurrency),
        controller,
        receive,
        inbox: inbox.clone(),
        recovering,
        started: Instant::now(),
        due: Timetable::default(),
        busy: HashMap::new(),
        tasks: HashMap::new(),
        failures: HashMap::new(),
        causes: HashMap::new(),
        busy_causes: HashMap::new(),
        waiting: Vec::new(),
    };
    tasks.spawn(queue.run());
    Handle { messages: send, inbox }
}

struct Queue {
    controller: Erased,
    receive: mpsc::UnboundedReceiver<Message>,
    inbox: Inbox,
    recovering: watch::Receiver<Option<Recovering>>,
    started: Instant,
    due: Timetable,
    /// The keys that are being reconciled. True if they were enqueued again meanwhile.
    busy: HashMap<ObjectKey, bool>,
    /// The key of each task, since a task that panics does not return it.
    tasks: HashMap<Id, (ObjectKey, Reconcile)>,
    failures: HashMap<ObjectKey, u32>,
    /// The causes of each key's next reconcile, and of its running one.
    causes: HashMap<ObjectKey, Causes>,
    busy_causes: HashMap<ObjectKey, Causes>,
    waiting: Vec<Waiter>,
    metrics: Arc<ControllerMetrics>,
}

type Finished = Result<Requeue, kogge_client::Error>;

fn panicked(key: &ObjectKey, error: &JoinError) -> kogge_client::Error {
    let fault = Fault::Server(error.to_string());
    kogge_client::Error { verb: "reconcile", target: key.to_string(), fault }
}

fn log_failure(controller: &str, key: &ObjectKey, request: Option<&str>, error: &str) {
    tracing::warn!(target: "kogge_hub::engine::runner", controller, object = %key, %key, request, error, "reconcile failed");
}

impl Erased {
    fn places(&self) -> usize {
        self.concurrency + usize::from(self.takes_turns) * self.concurrency / 4
    }
}

impl Queue {
    async fn run(mut self) {
        let mut running: JoinSet<Finished> = JoinSet::new();
        loop {
            let is_paused =
                self.controller.paused_in_recovery && self.recovering.borrow_and_update().is_some();
            let now = Instant::now();
            if !is_paused {
                self.start_due(&mut running, now);
            }
            let has_capacity = running.len() < self.controller.places() && !is_paused;
            // A key that is still due waits for the end of a running one.
            let next =
                has_capacity.then(|| self.due.next_after(now)).flatten().unwrap_or(now + IDLE);
            tokio::select! {
                message = self.receive.recv() => match message {
                    Some(Message::Enqueue(key)) => self.enqueue(key),
                    Some(Message::Wait(waiter)) => {
                        let keys = self.due.keys().chain(self.busy.keys()).cloned().collect();
                        self.waiting.push(Waiter { keys, ..waiter });
                        self.answer_waiting();
                    }
                    None => return,
                },
                Some(joined) = running.join_next_with_id() => self.on_joined(joined),
                Ok(()) = self.recovering.changed() => {}
                () = tokio::time::sleep_until(next), if has_capacity => {}
            }
        }
    }

    fn start_due(&mut self, running: &mut JoinSet<Finished>, now: Instant) {
        while running.len() < self.controller.places() {
            let load = |namespace: &str| {
                if !self.controller.takes_turns {
                    return Some(0);
                }
                let load = self.busy.keys().filter(|it| it.namespace == namespace).count();
                (load < self.controller.concurrency).then_some(load)
            };
            let Some((at, key)) = self.due.take(now, load) else { break };
            self.busy.insert(key.clone(), false);
            let causes = self.causes.remove(&key).unwrap_or_default();
            self.busy_causes.insert(key.clone(), causes.clone());
            let task = running.spawn(causes.scope((self.controller.reconcile)(key.clone())));
            self.tasks.insert(task.id(), (key, self.metrics.start(at)));
        }
    }

    fn on_joined(&mut self, joined: Result<(Id, Finished), JoinError>) {
        let id = joined.as_ref().map_or_else(JoinError::id, |(id, _)| *id);
        let Some((key, reconcile)) = self.tasks.remove(&id) else { return };
        let (outcome, result) = match joined {
            Ok((_, result)) => (self.outcome(&key, &result), result),
            Err(error) => (Outcome::Panic, Err(panicked(&key, &error))),
        };
        reconcile.finish(outcome);
        self.finish(&key, result);
    }

    /// Answers the callers that wait for no more keys.
    fn answer_waiting(&mut self) {
        for waiter in self.waiting.extract_if(.., |it| it.keys.is_empty()) {
            // The caller may be gone.
            let _ = waiter.done.send(());
        }
    }

    fn enqueue(&mut self, key: ObjectKey) {
        let causes = locks::lock(&self.inbox).remove(&key).unwrap_or_default();
        if self.controller.follows_requests {
            self.causes.entry(key.clone()).or_default().extend(causes);
        }
        if let Some(again) = self.busy.get_mut(&key) {
            *again = true;
        } else {
            self.schedule(key, self.after(self.controller.debounce));
        }
    }

    /// The time at which a key with this delay is due.
    fn after(&self, delay: Duration) -> Instant {
        let at = Instant::now() + delay;
        if delay < TICK || self.due.keys().len() <= CROWDED {
            return at;
        }
        let ticks = (at - self.started).as_nanos().div_ceil(TICK.as_nanos());
        u32::try_from(ticks).map_or(at, |ticks| self.started + TICK * ticks)
    }

    /// Schedules a key. The earlier time counts if it is scheduled already.
    fn schedule(&mut self, key: ObjectKey, at: Instant) {
        let before = self.due.due_at(&key);
        if before.is_none_or(|before| at < before) {
            self.metrics.schedule(before, at);
            self.due.set(key, at);
        }
    }

    fn outcome(&self, key: &ObjectKey, result: &Finished) -> Outcome {
        match result {
            Ok(None) => Outcome::Success,
            Ok(Some(_)) => Outcome::RequeueAfter,
            Err(error) if error.is_conflict() && !self.failures.contains_key(key) => {
                Outcome::Requeue
            }
            Err(_) => Outcome::Error,
        }
    }

    /// The retry of a failed reconcile has the same causes, and the later ones.
    fn keep_causes(&mut self, key: &ObjectKey, mut causes: Causes) {
        causes.extend(self.causes.remove(key).unwrap_or_default());
        self.causes.insert(key.clone(), causes);
    }

    fn finish(&mut self, key: &ObjectKey, result: Finished) {
        let now = Instant::now();
        let again = self.busy.remove(key).unwrap_or(false);
        let causes = self.busy_causes.remove(key).unwrap_or_default();
        let has_conflict = result.as_ref().is_err_and(kogge_client::Error::is_conflict);
        let has_failed = result
            .as_ref()
            .is_err_and(|it| !matches!(it.fault, Fault::Invalid(_) | Fault::Forbidden(_)));
        match result {
            Ok(after) => {
                self.failures.remove(key);
                if let Some(after) = after {
                    self.schedule(key.clone(), self.after(after));
                }
            }
            Err(error) => {
                let failures = self.failures.entry(key.clone()).or_default();
                let wait = RETRY.after(*failures);
                *failures += 1;
                // A first conflict is normal with two writers.
                if *failures > 1 || !error.is_conflict() {
                    log_failure(
                        self.controller.name,
                        key,
                        causes.request(key).as_deref(),
                        &error.chain(),
                    );
                }
                self.keep_causes(key, causes);
                self.schedule(key.clone(), now + wait);
            }
        }
        if again {
            self.schedule(key.clone(), now);
        }
        // Somebody else wrote the object meanwhile, so the key does not count as reconciled.
        if again || has_conflict {
            return;
        }
        for waiter in self.waiting.iter_mut().filter(|it| !(has_failed && it.needs_success)) {
            waiter.keys.remove(key);
        }
        self.answer_waiting();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use kogge_model::locks;

    use super::*;

    /// Panics at the first run of each key, while it holds the lock.
    #[derive(Default)]
    struct Panicking(Mutex<HashMap<ObjectKey, u32>>);

    impl Controller for Panicking {
        const NAME: &'static str = "panicking";
        const CONCURRENCY: usize = 1;

        fn affected_keys(&self, _: &Changed) -> Vec<ObjectKey> {
            Vec::new()
        }

        async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, kogge_client::Error> {
            let mut runs = locks::lock(&self.0);
            let count = runs.entry(key.clone()).or_default();
            *count += 1;
            assert!(*count > 1, "its first run");
            Ok(None)
        }
    }

    /// Takes 20 ms for each key, and counts them.
    struct Slow(Mutex<u32>);

    impl Controller for Slow {
        const NAME: &'static str = "slow";

        fn affected_keys(&self, _: &Changed) -> Vec<ObjectKey> {
            Vec::new()
        }

        async fn reconcile(&self, _: &ObjectKey) -> Result<Requeue, kogge_client::Error> {
            tokio::time::sleep(Duration::from_millis(20)).await;
            *locks::lock(&self.0) += 1;
            Ok(Some(Duration::from_hours(1)))
        }
    }

    /// Records the time of each run.
    #[derive(Default)]
    struct Debounced(Mutex<Vec<Instant>>);

    impl Controller for Debounced {
        const NAME: &'static str = "debounced";
        const DEBOUNCE: Duration = Duration::from_secs(1);

        fn affected_keys(&self, _: &Changed) -> Vec<ObjectKey> {
            Vec::new()
        }

        async fn reconcile(&self, _: &ObjectKey) -> Result<Requeue, kogge_client::Error> {
            locks::lock(&self.0).push(Instant::now());
            Ok(None)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn crowded_queue_starts_keys_together_and_never_early() {
        let mut tasks = JoinSet::new();
        let controller = Arc::new(Debounced::default());
        let (_, recovering) = watch::channel(None);
        let handle = start(controller.clone(), recovering, &Registry::default(), &mut tasks);
        let mut due = Vec::new();
        for name in 0..3 * CROWDED {
            handle.enqueue(ObjectKey::new("", "ConfigMap", "shop", &name.to_string()));
            due.push(Instant::now() + Debounced::DEBOUNCE);
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        handle.caught_up().await;
        let runs = locks::lock(&controller.0);
        assert_eq!(runs[..CROWDED], due[..CROWDED]);
        assert!(runs.iter().zip(due).all(|(run, due)| (due..due + TICK).contains(run)));
        assert_eq!(runs[CROWDED..].iter().collect::<BTreeSet<_>>().len(), 3);
    }

    #[tokio::test]
    async fn caught_up_returns_when_all_earlier_keys_are_reconciled() {
        let mut tasks = JoinSet::new();
        let slow = Arc::new(Slow(Mutex::new(0)));
        let handle = start(slow.clone(), watch::channel(None).1, &Registry::default(), &mut tasks);
        handle.caught_up().await;
        for round in 1..=2 {
            for name in 0..40 {
                handle.enqueue(ObjectKey::new("", "ConfigMap", "shop", &name.to_string()));
            }
            handle.caught_up().await;
            assert_eq!(*locks::lock(&slow.0), 40 * round);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn failed_reconcile_has_caught_up_but_has_not_succeeded() {
        let mut tasks = JoinSet::new();
        let controller = Arc::new(Panicking::default());
        let handle =
            start(controller.clone(), watch::channel(None).1, &Registry::default(), &mut tasks);
        let key = ObjectKey::new("", "ConfigMap", "shop", "a");
        for _ in 0..3 {
            handle.enqueue(key.clone());
        }
        assert_eq!(locks::lock(&handle.inbox).len(), 1, "equal keys wait once");
        handle.caught_up().await;
        assert_eq!(locks::lock(&controller.0)[&key], 1);
        handle.succeeded().await;
        assert_eq!(locks::lock(&controller.0)[&key], 2);
    }

    /// Records the namespace of each key that starts. The keys of `a` are slow.
    #[derive(Default)]
    struct Turns(Mutex<String>);

    impl Controller for Turns {
        const NAME: &'static str = "turns";
        const CONCURRENCY: usize = 4;
        const TAKES_TURNS: bool = true;

        fn affected_keys(&self, _: &Changed) -> Vec<ObjectKey> {
            Vec::new()
        }

        async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, kogge_client::Error> {
            locks::lock(&self.0).push_str(&key.namespace);
            tokio::time::sleep(Duration::from_secs(if key.namespace == "a" { 1000 } else { 1 }))
                .await;
            Ok(None)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn slow_namespace_leaves_a_place_to_others() {
        let mut tasks = JoinSet::new();
        let turns = Arc::new(Turns::default());
        let handle = start(turns.clone(), watch::channel(None).1, &Registry::default(), &mut tasks);
        for (name, namespace) in "aaaaaabb".chars().enumerate() {
            handle.enqueue(ObjectKey::new("", "", &namespace.to_string(), &name.to_string()));
        }
        handle.caught_up().await;
        assert_eq!(*locks::lock(&turns.0), "aaaabbaa");
    }

    /// The API server forbids its writes, as in a namespace that is being deleted.
    struct Refused;

    impl Controller for Refused {
        const NAME: &'static str = "refused";

        fn affected_keys(&self, _: &Changed) -> Vec<ObjectKey> {
            Vec::new()
        }

        async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, kogge_client::Error> {
            let fault = Fault::Forbidden("terminating".to_owned());
            Err(kogge_client::Error { verb: "create", target: key.to_string(), fault })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn refused_write_holds_nobody() {
        let mut tasks = JoinSet::new();
        let handle =
            start(Arc::new(Refused), watch::channel(None).1, &Registry::default(), &mut tasks);
        handle.enqueue(ObjectKey::new("", "ConfigMap", "shop", "a"));
        assert!(tokio::time::timeout(Duration::from_hours(1), handle.succeeded()).await.is_ok());
    }

    #[tokio::test]
    async fn panicking_reconcile_is_retried() {
        let mut tasks = JoinSet::new();
        let controller = Arc::new(Panicking::default());
        let metrics = Registry::default();
        let handle = start(controller.clone(), watch::channel(None).1, &metrics, &mut tasks);
        let keys = ["a", "b"].map(|it| ObjectKey::new("", "ConfigMap", "shop", it));
        for key in &keys {
            handle.enqueue(key.clone());
        }
        let ran = || keys.iter().all(|it| locks::lock(&controller.0).get(it) == Some(&2));
        let soon = Duration::from_secs(30);
        kogge_testkit::wait_until_async(soon, "both keys run again", async || ran().then_some(()))
            .await;
        let panics = "controller_runtime_reconcile_panics_total{controller=\"panicking\"} 2\n";
        assert!(metrics.text().contains(panics));
    }
}
