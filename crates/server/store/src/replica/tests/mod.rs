//! Replicas over a journal in memory, in virtual time.

mod histories;
mod protocol;
mod transfer;

use std::{sync::Arc, time::Duration};

use jiff::Timestamp;
use tokio::{task::JoinSet, time::timeout};
use uuid::Uuid;

use super::{Peer, Replica, Setup, Snapshot, Upload};
use crate::replica::simulated::Link;
use crate::{Change, Entry, Expect, Op, RangeQuery, Revision, Store, TxnError, encryption::Keys};

const ID: Uuid = Uuid::from_u128(7);

/// Dropping a node kills it.
struct Node {
    store: Arc<Replica>,
    link: Arc<Link>,
    _task: JoinSet<()>,
}

impl Node {
    async fn start(journal: &Link, name: &str, keys: Keys) -> Self {
        let link = journal.another();
        let snapshot = Snapshot::load(&*link, &keys).await.unwrap();
        let me = Peer { address: name.to_owned(), ..Peer::default() };
        let setup = Setup { journal: link.clone(), keys, me, now: || Timestamp::UNIX_EPOCH };
        let (store, task) = Replica::new(snapshot, setup);
        Self { store, link, _task: JoinSet::from_iter([task]) }
    }

    async fn put(&self, key: &str, value: &str) -> Result<Revision, TxnError> {
        self.store.txn(vec![put(key, value)]).await
    }

    async fn leads_within(&self, millis: u64) -> bool {
        timeout(Duration::from_millis(millis), self.store.elected()).await == Ok(Ok(()))
    }

    async fn entries(&self) -> Vec<Entry> {
        self.store.barrier().await.unwrap();
        self.store.range(&RangeQuery::default()).unwrap().entries
    }
}

fn put(key: &str, value: &str) -> Op {
    Op { key: key.into(), expect: Expect::Anything, change: Change::Put(value.to_owned().into()) }
}

async fn new_journal() -> Link {
    let journal = Link::default();
    let upload = Upload::prepare(&journal, ID).await.unwrap();
    upload.write(&journal, &Keys::default(), 0, &[]).await.unwrap();
    journal
}

/// Returns a leader and a follower.
async fn pair() -> (Node, Node) {
    let journal = new_journal().await;
    let leader = Node::start(&journal, "a", Keys::default()).await;
    assert!(leader.leads_within(100).await);
    (leader, Node::start(&journal, "b", Keys::default()).await)
}
