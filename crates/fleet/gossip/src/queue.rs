//! Queues for updates: those to send, and those to be acknowledged.
//!
//! Both are bounded. They keep only the newest record for each peer, owner and kind. A full queue
//! drops the least urgent one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use crate::id::{MS, Micros};
use crate::record::{Record, RecordKind};
use crate::ring::Part;

/// The most entries of either queue. When a split of 1,000 members heals, each publishes something
/// new, and the members that forward to an eighth of a tree have some 5,000 frames to send at once.
pub const MAX_QUEUE: usize = 16_384;

/// The number of updates that may be sent at once, and the interval after which as many more may
/// follow.
const BURST_SIZE: u32 = 512;
const BURST_INTERVAL: Micros = 20 * MS;

/// An update for one peer.
#[derive(Clone, Debug)]
pub(crate) struct Push {
    pub to: usize,
    pub owner: usize,
    pub record: Arc<Record>,
    /// The part of the ring to which the peer forwards it.
    pub part: Part,
}

/// The lowest value is sent first.
fn urgency(kind: RecordKind) -> u8 {
    match kind {
        RecordKind::Fence | RecordKind::Links => 0,
        RecordKind::Info => 1,
        RecordKind::Services => 2,
    }
}

/// Updates to send, at a limited rate.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    queued: BTreeMap<(u8, u64), Push>,
    positions: BTreeMap<(usize, usize, RecordKind), (u8, u64)>,
    count: u64,
    sent: u32,
    since: Micros,
}

impl Outbox {
    pub fn len(&self) -> usize {
        self.queued.len()
    }

    pub fn push(&mut self, push: Push) {
        let key = (push.to, push.owner, push.record.kind);
        if let Some(place) = self.positions.get(&key) {
            let queued = self.queued.get_mut(place).expect("each position is in the queue");
            if queued.record.stamp <= push.record.stamp {
                *queued = push;
            }
            return;
        }
        self.count += 1;
        let place = (urgency(push.record.kind), self.count);
        self.queued.insert(place, push);
        self.positions.insert(key, place);
        if self.queued.len() > MAX_QUEUE
            && let Some((_, dropped)) = self.queued.pop_last()
        {
            self.positions.remove(&(dropped.to, dropped.owner, dropped.record.kind));
        }
    }

    /// Whether an update may be sent at once because nothing is queued. If so, counts it.
    pub fn allows_immediate(&mut self, now: Micros) -> bool {
        let allowed = self.queued.is_empty() && self.has_capacity(now);
        self.sent += u32::from(allowed);
        allowed
    }

    fn has_capacity(&mut self, now: Micros) -> bool {
        if self.since + BURST_INTERVAL <= now {
            self.since = now;
            self.sent = 0;
        }
        self.sent < BURST_SIZE
    }

    /// Removes the next update, if the rate allows one now.
    pub fn pop(&mut self, now: Micros) -> Option<Push> {
        if !self.has_capacity(now) {
            return None;
        }
        let (_, push) = self.queued.pop_first()?;
        self.sent += 1;
        self.positions.remove(&(push.to, push.owner, push.record.kind));
        Some(push)
    }

    pub fn due(&self) -> Option<Micros> {
        (!self.queued.is_empty()).then_some(self.since + BURST_INTERVAL)
    }
}

/// An update that was sent and not yet acknowledged.
#[derive(Clone, Debug)]
pub(crate) struct SentPush {
    pub push: Push,
    pub tries: u8,
    pub at: Micros,
    pub due: Micros,
}

/// Unacknowledged updates, by peer and record and by due time.
#[derive(Debug, Default)]
pub(crate) struct Unacknowledged {
    sent: BTreeMap<(usize, u64), SentPush>,
    dues: BTreeSet<(Micros, (usize, u64))>,
}

impl Unacknowledged {
    pub fn len(&self) -> usize {
        self.sent.len()
    }

    pub fn due(&self) -> Option<Micros> {
        self.dues.first().map(|(due, _)| *due)
    }

    pub fn take(&mut self, to: usize, record: u64) -> Option<SentPush> {
        let key = (to, record);
        let sent = self.sent.remove(&key)?;
        self.dues.remove(&(sent.due, key));
        Some(sent)
    }

    /// Makes all updates for a peer due at `due`, as if they had been tried `tries` times.
    pub fn expedite(&mut self, to: usize, tries: u8, due: Micros) {
        for (key, sent) in self.sent.range_mut((to, 0)..=(to, u64::MAX)) {
            self.dues.remove(&(sent.due, *key));
            sent.tries = sent.tries.max(tries);
            sent.due = due.min(sent.due);
            self.dues.insert((sent.due, *key));
        }
    }

    /// Adds an update. Drops older records of the same owner and kind for this peer, so that they
    /// are not sent again.
    pub fn put(&mut self, sent: SentPush) {
        let to = sent.push.to;
        let owner = sent.push.owner;
        let kind = sent.push.record.kind;
        let older = |sent_push: &SentPush| {
            (sent_push.push.owner, sent_push.push.record.kind) == (owner, kind)
                && sent_push.push.record.stamp < sent.push.record.stamp
        };
        let range = (to, 0)..=(to, u64::MAX);
        let outdated: Vec<_> =
            self.sent.range(range).filter(|(_, sent)| older(sent)).map(|(key, _)| *key).collect();
        for (to, record) in outdated {
            self.take(to, record);
        }
        if self.sent.len() >= MAX_QUEUE {
            let least = self
                .sent
                .iter()
                .max_by_key(|(_, sent)| (urgency(sent.push.record.kind), sent.tries, sent.at));
            let least = least.map(|(key, _)| *key);
            least.and_then(|(to, record)| self.take(to, record));
        }
        let record = sent.push.record.short();
        self.take(to, record);
        self.dues.insert((sent.due, (to, record)));
        self.sent.insert((to, record), sent);
    }

    /// Removes all updates that are due, the earliest first.
    pub fn take_due(&mut self, now: Micros) -> Vec<SentPush> {
        let mut taken = Vec::new();
        while let Some((due, (to, record))) = self.dues.first().copied()
            && due <= now
        {
            taken.extend(self.take(to, record));
        }
        taken
    }
}

/// The latest updates that this member forwarded, by record and part.
#[derive(Debug, Default)]
pub(crate) struct ForwardedParts(VecDeque<(u64, Part)>);

impl ForwardedParts {
    const KEPT: usize = 256;

    /// Returns whether the entry is new, and adds it.
    pub fn insert(&mut self, record: u64, part: Part) -> bool {
        if self.0.contains(&(record, part)) {
            return false;
        }
        if self.0.len() >= Self::KEPT {
            self.0.pop_front();
        }
        self.0.push_back((record, part));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{RecordRef, Stamp};

    fn push(to: usize, owner: usize, kind: RecordKind, version: u64) -> Push {
        let stamp = Stamp { incarnation: 1, version };
        let bytes = Record::seal("a", kind, stamp, &[], |_| [0; 64]);
        let record = Record::keep(&RecordRef::read(&bytes).unwrap());
        Push { to, owner, record, part: Part::WHOLE }
    }

    #[test]
    fn urgent_updates_go_first_and_new_ones_replace_old() {
        let mut outbox = Outbox::default();
        outbox.push(push(1, 1, RecordKind::Services, 1));
        outbox.push(push(1, 1, RecordKind::Info, 1));
        outbox.push(push(1, 1, RecordKind::Links, 1));
        outbox.push(push(1, 1, RecordKind::Info, 2));
        outbox.push(push(1, 1, RecordKind::Info, 1));
        let order: Vec<_> = std::iter::from_fn(|| outbox.pop(0))
            .map(|it| (it.record.kind, it.record.stamp.version))
            .collect();
        assert_eq!(
            order,
            [(RecordKind::Links, 1), (RecordKind::Info, 2), (RecordKind::Services, 1)]
        );
    }

    #[test]
    fn full_outbox_drops_the_least_urgent_update() {
        let mut outbox = Outbox::default();
        for owner in 0..MAX_QUEUE + 10 {
            outbox.push(push(1, owner, RecordKind::Services, 1));
        }
        outbox.push(push(1, 0, RecordKind::Fence, 1));
        assert_eq!((outbox.len(), outbox.positions.len()), (MAX_QUEUE, MAX_QUEUE));
        assert_eq!(outbox.pop(0).map(|it| it.record.kind), Some(RecordKind::Fence));
    }

    #[test]
    fn updates_are_sent_at_a_limited_rate() {
        let mut outbox = Outbox::default();
        for owner in 0..1_000 {
            outbox.push(push(1, owner, RecordKind::Info, 1));
        }
        let at = |outbox: &mut Outbox, now| std::iter::from_fn(|| outbox.pop(now)).count();
        assert_eq!(at(&mut outbox, 5 * BURST_INTERVAL), BURST_SIZE as usize);
        assert_eq!(at(&mut outbox, 5 * BURST_INTERVAL + 1), 0);
        assert_eq!(outbox.due(), Some(6 * BURST_INTERVAL));
        assert_eq!(at(&mut outbox, 6 * BURST_INTERVAL), 1_000 - BURST_SIZE as usize);
    }

    #[test]
    fn outdated_updates_are_not_retried() {
        let mut sent = Unacknowledged::default();
        let put = |it: Push| SentPush { push: it, tries: 1, at: 0, due: 5 };
        sent.put(put(push(1, 1, RecordKind::Info, 1)));
        sent.put(put(push(2, 1, RecordKind::Info, 1)));
        sent.put(put(push(1, 1, RecordKind::Info, 2)));
        assert_eq!(sent.len(), 2);
        for owner in 0..2 * MAX_QUEUE {
            sent.put(put(push(3, owner, RecordKind::Info, 1 + owner as u64)));
        }
        assert!(sent.len() <= MAX_QUEUE);
        assert_eq!((sent.take_due(4).len(), sent.due()), (0, Some(5)));
    }
}
