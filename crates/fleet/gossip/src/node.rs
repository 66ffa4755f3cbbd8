//! The state of one member, and the order in which it handles an event.
//!
//! Reading order: this file, then `merge` (new records), `local` (this member's own records),
//! `probe` and `answer` (failure detection), `push` (sending updates), `repair` (finding missed
//! updates) and `join`. Each adds methods to [`Node`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::event::{Action, Channel, Event, Setup};
use crate::frame::{Frame, MAX_DATAGRAM};
use crate::health::{LocalHealth, RoundTrip};
use crate::id::{Micros, Name, Rng, SECOND};
use crate::join::Join;
use crate::keys::Keys;
use crate::local::LocalState;
use crate::probe::Subject;
use crate::probe_schedule::ProbeSchedule;
use crate::queue::{ForwardedParts, Outbox, Unacknowledged};
use crate::rate_limit::{RateLimit, Window};
use crate::record::{Record, RecordKind, RecordRef};
use crate::repair::Repair;
use crate::table::{State, Table};

/// If a timer fires this late, the member was paused.
const MAX_DELAY: Micros = 3 * SECOND;

/// Counts events for users and tests. No decision depends on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Probes started.
    pub probes: u64,
    /// Probes that needed the help of other observers.
    pub indirect_probes: u64,
    /// Records pushed, retries included.
    pub pushed: u64,
    /// Records received by push.
    pub received: u64,
    /// Pushed records that this member already had.
    pub duplicates: u64,
    /// Exchanges started because hashes differed.
    pub repairs: u64,
    /// Records received by repair.
    pub repaired: u64,
    /// Members declared dead.
    pub deaths: u64,
    /// Frames that are malformed, or that contain another name than the peer's.
    pub malformed: u64,
    /// Records refused.
    pub refused: u64,
    /// Times that this member was paused.
    pub pauses: u64,
    /// The greatest length of any queue.
    pub longest_queue: usize,
}

/// One member of the fleet. The driver passes events to it, applies its actions, and sends a timer
/// event at [`Node::wakes_at`].
pub struct Node {
    pub(crate) table: Table,
    pub(crate) keys: Arc<dyn Keys>,
    pub(crate) me: usize,
    pub(crate) name: Name,
    pub(crate) hash: u64,
    pub(crate) rng: Rng,
    pub(crate) now: Micros,
    pub(crate) local: LocalState,
    pub(crate) subjects: Vec<Subject>,
    pub(crate) ring_changed: bool,
    pub(crate) probe_schedule: ProbeSchedule,
    pub(crate) local_health: LocalHealth,
    pub(crate) round_trip: RoundTrip,
    pub(crate) seq: u64,
    /// The two members that sent the latest frames, and when.
    pub(crate) recent_peers: [(usize, Micros); 2],
    pub(crate) state_timers: BTreeSet<(Micros, usize)>,
    pub(crate) outbox: Outbox,
    pub(crate) unacknowledged: Unacknowledged,
    pub(crate) forwarded_parts: ForwardedParts,
    pub(crate) repair: Repair,
    pub(crate) join: Join,
    pub(crate) rate_limit: RateLimit,
    /// Updates forwarded in the current second, by peer and owner.
    pub(crate) forwarded: Window<BTreeMap<(u64, usize), u8>>,
    pub(crate) removed: bool,
    pub(crate) actions: Vec<Action>,
    pub(crate) counters: Counters,
}

impl Node {
    /// Starts a member with its [`Node::snapshot`] from disk, which may be empty. If it is damaged,
    /// the readable part is used.
    pub fn new(setup: Setup, snapshot: &[u8], now: Micros, actions: &mut Vec<Action>) -> Self {
        let table = Table::new(&setup.fleet);
        let hash = table.hash_of(setup.name.as_str());
        let mut node = Self {
            table,
            keys: setup.keys,
            me: usize::MAX,
            name: setup.name,
            hash,
            rng: Rng::new(setup.seed),
            now,
            local: LocalState::new(setup.info, setup.incarnation),
            subjects: Vec::new(),
            ring_changed: true,
            probe_schedule: ProbeSchedule::default(),
            local_health: LocalHealth::default(),
            round_trip: RoundTrip::default(),
            seq: 0,
            recent_peers: [(usize::MAX, 0); 2],
            state_timers: BTreeSet::new(),
            outbox: Outbox::default(),
            unacknowledged: Unacknowledged::default(),
            forwarded_parts: ForwardedParts::default(),
            repair: Repair::default(),
            join: Join::default(),
            rate_limit: RateLimit::default(),
            forwarded: Window::default(),
            removed: false,
            actions: std::mem::take(actions),
            counters: Counters::default(),
        };
        let added = node.table.add(&node.name, hash);
        node.me = added.expect("an empty table has space");
        node.restore(snapshot);
        if !node.removed {
            node.begin_incarnation();
            node.settle();
        }
        *actions = std::mem::take(&mut node.actions);
        node
    }

    /// Handles an event and appends the resulting actions. Time never runs backwards: an earlier
    /// `now` counts as the latest one.
    pub fn handle(&mut self, event: Event<'_>, now: Micros, actions: &mut Vec<Action>) {
        std::mem::swap(&mut self.actions, actions);
        let late = now.saturating_sub(self.wakes_at().max(self.now));
        self.now = self.now.max(now);
        if self.removed {
            self.while_removed(&event);
        } else {
            if late > MAX_DELAY {
                self.resumed();
            }
            self.dispatch(event);
            self.settle();
        }
        std::mem::swap(&mut self.actions, actions);
    }

    fn dispatch(&mut self, event: Event<'_>) {
        match event {
            Event::Frame { from, bytes } => self.on_frame(from, bytes),
            Event::Timer => {}
            Event::Publish(info) => self.publish_info(*info),
            Event::Export(services) => self.export(services),
            Event::Fence(bytes) => {
                if let Ok(record) = RecordRef::read(bytes)
                    && record.kind == RecordKind::Fence
                {
                    // The counters include refused records.
                    let _ = self.merge(&record, true);
                }
            }
            Event::SeedConnected(name) => self.on_seed_connected(&name),
            Event::Undialable(name) => self.on_undialable(&name),
            Event::Leave => self.leave(),
        }
    }

    /// Handles an event while this member is removed. Only a newer fence matters then, since the
    /// hub may have admitted it again.
    fn while_removed(&mut self, event: &Event<'_>) {
        self.redial_if_removed();
        let record = match event {
            // A peer that has a newer fence replies with it.
            Event::SeedConnected(peer) => {
                let root = self.table.short_root();
                self.send(peer, Channel::Stream, &Frame::Ping { seq: 0, root, suspected: false });
                None
            }
            Event::Fence(bytes) => RecordRef::read(bytes).ok(),
            Event::Frame { bytes, .. } => match Frame::read(bytes) {
                Ok((_, Frame::Push { record, .. })) => RecordRef::read(record).ok(),
                _ => None,
            },
            _ => None,
        };
        if let Some(record) = record.filter(|it| it.kind == RecordKind::Fence) {
            let _ = self.merge(&record, false);
            if let Event::Frame { from, .. } = event {
                self.send_own_info(from);
            }
        }
    }

    /// The time of the next [`Event::Timer`]. It may change with each event.
    pub fn wakes_at(&self) -> Micros {
        if self.removed {
            return self.join.redial_due();
        }
        let subjects = self.subjects.iter().map(|it| it.due);
        let state_timers = self.state_timers.first().map(|(due, _)| *due);
        let queues = [
            self.outbox.due(),
            self.unacknowledged.due(),
            state_timers,
            self.repair.due(),
            self.join.due(),
        ];
        subjects
            .chain(queues.into_iter().flatten())
            .chain(self.local.due())
            .min()
            .unwrap_or(u64::MAX)
    }

    /// Runs everything that is due.
    fn settle(&mut self) {
        self.probe_due();
        while let Some((due, at)) = self.state_timers.first().copied()
            && due <= self.now
        {
            self.state_timers.pop_first();
            self.update_state(at);
        }
        self.publish_due();
        self.join_due();
        self.repair_due();
        self.push_due();
        if self.ring_changed {
            self.ring_changed = false;
            self.choose_subjects();
        }
        let queues = [
            self.outbox.len(),
            self.unacknowledged.len(),
            self.state_timers.len(),
            self.join.longest_queue(),
        ];
        let longest = &mut self.counters.longest_queue;
        *longest = queues.into_iter().fold(*longest, usize::max);
    }

    fn on_frame(&mut self, from: &Name, bytes: &[u8]) {
        let Ok((named, frame)) = Frame::read(bytes) else {
            self.counters.malformed += 1;
            return;
        };
        if named != from.as_str() || *from == self.name {
            self.counters.malformed += 1;
            return;
        }
        let peer = self.table.named(from.as_str());
        if let Some(at) = peer {
            if self.table.members[at].state == State::Removed
                && self.table.members[at].fence.is_some()
            {
                self.answer_removed(at, &frame);
                return;
            }
            self.saw(at);
        }
        match frame {
            Frame::Ping { seq, root, suspected } => {
                // A suspected member replies over the channel of the probe.
                let channel = if suspected { Channel::Stream } else { Channel::Datagram };
                self.on_ping(from, peer, seq, root, channel);
            }
            Frame::Ack { seq, root, next_ms } => self.on_ack(peer, seq, root, next_ms),
            Frame::Check { seq, subject } => self.on_check(peer, seq, subject),
            Frame::Checked { seq, subject, reached } => {
                self.on_checked(peer, seq, subject, reached);
            }
            Frame::Push { part, record } => self.on_push(from, peer, part, record),
            Frame::PushAck { record } => self.on_push_ack(peer, record),
            Frame::Join { record } => self.on_join(from, record),
            Frame::Records(batch) => self.on_records(from, peer, &batch),
            Frame::Sync { root, buckets } => self.on_sync(from, root, &buckets),
            Frame::Ids { buckets, ids } => self.on_ids(from, peer, buckets, &ids),
            Frame::Want { ids } => self.on_want(from, &ids),
        }
    }

    pub(crate) fn saw(&mut self, at: usize) {
        self.table.members[at].last_seen = Some(self.now);
        self.table.members[at].unresponsive = false;
        if self.recent_peers[0].0 != at {
            self.recent_peers[1] = self.recent_peers[0];
        }
        self.recent_peers[0] = (at, self.now);
        self.on_sign_of_life(at);
    }

    /// Replies to a removed member with its fence, and with nothing else.
    fn answer_removed(&mut self, at: usize, frame: &Frame<'_>) {
        // A member that was admitted again introduces itself with an incarnation above its fence.
        if let Frame::Join { record } | Frame::Push { record, .. } = frame
            && let Ok(record) = RecordRef::read(record)
            && record.name == self.table.members[at].name.as_str()
            && self.merge(&record, true) == Ok(true)
        {
            let from = self.table.members[at].name.clone();
            if matches!(frame, Frame::Join { .. }) {
                self.answer_join(&from);
            }
            return;
        }
        if self.rate_limit.allows(self.table.members[at].hash, RateLimit::FENCE, self.now)
            && let Some(fence) = self.table.members[at].record(RecordKind::Fence).cloned()
        {
            let part = crate::ring::Part::single(self.table.members[at].hash);
            let frame = Frame::Push { part, record: fence.bytes() };
            let to = self.table.members[at].name.clone();
            self.send(&to, Channel::Stream, &frame);
        }
    }

    pub(crate) fn send(&mut self, to: &Name, channel: Channel, frame: &Frame<'_>) {
        let bytes = frame.bytes(self.name.as_str());
        let channel = if bytes.len() > MAX_DATAGRAM { Channel::Stream } else { channel };
        self.actions.push(Action::Send { to: to.clone(), channel, bytes });
    }

    pub(crate) fn send_at(&mut self, at: usize, channel: Channel, frame: &Frame<'_>) {
        let to = self.table.members[at].name.clone();
        self.send(&to, channel, frame);
    }

    /// The name of this member.
    pub fn name(&self) -> &Name {
        &self.name
    }

    /// The events counted so far.
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// The hash of all records. Equal tables have equal roots.
    pub fn root(&self) -> u128 {
        self.table.root()
    }

    /// The current incarnation.
    pub fn incarnation(&self) -> u64 {
        self.local.incarnation
    }

    /// The info of member `name`, if it is in the table.
    pub fn info_of(&self, name: &str) -> Option<crate::info::MemberInfo> {
        let record = self.table.members[self.table.named(name)?].record(RecordKind::Info)?;
        crate::info::MemberInfo::read(record.body()).ok()
    }

    /// The record of this kind of member `name`.
    pub fn record_of(&self, name: &str, kind: RecordKind) -> Option<&Arc<Record>> {
        self.table.members[self.table.named(name)?].record(kind)
    }

    /// All fences, as signed records.
    pub fn fences(&self) -> Vec<Vec<u8>> {
        let fences = self.table.members.iter().filter_map(|it| it.record(RecordKind::Fence));
        fences.map(|it| it.bytes().to_vec()).collect()
    }

    /// The state of `name` as this member sees it.
    pub fn state_of(&self, name: &str) -> Option<State> {
        Some(self.table.members[self.table.named(name)?].state)
    }
}
