//! Checks the invariants that must hold in every run.
//!
//! The checker receives only what members report and which faults were injected. It is independent
//! of the implementation, so tests can give it invalid traces.

use std::collections::BTreeMap;

use crate::id::{Micros, Name, SECOND};
use crate::record::{Fence, RecordKind, Stamp};
use crate::table::State;
use crate::votes::QUORUM;

/// The time without faults after which all views must be correct.
pub const CONVERGENCE_TIME: Micros = 12 * SECOND;

/// The true state of a member.
#[derive(Clone, Debug, Default)]
struct Truth {
    runs: bool,
    /// Since when the member has been running, stopped or disturbed.
    since: Micros,
    /// Whether the member is paused or slow. It is then neither dead nor healthy.
    disturbed: bool,
    departed: bool,
    removed: bool,
}

/// The reports of one member about another, since its last start.
#[derive(Clone, Debug, Default)]
struct Seen {
    stamps: [Option<Stamp>; RecordKind::ALL.len()],
    fence: Option<Fence>,
    state: Option<State>,
    /// The start of this state.
    since: Micros,
}

/// Compares the reports of all members with their true states.
#[derive(Clone, Debug, Default)]
pub struct Checker {
    truth: BTreeMap<Name, Truth>,
    seen: BTreeMap<(Name, Name), (u64, Seen)>,
    /// Since when the network has been whole, with little loss.
    calm: Option<Micros>,
    /// Violated invariants.
    pub violations: Vec<String>,
}

impl Checker {
    /// A member starts. `life` counts its starts.
    pub fn started(&mut self, name: &Name, life: u64, now: Micros) {
        self.seen.retain(|(observer, _), (before, _)| observer != name || *before == life);
        let truth = self.truth.entry(name.clone()).or_default();
        truth.runs = true;
        truth.disturbed = false;
        truth.since = now;
    }

    /// A member stops.
    pub fn crashed(&mut self, name: &Name, now: Micros) {
        let truth = self.truth.entry(name.clone()).or_default();
        truth.runs = false;
        truth.since = now;
    }

    /// A member is paused or slow, or no longer so.
    pub fn disturbed(&mut self, name: &Name, disturbed: bool, now: Micros) {
        let truth = self.truth.entry(name.clone()).or_default();
        truth.disturbed = disturbed;
        truth.since = now;
    }

    /// A member leaves the fleet, or the hub removes it.
    pub fn departs(&mut self, name: &Name, removed: bool) {
        let truth = self.truth.entry(name.clone()).or_default();
        truth.departed |= !removed;
        truth.removed |= removed;
    }

    /// The hub admits a member again.
    pub fn admitted(&mut self, name: &Name, now: Micros) {
        let truth = self.truth.entry(name.clone()).or_default();
        truth.removed = false;
        truth.since = now;
    }

    /// The network becomes calm, or ceases to be.
    pub fn network(&mut self, calm: bool, now: Micros) {
        self.calm = if calm { Some(self.calm.unwrap_or(now)) } else { None };
    }

    fn seen(&mut self, observer: &Name, life: u64, subject: &Name) -> &mut Seen {
        let (known, seen) = self.seen.entry((observer.clone(), subject.clone())).or_default();
        if *known != life {
            *known = life;
            *seen = Seen::default();
        }
        seen
    }

    fn violation(&mut self, text: String) {
        if self.violations.len() < 20 {
            self.violations.push(text);
        }
    }

    /// A member stores a record. Stamps must never decrease.
    pub fn record(
        &mut self,
        observer: &Name,
        life: u64,
        subject: &Name,
        kind: RecordKind,
        stamp: Stamp,
        fence: Option<Fence>,
    ) {
        let seen = self.seen(observer, life, subject);
        let before = seen.stamps[kind.index()].replace(stamp);
        seen.fence = fence.or(seen.fence);
        let fence = seen.fence;
        let own = observer == subject;
        if before.is_some_and(|it| stamp < it) {
            self.violation(format!(
                "{observer}: {kind:?} of {subject} went back from {before:?} to {stamp:?}"
            ));
        }
        if kind != RecordKind::Fence
            && !own
            && fence.is_some_and(|it| stamp.incarnation <= it.incarnation)
        {
            self.violation(format!(
                "{observer}: {subject} revived below its fence: {kind:?} {stamp:?}"
            ));
        }
    }

    /// A member reports a new state of another.
    pub fn member(
        &mut self,
        observer: &Name,
        life: u64,
        subject: &Name,
        state: State,
        incarnation: u64,
        now: Micros,
    ) {
        let seen = self.seen(observer, life, subject);
        if seen.state.replace(state) != Some(state) {
            seen.since = now;
        }
        let fence = seen.fence;
        let void = fence.is_some_and(|it| incarnation <= it.incarnation);
        if state != State::Removed && void && observer != subject {
            self.violation(format!(
                "{observer}: removed member {subject} revived with incarnation {incarnation}"
            ));
        }
        if state == State::Dead
            && self.is_healthy(subject, now)
            && self.is_healthy(observer, now)
            && Self::lasted(self.calm, now)
        {
            self.violation(format!("{observer}: healthy member {subject} declared dead at {now}"));
        }
    }

    fn lasted(since: Option<Micros>, now: Micros) -> bool {
        since.is_some_and(|it| it + CONVERGENCE_TIME <= now)
    }

    /// Whether a member has been running without disturbance for at least [`CONVERGENCE_TIME`].
    fn is_healthy(&self, name: &Name, now: Micros) -> bool {
        self.truth.get(name).is_some_and(|actual| {
            actual.runs
                && !actual.disturbed
                && !actual.removed
                && !actual.departed
                && Self::lasted(Some(actual.since), now)
        })
    }

    /// Checks all views. In a calm network, healthy members must see each other alive.
    ///
    /// If at least three members are healthy, they also must not suspect each other for longer than
    /// [`CONVERGENCE_TIME`], and must not see a stopped member alive. Fewer than three cannot
    /// declare two members dead that fail together, since the last votes of those two still count.
    pub fn check_views(&mut self, now: Micros) {
        if !Self::lasted(self.calm, now) {
            return;
        }
        let mut found = Vec::new();
        let enough = self.healthy_members(now).len() >= QUORUM;
        for ((observer, subject), (_, seen)) in &self.seen {
            if observer == subject || !self.is_healthy(observer, now) {
                continue;
            }
            let Some(truth) = self.truth.get(subject) else { continue };
            let dead = enough && !truth.runs && Self::lasted(Some(truth.since), now);
            match seen.state {
                Some(State::Dead | State::Left | State::Removed)
                    if self.is_healthy(subject, now) =>
                {
                    found.push(format!("{observer}: healthy member {subject} is {:?}", seen.state));
                }
                // Loss may cause suspicion for a moment, but not for long.
                Some(State::Suspect)
                    if enough
                        && self.is_healthy(subject, now)
                        && Self::lasted(Some(seen.since), now) =>
                {
                    found.push(format!("{observer}: healthy member {subject} stays suspected"));
                }
                Some(State::Alive | State::Suspect)
                    if dead && !truth.departed && !truth.removed =>
                {
                    found.push(format!("{observer}: stopped member {subject} is {:?}", seen.state));
                }
                _ => {}
            }
        }
        for text in found {
            self.violation(format!("{text} at {now}"));
        }
    }

    /// The healthy members, which must have all records.
    pub fn healthy_members(&self, now: Micros) -> Vec<Name> {
        self.truth.keys().filter(|it| self.is_healthy(it, now)).cloned().collect()
    }

    /// All healthy members must have the same records after the calm phase.
    pub fn check_equal(&mut self, roots: &[(Name, u128)], now: Micros) {
        if let Some(first) = roots.first().map(|(_, root)| *root)
            && let Some((name, _)) = roots.iter().find(|(_, root)| *root != first)
        {
            self.violation(format!("{name} and {} have different records at {now}", roots[0].0));
        }
    }

    /// A published record must reach every healthy member.
    pub fn check_delivery(
        &mut self,
        observer: &Name,
        subject: &Name,
        has: Option<Stamp>,
        published: Stamp,
    ) {
        if has.is_none_or(|it| it < published) {
            self.violation(format!(
                "{observer} has {has:?} of {subject}, which published {published:?}"
            ));
        }
    }

    /// Queues must stay short.
    pub fn check_queue(&mut self, member: &Name, longest: usize, limit: usize) {
        if longest > limit {
            self.violation(format!("{member}: a queue had {longest} entries"));
        }
    }
}
