//! The state that the tasks of one replica share, and the times of the protocol.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, AtomicUsize},
    },
    time::Duration,
};

use jiff::Timestamp;
use kogge_model::locks;
use tokio::{sync::watch, time::Instant};
use uuid::Uuid;

use super::{
    error::ReplicaError,
    head::{Head, Peer},
    journal::Journal,
};
use crate::{encryption::Keys, types::Revision, watch::Shared};

/// The time between two commits of an idle leader.
pub(super) const HEARTBEAT: Duration = Duration::from_millis(500);
/// After this time without a permit a leader ends. A follower that lags so long ends its watches.
pub(super) const CUT_OFF: Duration = Duration::from_secs(8);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    Follower,
    Leader,
    /// A leader never becomes a follower.
    Ended(ReplicaError),
}

/// A replica's role, and the leader that it has seen last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    pub role: Role,
    pub term: u64,
    pub leader: Option<Peer>,
}

/// A moment on two clocks. The monotonic one stops while the machine is suspended, and the other
/// one can be set back.
#[derive(Clone, Copy)]
pub(super) struct Moment {
    pub instant: Instant,
    time: Timestamp,
}

pub(super) struct Common {
    pub id: Uuid,
    pub me: Peer,
    pub journal: Arc<dyn Journal>,
    pub keys: Keys,
    pub now: fn() -> Timestamp,
    pub shared: Arc<Shared>,
    pub leadership: watch::Sender<ReplicaState>,
    /// The revision of `shared`, for those who wait for it.
    pub revision: watch::Sender<Revision>,
    /// The last moment at which this replica certainly had every commit.
    pub current_at: Mutex<Moment>,
    /// The permit of the last commit. A leader has the shorter one while the next is in flight.
    pub permit: Mutex<Duration>,
    /// A replica runs that would take over after the usual permit, whatever the head states.
    pub has_older_peer: AtomicBool,
    pub is_shutting_down: AtomicBool,
    pub is_leaving: watch::Sender<bool>,
    /// The records that the leader has not yet rewritten with its keys.
    pub outdated: AtomicUsize,
    /// For this replica's note.
    pub unreached_term: AtomicU64,
}

impl Moment {
    pub fn now(now: fn() -> Timestamp) -> Self {
        Self { instant: Instant::now(), time: now() }
    }
}

impl Common {
    pub fn lag(&self) -> Duration {
        let Moment { instant, time } = *locks::lock(&self.current_at);
        instant.elapsed().max((self.now)().duration_since(time).try_into().unwrap_or_default())
    }

    pub fn is_within_permit(&self) -> bool {
        // The guard keeps a shorter permit from being missed between the two reads.
        let permit = locks::lock(&self.permit);
        self.lag() < *permit
    }

    /// Call it before a head is sent: followers may read it although its answer is lost.
    pub fn shorten_permit(&self, next: &Head) {
        let mut permit = locks::lock(&self.permit);
        *permit = next.permit().min(*permit);
    }

    pub fn set_current(&self, at: Moment) {
        *locks::lock(&self.current_at) = at;
    }

    pub fn is_leader(&self) -> bool {
        self.leadership.borrow().role == Role::Leader
    }

    /// Records a head whose events are published.
    pub fn advance(&self, head: &Head, role: Role) {
        *locks::lock(&self.permit) = head.permit();
        self.revision.send_if_modified(|it| std::mem::replace(it, head.revision) != head.revision);
        let leadership = ReplicaState { role, term: head.term, leader: head.leader.clone() };
        self.leadership.send_if_modified(|it| std::mem::replace(it, leadership) != *it);
    }

    pub fn end(&self, why: ReplicaError) {
        self.leadership.send_modify(|it| it.role = Role::Ended(why));
    }

    pub async fn leaving(&self) {
        // The sender lives as long as `self`.
        let _ = self.is_leaving.subscribe().wait_for(|it| *it).await;
    }
}
