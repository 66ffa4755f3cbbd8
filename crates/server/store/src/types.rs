//! The types of a store's interface: entries, operations, events and errors.

use std::sync::Arc;

use bytes::Bytes;

/// A point in the store's history. 0 is before the first write.
pub type Revision = u64;

/// A path such as `/apps/deployments/shop/web`. Ranges and watches select keys by prefix.
pub type Key = Arc<str>;

/// A key with its value at some revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub key: Key,
    pub value: Bytes,
    /// The revision at which this key was created, or created again after a deletion.
    pub created: Revision,
    /// The revision of the last write to this key.
    pub modified: Revision,
}

/// The condition of an operation. If it does not hold, the whole transaction fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expect {
    Anything,
    Absent,
    /// The key exists and was last modified at this revision.
    At(Revision),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Put(Bytes),
    Delete,
    /// Only checks the condition.
    Nothing,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Op {
    pub key: Key,
    pub expect: Expect,
    pub change: Change,
}

/// One durable change of one key. The events of a transaction share its revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    pub revision: Revision,
    pub key: Key,
    /// `None`: the key was deleted.
    pub value: Option<Bytes>,
    pub previous: Option<Entry>,
}

impl Event {
    /// The entry after this event; `None` if it was deleted.
    pub fn entry(&self) -> Option<Entry> {
        Some(Entry {
            key: self.key.clone(),
            value: self.value.clone()?,
            created: self.previous.as_ref().map_or(self.revision, |it| it.created),
            modified: self.revision,
        })
    }
}

#[derive(Clone, Debug, Default)]
pub struct RangeQuery {
    pub prefix: String,
    /// Only keys after this one.
    pub after: Option<Key>,
    /// 0: no limit.
    pub limit: usize,
    /// `None`: the newest revision.
    pub at: Option<Revision>,
}

#[derive(Clone, Debug, Default)]
pub struct Page {
    /// In key order.
    pub entries: Vec<Entry>,
    /// The revision this page shows.
    pub revision: Revision,
    /// The number of keys after the last entry.
    pub remaining: usize,
}

#[derive(Debug, thiserror::Error)]
pub enum TxnError {
    /// A condition did not hold. Nothing was changed.
    #[error("key {key} is not as expected")]
    Conflict { key: Key, found: Option<Entry> },
    /// The store cannot write now, because the disk is full or the store is closed. Nothing was
    /// changed, and a later attempt may succeed. If the process dies before it can write again, the
    /// refused transaction may still be on disk, but only as a whole.
    #[error("the store cannot write: {0}")]
    Unavailable(String),
    /// Another replica writes. Nothing was changed.
    #[error("this replica is not the leader")]
    NotLeader,
    /// The leader has ended before it got the answer. The transaction may be committed, as a whole.
    #[error("the leader has lost etcd during the write, so it may or may not have been stored")]
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    #[error("revision {wanted} is compacted; the oldest available is {oldest}")]
    Compacted { wanted: Revision, oldest: Revision },
    #[error("revision {wanted} is in the future; the newest is {newest}")]
    Future { wanted: Revision, newest: Revision },
}
