//! Corrects a division for full clusters: waiting replicas go elsewhere, new ones use paid capacity,
//! and both return later.
//!
//! The ordinary division is the *ideal*. Running replicas stay where they are, and only the lacking
//! ones are placed. `slots` has the clusters, and this file the steps. The invariants are in
//! docs/internals/fleet-capacity.md.

mod slots;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use kogge_api::work::CapacityMove;
use kogge_model::text;

use self::slots::{Slot, Slots};
use crate::{
    cluster::Cluster,
    decide::{Decision, Mode, Reason, Request},
};

/// The time after a move in which no replica returns, and its full clusters get none.
const PAUSE: SignedDuration = SignedDuration::from_mins(5);

/// The time in which returning replicas must become ready. It includes the start of a node.
const RETURN_TIME: SignedDuration = SignedDuration::from_mins(15);

/// The rules of a workload, and its pods.
#[derive(Clone, Copy)]
pub struct Spill<'a> {
    pub now: Timestamp,
    pub prefers_paid: bool,
    /// Whether running replicas may move back.
    pub returns: bool,
    /// Whether there may be more replicas than wanted, as a return needs.
    pub may_run_twice: bool,
    /// The part of [`Request::free`] for which no node has to be bought.
    pub paid: &'a dyn Fn(&Cluster) -> u32,
    /// By cluster.
    pub pods: &'a BTreeMap<String, Pods>,
    pub last: Option<&'a CapacityMove>,
}

/// The replicas of a workload on one cluster, by its last reports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pods {
    pub ready: u32,
    /// The pods that get no node, and the others.
    pub waiting: u32,
    pub placed: u32,
    /// The reason of the waiting pods.
    pub cause: String,
}

/// Changes the targets of a decision, and sets its `capacity_move`.
pub fn adjust(request: &Request<'_>, spill: &Spill<'_>, decided: &mut Decision) {
    if decided.reason != Reason::Success {
        decided.capacity_move = spill.last.cloned();
        return;
    }
    let wanted = request.template.replicas.filter(|it| 0 < *it && request.mode != Mode::Fresh);
    let has_waiting = spill.pods.values().any(|it| 0 < it.waiting);
    let is_needed = has_waiting || spill.returns || spill.prefers_paid || spill.last.is_some();
    let Some(wanted) = wanted.filter(|_| is_needed).map(u64::from) else { return };
    let mut slots = Slots::new(request, spill, decided);
    let record = match spill.last.filter(|it| 0 < it.returning) {
        Some(last) => Some(follow_return(&mut slots, spill, last, wanted)),
        None => settle(&mut slots, spill, wanted).or_else(|| start_return(&mut slots, spill)),
    };
    let is_recent = |last: &&CapacityMove| spill.now < last.time + PAUSE;
    let is_away = spill.returns && slots.is_displaced();
    let kept = || spill.last.filter(|it| is_recent(it) || is_away).cloned();
    let overflowed = || {
        let message = "some replicas run on the clusters of overflowAffinities".to_owned();
        (is_away && slots.has_overflow()).then(|| new_record(spill, message))
    };
    let record = record.or_else(kept).or_else(overflowed);
    if slots.write_to(request, decided) {
        decided.capacity_move = record;
    }
}

/// Brings the shares to `wanted` replicas. Returns a record if some went to another cluster than
/// their own.
fn settle<'a>(slots: &mut Slots<'a>, spill: &Spill<'_>, wanted: u64) -> Option<CapacityMove> {
    slots.remove_down_to(wanted, Slot::above_ideal);
    let paid = |slot: &Slot<'a>| if spill.prefers_paid { slot.paid_places() } else { 0 };
    slots.add_up_to(wanted, |it| paid(it).min(it.below_ideal()));
    slots.add_by_tier(wanted, paid);
    slots.add_up_to(wanted, |it| it.places().min(it.below_ideal()));
    slots.add_by_tier(wanted, Slot::places);
    slots.add_up_to(wanted, |it| it.had.min(it.keeps + it.waiting).saturating_sub(it.share));
    slots.add_up_to(wanted, Slot::below_ideal);
    let to = slots.list(|it| it.share.saturating_sub(it.had));
    let left = |slot: &Slot<'_>| slot.waiting.min(slot.had.saturating_sub(slot.share));
    if let Some(full) = slots.iter().find(|it| 0 < left(it) && !to.is_empty()) {
        let cause = spill.pods.get(full.name()).map_or("", |it| &it.cause);
        let message = format!("waiting replicas left {} for {to}: {cause}", slots.list(left));
        let mut record = new_record(spill, message);
        let full = slots.iter().filter(|it| 0 < left(it));
        record.full_until.extend(full.map(|it| (it.name().to_owned(), spill.now + PAUSE)));
        return Some(record);
    }
    let guests = slots.list(|it| it.share.saturating_sub(it.had.max(it.ideal)));
    let homes = || slots.iter().filter(|it| 0 < it.below_ideal());
    let why = if homes().any(|it| 0 < it.places()) { "would need a new node" } else { "is full" };
    let homes = text::list(homes().map(Slot::name), 3);
    let message = format!("new replicas went to {guests}, since {homes} {why}");
    (!guests.is_empty()).then(|| new_record(spill, message))
}

/// Starts further replicas on their own clusters. The others stop only when these are ready.
fn start_return(slots: &mut Slots<'_>, spill: &Spill<'_>) -> Option<CapacityMove> {
    let last = spill.last.filter(|_| spill.returns && spill.may_run_twice)?;
    if spill.now < last.time + PAUSE || !slots.iter().all(Slot::is_settled) {
        return None;
    }
    let before = slots.sum();
    let places = |it: &Slot<'_>| if spill.prefers_paid { it.paid_places() } else { it.places() };
    slots.add_up_to(u64::MAX, |it| places(it).min(it.below_ideal()));
    let returning = u32::try_from(slots.sum() - before).ok().filter(|it| 0 < *it)?;
    let homes = slots.list(|it| it.share - it.had);
    let message = format!("replicas return to {homes}; the others stop when these are ready");
    Some(CapacityMove { returning, ..new_record(spill, message) })
}

/// Ends a return when its replicas are ready, or takes it back.
fn follow_return(
    slots: &mut Slots<'_>,
    spill: &Spill<'_>,
    last: &CapacityMove,
    wanted: u64,
) -> CapacityMove {
    let is_unchanged = slots.sum() == wanted + u64::from(last.returning);
    let is_ready = slots.iter().all(Slot::is_settled);
    if is_unchanged && !is_ready && spill.now < last.time + RETURN_TIME {
        return last.clone();
    }
    let failed = slots.iter().filter(|it| !it.is_settled() && it.had <= it.ideal);
    let failed: Vec<String> = failed.map(|it| it.name().to_owned()).collect();
    slots.remove_down_to(wanted, |it| it.share.saturating_sub(it.ready));
    settle(slots, spill, wanted);
    let from = slots.list(|it| it.had.saturating_sub(it.share));
    if is_ready && is_unchanged {
        return new_record(spill, format!("replicas have returned from {from}"));
    }
    let mut record = new_record(spill, "a return of replicas was ended early".to_owned());
    if !failed.is_empty() {
        record.message += &format!(": they did not become ready on {}", text::list(&failed, 3));
    }
    record.full_until.extend(failed.into_iter().map(|it| (it, spill.now + PAUSE)));
    record
}

fn new_record(spill: &Spill<'_>, message: String) -> CapacityMove {
    let mut full_until = spill.last.map(|it| it.full_until.clone()).unwrap_or_default();
    full_until.retain(|_, end| spill.now < *end);
    CapacityMove { time: spill.now, message, full_until, returning: 0 }
}
