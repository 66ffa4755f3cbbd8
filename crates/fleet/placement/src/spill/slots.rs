//! The clusters that a workload's replicas may use, each with its share while that is corrected.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::policy::Strategy;
use kogge_model::text;

use super::Spill;
use crate::{
    decide::{Decision, Mode, Request, Target, candidates_in, divide, succeeded, weights_of},
    divide::by_votes,
    filter::Omitted,
    spread::{self, Candidate},
    webster::Tie,
};

pub(super) struct Slot<'a> {
    candidate: Candidate<'a>,
    /// The replicas of the last decision: all, the ready ones, those that get no node, and the others.
    pub had: u64,
    pub ready: u64,
    pub waiting: u64,
    pub keeps: u64,
    /// The further replicas of a return, and whether any pod gets no node.
    pub returning: u64,
    pub has_waiting: bool,
    /// The replicas of the ordinary division.
    pub ideal: u64,
    pub share: u64,
    /// The further replicas that fit, and those for which no node has to be bought.
    free: u64,
    paid: u64,
}

pub(super) struct Slots<'a> {
    all: Vec<Slot<'a>>,
    tie: Tie,
    is_aggregated: bool,
}

impl<'a> Slot<'a> {
    fn new(mut candidate: Candidate<'a>, spill: &Spill<'_>) -> Self {
        let had = candidate.previous_replicas.unwrap_or(0);
        let pods = spill.pods.get(candidate.name).cloned().unwrap_or_default();
        // A report from before the last move still has its pods, so the placed ones are the floor.
        let keeps = had.saturating_sub(pods.waiting.into()).max(pods.placed.into()).min(had);
        let paused = spill.last.and_then(|it| it.full_until.get(candidate.name));
        let returning = spill.last.and_then(|it| it.returning.get(candidate.name));
        let returning = returning.map_or(0, |it| u64::from(*it));
        let has_waiting = pods.waiting > 0;
        // The reported capacity lacks the space of the returning replicas.
        candidate.free += returning;
        let is_full = has_waiting || paused.is_some_and(|end| spill.now < *end);
        let free = if is_full { 0 } else { candidate.free };
        let paid = free.min(u64::from((spill.paid)(candidate.cluster)) + returning);
        let ready = pods.ready.into();
        let waiting = had - keeps;
        let ideal = 0;
        let share = keeps;
        Self {
            candidate,
            had,
            ready,
            waiting,
            keeps,
            returning,
            has_waiting,
            ideal,
            share,
            free,
            paid,
        }
    }

    pub fn name(&self) -> &'a str {
        self.candidate.name
    }

    pub fn above_ideal(&self) -> u64 {
        self.share.saturating_sub(self.ideal)
    }

    pub fn below_ideal(&self) -> u64 {
        self.ideal.saturating_sub(self.share)
    }

    pub fn places(&self) -> u64 {
        (self.keeps + self.free).saturating_sub(self.share)
    }

    pub fn paid_places(&self) -> u64 {
        (self.keeps + self.paid).saturating_sub(self.share)
    }
}

impl<'a> Slots<'a> {
    pub fn new(request: &Request<'a>, spill: &Spill<'_>, decided: &Decision) -> Self {
        let strategy = request.placement.strategy();
        let mut all = allowed(request, spill, decided);
        let ordinary = shares(&decided.targets);
        let is_unchanged = all.iter().all(|it| ordinary.get(it.name()).unwrap_or(&0) == &it.had);
        // A division that stays as it is does not show where the replicas belong.
        let redivided = || {
            let candidates: Vec<_> = all.iter().map(|it| it.candidate).collect();
            divide(request, strategy, &candidates, &mut BTreeMap::new()).ok()
        };
        let ideal = is_unchanged.then(redivided).flatten();
        let ideal = ideal.as_deref().map_or(ordinary, shares);
        let keeps_one = spread::has_minimum(request.placement);
        for slot in &mut all {
            slot.ideal = ideal.get(slot.name()).copied().unwrap_or(0);
            // A new placement moves running replicas, as without these rules.
            if request.mode != Mode::SameRules {
                slot.share = slot.share.min(slot.ideal);
            }
            slot.share = slot.share.max(u64::from(keeps_one && slot.ideal > 0));
        }
        let is_aggregated = strategy == Strategy::Aggregated;
        Self { all, tie: Tie::of(request.template.uid), is_aggregated }
    }

    pub fn iter(&self) -> impl Iterator<Item = &Slot<'a>> {
        self.all.iter()
    }

    fn sum(&self) -> u64 {
        self.iter().map(|it| it.share).sum()
    }

    /// Whether the shares are those of the last decision.
    pub fn is_as_before(&self, request: &Request<'_>) -> bool {
        let before: u64 = request.previous.values().map(|it| u64::from(*it)).sum();
        self.sum() == before && self.iter().all(|it| it.share == it.had)
    }

    pub fn has_overflow(&self) -> bool {
        self.iter().any(|it| it.share > 0 && it.candidate.tier > 0)
    }

    /// Whether some replicas are not on their own cluster.
    pub fn is_displaced(&self) -> bool {
        self.has_overflow() || self.iter().any(|it| it.share != it.ideal)
    }

    /// Returns the clusters with a number above 0: `eu (3), us (1)`.
    pub fn list(&self, count: impl Fn(&Slot<'a>) -> u64) -> String {
        let counted = self.iter().filter(|it| count(it) > 0);
        text::list(counted.map(|it| format!("{} ({})", it.name(), count(it))), 5)
    }

    /// Adds replicas in proportion to `most`, and gives no cluster more than that.
    pub fn add_up_to(&mut self, sum: u64, most: impl Fn(&Slot<'a>) -> u64) {
        let parts = self.parts(sum.saturating_sub(self.sum()), most, false);
        self.all.iter_mut().zip(parts).for_each(|(slot, part)| slot.share += part);
    }

    /// Like [`Self::add_up_to`], but fills the tiers in order, and keeps Aggregated replicas together.
    pub fn add_by_tier(&mut self, sum: u64, most: impl Fn(&Slot<'a>) -> u64) {
        for tier in 0..=self.iter().map(|it| it.candidate.tier).max().unwrap_or(0) {
            let most = |it: &Slot<'a>| if it.candidate.tier == tier { most(it) } else { 0 };
            let parts = self.parts(sum.saturating_sub(self.sum()), most, self.is_aggregated);
            self.all.iter_mut().zip(parts).for_each(|(slot, part)| slot.share += part);
        }
    }

    pub fn remove_down_to(&mut self, sum: u64, most: impl Fn(&Slot<'a>) -> u64) {
        let parts = self.parts(self.sum().saturating_sub(sum), most, false);
        self.all.iter_mut().zip(parts).for_each(|(slot, part)| slot.share -= part);
    }

    fn parts(&self, count: u64, most: impl Fn(&Slot<'a>) -> u64, on_fewest: bool) -> Vec<u64> {
        let votes = self.iter().map(|it| (it.name(), most(it), it.share > 0));
        let parts = by_votes(count, votes.filter(|(_, count, _)| *count > 0), on_fewest, self.tie);
        self.iter().map(|it| parts.get(it.name()).copied().unwrap_or(0)).collect()
    }

    /// Makes the shares the targets of a decision. Returns `false` if a spread constraint forbids them.
    pub fn write_to(&self, request: &Request<'_>, decided: &mut Decision) -> bool {
        let used = || self.iter().filter(|it| it.share > 0);
        let candidates: Vec<_> = used().map(|it| it.candidate).collect();
        let target = |slot: &Slot<'_>| Target {
            name: slot.name().to_owned(),
            replicas: u32::try_from(slot.share).ok(),
        };
        let mut targets: Vec<Target> = used().map(target).collect();
        targets.sort_by(|a, b| a.name.cmp(&b.name));
        if targets == decided.targets {
            return true;
        }
        if spread::exceeds_maximum(request.placement, &candidates) {
            return false;
        }
        let mut omitted = std::mem::take(&mut decided.omitted);
        omitted.extend(decided.targets.iter().map(|it| (it.name.clone(), Omitted::NoCapacity)));
        for it in &targets {
            omitted.remove(&it.name);
        }
        *decided = Decision { group: decided.group.take(), ..succeeded(request, targets, omitted) };
        true
    }
}

fn shares(targets: &[Target]) -> BTreeMap<&str, u64> {
    targets.iter().map(|it| (it.name.as_str(), it.replicas.unwrap_or(0).into())).collect()
}

/// Returns the clusters of a decision, and the others that its policy allows beside them.
fn allowed<'a>(request: &Request<'a>, spill: &Spill<'_>, decided: &Decision) -> Vec<Slot<'a>> {
    let mut candidates = candidates_in(request, decided.group.as_deref());
    let ordinary = shares(&decided.targets);
    if let Strategy::Static(rules) = request.placement.strategy() {
        let weights = weights_of(rules, &candidates);
        let has_weights = weights.iter().any(|(_, weight)| *weight > 0);
        let mut weights = weights.into_iter();
        candidates.retain(|_| weights.next().is_some_and(|(_, weight)| weight > 0 || !has_weights));
    }
    // A cluster keeps its share of an unchanged division even if it no longer matches.
    let matching: BTreeSet<&str> = candidates.iter().map(|it| it.name).collect();
    for cluster in request.clusters.iter().filter(|it| ordinary.contains_key(it.name.as_str())) {
        if !matching.contains(cluster.name.as_str()) {
            let previous_replicas = request.previous.get(&cluster.name).map(|it| u64::from(*it));
            let name = &cluster.name;
            candidates.push(Candidate { name, cluster, tier: 0, free: 0, previous_replicas });
        }
    }
    spread::sort(&mut candidates);
    let slots = candidates.into_iter().map(|it| Slot::new(it, spill));
    let (mut all, mut others): (Vec<_>, Vec<_>) =
        slots.partition(|it| ordinary.contains_key(it.name()));
    let stays = |slot: &&Slot<'_>| slot.keeps > 0 || slot.waiting == 0;
    let mut used: Vec<_> = all.iter().filter(stays).map(|it| it.candidate).collect();
    others.sort_by_key(|it| (it.keeps + it.returning == 0, it.free == 0));
    for other in others {
        used.push(other.candidate);
        if spread::exceeds_maximum(request.placement, &used) {
            used.pop();
        } else {
            all.push(other);
        }
    }
    all
}
