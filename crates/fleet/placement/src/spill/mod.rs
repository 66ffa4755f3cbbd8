//! Corrects a division for full clusters: waiting replicas go elsewhere, new ones use paid capacity,
//! and both return later.
//!
//! The ordinary division is the *ideal*. Running replicas stay where they are, and only the lacking
//! ones are placed. `slots` has the clusters, and this file the steps. The invariants are in
//! docs/internals/fleet-capacity.md.

mod slots;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, time::Duration};

use jiff::{SignedDuration, Timestamp};
use kogge_api::work::CapacityMove;
use kogge_model::{backoff::Backoff, text};

use self::slots::{Slot, Slots};
use crate::{
    cluster::Cluster,
    decide::{Decision, Mode, Reason, Request},
};

/// The time after a move in which no replica returns.
const PAUSE: SignedDuration = SignedDuration::from_mins(5);

/// The times in which a full cluster gets no replica.
const FULL_TIMES: Backoff = Backoff::new(Duration::from_mins(5), Duration::from_mins(30));

/// The time in which returning replicas must become ready. It includes the start of a node.
pub const RETURN_TIME: SignedDuration = SignedDuration::from_mins(15);

/// The rules of a workload, and its pods.
#[derive(Clone, Copy)]
pub struct Spill<'a> {
    pub now: Timestamp,
    pub prefers_paid: bool,
    /// Whether running replicas may move back.
    pub returns: bool,
    /// Whether there may be more replicas than wanted, as a return needs.
    pub may_run_twice: bool,
    /// At most [`RETURN_TIME`].
    pub return_time: SignedDuration,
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

/// Returns the division without the replicas that are returning, for [`Request::previous`]. So any
/// decision that does not continue a return takes it back, and stops none of the other replicas.
pub fn before_return(
    mut shares: BTreeMap<String, u32>,
    last: Option<&CapacityMove>,
) -> BTreeMap<String, u32> {
    for (cluster, returning) in last.iter().flat_map(|it| &it.returning) {
        let rest = shares.remove(cluster).and_then(|it| it.checked_sub(*returning));
        shares.extend(rest.filter(|it| *it > 0).map(|it| (cluster.clone(), it)));
    }
    shares
}

/// Returns the record for a decision that makes no move.
pub fn interrupted(last: &CapacityMove) -> CapacityMove {
    let mut record = last.clone();
    if !std::mem::take(&mut record.returning).is_empty() {
        "a return of replicas was taken back".clone_into(&mut record.message);
    }
    record
}

/// Changes the targets of a decision, and sets its `capacity_move`.
pub fn adjust(request: &Request<'_>, spill: &Spill<'_>, decided: &mut Decision) {
    let is_reset = request.mode == Mode::Fresh || request.template.replicas == Some(0);
    let is_placed = decided.reason == Reason::Success;
    decided.capacity_move = spill.last.filter(|_| !(is_placed && is_reset)).map(interrupted);
    let has_waiting = spill.pods.values().any(|it| it.waiting > 0);
    let is_needed = has_waiting || spill.returns || spill.prefers_paid || spill.last.is_some();
    let wanted = request.template.replicas.filter(|_| is_placed && is_needed && !is_reset);
    let Some(wanted) = wanted.map(u64::from) else { return };
    let mut slots = Slots::new(request, spill, decided);
    let moved = settle(&mut slots, spill, wanted);
    let is_unchanged = request.mode == Mode::SameRules && slots.is_as_before(request);
    let record = moved.or_else(|| match spill.last.filter(|_| is_unchanged && spill.returns) {
        Some(last) if last.returning.is_empty() => start_return(&mut slots, spill, last),
        last => follow_return(&mut slots, spill, last?, wanted),
    });
    let is_away = spill.returns && slots.is_displaced();
    let is_current = |last: &CapacityMove| {
        let mut ends = last.full_until.values().copied().chain([last.time + PAUSE]);
        is_away || has_waiting || ends.any(|end| spill.now < end)
    };
    let overflowed = || {
        let message = "some replicas run on the clusters of overflowAffinities".to_owned();
        (is_away && slots.has_overflow()).then(|| new_record(spill, message, []))
    };
    let record = record.or(decided.capacity_move.clone().filter(is_current)).or_else(overflowed);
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
    if let Some(full) = slots.iter().find(|it| left(it) > 0 && !to.is_empty()) {
        let cause = spill.pods.get(full.name()).map_or("", |it| &it.cause);
        let message = format!("waiting replicas left {} for {to}: {cause}", slots.list(left));
        return Some(new_record(spill, message, slots.iter().filter(|it| left(it) > 0)));
    }
    let guests = slots.list(|it| it.share.saturating_sub(it.had.max(it.ideal)));
    let homes = || slots.iter().filter(|it| it.below_ideal() > 0);
    let why = if homes().any(|it| it.places() > 0) { "would need a new node" } else { "is full" };
    let homes = text::list(homes().map(Slot::name), 3);
    let message = format!("new replicas went to {guests}, since {homes} {why}");
    (!guests.is_empty()).then(|| new_record(spill, message, []))
}

/// Starts further replicas on their own clusters. The others stop only when these are ready.
fn start_return(
    slots: &mut Slots<'_>,
    spill: &Spill<'_>,
    last: &CapacityMove,
) -> Option<CapacityMove> {
    let is_due = spill.may_run_twice && last.time + PAUSE <= spill.now;
    if !is_due || slots.iter().any(|it| it.ready < it.had) {
        return None;
    }
    let places = |it: &Slot<'_>| if spill.prefers_paid { it.paid_places() } else { it.places() };
    slots.add_up_to(u64::MAX, |it| places(it).min(it.below_ideal()));
    let added =
        |it: &Slot<'_>| Some((it.name().to_owned(), u32::try_from(it.share - it.had).ok()?));
    let returning: BTreeMap<_, _> =
        slots.iter().filter_map(added).filter(|(_, replicas)| *replicas > 0).collect();
    let homes = slots.list(|it| it.share - it.had);
    let message = format!("replicas return to {homes}; the others stop when these are ready");
    (!returning.is_empty()).then(|| CapacityMove { returning, ..new_record(spill, message, []) })
}

/// Continues a return, ends it when its replicas are ready, or takes it back.
fn follow_return(
    slots: &mut Slots<'_>,
    spill: &Spill<'_>,
    last: &CapacityMove,
    wanted: u64,
) -> Option<CapacityMove> {
    let homes = || slots.iter().filter(|it| it.returning > 0);
    if homes().count() < last.returning.len() {
        return None;
    }
    let is_unready = |slot: &&Slot<'_>| slot.ready < slot.had + slot.returning;
    let is_ready = !slots.iter().any(|it| is_unready(&it));
    let is_late = last.time + spill.return_time <= spill.now;
    if !is_ready && (is_late || homes().any(|it| it.has_waiting)) {
        let failed = text::list(homes().filter(is_unready).map(Slot::name), 3);
        let message = format!("a return was taken back: its replicas are not ready on {failed}");
        let record = || new_record(spill, message, homes().filter(is_unready));
        return (!failed.is_empty()).then(record);
    }
    slots.add_up_to(u64::MAX, |it| it.returning);
    if !is_ready {
        return Some(last.clone());
    }
    slots.remove_down_to(wanted, Slot::above_ideal);
    let from = slots.list(|it| it.had.saturating_sub(it.share));
    let message = format!("replicas have returned from {from}");
    let mut record = CapacityMove { failures: 0, ..new_record(spill, message, []) };
    record.full_until.retain(|_, end| spill.now < *end);
    Some(record)
}

/// Returns the record of a move that has found these clusters full.
fn new_record<'a, 'b: 'a>(
    spill: &Spill<'_>,
    message: String,
    full: impl IntoIterator<Item = &'a Slot<'b>>,
) -> CapacityMove {
    let last = spill.last.map(interrupted).unwrap_or_default();
    let mut record = CapacityMove { time: spill.now, message, ..last };
    let full: Vec<&str> = full.into_iter().map(Slot::name).collect();
    let had_pause = |name: &&str| record.full_until.get(*name).is_some_and(|it| *it <= spill.now);
    record.failures = record.failures.saturating_add(full.iter().any(had_pause).into());
    let end = spill.now + FULL_TIMES.after(record.failures);
    record.full_until.extend(full.into_iter().map(|it| (it.to_owned(), end)));
    record
}
