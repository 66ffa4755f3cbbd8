//! Starts the mirror of a kind at its first list or watch, and drops it after the last.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use jiff::Timestamp;
use kogge_apiserver::{Mirror, MirrorReader, Resource};
use kogge_engine::cache::Cache;
use kogge_model::{budget::is_unknown, locks, text::list};
use kogge_store::Store;
use serde_json::Value;
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep, timeout_at},
};

use super::{
    budget::Budget,
    feed::{Feed, MAX_BYTES, Progress, Sink},
    instances, names,
};
use crate::access::{ClusterApi, ClusterApis};

/// The time that a list waits for a cluster.
pub(super) const PATIENCE: Duration = Duration::from_secs(2);

/// A mirror is dropped after this time without a reader.
const IDLE_TIME: Duration = Duration::from_mins(10);
const EXPIRY_INTERVAL: Duration = Duration::from_secs(10);

const MOST_NAMED: usize = 3;

type ProgressByCluster = watch::Sender<BTreeMap<String, Progress>>;

pub(super) struct Mirrors {
    apis: ClusterApis,
    store: Arc<dyn Store>,
    cache: Cache,
    budget: Budget,
    now: fn() -> Timestamp,
    /// By the qualified name of the resource.
    running: Mutex<BTreeMap<String, Running>>,
}

struct Running {
    mirror: Arc<Mirror>,
    progress: ProgressByCluster,
    _tasks: JoinSet<()>,
}

impl Mirrors {
    pub fn new(
        apis: ClusterApis,
        store: Arc<dyn Store>,
        cache: Cache,
        budget: Budget,
        now: fn() -> Timestamp,
    ) -> Self {
        Self { apis, store, cache, budget, now, running: Mutex::default() }
    }

    pub fn get(&self, resource: &Resource) -> Option<Arc<Mirror>> {
        locks::lock(&self.running).get(&resource.qualified()).map(|it| it.mirror.clone())
    }

    /// Opens the mirror of a kind. Returns it with a warning for each of `clusters` that is not live.
    pub async fn read(
        &self,
        resource: &Arc<Resource>,
        clusters: &[Arc<ClusterApi>],
    ) -> (MirrorReader, Vec<(String, String)>) {
        let (reader, progress) = {
            let mut all = locks::lock(&self.running);
            let running = all.entry(resource.qualified()).or_insert_with(|| self.start(resource));
            (running.mirror.reader(), running.progress.clone())
        };
        wait_for_first_lists(&progress, clusters).await;
        let progress = progress.borrow();
        let warning = |api: &Arc<ClusterApi>| {
            let (state, why) = match progress.get(&api.name) {
                Some(Progress::Live) => return None,
                Some(Progress::Outdated(why)) => ("may be outdated", why.clone()),
                Some(Progress::Missing(why)) => ("are missing", why.clone()),
                Some(Progress::Listing(_)) | None => {
                    ("are missing", api.too_slow(PATIENCE).message)
                }
            };
            Some((api.name.clone(), format!("some {} {state}: {why}", resource.plural)))
        };
        (reader, clusters.iter().filter_map(warning).collect())
    }

    /// A warning for each cluster on which the namespace, or without one any namespace, is over its share.
    pub fn omissions(
        &self,
        resource: &Resource,
        clusters: &[Arc<ClusterApi>],
        namespace: Option<&str>,
    ) -> Vec<(String, String)> {
        let Some(mirror) = self.get(resource) else { return Vec::new() };
        let warning = |api: &Arc<ClusterApi>| {
            let cut = mirror.cut(&api.name);
            let names = match namespace {
                Some(own) => is_unknown(&cut, own).then(|| own.to_owned())?,
                None => (!cut.is_empty()).then(|| list(&cut, MOST_NAMED))?,
            };
            let plural = &resource.plural;
            let why = format!("{} has more of them in {names} than the hub keeps", api.name);
            Some((api.name.clone(), format!("some {plural} are missing or outdated: {why}")))
        };
        clusters.iter().filter_map(warning).collect()
    }

    /// Drops idle mirrors. Never returns.
    pub async fn expire(&self) {
        loop {
            sleep(EXPIRY_INTERVAL).await;
            locks::lock(&self.running).retain(|_, it| it.mirror.idle_for() < IDLE_TIME);
        }
    }

    fn start(&self, resource: &Arc<Resource>) -> Running {
        let mirror = Mirror::new(resource.clone(), self.store.clone(), (self.now)());
        mirror.share_bytes(MAX_BYTES);
        let progress = ProgressByCluster::default();
        let mut tasks = JoinSet::new();
        tasks.spawn(run_feeds(
            self.apis.clone(),
            self.cache.clone(),
            resource.clone(),
            mirror.clone(),
            progress.clone(),
            self.budget.clone(),
        ));
        let following = mirror.clone();
        tasks.spawn(async move { following.follow_store().await });
        Running { mirror, progress, _tasks: tasks }
    }
}

/// The patience counts from the start of each feed. So a slow cluster delays only the first list.
async fn wait_for_first_lists(progress: &ProgressByCluster, clusters: &[Arc<ClusterApi>]) {
    let mut progress = progress.subscribe();
    let now = Instant::now();
    for api in clusters {
        let listing_since = |all: &BTreeMap<String, Progress>| match all.get(&api.name) {
            None => Some(now),
            Some(Progress::Listing(since)) => Some(now.min(*since)),
            Some(_) => None,
        };
        let Some(since) = listing_since(&progress.borrow()) else { continue };
        let listed = progress.wait_for(|all| listing_since(all).is_none());
        let _ = timeout_at(since + PATIENCE, listed).await;
    }
}

/// Runs one feed for each cluster, as clusters join and leave.
async fn run_feeds(
    apis: ClusterApis,
    cache: Cache,
    resource: Arc<Resource>,
    mirror: Arc<Mirror>,
    progress: ProgressByCluster,
    budget: Budget,
) {
    let start = |api: Arc<ClusterApi>| {
        let mirror = mirror.clone();
        let progress = progress.clone();
        let is_of_instances = instances::is_read_through(&resource.group, &resource.kind);
        let owners = is_of_instances.then(|| cache.clone());
        let sink = MirrorSink {
            cluster: api.name.clone(),
            mirror,
            progress,
            owners,
            bytes: AtomicUsize::new(0),
        };
        let feed = Feed::new(api, resource.clone(), sink, Some(&budget));
        async move { feed.run().await }
    };
    let on_left = |name: &str| {
        mirror.mark_stale(name);
        mirror.remove_stale(name);
        progress.send_modify(|all| drop(all.remove(name)));
    };
    apis.run_for_each(start, on_left).await;
}

/// The part of a mirror that belongs to one cluster.
struct MirrorSink {
    cluster: String,
    mirror: Arc<Mirror>,
    progress: ProgressByCluster,
    /// Set for a kind of which the mirror has only the objects of instances.
    owners: Option<Cache>,
    /// The bytes of the cluster's objects after the last upsert.
    bytes: AtomicUsize,
}

impl Sink for MirrorSink {
    fn convert(object: Value, resource: &Resource, cluster: &str) -> Option<Value> {
        names::on_fleet(object, resource, cluster)
    }

    fn upsert(&self, object: &Value) -> usize {
        let is_foreign = |cache| instances::owner_by_labels(cache, object, &self.cluster).is_none();
        if self.owners.as_ref().is_some_and(is_foreign) {
            self.mirror.remove(&self.cluster, object);
        } else {
            self.bytes.store(self.mirror.upsert(&self.cluster, object), Ordering::Relaxed);
        }
        self.bytes.load(Ordering::Relaxed)
    }

    fn remove(&self, object: &Value) {
        self.mirror.remove(&self.cluster, object);
    }

    fn mark_stale(&self) {
        self.mirror.mark_stale(&self.cluster);
    }

    fn remove_stale(&self) {
        self.mirror.remove_stale(&self.cluster);
    }

    fn needs_list(&self) -> bool {
        self.mirror.has_space_again(&self.cluster)
    }

    fn report(&self, progress: Progress) {
        self.progress.send_modify(|all| drop(all.insert(self.cluster.clone(), progress)));
    }
}
