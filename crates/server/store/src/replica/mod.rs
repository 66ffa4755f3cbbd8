//! A store that several processes share through a [`Journal`]. One of them, the leader, writes.
//!
//! Each replica has the whole state in memory, with the same revisions. docs/internals/replicas.md
//! has the protocol and its invariants.
//!
//! Reading order: `journal`, `head`, `tip` (one commit), `common` (the times), `leader`, `follower`,
//! `barrier` (consistent reads), `presence`; `transfer` (a journal as a whole).

mod barrier;
mod common;
mod error;
mod follower;
mod head;
mod journal;
mod leader;
mod presence;
#[cfg(test)]
mod simulated;
#[cfg(test)]
mod tests;
mod tip;
mod transfer;

use std::{
    collections::BTreeSet,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures::{
    FutureExt as _,
    future::{BoxFuture, ready},
};
use jiff::Timestamp;
use kogge_model::locks;
use tokio::sync::{mpsc, oneshot, watch};
use uuid::Uuid;

use self::common::{Common, Moment};
pub use self::{
    common::{ReplicaState, Role},
    error::ReplicaError,
    head::{Head, Peer, Phase},
    journal::{Commit, Contents, FollowError, Group, Health, Journal, Mark},
    presence::{Presence, Surroundings},
    transfer::{Snapshot, Upload, inspect},
};
use crate::{
    Options, Store,
    encryption::Keys,
    state::State,
    types::{Entry, HistoryError, Op, Page, RangeQuery, Revision, TxnError},
    watch::{Shared, Watch},
    writer::Request,
};

/// The inputs of a replica.
pub struct Setup {
    pub journal: Arc<dyn Journal>,
    pub keys: Keys,
    pub me: Peer,
    pub now: fn() -> Timestamp,
}

/// One replica of a store. It starts as a follower. Its reads are local, so they may lack the
/// newest writes unless [`Replica::barrier`] comes first.
pub struct Replica {
    common: Arc<Common>,
    requests: mpsc::UnboundedSender<Request>,
    barriers: mpsc::UnboundedSender<barrier::Waiter>,
    surroundings: Arc<Mutex<Surroundings>>,
}

impl Replica {
    /// Returns the replica and its task, which lasts until the replica has ended. The task needs a
    /// thread that other work cannot keep busy, since a late heartbeat costs the leadership.
    pub fn new(
        snapshot: Snapshot,
        setup: Setup,
    ) -> (Arc<Self>, impl Future<Output = ()> + Send + use<>) {
        let Snapshot { tip, entries } = snapshot;
        let Setup { journal, keys, me, now } = setup;
        let Head { id, term, revision, ref leader, .. } = tip.head;
        let common = Arc::new(Common {
            id,
            me,
            journal,
            keys,
            now,
            shared: Shared::new(State::new(entries, revision, Options::default().retention())),
            leadership: watch::Sender::new(ReplicaState {
                role: Role::Follower,
                term,
                leader: leader.clone(),
            }),
            revision: watch::Sender::new(revision),
            current_at: Mutex::new(Moment::now(now)),
            permit: Mutex::new(tip.head.permit()),
            has_older_peer: AtomicBool::new(false),
            is_shutting_down: AtomicBool::new(false),
            is_leaving: watch::Sender::new(false),
            outdated: AtomicUsize::new(usize::MAX),
            unreached_term: AtomicU64::new(0),
        });
        let (requests, requested) = mpsc::unbounded_channel();
        let (barriers, waiters) = mpsc::unbounded_channel();
        let surroundings = Arc::<Mutex<Surroundings>>::default();
        let replica =
            Self { common: common.clone(), requests, barriers, surroundings: surroundings.clone() };
        let task = async move {
            let roles = async {
                match follower::follow(&common, tip).await {
                    Ok(tip) => leader::lead(&common, tip, requested).await,
                    Err(error) => error,
                }
            };
            let why = tokio::select! {
                why = roles => why,
                () = barrier::serve(&common, waiters) => ReplicaError::Stopped,
                () = presence::keep(&common, &surroundings) => ReplicaError::Stopped,
                () = presence::end_stale_watches(&common) => ReplicaError::Stopped,
            };
            common.end(why.clone());
            if why == ReplicaError::Stopped {
                // Otherwise the leader removes the note later.
                let _ = common.journal.announce(&common.me.address, None).await;
            }
        };
        (Arc::new(replica), task)
    }

    pub fn me(&self) -> &Peer {
        &self.common.me
    }

    pub fn leadership(&self) -> watch::Receiver<ReplicaState> {
        self.common.leadership.subscribe()
    }

    /// Returns when this replica has become the leader, or has ended.
    pub async fn elected(&self) -> Result<(), ReplicaError> {
        match self.role_when(|it| *it != Role::Follower).await {
            Role::Ended(why) => Err(why),
            Role::Leader | Role::Follower => Ok(()),
        }
    }

    pub async fn ended(&self) -> ReplicaError {
        match self.role_when(|it| matches!(it, Role::Ended(_))).await {
            Role::Ended(why) => why,
            Role::Leader | Role::Follower => ReplicaError::Stopped,
        }
    }

    async fn role_when(&self, is_wanted: impl Fn(&Role) -> bool) -> Role {
        let mut leadership = self.leadership();
        let found = leadership.wait_for(|it| is_wanted(&it.role)).await;
        found.expect("the sender lives as long as the replica").role.clone()
    }

    /// Ends the replica. A leader finishes its commit, and lets a follower take over at once.
    pub fn leave(&self) {
        self.common.is_leaving.send_replace(true);
    }

    /// The time since this replica certainly had every commit.
    pub fn lag(&self) -> Duration {
        self.common.lag()
    }

    /// Whether the replica runs, and had every commit a moment ago.
    pub fn is_current(&self) -> bool {
        self.common.is_within_permit()
            && !matches!(self.common.leadership.borrow().role, Role::Ended(_))
    }

    /// Makes [`Self::is_ready`] false for good, while the replica still serves. It no longer takes over.
    pub fn begin_shutdown(&self) {
        self.common.is_shutting_down.store(true, Ordering::Relaxed);
    }

    /// Whether a load balancer should send requests to this replica.
    pub fn is_ready(&self) -> bool {
        self.is_current() && !self.common.is_shutting_down.load(Ordering::Relaxed)
    }

    /// Whether this replica may act outside of its process. No two replicas may at the same time.
    pub fn has_permit(&self) -> bool {
        self.common.is_leader() && self.common.is_within_permit()
    }

    /// The records that may have other encryption keys than this replica writes with. Only the
    /// leader counts them.
    pub fn outdated_records(&self) -> Option<usize> {
        Some(self.common.outdated.load(Ordering::Relaxed)).filter(|it| *it != usize::MAX)
    }

    /// Reports to the other replicas whether this one could connect to the leader of a term.
    pub fn report_reach(&self, term: u64, is_reached: bool) {
        self.common.unreached_term.store(if is_reached { 0 } else { term }, Ordering::Relaxed);
    }

    pub fn surroundings(&self) -> Surroundings {
        locks::lock(&self.surroundings).clone()
    }

    /// Returns when this replica has every write that was acknowledged before the call. It waits
    /// while the journal does not answer, so the caller sets a time limit.
    pub async fn barrier(&self) -> Result<(), ReplicaError> {
        let reached = async {
            let (waiter, read) = oneshot::channel();
            self.barriers.send(waiter).ok()?;
            let revision = read.await.ok()?;
            self.common.revision.subscribe().wait_for(|it| revision <= *it).await.ok().map(drop)
        };
        tokio::select! {
            biased;
            Some(()) = reached => Ok(()),
            why = self.ended() => Err(why),
        }
    }
}

impl Store for Replica {
    fn id(&self) -> Uuid {
        self.common.id
    }

    /// A transaction must fit into one [`Group`].
    fn txn(&self, ops: Vec<Op>) -> BoxFuture<'_, Result<Revision, TxnError>> {
        let (answer, answered) = oneshot::channel();
        let request = Request { ops, answer };
        let changes = request.changed().count();
        let keys = request.changed().collect::<BTreeSet<_>>().len();
        if keys < changes || keys > Group::KEYS {
            let why = format!("a transaction may change {} keys, and each only once", Group::KEYS);
            return ready(Err(TxnError::Unavailable(why))).boxed();
        }
        if !self.common.is_leader() || self.requests.send(request).is_err() {
            return ready(Err(TxnError::NotLeader)).boxed();
        }
        answered.map(|it| it.unwrap_or(Err(TxnError::Unknown))).boxed()
    }

    fn revision(&self) -> Revision {
        self.common.shared.read().revision()
    }

    fn get(&self, key: &str) -> Option<Entry> {
        self.common.shared.read().get(key).cloned()
    }

    fn range(&self, query: &RangeQuery) -> Result<Page, HistoryError> {
        self.common.shared.read().range(query)
    }

    fn watch(&self, prefix: &str, after: Revision) -> Result<Watch, HistoryError> {
        Watch::open(&self.common.shared, prefix, after)
    }

    fn compact(&self, revision: Revision) -> BoxFuture<'_, Result<(), TxnError>> {
        self.common.shared.compact(revision);
        ready(Ok(())).boxed()
    }
}
