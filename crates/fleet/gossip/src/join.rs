//! Joining a fleet: a new member gets the whole table from any other. If many join at once, the
//! table is sent down a tree, so that a single seed can start a whole fleet.
//!
//! Invariant: a member joins the tables of others only after it has received the whole table, or
//! has waited so long that it gave up. So members that wait for each other do not wait for ever.

use std::sync::Arc;

use crate::event::{Action, Channel};
use crate::frame::{Batch, Frame};
use crate::id::{MS, Micros, Name, SECOND};
use crate::node::Node;
use crate::queue::MAX_QUEUE;
use crate::rate_limit::{RateLimit, Window};
use crate::record::{Record, RecordKind, RecordRef};
use crate::ring::Part;
use crate::table::{MAX_MEMBERS, Refusal, State};

/// The interval at which a new member asks again, and at which a member without live peers has the
/// seeds dialled.
const RETRY_INTERVAL: Micros = 2 * SECOND;

/// The interval at which a removed member checks whether it was admitted again.
const REMOVED_RETRY_INTERVAL: Micros = 5 * SECOND;

/// This many new members get the table at once. Later ones are queued until none has arrived for
/// [`BATCH_QUIET`].
const MAX_IMMEDIATE: usize = 8;
const BATCH_QUIET: Micros = 60 * MS;
/// The longest time in the queue.
const BATCH_LIMIT: Micros = SECOND;

/// A member that received nothing for this long accepts the members that wait for it.
const JOIN_TIMEOUT: Micros = 8 * SECOND;

/// The timeout for the missing records of a table. Frames may overtake each other or be retried.
const TABLE_TIMEOUT: Micros = 800 * MS;

/// The time in which all frames of a table arrive.
const TABLE_WINDOW: Micros = 10 * SECOND;

/// The number of members to which a new member is referred.
const MAX_REFERRALS: usize = 4;

#[derive(Debug, Default)]
pub(crate) struct Join {
    /// Whether this member waits for the table, and when it last made progress.
    joining: bool,
    since: Micros,
    /// When to dial the seeds again.
    dial_due: Option<Micros>,
    /// The current batch of new members: when the first and the last one arrived, and how many got
    /// the table at once.
    first: Micros,
    last: Micros,
    answered: usize,
    /// Queued new members: name and info record.
    queued: Vec<(Name, Vec<u8>)>,
    /// The table that is arriving.
    table: Option<ExpectedTable>,
    /// The number of new records in recent frames.
    new_records: Window<usize>,
    /// Updates that arrived while this member was joining. It forwards them once it has the table.
    deferred: Vec<Deferred>,
}

/// A table that has not arrived completely, and what to do with it afterwards.
#[derive(Clone, Copy, Debug)]
struct ExpectedTable {
    /// The part of the ring to which the table is forwarded.
    part: Part,
    from: u64,
    /// The number of records in the whole table.
    count: usize,
    /// The time at which this member stops waiting for the missing records.
    due: Micros,
}

#[derive(Debug)]
struct Deferred {
    owner: usize,
    record: Arc<Record>,
    part: Part,
    from: Option<usize>,
}

impl Join {
    pub fn due(&self) -> Option<Micros> {
        let batch_end = (!self.joining && !self.queued.is_empty()).then(|| self.batch_ends_at());
        let wait_ends = self.gives_up_at().or(batch_end);
        let table = self.table.map(|it| it.due);
        self.dial_due.into_iter().chain(wait_ends).chain(table).min()
    }

    /// When a removed member dials the seeds again.
    pub fn redial_due(&self) -> Micros {
        self.dial_due.unwrap_or(0)
    }

    /// The length of the longer queue.
    pub fn longest_queue(&self) -> usize {
        self.queued.len().max(self.deferred.len())
    }

    /// When a joining member gives up waiting.
    fn gives_up_at(&self) -> Option<Micros> {
        (self.joining && self.table.is_none()).then_some(self.since + JOIN_TIMEOUT)
    }

    /// When the queued members are answered.
    fn batch_ends_at(&self) -> Micros {
        (self.last + BATCH_QUIET).min(self.first + BATCH_LIMIT)
    }
}

impl Node {
    pub(crate) fn join_due(&mut self) {
        if self.join.dial_due.is_none_or(|it| it <= self.now) {
            self.dial_seeds();
        }
        if self.join.gives_up_at().is_some_and(|it| it <= self.now) {
            self.finish_join();
        }
        let batch_ended = self.join.batch_ends_at() <= self.now && !self.join.joining;
        if batch_ended && !self.join.queued.is_empty() {
            self.answer_batch();
        }
        if let Some(table) = self.join.table
            && (table.count <= self.table.records() || table.due <= self.now)
        {
            self.join.table = None;
            // A member forwards a table only if most of it was new. Otherwise a hostile peer could
            // make a running fleet send its table around.
            let new_records = *self.join.new_records.current(TABLE_WINDOW, self.now);
            let is_new = self.join.joining || self.table.records() <= 2 * new_records;
            self.finish_join();
            let others = table.part != Part::single(self.hash);
            if others && is_new && self.rate_limit.allows(self.hash, RateLimit::TABLE, self.now) {
                self.forward_table(table.part, self.table.find(table.from));
            }
        }
    }

    /// Ends the joining phase, and forwards the deferred updates.
    fn finish_join(&mut self) {
        self.join.joining = false;
        for it in std::mem::take(&mut self.join.deferred) {
            let newest = self.table.members[it.owner].record(it.record.kind);
            if newest.is_some_and(|newest| newest.digest == it.record.digest) {
                self.forward(it.owner, &it.record, it.part, it.from);
            }
        }
    }

    /// Forwards an update. While this member is joining, it does not have all members of the part
    /// and defers the update.
    pub(crate) fn forward_or_defer(
        &mut self,
        owner: usize,
        record: &Arc<Record>,
        part: Part,
        from: Option<usize>,
    ) {
        if !self.join.joining {
            self.forward(owner, record, part, from);
        } else if self.join.deferred.len() < MAX_QUEUE {
            self.join.deferred.push(Deferred { owner, record: record.clone(), part, from });
        }
    }

    /// Has the seeds dialled. This is frequent while there are no live peers. Otherwise about one
    /// member of the fleet does so each second, so that fleets that started with different seeds
    /// find each other.
    fn dial_seeds(&mut self) {
        let others = self.table.living().filter(|it| *it != self.me).count();
        if others == 0 || self.join.joining || self.join.dial_due.is_some() {
            self.actions.push(Action::DialSeeds);
        }
        let pause = if self.join.joining {
            RETRY_INTERVAL
        } else {
            RETRY_INTERVAL + SECOND * others as u64
        };
        let jitter = self.rng.below(pause / 4);
        self.join.dial_due = Some(self.now + pause + jitter);
    }

    /// Has the seeds dialled now and then while this member is removed.
    pub(crate) fn redial_if_removed(&mut self) {
        if self.join.redial_due() <= self.now {
            self.schedule_redial();
            self.actions.push(Action::DialSeeds);
        }
    }

    pub(crate) fn schedule_redial(&mut self) {
        self.join.dial_due = Some(self.now + REMOVED_RETRY_INTERVAL);
    }

    /// A seed is connected. Asks it for the table if necessary.
    pub(crate) fn on_seed_connected(&mut self, peer: &Name) {
        let Some(info) = self.table.members[self.me].record(RecordKind::Info).cloned() else {
            return;
        };
        if *peer == self.name {
            return;
        }
        let known = self.table.named(peer.as_str());
        if let Some(at) = known.filter(|it| self.table.members[*it].lives())
            && !self.join.joining
        {
            self.saw(at);
            return;
        }
        if !std::mem::replace(&mut self.join.joining, true) {
            self.join.since = self.now;
        }
        self.join.dial_due = Some(self.now + RETRY_INTERVAL / 2);
        self.send(peer, Channel::Stream, &Frame::Join { record: info.bytes() });
    }

    /// A new member asks for the table.
    pub(crate) fn on_join(&mut self, from: &Name, bytes: &[u8]) {
        let Ok(record) = RecordRef::read(bytes) else {
            self.counters.malformed += 1;
            return;
        };
        let hash = self.table.hash_of(from.as_str());
        if record.name != from.as_str()
            || record.kind != RecordKind::Info
            || self.rate_limit.blocks(hash, RateLimit::FORGED, self.now)
            || !self.rate_limit.allows(hash, RateLimit::JOIN, self.now)
        {
            return;
        }
        if self.join.batch_ends_at() <= self.now && self.join.queued.is_empty() {
            self.join.first = self.now;
            self.join.answered = 0;
        }
        self.join.last = self.now;
        if self.join.answered < MAX_IMMEDIATE && !self.join.joining {
            self.join.answered += 1;
            // A member that lost its incarnation must see its old record, so a refused info does
            // not prevent the reply.
            if self.merge_newcomer(hash, &record, true) {
                self.answer_join(from);
            }
            return;
        }
        // A repeated request replaces the earlier one.
        self.join.queued.retain(|(queued, _)| queued != from);
        if self.join.queued.len() < MAX_MEMBERS {
            self.join.queued.push((from.clone(), bytes.to_vec()));
        }
    }

    /// Merges the info of a new member. Returns false if it is forged.
    fn merge_newcomer(&mut self, newcomer: u64, info: &RecordRef<'_>, spread: bool) -> bool {
        let is_forged = self.merge(info, spread) == Err(Refusal::Forged);
        if is_forged {
            self.rate_limit.allows(newcomer, RateLimit::FORGED, self.now);
        }
        !is_forged
    }

    /// Answers the queued members. If they are few, refers them to others that have the same table.
    /// If they are most of the fleet, it is starting: accepts all of them and sends the table down
    /// the tree, so that each member receives it once and nobody sends it to all.
    fn answer_batch(&mut self) {
        let queued = std::mem::take(&mut self.join.queued);
        self.join.first = self.now;
        self.join.answered = 0;
        let starting = self.table.living().count() <= 2 * queued.len();
        if !starting {
            for (name, _) in &queued {
                self.refer(name);
            }
            return;
        }
        for (name, bytes) in &queued {
            if let Ok(record) = RecordRef::read(bytes) {
                self.merge_newcomer(self.table.hash_of(name.as_str()), &record, false);
            }
        }
        self.forward_table(Part::WHOLE, None);
    }

    fn forward_table(&mut self, part: Part, not: Option<usize>) {
        for (to, part) in self.assign(part, 0, [not, None]) {
            let to = self.table.members[to].name.clone();
            self.send_table(&to, part);
        }
    }

    fn send_table(&mut self, to: &Name, part: Part) {
        let records = self.all_records();
        let forward = Some((part, records.len() as u64));
        self.send_records(to, records.iter().map(|it| &**it), forward);
    }

    fn all_records(&self) -> Vec<Arc<Record>> {
        let of = |kind| self.table.members.iter().filter_map(move |it| it.record(kind).cloned());
        RecordKind::ALL.into_iter().flat_map(of).collect()
    }

    pub(crate) fn answer_join(&mut self, to: &Name) {
        self.send_table(to, Part::single(self.table.hash_of(to.as_str())));
    }

    fn refer(&mut self, to: &Name) {
        let fit = |index: &usize| {
            let member = &self.table.members[*index];
            *index != self.me
                && member.dialable
                && member.state == State::Alive
                && member.name != *to
        };
        let all: Vec<usize> = self.table.living().filter(fit).collect();
        let mut chosen = Vec::new();
        for _ in 0..MAX_REFERRALS {
            chosen.extend(self.rng.choose(&all).copied());
        }
        let info = |it: &usize| self.table.members[*it].record(RecordKind::Info).cloned();
        let infos: Vec<_> = chosen.iter().filter_map(info).collect();
        let records = infos.iter().map(|it| it.bytes()).collect();
        let batch = Batch { is_referral: true, forward: None, records };
        self.send(to, Channel::Stream, &Frame::Records(batch));
    }

    /// A list of records arrived, of which `new_records` were new.
    pub(crate) fn on_batch(&mut self, from: u64, batch: &Batch<'_>, new_records: usize) {
        if batch.is_referral {
            let owners: Vec<Name> = batch
                .records
                .iter()
                .filter_map(|it| Name::new(RecordRef::read(it).ok()?.name))
                .collect();
            if self.join.joining
                && let Some(next) = self.rng.choose(&owners).cloned()
            {
                self.on_seed_connected(&next);
            }
            return;
        }
        if self.join.joining && new_records > 0 {
            // The table is arriving, so do not ask again yet.
            self.join.dial_due = Some(self.now + RETRY_INTERVAL / 2);
            self.join.since = self.now;
        }
        *self.join.new_records.current(TABLE_WINDOW, self.now) += new_records;
        let Some((part, count)) = batch.forward else { return };
        // Further frames do not extend the timeout.
        let due = self.join.table.map_or(self.now + TABLE_TIMEOUT, |it| it.due);
        let table = ExpectedTable { part, from, count: usize::try_from(count).unwrap_or(0), due };
        let only_me = part == Part::single(self.hash);
        if !only_me || (self.join.joining && self.join.table.is_none()) {
            self.join.table = Some(table);
        }
    }
}
