//! A key-value store with revisions, transactions and watches: etcd's semantics behind one small
//! trait.
//!
//! The store has one revision counter, and every committed transaction takes the next revision. A
//! write is acknowledged and becomes visible to reads and watches only once it is durable. Keys are
//! paths and values are bytes. Their meaning is up to the API server.
//!
//! Reading order: `types`, `state` (the rules, in memory) and its `history`, `watch`; `log` (the
//! entries on disk), `tables`, `record`, `file`; `encryption` (of values on disk); `writer` (group
//! commit), `embedded`; `import` (a new store from a backup); [`replica`] (several processes).

mod embedded;
pub mod encryption;
#[cfg(test)]
mod faults;
mod file;
mod gathering;
mod history;
mod import;
mod log;
mod record;
pub mod replica;
mod state;
mod tables;
mod types;
mod watch;
mod writer;

use futures::future::BoxFuture;

pub use self::{
    embedded::{Embedded, Options},
    import::Import,
    log::{Found, OpenError},
    types::{
        Change, Entry, Event, Expect, HistoryError, Key, Op, Page, RangeQuery, Revision, TxnError,
    },
    watch::Watch,
};

/// The prefix of the keys that no API serves. They are encrypted as Secrets are.
pub const INTERNAL: &str = "internal/";

/// A store, such as [`Embedded`]. Reads are local and see only durable writes.
pub trait Store: Send + Sync + 'static {
    /// The identity of the data. A new store has a new one.
    fn id(&self) -> uuid::Uuid;

    /// Commits all of `ops` at one revision, or none. They are durable when the future resolves.
    /// A transaction that changes nothing returns the current revision.
    /// The call itself starts the transaction. Dropping the future does not cancel it.
    fn txn(&self, ops: Vec<Op>) -> BoxFuture<'_, Result<Revision, TxnError>>;

    /// The newest durable revision.
    fn revision(&self) -> Revision;

    fn get(&self, key: &str) -> Option<Entry>;

    fn range(&self, query: &RangeQuery) -> Result<Page, HistoryError>;

    /// Watches all events under `prefix` with a revision greater than `after`, in order.
    fn watch(&self, prefix: &str, after: Revision) -> Result<Watch, HistoryError>;

    /// Drops the history before `revision`. Later reads and watches there fail with
    /// [`HistoryError::Compacted`]. A future revision stands for the newest.
    fn compact(&self, revision: Revision) -> BoxFuture<'_, Result<(), TxnError>>;
}
