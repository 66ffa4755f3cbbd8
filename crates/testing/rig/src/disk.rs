//! A store whose writes fail on request.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
};

use futures::{FutureExt as _, future::BoxFuture};
use kogge_store::{
    Embedded, Entry, HistoryError, Op, Page, RangeQuery, Revision, Store, TxnError, Watch,
};

/// One process's view of the hub's store.
pub struct Disk {
    store: Arc<Embedded>,
    id: uuid::Uuid,
    /// One of this many writes fails. None does at 0.
    period: AtomicU64,
    writes: AtomicU64,
    has_failed: AtomicBool,
}

impl Disk {
    pub fn new(store: Arc<Embedded>, id: uuid::Uuid) -> Self {
        Self { store, id, period: 0.into(), writes: 0.into(), has_failed: false.into() }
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

impl Store for Disk {
    fn id(&self) -> uuid::Uuid {
        self.id
    }

    fn txn(&self, ops: Vec<Op>) -> BoxFuture<'_, Result<Revision, TxnError>> {
        if self.writes.fetch_add(1, Relaxed).checked_rem(self.period.load(Relaxed)) == Some(0) {
            self.has_failed.store(true, Relaxed);
            return std::future::ready(Err(TxnError::Unavailable("full".into()))).boxed();
        }
        self.store.txn(ops)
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
