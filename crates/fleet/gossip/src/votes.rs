//! Counts votes, and decides when a member is suspected or dead.
//!
//! Invariant: [`decide`] depends only on the table and on the times at which votes arrived.

use crate::id::{MS, Micros};
use crate::links::{Link, Vote};
use crate::local::REFUTE_INTERVAL;
use crate::ring::OBSERVERS;
use crate::table::{ReceivedVote, State, Table};

/// Votes that declare a member dead. If it has fewer observers, all of them.
pub const QUORUM: usize = 3;

/// A live member that a quorum votes down has refuted this by then, and all members have its new
/// incarnation. It may have to wait for [`REFUTE_INTERVAL`] first.
const REFUTE_TIMEOUT: Micros = REFUTE_INTERVAL + 1_000 * MS;

/// How long a member is suspected before it is dead: with just a quorum, and with all votes.
const MAX_SUSPICION: Micros = 2_000 * MS;
const MIN_SUSPICION: Micros = 800 * MS;

/// The number of votes about a member, as far as they count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    pub down: usize,
    pub reached: usize,
    /// The part of `reached` that comes from voters without a quorum of `Down` votes against
    /// themselves.
    pub credible: usize,
    /// When the latest `Reached` vote arrived.
    pub reached_at: Micros,
    /// Live observers.
    pub observers: usize,
}

impl Tally {
    /// Whether the member is to be declared dead: a quorum votes `Down`, and at most one observer
    /// votes `Reached`.
    pub fn declares_dead(self) -> bool {
        self.has_down_quorum() && self.reached <= 1
    }

    /// Whether a quorum votes `Down`, regardless of `Reached` votes.
    pub fn has_down_quorum(self) -> bool {
        self.observers > 0 && self.down >= QUORUM.min(self.observers)
    }

    /// How long a quorum must last before the member is dead. The more votes, the shorter.
    pub fn suspicion(self) -> Micros {
        let enough = QUORUM.min(self.observers);
        let extra = self.down - enough;
        let all = self.observers.max(self.down) - enough;
        if all == 0 {
            return MIN_SUSPICION;
        }
        // ln(1 + extra) / ln(1 + all) in thousandths. Both are at most OBSERVERS - QUORUM = 2.
        let thousandths = match (extra, all) {
            (0, _) => 0,
            (1, 2) => 631,
            _ => 1_000,
        };
        MAX_SUSPICION - (MAX_SUSPICION - MIN_SUSPICION) * thousandths / 1_000
    }
}

/// The new state of a member. `check_at` is set if the state will change with time alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Decision {
    pub state: State,
    pub quorum_since: Option<Micros>,
    pub check_at: Option<Micros>,
}

/// Counts the votes about a member.
pub(crate) fn tally(table: &Table, subject: usize) -> Tally {
    let incarnation = table.members[subject].incarnation();
    let observers = table.observers(subject).take(OBSERVERS).count();
    let mut tally = Tally { observers, ..Tally::default() };
    for vote in &table.members[subject].votes {
        let by = &table.members[vote.by];
        if vote.incarnation != incarnation || !by.lives() || !table.watches(vote.by, subject) {
            continue;
        }
        tally.down += usize::from(vote.vote == Vote::Down);
        // Members that died together would otherwise confirm each other for ever.
        if vote.vote == Vote::Reached && !by.unrefuted {
            tally.reached += 1;
            tally.credible += usize::from(by.down_since.is_none());
            tally.reached_at = tally.reached_at.max(vote.at);
        }
    }
    tally
}

/// Decides the state of a member.
pub(crate) fn decide(table: &Table, subject: usize, now: Micros) -> Decision {
    let member = &table.members[subject];
    let still = Decision { state: member.state, quorum_since: None, check_at: None };
    if matches!(member.state, State::Left | State::Removed) {
        return still;
    }
    let tally = tally(table, subject);
    // A dead member does not revive just because its observers changed. `Reached` votes from before
    // its death do not count, since their voters may have been dead as well.
    let is_reached = tally.reached > 1 && member.died_at <= tally.reached_at;
    if member.state == State::Dead && tally.down > 0 && !is_reached {
        return Decision { quorum_since: member.quorum_since, ..still };
    }
    if !tally.declares_dead() {
        let state = if tally.down == 0 { State::Alive } else { State::Suspect };
        return Decision { state, ..still };
    }
    let since = member.quorum_since.unwrap_or(now);
    let due = since + tally.suspicion();
    let dead = member.state == State::Dead || due <= now;
    Decision {
        state: if dead { State::Dead } else { State::Suspect },
        quorum_since: Some(since),
        check_at: (!dead).then_some(due),
    }
}

/// A member can be an observer of at most this many successors.
const MAX_AFFECTED: usize = 4 * OBSERVERS;

impl Table {
    /// The members with votes whose state may depend on whether `at` is alive: its successors, and
    /// the members that it voted on.
    pub fn affected_by(&self, at: usize) -> Vec<usize> {
        let near = self.after(self.members[at].hash).take(MAX_AFFECTED);
        let voted_on = self.members[at].links().0;
        let voted_on = voted_on.iter().filter_map(|it| self.find(it.subject));
        let mut affected: Vec<usize> =
            near.chain(voted_on).filter(|it| !self.members[*it].votes.is_empty()).collect();
        affected.sort_unstable();
        affected.dedup();
        affected
    }

    /// Updates whether a quorum votes `at` down, and whether it failed to refute them in time. If the
    /// latter changes, its own votes begin or cease to count. Returns the members for which it votes
    /// `Reached`, since their state may change then.
    pub fn update_unrefuted(&mut self, at: usize, now: Micros) -> Vec<usize> {
        let has_quorum = tally(self, at).has_down_quorum();
        let member = &mut self.members[at];
        member.down_since = has_quorum.then(|| member.down_since.unwrap_or(now));
        let unrefuted = member.down_since.is_some_and(|it| it + REFUTE_TIMEOUT <= now);
        if std::mem::replace(&mut member.unrefuted, unrefuted) == unrefuted {
            return Vec::new();
        }
        let votes = self.members[at].links().0;
        let reached = votes.iter().filter(|it| it.vote == Vote::Reached);
        reached.filter_map(|it| self.find(it.subject)).collect()
    }

    /// When the votes of `at` cease to count, if nothing changes.
    pub fn unrefuted_at(&self, at: usize) -> Option<Micros> {
        let member = &self.members[at];
        member
            .down_since
            .filter(|_| !member.unrefuted && member.lives())
            .map(|it| it + REFUTE_TIMEOUT)
    }

    /// Replaces votes of member `by`. Returns the subjects whose votes changed.
    pub fn record_votes(
        &mut self,
        by: usize,
        before: &[Link],
        now: &[Link],
        at: Micros,
    ) -> Vec<usize> {
        let mut changed = Vec::new();
        for link in before.iter().filter(|it| !now.contains(it)) {
            if let Some(subject) = self.find(link.subject) {
                self.members[subject].votes.retain(|it| it.by != by);
                changed.push(subject);
            }
        }
        for link in now.iter().filter(|it| !before.contains(it)) {
            if let Some(subject) = self.find(link.subject) {
                let vote = ReceivedVote { by, incarnation: link.incarnation, vote: link.vote, at };
                self.members[subject].votes.retain(|it| it.by != by);
                self.members[subject].votes.push(vote);
                changed.push(subject);
            }
        }
        changed.sort_unstable();
        changed.dedup();
        changed
    }
}
