//! Keeps the Events of all clusters, and those of the hub, in the archive of the crate `archive`.
//!
//! Reading order: this file opens, writes and searches the archive, `key` gets its key, `follow`
//! watches the Events, and `metrics` reports on it. `routes/events` serves the search, and
//! `replicas` extends it to the archives of other replicas.

mod follow;
mod key;
pub mod metrics;
pub mod replicas;

use std::{
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};

use jiff::Timestamp;
use kogge_apiserver::Resource;
use kogge_archive::{Archive, Bounds, Found, Query};
use kogge_client::Client;
use kogge_model::locks::lock;
use tokio::{
    sync::{Semaphore, SetOnce},
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

use self::{follow::Faults, replicas::Others};
use crate::access::ClusterApis;

/// An Event waits for this long at most, until it is in a file and a search finds it.
const FLUSH_INTERVAL: Duration = Duration::from_millis(500);

/// The time between two writes to a disk that fails.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The time for the start of the archive, and that for reading it. A request may take a minute.
const SEARCH_TIME: Duration = Duration::from_secs(20);

/// Each search keeps a core busy. Further ones wait.
const MAX_SEARCHES: usize = 2;

/// A result names this many clusters whose Events do not arrive.
const MAX_NAMED: usize = 5;

pub struct EventArchive {
    /// Empty if the archive is turned off.
    bounds: OnceLock<Bounds>,
    opened: SetOnce<Arc<Archive>>,
    faults: Faults,
    searches: Arc<Semaphore>,
    /// Set on the leader of several replicas.
    pub others: OnceLock<Others>,
}

impl Default for EventArchive {
    fn default() -> Self {
        Self {
            bounds: OnceLock::new(),
            opened: SetOnce::new(),
            faults: Faults::default(),
            searches: Arc::new(Semaphore::new(MAX_SEARCHES)),
            others: OnceLock::new(),
        }
    }
}

/// The parts of the hub that the archive reads.
pub struct Inputs {
    pub client: Client,
    pub apis: ClusterApis,
    /// The Events of the core group.
    pub events: Arc<Resource>,
    pub now: fn() -> Timestamp,
}

/// Writes the waiting Events. Logs only the start and the end of a fault of the disk.
async fn write(archive: &Arc<Archive>, now: fn() -> Timestamp) {
    let mut is_failing = false;
    loop {
        let archive = archive.clone();
        let Ok(flushed) = spawn_blocking(move || archive.flush(now())).await else { return };
        match &flushed {
            Ok(_) if is_failing => {
                tracing::info!(target: "kogge_hub::archive", "the hub writes its event archive again");
            }
            Err(error) if !is_failing => {
                tracing::error!(target: "kogge_hub::archive", %error, "could not write the event archive; the hub retries");
            }
            _ => {}
        }
        is_failing = flushed.is_err();
        match flushed {
            Ok(true) => {}
            Ok(false) => sleep(FLUSH_INTERVAL).await,
            Err(_) => sleep(RETRY_INTERVAL).await,
        }
    }
}

impl EventArchive {
    /// Turns the archive on. Returns its task.
    pub fn start(
        self: Arc<Self>,
        inputs: Inputs,
        dir: PathBuf,
        bounds: Bounds,
    ) -> impl Future<Output = ()> + Send {
        let opened = self.clone().open(inputs.client.clone(), dir, bounds);
        async move {
            let Some(archive) = opened.await else { return };
            tokio::join!(
                write(&archive, inputs.now),
                follow::hub(&inputs.client, &archive),
                follow::clusters(&inputs.apis, &inputs.events, &archive, &self.faults),
            );
        }
    }

    /// Like [`Self::start`], but adds no Events. The old ones expire.
    pub fn keep(
        self: Arc<Self>,
        client: Client,
        now: fn() -> Timestamp,
        dir: PathBuf,
        bounds: Bounds,
    ) -> impl Future<Output = ()> + Send {
        let opened = self.open(client, dir, bounds);
        async move {
            if let Some(archive) = opened.await {
                write(&archive, now).await;
            }
        }
    }

    fn open(
        self: Arc<Self>,
        client: Client,
        dir: PathBuf,
        bounds: Bounds,
    ) -> impl Future<Output = Option<Arc<Archive>>> + Send {
        assert!(self.bounds.set(bounds).is_ok(), "a hub has one archive");
        async move {
            let key = key::obtain(&client).await;
            let opened = spawn_blocking(move || Arc::new(Archive::open(&dir, key, bounds))).await;
            opened.ok().inspect(|it| drop(self.opened.set(it.clone())))
        }
    }

    /// Searches the archives of all replicas. An error is the reason why there is no archive.
    pub async fn search(&self, query: Query, now: Timestamp) -> Result<Found, &'static str> {
        let (own, others) = tokio::join!(
            self.search_own(query.clone(), now),
            replicas::ask(self.others.get(), &query)
        );
        let mut found = own?;
        for other in others {
            found.merge(other, &query);
        }
        Ok(found)
    }

    pub fn is_on(&self) -> bool {
        self.bounds.get().is_some()
    }

    /// Searches on a thread for blocking work.
    pub async fn search_own(&self, query: Query, now: Timestamp) -> Result<Found, &'static str> {
        self.bounds.get().ok_or("the hub runs with --no-event-archive")?;
        let opened = timeout(SEARCH_TIME, self.opened.wait()).await;
        let archive =
            opened.map_err(|_| "the event archive is not open; see the hub's log")?.clone();
        let warnings = self.warnings(&query);
        let permit = self.searches.clone().acquire_owned().await;
        let found = spawn_blocking(move || {
            // The thread holds the permit, since it goes on if the caller leaves.
            let _permit = permit;
            let started = Instant::now();
            archive.search(&query, now, || started.elapsed() > SEARCH_TIME)
        });
        let mut found = found.await.map_err(|_| "the search was interrupted")?;
        found.warnings.extend(warnings);
        Ok(found)
    }

    fn warnings(&self, query: &Query) -> Vec<String> {
        let faults = lock(&self.faults);
        let asked = faults.iter().filter(|(cluster, _)| query.has_cluster(cluster));
        let mut reasons = asked.filter_map(|(_, fault)| fault.as_ref());
        let named = reasons.by_ref().take(MAX_NAMED);
        let mut all: Vec<_> =
            named.map(|it| format!("recent Events may be missing: {it}")).collect();
        if let others @ 1.. = reasons.count() {
            all.push(format!("recent Events of other clusters may be missing too: {others}"));
        }
        all
    }
}
