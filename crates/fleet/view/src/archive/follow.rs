//! Lists and watches the Events of each cluster and of the hub, for the archive. It keeps no Event
//! in memory, and starts no mirror of the fleet view.

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::StreamExt as _;
use kogge_apiserver::{Resource, status::Failure};
use kogge_archive::{Archive, Event, HUB, Source};
use kogge_client::{
    Client,
    watch::{Scope, WatchEvent, watch_as},
};
use kogge_model::{backoff::Backoff, locks::lock};
use serde_json::Value;
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};

use crate::{
    access::{ClusterApi, ClusterApis},
    view::{Feed, Progress, Sink},
};

/// The delays after a cluster has denied the access. Only a person can change that.
const RETRY: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_mins(10));

/// The shortest time between two lists that bring dropped Events again.
const RELIST_INTERVAL: Duration = Duration::from_secs(30);

/// For each cluster of the fleet, the reason why its Events do not arrive, if there is one.
pub(super) type Faults = Arc<Mutex<BTreeMap<String, Option<String>>>>;

/// Archives the Events that the hub itself stores. Never returns.
pub(super) async fn hub(client: &Client, archive: &Archive) {
    let source = archive.source(HUB);
    loop {
        let client = client.clone();
        let events = kogge_model::Resource::events();
        let changes = watch_as(client, events, Scope::default(), |it| Event::of(&it));
        let mut changes = pin!(changes.take_until(needs_list(&source)));
        while let Some(change) = changes.next().await {
            match change {
                WatchEvent::Reset { items, .. } => {
                    source.start_list();
                    items.into_iter().flatten().for_each(|it| source.add(it));
                    source.end_list();
                }
                WatchEvent::Applied(Some(event)) => source.add(event),
                _ => {}
            }
        }
    }
}

/// Follows each cluster while it is in the fleet. Never returns.
pub(super) async fn clusters(
    apis: &ClusterApis,
    events: &Arc<Resource>,
    archive: &Archive,
    faults: &Faults,
) {
    let start = |api: Arc<ClusterApi>| {
        let cluster = api.name.clone();
        let source = archive.source(&api.name);
        let sink = ArchiveSink { faults: faults.clone(), cluster, source, denied: Notify::new() };
        follow(Feed::new(api, events.clone(), sink, None))
    };
    apis.run_for_each(start, |name| drop(lock(faults).remove(name))).await;
}

/// Runs a feed. Pauses it while the cluster denies the access, and restarts it after a drop.
async fn follow(feed: Feed<ArchiveSink>) {
    let mut backoff = RETRY;
    loop {
        let started = Instant::now();
        tokio::select! {
            () = feed.run() => continue,
            () = needs_list(&feed.sink.source) => continue,
            () = feed.sink.denied.notified() => {}
        }
        if started.elapsed() > RETRY.longest {
            backoff.reset();
        }
        if backoff == RETRY {
            tracing::warn!(
                target: "kogge_hub::archive::follow", cluster = feed.api.name,
                "could not archive the cluster's Events; allow kogge's account there to list and \
                 watch events in all namespaces"
            );
        }
        let _ = timeout(backoff.next_wait(), feed.api.changed()).await;
    }
}

async fn needs_list(source: &Source) {
    sleep(RELIST_INTERVAL).await;
    while !source.needs_list() {
        sleep(RELIST_INTERVAL).await;
    }
}

struct ArchiveSink {
    faults: Faults,
    cluster: String,
    source: Source,
    denied: Notify,
}

impl Sink for ArchiveSink {
    /// A deletion changes only the resourceVersion, and the archive has the other fields already.
    const UPSERTS_DELETED: bool = false;

    fn convert(object: Value, _: &Resource, _: &str) -> Option<Value> {
        Some(object)
    }

    fn upsert(&self, object: &Value) -> usize {
        if let Some(event) = Event::of(object) {
            self.source.add(event);
        }
        0
    }

    fn remove(&self, _: &Value) {}

    /// A feed calls this before each list.
    fn mark_stale(&self) {
        self.source.start_list();
    }

    fn remove_stale(&self) {}

    fn report(&self, progress: Progress) {
        let fault = match progress {
            Progress::Live => {
                self.source.end_list();
                None
            }
            Progress::Listing(_) => Some(format!("the hub is listing those of {}", self.cluster)),
            Progress::Outdated(why) | Progress::Missing(why) => Some(why),
        };
        lock(&self.faults).insert(self.cluster.clone(), fault);
    }

    fn failed(&self, failure: &Failure) {
        if failure.code == 403 {
            self.denied.notify_one();
        }
    }
}
