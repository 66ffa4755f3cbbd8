//! Finds and exchanges missed records by comparing hashes.
//!
//! Invariant: while the roots of two live members that communicate differ, one of them has a repair
//! scheduled.

use crate::event::Channel;
use crate::frame::{BUCKETS, Batch, CHUNK, Frame, Id};
use crate::id::{MS, Micros, Name, SECOND};
use crate::node::Node;
use crate::rate_limit::RateLimit;
use crate::record::{Record, RecordKind, RecordRef};
use crate::ring::Part;
use crate::table::{State, bucket, id};

/// A repair starts after this long without new records, and after [`MAX_QUIET_WAIT`] at the latest.
const QUIET: Micros = 300 * MS;
const MAX_QUIET_WAIT: Micros = 2 * SECOND;
/// While exchanges bring new records, the next peer is asked after this delay.
const NEXT_PEER_DELAY: Micros = 250 * MS;
/// The timeout of an exchange.
const EXCHANGE_TIMEOUT: Micros = SECOND;
/// The share of exchanges with a member that is declared dead, in a million: one in 16.
const DEAD_PEER_CHANCE: u64 = 62_500;

#[derive(Debug, Default)]
pub(crate) struct Repair {
    exchange: Option<Exchange>,
    /// Whether the current exchange has brought new records.
    productive: bool,
    last_change: Micros,
}

/// A scheduled or running exchange with a peer.
#[derive(Clone, Copy, Debug)]
struct Exchange {
    peer: usize,
    /// When hashes began to differ.
    since: Micros,
    due: Micros,
    /// The peer was already asked. If records are still missing afterwards, another peer is next.
    peer_tried: bool,
}

impl Repair {
    pub fn due(&self) -> Option<Micros> {
        self.exchange.map(|it| it.due)
    }

    pub fn changed(&mut self, now: Micros) {
        self.last_change = now;
    }
}

impl Node {
    /// Compares the root of a peer with this member's, and schedules a repair if they differ.
    pub(crate) fn compare_root(&mut self, peer: usize, root: u64) {
        if root == self.table.short_root() {
            if self.repair.exchange.is_some_and(|it| it.peer == peer) && !self.repair.productive {
                self.repair.exchange = None;
            }
        } else if self.repair.exchange.is_none() {
            let due = self.now + QUIET + self.rng.below(QUIET / 2);
            self.repair.exchange = Some(Exchange { peer, since: self.now, due, peer_tried: false });
        }
    }

    pub(crate) fn repair_due(&mut self) {
        let Some(exchange) = self.repair.exchange.filter(|it| it.due <= self.now) else { return };
        let Exchange { peer, since, peer_tried, .. } = exchange;
        let busy = self.now < self.repair.last_change + QUIET && self.now < since + MAX_QUIET_WAIT;
        if busy && !self.repair.productive {
            self.repair.exchange = Some(Exchange { due: self.now + QUIET / 2, ..exchange });
            return;
        }
        let peer = match self.dead_peer() {
            Some(dead) => Some(dead),
            None if peer_tried || !self.table.members[peer].lives() => self.random_peer(),
            None => Some(peer),
        };
        self.repair.productive = false;
        self.repair.exchange = None;
        if let Some(peer) = peer {
            self.counters.repairs += 1;
            // Keep the exchange until its reply arrives, so that no second one starts meanwhile.
            let since = self.now;
            let due = self.now + EXCHANGE_TIMEOUT;
            self.repair.exchange = Some(Exchange { peer, since, due, peer_tried: true });
            let frame =
                Frame::Sync { root: self.table.root(), buckets: Box::new(self.table.buckets()) };
            self.send_at(peer, Channel::Stream, &frame);
        }
    }

    /// Rarely returns a dead member. It may be alive, and have records that nobody else has.
    fn dead_peer(&mut self) -> Option<usize> {
        let members = self.table.members.iter().enumerate();
        let dead = members.filter(|(_, it)| it.state == State::Dead && it.dialable);
        let dead: Vec<usize> = dead.map(|(index, _)| index).collect();
        let now = !dead.is_empty() && self.rng.chance(DEAD_PEER_CHANCE);
        if now { self.rng.choose(&dead).copied() } else { None }
    }

    /// A random live member that this one can reach. It is one of the recipients of its updates if
    /// possible, since a new link costs more than the exchange.
    fn random_peer(&mut self) -> Option<usize> {
        let linked = self.assign(Part::WHOLE, self.hash, [None; 2]).into_iter().map(|it| it.0);
        let linked: Vec<usize> = linked.filter(|it| self.table.members[*it].dialable).collect();
        if let Some(peer) = self.rng.choose(&linked) {
            return Some(*peer);
        }
        let mine = self.table.members[self.me].dialable;
        let fit = |it: &usize| *it != self.me && (self.table.members[*it].dialable || mine);
        let all: Vec<usize> = self.table.living().filter(fit).collect();
        let dialable: Vec<usize> =
            all.iter().copied().filter(|it| self.table.members[*it].dialable).collect();
        self.rng.choose(if dialable.is_empty() { &all } else { &dialable }).copied()
    }

    /// Schedules an exchange with a random peer at once, since this member may have missed much.
    pub(crate) fn repair_soon(&mut self) {
        if let Some(peer) = self.random_peer() {
            let due = self.now + 10 * MS;
            self.repair.exchange = Some(Exchange { peer, since: 0, due, peer_tried: false });
        }
    }

    pub(crate) fn on_sync(&mut self, from: &Name, root: u128, theirs: &[u64; BUCKETS]) {
        if !self.rate_limit.allows(self.table.hash_of(from.as_str()), RateLimit::SYNC, self.now) {
            return;
        }
        let mine = self.table.buckets();
        let differing = (0..BUCKETS).filter(|it| mine[*it] != theirs[*it]);
        let mask = differing.fold(0, |mask: u64, it| mask | 1 << it);
        if mask == 0 || root == self.table.root() {
            self.send(from, Channel::Stream, &Frame::Ids { buckets: 0, ids: Vec::new() });
            return;
        }
        let ids = self.table.ids(mask);
        let mut chunk: Vec<Id> = Vec::new();
        let mut covered: u64 = 0;
        let mut rest = ids.into_iter().peekable();
        for at in (0..BUCKETS).filter(|it| mask >> it & 1 == 1) {
            while let Some(id) = rest.next_if(|it| bucket(it.owner) == at) {
                chunk.push(id);
            }
            covered |= 1 << at;
            if chunk.len() > CHUNK / 20 {
                let ids = std::mem::take(&mut chunk);
                self.send(from, Channel::Stream, &Frame::Ids { buckets: covered, ids });
                covered = 0;
            }
        }
        if covered != 0 {
            self.send(from, Channel::Stream, &Frame::Ids { buckets: covered, ids: chunk });
        }
    }

    /// Compares the ids of a peer's records with the table. Sends the newer records of this member
    /// and requests the newer ones of the peer.
    pub(crate) fn on_ids(&mut self, from: &Name, peer: Option<usize>, buckets: u64, theirs: &[Id]) {
        // Only the asked peer may reply.
        let Some(exchange) = self.repair.exchange.filter(|it| Some(it.peer) == peer) else {
            return;
        };
        let mut want = Vec::new();
        let mut have = Vec::new();
        for it in theirs {
            match self.table.record(it) {
                Some(mine) => {
                    let mine = id(it.owner, mine);
                    let order = (mine.stamp, mine.check).cmp(&(it.stamp, it.check));
                    match order {
                        std::cmp::Ordering::Less => want.push(*it),
                        std::cmp::Ordering::Greater => have.push(mine),
                        std::cmp::Ordering::Equal => {}
                    }
                }
                None => want.push(*it),
            }
        }
        let mut known: Vec<(u64, RecordKind)> =
            theirs.iter().map(|it| (it.owner, it.kind)).collect();
        known.sort_unstable();
        let missing = self.table.ids(buckets);
        let unknown =
            missing.into_iter().filter(|it| known.binary_search(&(it.owner, it.kind)).is_err());
        have.extend(unknown);
        self.send_records_of(from, &have);
        // The peer may still have records that a fence voids, because the fence is new to it.
        want.retain(|it| !self.is_fenced(it));
        if want.is_empty() {
            self.repair.exchange = None;
            return;
        }
        let since = self.now;
        let due = self.now + EXCHANGE_TIMEOUT;
        self.repair.exchange = Some(Exchange { since, due, ..exchange });
        // The next exchange requests the remaining records.
        want.truncate(CHUNK / 20);
        self.send_at(exchange.peer, Channel::Stream, &Frame::Want { ids: want });
    }

    fn is_fenced(&self, id: &Id) -> bool {
        let fence = self.table.find(id.owner).and_then(|at| self.table.members[at].fence);
        id.kind != RecordKind::Fence
            && fence.is_some_and(|it| id.stamp.incarnation <= it.incarnation)
    }

    pub(crate) fn on_want(&mut self, from: &Name, ids: &[Id]) {
        if self.rate_limit.allows(self.table.hash_of(from.as_str()), RateLimit::WANT, self.now) {
            self.send_records_of(from, ids);
        }
    }

    fn send_records_of(&mut self, to: &Name, ids: &[Id]) {
        let mut records: Vec<_> =
            ids.iter().filter_map(|it| self.table.record(it).cloned()).collect();
        records.sort_by_key(|it| it.kind);
        if !records.is_empty() {
            self.send_records(to, records.iter().map(|it| &**it), None);
        }
    }

    pub(crate) fn send_records<'a>(
        &mut self,
        to: &Name,
        records: impl Iterator<Item = &'a Record>,
        forward: Option<(Part, u64)>,
    ) {
        let mut chunk: Vec<&[u8]> = Vec::new();
        let mut size: usize = 0;
        for record in records {
            if size + record.bytes().len() > CHUNK {
                let records = std::mem::take(&mut chunk);
                let frame = Frame::Records(Batch { is_referral: false, forward: None, records });
                self.send(to, Channel::Stream, &frame);
                size = 0;
            }
            size += record.bytes().len();
            chunk.push(record.bytes());
        }
        let frame = Frame::Records(Batch { is_referral: false, forward, records: chunk });
        self.send(to, Channel::Stream, &frame);
    }

    pub(crate) fn on_records(&mut self, from: &Name, peer: Option<usize>, batch: &Batch<'_>) {
        let hash = self.table.hash_of(from.as_str());
        if self.rate_limit.blocks(hash, RateLimit::FORGED, self.now) {
            return;
        }
        let mut new_records = 0;
        for bytes in &batch.records {
            let Ok(record) = RecordRef::read(bytes) else {
                self.counters.malformed += 1;
                return;
            };
            match self.merge(&record, false) {
                Ok(new) => new_records += usize::from(new),
                Err(crate::table::Refusal::Forged) => {
                    self.rate_limit.allows(hash, RateLimit::FORGED, self.now);
                    return;
                }
                Err(_) => {}
            }
        }
        self.counters.repaired += new_records as u64;
        self.on_batch(hash, batch, new_records);
        let current = self.repair.exchange.filter(|it| Some(it.peer) == peer);
        if let Some(current) = current.filter(|_| new_records > 0) {
            self.repair.productive = true;
            let jitter = self.rng.below(NEXT_PEER_DELAY / 4);
            let since = self.now;
            let due = self.now + NEXT_PEER_DELAY + jitter;
            self.repair.exchange = Some(Exchange { since, due, ..current });
        }
    }
}
