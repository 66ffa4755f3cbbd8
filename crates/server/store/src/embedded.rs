//! The embedded store: everything in the memory of one process, and optionally a log on disk.

use std::{
    path::Path,
    sync::{Arc, Mutex, mpsc},
    thread::JoinHandle,
    time::Duration,
};

use futures::{FutureExt as _, future::BoxFuture};
use kogge_model::locks;
use tokio::sync::oneshot;
use uuid::Uuid;

use crate::{
    Store,
    encryption::Keys,
    file::{self, Directory},
    history::Retention,
    log::{BoxError, Found, Loaded, Log, OpenError},
    state::{Pending, State},
    types::{Entry, HistoryError, Op, Page, RangeQuery, Revision, TxnError},
    watch::{Shared, Watch},
    writer::{self, Places, Request},
};

/// Options of an embedded store. The first three limit the history that is kept for watches and
/// paged lists. A client that falls behind it has to list again.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    pub kept_events: usize,
    /// Bytes of superseded values.
    pub kept_bytes: usize,
    /// Checked at each write.
    pub kept_for: Duration,
    /// The expected identity of the store. A store with another one is refused. `None` accepts any.
    pub id: Option<Uuid>,
    /// Opens a plain store even if it cannot be encrypted, for example because the disk is full.
    /// Only new values are then encrypted, and the next start tries again. Otherwise the store is
    /// refused.
    pub encrypts_later: bool,
    /// Acknowledges a write once it is on disk. Otherwise a write is acknowledged once the
    /// operating system has it: it then survives the end of this process, but not a crash of the
    /// machine.
    pub synced: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            kept_events: 10_000,
            kept_bytes: 32 << 20,
            kept_for: Duration::from_mins(5),
            id: None,
            encrypts_later: false,
            synced: true,
        }
    }
}

/// A store in this process. Dropping it commits the pending transactions and ends all watches.
pub struct Embedded {
    id: Uuid,
    shared: Arc<Shared>,
    writer: Writer,
    /// Locked until the log is closed.
    directory: Option<Directory>,
}

enum Writer {
    /// Without a disk, a lock is enough to order the transactions.
    Memory(Mutex<()>),
    Disk {
        send: Option<mpsc::Sender<Request>>,
        thread: Option<JoinHandle<()>>,
    },
}

impl Embedded {
    /// Creates a store with the same semantics but without a disk.
    pub fn in_memory() -> Self {
        Self::in_memory_with(Options::default())
    }

    pub fn in_memory_with(options: Options) -> Self {
        Self::in_memory_at(0, options)
    }

    /// Creates an empty store in memory that starts at `revision`. Earlier ones count as compacted.
    pub fn in_memory_at(revision: Revision, options: Options) -> Self {
        let shared = Shared::new(State::new([], revision, options.retention()));
        let writer = Writer::Memory(Mutex::new(()));
        Self { id: options.id.unwrap_or_else(Uuid::new_v4), shared, writer, directory: None }
    }

    /// Creates a store in memory with the entries and the revision of another one. It is meant for
    /// a short life, and keeps its whole history.
    pub fn copy_of(source: &dyn Store) -> Result<Self, HistoryError> {
        let Page { entries, revision, .. } = source.range(&RangeQuery::default())?;
        let all = Retention { events: usize::MAX, bytes: usize::MAX, age: Duration::from_hours(1) };
        let shared = Shared::new(State::new(entries, revision, all));
        Ok(Self {
            id: Uuid::new_v4(),
            shared,
            writer: Writer::Memory(Mutex::new(())),
            directory: None,
        })
    }

    /// Opens the store in a directory, or creates it. Blocks while it loads.
    /// The history starts empty, so a watch can resume only from the newest revision.
    ///
    /// # Errors
    /// Fails for an encrypted store, which [`Embedded::open_encrypted`] opens.
    pub fn open(directory: &Path, options: Options) -> Result<Self, OpenError> {
        Self::open_encrypted(directory, options, no_keys)
    }

    /// Opens or creates a store with keys that encrypt its values on disk. Calls `keys` once, and
    /// only if the store has the expected identity.
    ///
    /// Rewrites a store that was written with other keys, or with none, before it returns. No older
    /// copy of a value then remains in the file. After an interruption the next start repeats the
    /// rewriting. If it fails, [`Options::encrypts_later`] applies.
    ///
    /// # Errors
    /// Fails if a value was encrypted with a key that is not given. The store is then unchanged.
    pub fn open_encrypted(
        directory: &Path,
        options: Options,
        keys: impl FnOnce(Found) -> Result<Keys, BoxError>,
    ) -> Result<Self, OpenError> {
        let directory = Directory::lock(directory)?;
        let file = directory.file.clone();
        let open = move || file::open(&file, options.synced);
        let file = directory.file.clone();
        let (mut log, loaded) =
            Log::open(Box::new(open), file.clone(), options.id, Box::new(keys))?;
        if loaded.is_stale {
            rewrite(&directory, &mut log, &loaded, options)?;
        }
        let mut store = Self::start(log, loaded, &file, options)?;
        store.directory = Some(directory);
        Ok(store)
    }

    /// Checks that no other process uses the store of a directory, without reading it.
    pub fn check_unused(directory: &Path) -> Result<(), OpenError> {
        Directory::lock(directory).map(drop)
    }

    fn start(log: Log, loaded: Loaded, file: &Path, options: Options) -> Result<Self, OpenError> {
        let id = log.id();
        let places: Places =
            loaded.entries.iter().map(|(it, place)| (it.key.clone(), *place)).collect();
        let entries = loaded.entries.into_iter().map(|(it, _)| it);
        let shared = Shared::new(State::new(entries, loaded.revision, options.retention()));
        let (send, receive) = mpsc::channel();
        let thread = std::thread::Builder::new()
            .name("store".to_owned())
            .spawn({
                let shared = shared.clone();
                move || writer::run(log, &shared, places, &receive)
            })
            .map_err(|error| OpenError::Failed { file: file.to_owned(), source: error.into() })?;
        let writer = Writer::Disk { send: Some(send), thread: Some(thread) };
        Ok(Self { id, shared, writer, directory: None })
    }

    fn commit_in_memory(&self, order: &Mutex<()>, ops: &[Op]) -> Result<Revision, TxnError> {
        let _order = locks::lock(order);
        let (revision, events) = {
            let state = self.shared.read();
            let next = state.revision() + 1;
            (state.revision(), state.plan(&Pending::new(), ops, next)?)
        };
        if events.is_empty() {
            return Ok(revision);
        }
        self.shared.publish(events);
        Ok(revision + 1)
    }
}

fn no_keys(found: Found) -> Result<Keys, BoxError> {
    if found.is_encrypted { Err("the store is encrypted".into()) } else { Ok(Keys::default()) }
}

/// Rewrites a store with the current keys.
fn rewrite(
    directory: &Directory,
    log: &mut Log,
    loaded: &Loaded,
    options: Options,
) -> Result<(), OpenError> {
    let file = directory.file.clone();
    let written = directory.replacement(options.synced).and_then(|replacement| {
        let (database, place) = replacement.split();
        log.rewrite(loaded, database, place)
    });
    let Err(source) = written else {
        return directory.sync().map_err(|it| OpenError::Failed { file, source: it.into() });
    };
    directory.discard_replacement();
    if !(options.encrypts_later && loaded.was_plain) {
        return Err(OpenError::Rewrite { file, source });
    }
    if let Err(error) = log.defer_rewrite() {
        return Err(OpenError::Rewrite { file, source: error.into() });
    }
    let size = file.metadata().map_or(0, |it| it.len()).div_ceil(1 << 20);
    tracing::error!(
        error = %source,
        "could not encrypt the store {}, which needs {size} MiB of free disk space: existing Secrets stay \
         unencrypted, new ones are encrypted, and the next start tries again",
        file.display()
    );
    Ok(())
}

#[cfg(test)]
impl Embedded {
    /// Opens a store on any backend. It must be new or written with these keys.
    pub(crate) fn open_log(
        open: crate::log::Opener,
        options: Options,
        keys: Keys,
    ) -> Result<Self, OpenError> {
        let file = Path::new("disk");
        let (log, loaded) = Log::open(open, file.to_owned(), options.id, Box::new(|_| Ok(keys)))?;
        assert!(!loaded.is_stale, "the store was written with other keys");
        Self::start(log, loaded, file, options)
    }
}

impl Options {
    pub(crate) fn retention(self) -> Retention {
        Retention { events: self.kept_events, bytes: self.kept_bytes, age: self.kept_for }
    }
}

impl Store for Embedded {
    fn id(&self) -> Uuid {
        self.id
    }

    fn txn(&self, ops: Vec<Op>) -> BoxFuture<'_, Result<Revision, TxnError>> {
        match &self.writer {
            Writer::Memory(order) => {
                futures::future::ready(self.commit_in_memory(order, &ops)).boxed()
            }
            Writer::Disk { send, .. } => {
                let (answer, answered) = oneshot::channel();
                let sent = send.as_ref().is_some_and(|it| it.send(Request { ops, answer }).is_ok());
                async move {
                    let closed = || TxnError::Unavailable("it is closed".to_owned());
                    if sent { answered.await.map_err(|_| closed())? } else { Err(closed()) }
                }
                .boxed()
            }
        }
    }

    fn revision(&self) -> Revision {
        self.shared.read().revision()
    }

    fn get(&self, key: &str) -> Option<Entry> {
        self.shared.read().get(key).cloned()
    }

    fn range(&self, query: &RangeQuery) -> Result<Page, HistoryError> {
        self.shared.read().range(query)
    }

    fn watch(&self, prefix: &str, after: Revision) -> Result<Watch, HistoryError> {
        Watch::open(&self.shared, prefix, after)
    }

    fn compact(&self, revision: Revision) -> BoxFuture<'_, Result<(), TxnError>> {
        self.shared.compact(revision);
        futures::future::ready(Ok(())).boxed()
    }
}

impl Drop for Embedded {
    fn drop(&mut self) {
        if let Writer::Disk { send, thread } = &mut self.writer {
            // Without a sender, the writer finishes the pending transactions and ends.
            send.take();
            if let Some(thread) = thread.take()
                && thread.join().is_err()
            {
                tracing::error!("the store's writer panicked");
            }
        }
        self.shared.close();
        self.directory.take();
    }
}
