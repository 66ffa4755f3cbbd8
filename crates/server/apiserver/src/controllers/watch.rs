//! The control loop: follows all changes, updates the graph, and runs the controllers for affected
//! objects.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};

use futures::{FutureExt, StreamExt};
use kogge_metrics::{ControllerMetrics, Registry};
use serde_json::Value;

use super::{
    caller::Caller,
    definitions,
    expiry::{self, Expiry},
    garbage,
    graph::{Graph, Item, StorageKey},
    namespace,
};
use crate::{
    changes::{Change, Changes, ObjectChange},
    registry::Resource,
    server::ApiServer,
    state::State,
};

/// The kinds of all objects seen so far, by storage prefix.
pub(super) type Kinds = BTreeMap<Arc<str>, Arc<Resource>>;

/// The number of objects that are handled at a time. The store commits their writes together.
const CONCURRENCY: usize = 32;
/// The number of objects that one round handles before it reads new changes.
const MAX_PER_ROUND: usize = 256;
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// The longest sleep before the clock is checked again.
const MAX_SLEEP: Duration = Duration::from_mins(1);

/// Starts the controllers of a server. They end when its last handle is dropped. Must be called
/// once.
pub(crate) fn start(server: &ApiServer) {
    server.state.run(run(Arc::downgrade(&server.state), Metrics::new(server.metrics())));
}

async fn run(server: Weak<State>, metrics: Metrics) {
    while let Some(changes) = handle(&server).and_then(|it| it.changes(None).ok()) {
        Loop::default().follow(&server, changes, &metrics).await;
        // The stream was too slow or the store is closed. Restarts after a delay.
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Runs the controllers until they write no more, for a server that has not started them.
pub(crate) async fn run_until_idle(server: &ApiServer) {
    let Ok(mut changes) = server.changes(None) else { return };
    let mut state = Loop::default();
    let unserved = Metrics::new(&Registry::default());
    loop {
        let revision = server.store().revision();
        definitions::update_all(server).await;
        while let Some(Some(change)) = changes.next().now_or_never() {
            state.record(server, &change);
        }
        state.work(server, &unserved).await;
        if revision == server.store().revision() && (state.retry || state.to_check.is_empty()) {
            return;
        }
    }
}

fn handle(server: &Weak<State>) -> Option<ApiServer> {
    server.upgrade().map(|state| ApiServer { state })
}

/// Runs a task for each item, [`CONCURRENCY`] at a time. Returns the objects to retry.
async fn run_all<T, F: Future<Output = Option<StorageKey>>>(
    items: Vec<T>,
    task: impl Fn(T) -> F,
) -> Vec<StorageKey> {
    futures::stream::iter(items)
        .map(task)
        .buffer_unordered(CONCURRENCY)
        .filter_map(std::future::ready)
        .collect()
        .await
}

struct Metrics {
    garbage: Arc<ControllerMetrics>,
    namespace: Arc<ControllerMetrics>,
    expiry: Arc<ControllerMetrics>,
}

impl Metrics {
    fn new(registry: &Registry) -> Self {
        Self {
            garbage: registry.controller("garbage-collector", CONCURRENCY),
            namespace: registry.controller("namespace", 1),
            expiry: registry.controller("expiry", CONCURRENCY),
        }
    }
}

#[derive(Default)]
struct Loop {
    graph: Graph,
    kinds: Kinds,
    expiry: Expiry,
    /// Objects for the garbage collector to check.
    to_check: BTreeSet<StorageKey>,
    /// Terminating namespaces.
    terminating: BTreeSet<Arc<str>>,
    dirty: BTreeSet<Arc<str>>,
    failures: BTreeMap<Arc<str>, String>,
    retry: bool,
}

impl Loop {
    async fn follow(mut self, server: &Weak<State>, mut changes: Changes, metrics: &Metrics) {
        let mut synced = false;
        loop {
            let Some(sleep_time) = handle(server).map(|it| self.sleep_time(&it)) else { return };
            let next = tokio::time::timeout(sleep_time, changes.next()).await;
            let Some(server) = handle(server) else { return };
            match next {
                Ok(Some(change)) => synced |= self.record(&server, &change),
                Ok(None) => return,
                Err(_) => {}
            }
            while let Some(change) = changes.next().now_or_never() {
                let Some(change) = change else { return };
                synced |= self.record(&server, &change);
            }
            // Until all objects are known, every object would look like garbage.
            if synced {
                self.work(&server, metrics).await;
            }
        }
    }

    fn sleep_time(&self, server: &ApiServer) -> Duration {
        if self.retry {
            return RETRY_DELAY;
        }
        if !(self.to_check.is_empty() && self.dirty.is_empty()) {
            return Duration::ZERO;
        }
        let remaining = self.expiry.next().map(|it| it.duration_since(server.state.now()));
        let remaining = remaining.map(|it| Duration::try_from(it).unwrap_or_default());
        remaining.unwrap_or(MAX_SLEEP).min(MAX_SLEEP)
    }

    /// Records a change. Returns true if the stream has sent all existing objects.
    fn record(&mut self, server: &ApiServer, change: &Change) -> bool {
        match change {
            Change::Synced(_) => true,
            Change::Object(change) => {
                self.record_object(server, change);
                false
            }
        }
    }

    fn record_object(&mut self, server: &ApiServer, change: &ObjectChange) {
        let kind: Arc<str> = change.resource.prefix.as_str().into();
        let key = StorageKey {
            kind: kind.clone(),
            namespace: change.namespace.clone().unwrap_or_else(|| "".into()),
            name: change.name.clone(),
        };
        self.kinds.insert(kind, change.resource.clone());
        let bytes = change.object.as_deref().unwrap_or_default();
        let item = Item::read(key.clone(), &mut serde_json::Deserializer::from_slice(bytes));
        // Most writes change neither owners nor finalizers.
        let is_unchanged = |it: &Item| !it.deleting && self.graph.get(&key) == Some(it);
        let is_watched = expiry::applies_to(&key.kind) || self.terminating.contains(&key.namespace);
        if !is_watched && item.as_ref().is_some_and(is_unchanged) {
            return;
        }
        if let Some(before) = self.graph.remove(&key) {
            self.check_related(&before);
        }
        match item {
            Some(item) => self.put(server, item, bytes),
            None => self.forget(&key),
        }
        if self.terminating.contains(&key.namespace) {
            self.dirty.insert(key.namespace);
        }
    }

    fn put(&mut self, server: &ApiServer, item: Item, bytes: &[u8]) {
        let key = item.key.clone();
        let event_ttl = server.state.config.event_ttl;
        let expiring: Option<Value> =
            expiry::applies_to(&key.kind).then(|| serde_json::from_slice(bytes).ok()).flatten();
        match expiring.and_then(|it| expiry::due(&key.kind, &it, server.state.now(), event_ttl)) {
            Some(due) => self.expiry.put(key.clone(), due),
            None => self.expiry.remove(&key),
        }
        if &*key.kind == namespace::KIND && item.deleting {
            self.terminating.insert(key.name.clone());
            self.dirty.insert(key.name.clone());
        }
        if item.deleting || !item.owners.is_empty() {
            self.to_check.insert(key);
        }
        self.check_related(&item);
        self.graph.put(item);
    }

    fn forget(&mut self, key: &StorageKey) {
        self.expiry.remove(key);
        self.to_check.remove(key);
        if &*key.kind == namespace::KIND {
            self.terminating.remove(&key.name);
            self.dirty.remove(&key.name);
            self.failures.remove(&key.name);
        }
    }

    /// Schedules checks of the dependents, which may have lost an owner, and of owners that may
    /// have waited for the object.
    fn check_related(&mut self, item: &Item) {
        self.to_check.extend(self.graph.dependents(&item.uid).map(|it| it.key.clone()));
        let owners = item.owners.iter().filter_map(|it| self.graph.by_uid(&it.uid));
        let waiting = owners.filter(|it| it.deleting).map(|it| it.key.clone());
        self.to_check.extend(waiting);
    }

    async fn work(&mut self, server: &ApiServer, metrics: &Metrics) {
        self.retry = false;
        let garbage = Caller::new(server.clone(), garbage::USER);
        self.collect_garbage(&garbage, &metrics.garbage).await;
        let namespace = Caller::new(server.clone(), namespace::USER);
        self.empty_namespaces(&namespace, &metrics.namespace).await;
        self.expire(&garbage, &metrics.expiry).await;
        metrics.garbage.set_depth(self.to_check.len());
        metrics.namespace.set_depth(self.dirty.len());
    }

    async fn collect_garbage(&mut self, caller: &Caller, metrics: &Arc<ControllerMetrics>) {
        let mut plans = Vec::new();
        while plans.len() < MAX_PER_ROUND {
            let Some(key) = self.to_check.pop_first() else { break };
            let Some(item) = self.graph.get(&key) else { continue };
            let seen = garbage::observe(&self.graph, item, &caller.server);
            let effects = garbage::decide::decide(&seen);
            if !effects.is_empty() {
                plans.push((seen.item, effects));
            }
        }
        let kinds = &self.kinds;
        let run = |(item, effects): (Item, Vec<_>)| async move {
            for effect in &effects {
                let apply = garbage::apply(caller, kinds, &item, effect);
                if let Err(error) = metrics.measure(apply).await {
                    tracing::debug!(?effect, %error, "could not collect garbage; retrying");
                    return Some(item.key);
                }
            }
            None
        };
        let retries = run_all(plans, run).await;
        self.retry |= !retries.is_empty();
        self.to_check.extend(retries);
    }

    async fn empty_namespaces(&mut self, caller: &Caller, metrics: &Arc<ControllerMetrics>) {
        for name in std::mem::take(&mut self.dirty) {
            let failure = self.failures.remove(&name);
            let kinds = &self.kinds;
            let Some(seen) = namespace::observe(&self.graph, kinds, caller, &name, failure) else {
                continue;
            };
            for effect in namespace::decide::decide(&seen) {
                let apply = namespace::apply(caller, kinds, &name, &effect);
                if let Err(error) = metrics.measure(apply).await {
                    tracing::debug!(%name, ?effect, %error, "could not empty a namespace; retrying");
                    self.failures.insert(name.clone(), error.message);
                    self.dirty.insert(name.clone());
                    self.retry = true;
                }
            }
        }
    }

    async fn expire(&mut self, caller: &Caller, metrics: &Arc<ControllerMetrics>) {
        let now = caller.server.state.now();
        let kinds = &self.kinds;
        let graph = &self.graph;
        let due = self.expiry.take_expired(now, MAX_PER_ROUND);
        let run = |key: StorageKey| async move {
            let uid = &graph.get(&key)?.uid;
            let path = kinds.get(&key.kind)?.path(Some(&key.namespace), &key.name);
            let options = expiry::options(&key.kind, uid);
            let error = metrics.measure(caller.delete(&path, &options)).await.err()?;
            tracing::debug!(name = %key.name, %error, "could not delete an expired object");
            // 409 means that another object has this name now.
            (error.code != 409).then_some(key)
        };
        let retries = run_all(due, run).await;
        self.retry |= !retries.is_empty();
        for key in retries {
            self.expiry.put(key, now);
        }
    }
}
