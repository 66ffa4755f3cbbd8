//! A store that counts its writes, and lets them fail on request.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
};

use futures::{FutureExt as _, future::BoxFuture};
use kogge_store::{
    Change, Embedded, Entry, HistoryError, Op, Page, RangeQuery, Revision, Store, TxnError, Watch,
};

use crate::counter::Counter;

/// One process's view of the hub's store.
pub struct Disk {
    store: Arc<Embedded>,
    id: uuid::Uuid,
    /// One of this many writes fails. None does at 0.
    period: AtomicU64,
    writes: AtomicU64,
    has_failed: AtomicBool,
    /// The changed objects and their bytes, by resource.
    pub written: Counter,
    pub bytes: Counter,
}

impl Disk {
    pub fn new(store: Arc<Embedded>, id: uuid::Uuid) -> Self {
        Self {
            store,
            id,
            period: 0.into(),
            writes: 0.into(),
            has_failed: false.into(),
            written: Counter::default(),
            bytes: Counter::default(),
        }
    }

    pub fn fail_writes(&self, period: u64) {
        self.period.store(period, Relaxed);
    }

    pub fn fails_writes(&self) -> bool {
        self.period.load(Relaxed) != 0
    }

    pub fn has_failed(&self) -> bool {
        self.has_failed.load(Relaxed)
    }
}

/// A key starts with `/GROUP/RESOURCE/`.
fn resource_and_size(op: &Op) -> Option<(String, usize)> {
    let size = match &op.change {
        Change::Put(value) => value.len(),
        Change::Delete => 0,
        Change::Nothing => return None,
    };
    Some((op.key.split('/').nth(2)?.to_owned(), size))
}

impl Store for Disk {
    fn id(&self) -> uuid::Uuid {
        self.id
    }

    fn txn(&self, ops: Vec<Op>) -> BoxFuture<'_, Result<Revision, TxnError>> {
        if self.writes.fetch_add(1, Relaxed).checked_rem(self.period.load(Relaxed)) == Some(0) {
            self.has_failed.store(true, Relaxed);
            return std::future::ready(Err(TxnError::Unavailable("full".into()))).boxed();
        }
        let changes: Vec<(String, usize)> = ops.iter().filter_map(resource_and_size).collect();
        let count = move |result: &Result<Revision, TxnError>| {
            for (resource, size) in changes.iter().filter(|_| result.is_ok()) {
                self.written.add(resource, 1);
                self.bytes.add(resource, *size as u64);
            }
        };
        self.store.txn(ops).inspect(count).boxed()
    }

    fn revision(&self) -> Revision {
        self.store.revision()
    }

    fn get(&self, key: &str) -> Option<Entry> {
        self.store.get(key)
    }

    fn range(&self, query: &RangeQuery) -> Result<Page, HistoryError> {
        self.store.range(query)
    }

    fn watch(&self, prefix: &str, after: Revision) -> Result<Watch, HistoryError> {
        self.store.watch(prefix, after)
    }

    fn compact(&self, revision: Revision) -> BoxFuture<'_, Result<(), TxnError>> {
        self.store.compact(revision)
    }
}
