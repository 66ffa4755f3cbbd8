//! Sends updates down a tree of members. Each hop is acknowledged.
//!
//! Invariants:
//! - A member that receives an update with a part of the ring forwards it to exactly that part,
//!   once.
//! - The parts that a member assigns for a record are disjoint, and contain neither itself nor the
//!   owner.

use std::sync::Arc;

use crate::event::Channel;
use crate::frame::Frame;
use crate::health::PUSH_WAIT;
use crate::id::{MS, Micros, Name, SECOND};
use crate::node::Node;
use crate::queue::{Push, SentPush};
use crate::rate_limit::RateLimit;
use crate::record::{Record, RecordKind, RecordRef};
use crate::ring::Part;
use crate::table::Refusal;

/// A part with at most this many recipients gets the update directly.
const MAX_DIRECT: usize = 24;

/// The most tries of an update.
const MAX_TRIES: u8 = 8;

/// Each try sends one more copy than the previous one, up to this many. At 30 % loss one of a
/// million pushes needs 12 copies, which five tries send.
const MAX_COPIES: u8 = 4;

/// After this many tries without an acknowledgement a member is unresponsive, until a frame from it
/// arrives. In a partition half of the fleet may be unreachable and not yet declared dead. At 30 %
/// loss of updates and acknowledgements, one push of 180,000 ends like this by chance.
const UNRESPONSIVE_AFTER: u8 = 6;

/// The most tries of further updates for an unresponsive member.
const UNRESPONSIVE_TRIES: u8 = 2;

/// The most updates of an owner that are forwarded for a peer in one second.
const MAX_FORWARDS: u8 = 40;
/// An update is forwarded for this long after its first arrival.
const FORWARD_WINDOW: Micros = 5 * SECOND;

/// After this many tries without an acknowledgement, the sender forwards to the recipient's part
/// itself.
const TAKE_OVER_AFTER: u8 = 2;

impl Node {
    /// Sends a record to all members in a part, except for this member, the owner and `not`. Some
    /// of them receive it with a part of their own, to which they forward it.
    pub(crate) fn forward(
        &mut self,
        owner: usize,
        record: &Arc<Record>,
        part: Part,
        not: Option<usize>,
    ) {
        self.forward_as(self.hash, owner, record, part, not);
    }

    /// Chooses the recipients that the member with the hash `sender` would choose.
    fn forward_as(
        &mut self,
        sender: u64,
        owner: usize,
        record: &Arc<Record>,
        part: Part,
        not: Option<usize>,
    ) {
        for (to, part) in self.assign(part, sender, [Some(owner), not]) {
            let push = Push { to, owner, record: record.clone(), part };
            if self.outbox.allows_immediate(self.now) {
                self.transmit(push, 1, 1);
            } else {
                self.outbox.push(push);
            }
        }
    }

    /// Divides a part: returns the next recipients, and the part to which each one forwards.
    pub(crate) fn assign(
        &self,
        part: Part,
        sender: u64,
        not: [Option<usize>; 2],
    ) -> Vec<(usize, Part)> {
        let only = |at: usize| (self.next_hop(at), Part::single(self.table.members[at].hash));
        let mut out = Vec::new();
        let mut part = part;
        loop {
            let few: Vec<usize> = self.recipients(part, not).take(MAX_DIRECT + 1).collect();
            if few.len() <= MAX_DIRECT || part.children() < 8 {
                out.extend(few.into_iter().map(only));
                return out;
            }
            let mut mine = None;
            for child in (0..8).map(|it| part.child(it)) {
                if child.contains(self.hash) {
                    mine = Some(child);
                } else if let Some(to) = self.table.delegate(child, sender, not) {
                    out.push((to, child));
                } else {
                    out.extend(self.recipients(child, not).map(only));
                }
            }
            match mine {
                Some(child) => part = child,
                None => return out,
            }
        }
    }

    /// The live members in a part that need the update.
    fn recipients(&self, part: Part, not: [Option<usize>; 2]) -> impl Iterator<Item = usize> {
        let fit = move |it: &usize| {
            *it != self.me && !not.contains(&Some(*it)) && self.table.members[*it].lives()
        };
        self.table.within(part).filter(fit)
    }

    /// Returns the member itself if this member can reach it. Otherwise returns one of its
    /// observers, to which it has dialled.
    fn next_hop(&self, to: usize) -> usize {
        let table = &self.table;
        if table.members[to].dialable || table.observers(to).any(|it| it == self.me) {
            return to;
        }
        table.observers(to).next().unwrap_or(to)
    }

    fn transmit(&mut self, push: Push, tries: u8, copies: u8) {
        let frame = Frame::Push { part: push.part, record: push.record.bytes() };
        let bytes = frame.bytes(self.name.as_str());
        let to = self.table.members[push.to].name.clone();
        let channel = if bytes.len() > crate::frame::MAX_DATAGRAM {
            Channel::Stream
        } else {
            Channel::Datagram
        };
        let copies = if channel == Channel::Stream { 1 } else { copies };
        for _ in 1..copies {
            self.actions.push(crate::Action::Send {
                to: to.clone(),
                channel,
                bytes: bytes.clone(),
            });
        }
        self.actions.push(crate::Action::Send { to, channel, bytes });
        self.counters.pushed += u64::from(copies);
        let due = self.now + self.round_trip.wait(PUSH_WAIT);
        self.unacknowledged.put(SentPush { push, tries, at: self.now, due });
    }

    /// Sends queued updates as far as the rate allows, and retries those that were not acknowledged
    /// in time.
    pub(crate) fn push_due(&mut self) {
        if self.unacknowledged.due().is_some_and(|it| it <= self.now) {
            for sent in self.unacknowledged.take_due(self.now) {
                self.retry(sent);
            }
        }
        while let Some(push) = self.outbox.pop(self.now) {
            self.transmit(push, 1, 1);
        }
    }

    fn retry(&mut self, sent: SentPush) {
        let SentPush { mut push, tries, .. } = sent;
        let newest = self.table.members[push.owner].record(push.record.kind);
        if newest.is_none_or(|it| it.stamp != push.record.stamp) {
            return;
        }
        let only = Part::single(self.table.members[push.to].hash);
        let lives = self.table.members[push.to].lives();
        if (tries >= TAKE_OVER_AFTER || !lives) && push.part != only {
            let owner = push.owner;
            let record = push.record.clone();
            let part = push.part;
            let recipient = self.table.members[push.to].hash;
            self.forward_as(recipient, owner, &record, part, Some(push.to));
            // If the recipient was only a relay for a member in the part, that member has just been
            // served another way.
            if !part.contains(recipient) {
                return;
            }
            push.part = only;
        }
        // The update that made the member unresponsive still gets all of its tries.
        let silent = self.table.members[push.to].unresponsive && tries <= UNRESPONSIVE_TRIES;
        self.table.members[push.to].unresponsive |= tries >= UNRESPONSIVE_AFTER;
        let most = if silent { UNRESPONSIVE_TRIES } else { MAX_TRIES };
        if lives && tries < most {
            self.transmit(push, tries + 1, (tries + 1).min(MAX_COPIES));
        }
    }

    pub(crate) fn on_push_ack(&mut self, peer: Option<usize>, record: u64) {
        let Some(peer) = peer else { return };
        if let Some(sent) = self.unacknowledged.take(peer, record)
            && sent.tries == 1
        {
            self.round_trip.record(self.now - sent.at);
        }
    }

    /// An update arrived.
    pub(crate) fn on_push(&mut self, from: &Name, peer: Option<usize>, part: Part, bytes: &[u8]) {
        let peer_hash = self.table.hash_of(from.as_str());
        if self.rate_limit.blocks(peer_hash, RateLimit::FORGED, self.now) {
            return;
        }
        let Ok(record) = RecordRef::read(bytes) else {
            self.counters.malformed += 1;
            return;
        };
        self.counters.received += 1;
        let learned = self.merge(&record, false);
        match learned {
            Ok(new) => self.counters.duplicates += u64::from(!new),
            Err(Refusal::Forged) => {
                self.rate_limit.allows(peer_hash, RateLimit::FORGED, self.now);
                return;
            }
            Err(_) => return,
        }
        let digest = record.digest();
        let frame = Frame::PushAck { record: crate::id::low(digest) };
        self.send(from, Channel::Datagram, &frame);
        let kept = self.table.named(record.name).and_then(|at| {
            let kept = self.table.members[at].record(record.kind)?;
            (kept.digest == digest).then(|| (at, kept.clone()))
        });
        if record.kind == RecordKind::Fence && record.name == self.name.as_str() {
            self.send_own_info(from);
        }
        if let Some((owner, kept)) = kept
            && part != Part::single(self.hash)
            && self.forwarded_parts.insert(kept.short(), part)
            && self.may_forward(peer_hash, owner)
        {
            self.forward_or_defer(owner, &kept, part, peer);
        }
    }

    /// Sends this member's info to a peer. A peer that sends a member its own fence has no newer
    /// info, and forwards the one that it receives.
    pub(crate) fn send_own_info(&mut self, to: &Name) {
        if let Some(info) = self.table.members[self.me].record(RecordKind::Info).cloned() {
            let part = Part::single(self.table.hash_of(to.as_str()));
            self.send(to, Channel::Stream, &Frame::Push { part, record: info.bytes() });
        }
    }

    /// Whether to forward an update. Only recent updates are forwarded, and only so many of one
    /// owner for one peer. Otherwise a hostile member could keep the fleet busy with old records or
    /// with its own.
    fn may_forward(&mut self, peer: u64, owner: usize) -> bool {
        let passed = self.forwarded.current(SECOND, self.now).entry((peer, owner)).or_default();
        *passed = passed.saturating_add(1);
        *passed <= MAX_FORWARDS && self.now < self.table.members[owner].changed_at + FORWARD_WINDOW
    }

    /// A frame to this member could not be sent. Retries its updates soon by another route.
    pub(crate) fn on_undialable(&mut self, name: &Name) {
        if let Some(at) = self.table.named(name.as_str()) {
            self.unacknowledged.expedite(at, TAKE_OVER_AFTER, self.now + MS);
        }
    }
}
