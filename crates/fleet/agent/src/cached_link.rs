//! A link that stores the last desired state on disk, for the time without a hub.
//!
//! If the hub does not answer when the agent starts, the link sends the stored set instead. The
//! agent can then repair and scale workloads. Messages from the hub take precedence as soon as they
//! arrive. The link stores each message before it passes it on: after a restart an older set would
//! undo newer changes.
//!
//! Reading order: [`CachedLink`], `desired_set`, `state_file`.

mod state_file;
#[cfg(test)]
mod tests;

use std::{
    path::Path,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use kogge_model::locks;
use tokio::{sync::mpsc, task::spawn_blocking, time::timeout};

pub use self::state_file::CacheError;
use self::state_file::StateFile;
use crate::{
    desired_set::DesiredSet,
    link::{Desired, HubLink, Report},
    task_stream::task_stream,
};

/// Wait for the hub before the link sends the stored set.
const HUB_TIMEOUT: Duration = Duration::from_secs(3);

/// Wait before another attempt to reach the hub or to write the file.
const RETRY: Duration = Duration::from_secs(1);

/// Most messages that one write stores.
const MAX_BATCH: usize = 1_024;

/// A hub link that also works from the stored desired state.
pub struct CachedLink {
    inner: Arc<dyn HubLink>,
    cache: Arc<DesiredCache>,
}

struct DesiredCache {
    /// The id of the hub that the cluster joined.
    hub: String,
    set: Mutex<DesiredSet>,
    /// Locked before `set`, and for the whole duration of a write.
    file: Mutex<StateFile>,
    /// The number of changes that are on disk.
    on_disk: AtomicU64,
    write_failures: AtomicU64,
}

impl CachedLink {
    /// Reads the desired state in `dir`. Ignores the state of a hub other than `hub`. Ignores a
    /// file that it cannot read, with a warning.
    pub fn open(inner: Arc<dyn HubLink>, dir: &Path, hub: &str) -> Result<Self, CacheError> {
        let file = StateFile::open(dir)?;
        let set = match file.read() {
            Ok(set) => set.filter(|it| it.hub == hub),
            Err(error) => {
                tracing::warn!(%error, "could not read the last desired state");
                None
            }
        };
        let set = set.unwrap_or_else(|| DesiredSet::new(hub));
        Ok(Self { inner, cache: Arc::new(DesiredCache::new(hub, set, file)) })
    }

    /// Deletes the desired state in `dir`, because another agent may have applied a newer one.
    pub fn discard(dir: &Path) -> Result<(), CacheError> {
        StateFile::open(dir)?.remove()
    }

    /// The number of failed attempts to store the desired state.
    pub fn write_failures(&self) -> u64 {
        self.cache.write_failures.load(Ordering::Relaxed)
    }

    /// Deletes the stored desired state, because the cluster has left the fleet.
    pub fn forget(&self) -> Result<(), CacheError> {
        let file = locks::lock(&self.cache.file);
        *self.cache.set() = DesiredSet::new(&self.cache.hub);
        self.cache.on_disk.store(0, Ordering::Release);
        file.remove()
    }
}

impl HubLink for CachedLink {
    fn desired(&self) -> BoxStream<'static, Desired> {
        let inner = self.inner.clone();
        let cache = self.cache.clone();
        task_stream(move |send| async move {
            // An error means that the receiver was dropped.
            let _ = follow(&*inner, &cache, &send).await;
        })
    }

    fn report(&self, report: Report) {
        self.inner.report(report);
    }
}

type Sent = Result<(), mpsc::error::SendError<Desired>>;

/// Passes on one stream of the hub. Sends the stored set first if the hub does not answer.
async fn follow(
    inner: &dyn HubLink,
    cache: &Arc<DesiredCache>,
    send: &mpsc::Sender<Desired>,
) -> Sent {
    let mut has_sent_stored = false;
    loop {
        let mut stream = inner.desired();
        let mut first = timeout(HUB_TIMEOUT, stream.next()).await.ok();
        if !matches!(&first, Some(Some(it)) if cache.is_own_hub(it)) && !has_sent_stored {
            has_sent_stored = true;
            send_stored(cache, send).await?;
        }
        if first.is_none() {
            first = Some(stream.next().await);
        }
        let Some(first) = first.flatten().filter(|it| cache.is_own_hub(it)) else {
            tokio::time::sleep(RETRY).await;
            continue;
        };
        let mut batches = stream::iter([first]).chain(stream).ready_chunks(MAX_BATCH);
        loop {
            let wait = if cache.is_behind() { RETRY } else { Duration::MAX };
            let batch = match timeout(wait, batches.next()).await {
                Ok(Some(batch)) => batch,
                Ok(None) => return Ok(()),
                Err(_) => Vec::new(),
            };
            cache.store(&batch).await;
            for desired in batch {
                send.send(desired).await?;
            }
        }
    }
}

async fn send_stored(cache: &DesiredCache, send: &mpsc::Sender<Desired>) -> Sent {
    let messages = cache.set().messages();
    if !messages.is_empty() {
        tracing::info!("the hub does not answer, continuing with the last desired state");
    }
    for desired in messages {
        send.send(desired).await?;
    }
    Ok(())
}

impl DesiredCache {
    /// `set` must equal the content of `file`.
    fn new(hub: &str, set: DesiredSet, file: StateFile) -> Self {
        let on_disk = AtomicU64::new(set.changes());
        let set = Mutex::new(set);
        let file = Mutex::new(file);
        Self { hub: hub.to_owned(), set, file, on_disk, write_failures: AtomicU64::new(0) }
    }

    /// Whether a stream with this first message comes from the agent's own hub.
    fn is_own_hub(&self, first: &Desired) -> bool {
        let (Desired::Begin { hub } | Desired::ReadOnly { hub, .. }) = first else { return false };
        if *hub != self.hub {
            tracing::warn!(hub, "ignoring another hub than {}", self.hub);
        }
        *hub == self.hub
    }

    /// Returns when the batch is on disk or the write has failed. Includes batches of earlier calls
    /// that were cancelled.
    async fn store(self: &Arc<Self>, batch: &[Desired]) {
        {
            let mut set = self.set();
            for desired in batch {
                set.apply(desired);
            }
        }
        if !self.is_behind() {
            return;
        }
        let cache = self.clone();
        let written = spawn_blocking(move || cache.write()).await;
        if let Ok(Err(error)) = written {
            self.write_failures.fetch_add(1, Ordering::Relaxed);
            let error: &dyn std::error::Error = &error;
            tracing::warn!(error, "could not store the desired state");
        }
    }

    /// The lock keeps writes in order: a cancelled call leaves its write running.
    ///
    /// If the write fails, the old file is deleted. An older set would undo newer changes, which is
    /// worse than no set.
    fn write(&self) -> Result<(), CacheError> {
        let file = locks::lock(&self.file);
        if !self.is_behind() {
            return Ok(());
        }
        let (changes, stored) = {
            let set = self.set();
            (set.changes(), set.to_stored())
        };
        let Some(stored) = stored else { return Ok(()) };
        let written = file.write(&stored);
        if written.is_ok() {
            self.on_disk.store(changes, Ordering::Release);
        } else if let Err(error) = file.remove() {
            tracing::warn!(%error, "could not delete the outdated desired state");
        }
        written
    }

    /// Whether changes are missing on disk.
    fn is_behind(&self) -> bool {
        self.set().changes() != self.on_disk.load(Ordering::Acquire)
    }

    fn set(&self) -> MutexGuard<'_, DesiredSet> {
        locks::lock(&self.set)
    }
}
