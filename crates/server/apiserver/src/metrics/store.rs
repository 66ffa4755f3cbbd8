//! Metrics of the store: its commits, its revision, and the number of its objects.

use std::{fmt, sync::Arc};

use futures::{FutureExt as _, future::BoxFuture};
use kogge_metrics::{DescriptorEncoder, Encode as _};
use kogge_store::{Entry, HistoryError, Op, Page, RangeQuery, Revision, Store, TxnError, Watch};
use prometheus_client::metrics::{
    counter::Counter,
    histogram::{Histogram, exponential_buckets},
};
use tokio::time::Instant;

use crate::{
    registry::{Registry, Resource, Verbs},
    status::qualified,
};

/// A store that measures the transactions of another one.
pub(crate) struct Measured {
    store: Arc<dyn Store>,
    commits: Histogram,
    failures: Counter,
}

impl Measured {
    pub fn new(store: Arc<dyn Store>) -> Self {
        // The buckets of etcd's commits: 1 ms to 8 s.
        let commits = Histogram::new(exponential_buckets(0.001, 2.0, 14));
        Self { store, commits, failures: Counter::default() }
    }

    pub(super) fn collect(&self, kinds: &Registry, out: &mut DescriptorEncoder) -> fmt::Result {
        out.gauge("kogge_store_revision", "The newest durable revision.", self.revision())?;
        let help = "Time from the start of a transaction until it is durable.";
        out.metric("kogge_store_commit_duration_seconds", help, &self.commits)?;
        let help = "Transactions that the store could not write.";
        out.metric("kogge_store_write_failures", help, &self.failures)?;
        let stored =
            kinds.stored().filter(|it| matches!(it.verbs, Verbs::All | Verbs::NoCollection));
        let counts =
            stored.map(|it| ([("resource", qualified(&it.plural, &it.group))], self.count(it)));
        out.gauges("apiserver_storage_objects", "Stored objects.", counts)
    }

    fn count(&self, kind: &Resource) -> usize {
        let query = RangeQuery { prefix: kind.prefix.clone(), limit: 1, ..RangeQuery::default() };
        self.range(&query).map_or(0, |it| it.entries.len() + it.remaining)
    }
}

impl Store for Measured {
    fn id(&self) -> uuid::Uuid {
        self.store.id()
    }

    fn txn(&self, ops: Vec<Op>) -> BoxFuture<'_, Result<Revision, TxnError>> {
        let started = Instant::now();
        let record = move |result: &Result<Revision, TxnError>| match result {
            Ok(_) => self.commits.observe(started.elapsed().as_secs_f64()),
            Err(TxnError::Unavailable(_) | TxnError::Unknown) => {
                self.failures.inc();
            }
            Err(TxnError::Conflict { .. } | TxnError::NotLeader) => {}
        };
        self.store.txn(ops).inspect(record).boxed()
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
