//! The table: all members and their records in the order of the ring, with hashes of the content.
//!
//! Invariants:
//! - Each record was signed by its owner, or by the hub if it is a fence. Its stamp never
//!   decreases.
//! - A member at or below its fence has no other record.
//! - `root` is the sum of `buckets`. Each bucket is the sum of its records' digests.
//!
//! `offer` adds records. `votes` decides which members are alive.

mod offer;

use std::sync::Arc;

use crate::frame::{BUCKETS, Id};
use crate::id::{Micros, Name, hash, low};
use crate::info::{Health, key, ring_fields};
use crate::links::{Links, Vote};
use crate::record::{Fence, Record, RecordKind, Stamp};

pub use self::offer::Refusal;
pub(crate) use self::offer::{Offer, Stored};

/// The most members, including removed ones that have only a fence.
pub const MAX_MEMBERS: usize = 4_096;

/// An incarnation may exceed the known one by at most this much.
pub const MAX_JUMP: u64 = 1 << 16;

/// The largest incarnation.
pub const MAX_INCARNATION: u64 = 1 << 48;

/// The state of a member, as this member sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum State {
    /// No observer votes it down.
    #[default]
    Alive,
    /// At least one observer votes it down.
    Suspect,
    /// A quorum of observers votes it down.
    Dead,
    /// The member left the fleet on its own.
    Left,
    /// The hub removed it. It stays in this state after a readmission, until its new info arrives.
    Removed,
}

impl State {
    /// The state in reports and in the labels of metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Alive => "Alive",
            Self::Suspect => "Suspect",
            Self::Dead => "Dead",
            Self::Left => "Left",
            Self::Removed => "Removed",
        }
    }
}

/// The vote of an observer about a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReceivedVote {
    pub by: usize,
    pub incarnation: u64,
    pub vote: Vote,
    /// When this member received it.
    pub at: Micros,
}

/// A member and its records.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub name: Name,
    pub hash: u64,
    pub state: State,
    pub dialable: bool,
    pub hub: bool,
    records: [Option<Arc<Record>>; RecordKind::ALL.len()],
    /// The hub voided all incarnations up to the one in here.
    pub fence: Option<Fence>,
    pub votes: Vec<ReceivedVote>,
    /// Since when the votes are enough to declare it dead, see
    /// [`crate::votes::Tally::declares_dead`].
    pub quorum_since: Option<Micros>,
    /// Since when a quorum votes it down, regardless of `Reached` votes.
    pub down_since: Option<Micros>,
    /// The member has not refuted these votes in time, so its own votes no longer count. See
    /// [`Table::update_unrefuted`].
    pub unrefuted: bool,
    /// When this member last declared it dead.
    pub died_at: Micros,
    /// When the last frame from it arrived.
    pub last_seen: Option<Micros>,
    /// When one of its records last changed.
    pub changed_at: Micros,
    /// The member did not acknowledge updates, in spite of many retries.
    pub unresponsive: bool,
    /// The round-trip time, if this member probes it.
    pub round_trip: Option<Micros>,
}

impl Member {
    pub fn record(&self, kind: RecordKind) -> Option<&Arc<Record>> {
        self.records[kind.index()].as_ref()
    }

    pub fn records(&self) -> impl Iterator<Item = &Arc<Record>> {
        self.records.iter().flatten()
    }

    /// The member's incarnation. 0 until its info arrives.
    pub fn incarnation(&self) -> u64 {
        self.record(RecordKind::Info).map_or(0, |it| it.stamp.incarnation)
    }

    /// Whether the member takes part: it is probed, it receives updates, and its votes count.
    pub fn lives(&self) -> bool {
        matches!(self.state, State::Alive | State::Suspect)
    }

    /// The votes of its current incarnation.
    pub fn links(&self) -> Links {
        let record = self.record(RecordKind::Links);
        let current = record.filter(|it| it.stamp.incarnation == self.incarnation());
        current.and_then(|it| Links::read(it.body()).ok()).unwrap_or_default()
    }

    fn is_fenced(&self, kind: RecordKind, stamp: Stamp) -> bool {
        kind != RecordKind::Fence
            && self.fence.is_some_and(|it| stamp.incarnation <= it.incarnation)
    }

    /// Whether the key in the body of this info may use the name.
    pub fn admits(&self, info: &[u8]) -> bool {
        self.fence.and_then(|it| it.key).is_none_or(|it| it == key(info))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Table {
    seed: u64,
    pub members: Vec<Member>,
    /// The hash of each name and its index in `members`, sorted.
    pub ring: Vec<(u64, usize)>,
    buckets: [u128; BUCKETS],
    root: u128,
    records: usize,
    /// For tests: makes fences have no effect.
    pub ignores_fences: bool,
}

impl Table {
    pub fn new(fleet: &str) -> Self {
        Self {
            seed: hash(0, fleet.as_bytes()),
            members: Vec::new(),
            ring: Vec::new(),
            buckets: [0; BUCKETS],
            root: 0,
            records: 0,
            ignores_fences: false,
        }
    }

    pub fn hash_of(&self, name: &str) -> u64 {
        hash(self.seed, name.as_bytes())
    }

    pub fn root(&self) -> u128 {
        self.root
    }

    /// Half of the root, as long as a bucket's hash. This is enough to detect a difference.
    #[expect(clippy::cast_possible_truncation, reason = "only the low half is needed")]
    pub fn short_root(&self) -> u64 {
        self.root as u64
    }

    /// The number of records.
    pub fn records(&self) -> usize {
        self.records
    }

    /// The hash of each bucket, in the form that frames contain.
    pub fn buckets(&self) -> [u64; BUCKETS] {
        self.buckets.map(low)
    }

    pub fn find(&self, hash: u64) -> Option<usize> {
        let at = self.ring.binary_search_by_key(&hash, |(position, _)| *position).ok()?;
        let (_, index) = self.ring[at];
        Some(index)
    }

    pub fn named(&self, name: &str) -> Option<usize> {
        self.find(self.hash_of(name)).filter(|at| self.members[*at].name.as_str() == name)
    }

    /// The members that are alive or suspected.
    pub fn living(&self) -> impl Iterator<Item = usize> {
        (0..self.members.len()).filter(|it| self.members[*it].lives())
    }

    /// Adds a member without records. Returns `None` if the table is full.
    pub fn add(&mut self, name: &Name, hash: u64) -> Option<usize> {
        if self.members.len() >= MAX_MEMBERS {
            return None;
        }
        let at = self.members.len();
        let place = self.ring.partition_point(|(position, _)| *position < hash);
        self.ring.insert(place, (hash, at));
        self.members.push(Member {
            name: name.clone(),
            hash,
            state: State::Removed,
            dialable: false,
            hub: false,
            records: Default::default(),
            fence: None,
            votes: Vec::new(),
            quorum_since: None,
            down_since: None,
            unrefuted: false,
            died_at: 0,
            last_seen: None,
            changed_at: 0,
            unresponsive: false,
            round_trip: None,
        });
        Some(at)
    }

    /// Replaces or removes a record. Updates the hashes and the fields that are read from records.
    fn put(
        &mut self,
        at: usize,
        kind: RecordKind,
        new: Option<Arc<Record>>,
    ) -> Option<Arc<Record>> {
        let member = &mut self.members[at];
        match (kind, &new) {
            (RecordKind::Info, Some(record)) => {
                let (health, dialable, hub) = ring_fields(record.body());
                member.dialable = dialable;
                member.hub = hub;
                member.state = match member.state {
                    _ if health == Health::Left => State::Left,
                    State::Left | State::Removed => State::Alive,
                    state => state,
                };
            }
            (RecordKind::Fence, Some(record)) => {
                member.fence = Fence::read(record.stamp, record.body()).ok();
            }
            _ => {}
        }
        let added = new.as_ref().map_or(0, |it| it.digest);
        self.records += usize::from(new.is_some());
        let old = std::mem::replace(&mut member.records[kind.index()], new);
        self.records -= usize::from(old.is_some());
        let change = added.wrapping_sub(old.as_ref().map_or(0, |it| it.digest));
        let bucket = &mut self.buckets[bucket(member.hash)];
        *bucket = bucket.wrapping_add(change);
        self.root = self.root.wrapping_add(change);
        match (kind, &old, self.members[at].record(RecordKind::Info)) {
            (RecordKind::Fence, ..) if !self.ignores_fences => self.apply_fence(at),
            // Records that the old key signed would be refused now.
            (RecordKind::Info, Some(old), Some(new)) if key(old.body()) != key(new.body()) => {
                self.put(at, RecordKind::Links, None);
                self.put(at, RecordKind::Services, None);
            }
            _ => {}
        }
        old
    }

    /// Removes the records that the fence voids. Without an info no other record can be verified,
    /// so all of them go with it.
    fn apply_fence(&mut self, at: usize) {
        let member = &self.members[at];
        let stays = |it: &Arc<Record>| {
            !member.is_fenced(RecordKind::Info, it.stamp) && member.admits(it.body())
        };
        let without_info = !member.record(RecordKind::Info).is_some_and(stays);
        for kind in RecordKind::ALL.into_iter().filter(|it| *it != RecordKind::Fence) {
            let record = self.members[at].record(kind);
            if record.is_some_and(|it| without_info || self.members[at].is_fenced(kind, it.stamp)) {
                self.put(at, kind, None);
            }
        }
        if without_info {
            self.members[at].state = State::Removed;
        }
    }

    /// The ids of all records in the buckets whose bits are set.
    pub fn ids(&self, buckets: u64) -> Vec<Id> {
        let mut ids = Vec::new();
        for (hash, at) in &self.ring {
            if buckets >> bucket(*hash) & 1 == 1 {
                ids.extend(self.members[*at].records().map(|it| id(*hash, it)));
            }
        }
        ids
    }

    /// The stored record with the owner and kind of this id.
    pub fn record(&self, id: &Id) -> Option<&Arc<Record>> {
        self.members[self.find(id.owner)?].record(id.kind)
    }
}

pub(crate) fn id(owner: u64, record: &Record) -> Id {
    // The top bits, so that ids compare in the same order as digests.
    let check = u32::try_from(record.digest >> 96).expect("a quarter of 128 bits");
    Id { owner, kind: record.kind, stamp: record.stamp, check }
}

/// The top bits of a hash, so that a bucket is an arc of the ring.
pub(crate) fn bucket(hash: u64) -> usize {
    usize::try_from(hash >> 58).expect("six bits")
}
