//! Searches for clusters that meet several spread constraints at once.
//!
//! The search adds the preferred cluster that helps with an unmet minimum, and backtracks at a dead
//! end. The problem is NP-hard, so the steps are limited. Candidates and groups are indexes here.

use std::{cmp::Reverse, collections::BTreeSet};

use kogge_api::policy::SpreadConstraint;

use super::clusters::{Candidate, TooFew};
use super::topology::{Bounds, Limits, Topology as _};

/// A step checks one candidate against one topology. Choosing all of 1,000 clusters takes 500,000
/// steps for each topology.
const MAX_STEPS: usize = 2_500_000;

/// The use of one topology's groups by the chosen candidates.
struct Usage {
    bounds: Bounds,
    is_by_region: bool,
    /// The groups of each candidate.
    groups: Vec<Vec<usize>>,
    /// The number of chosen candidates in each group.
    counts: Vec<usize>,
    /// The number of groups with a chosen candidate.
    used: usize,
}

impl Usage {
    fn new(topology: &SpreadConstraint, sorted: &[Candidate<'_>]) -> Self {
        let names = Vec::from_iter(topology.groups(sorted));
        let indexes = |candidate: &Candidate<'_>| {
            let values = BTreeSet::from_iter(topology.values(candidate.cluster));
            values.iter().filter_map(|value| names.binary_search(value).ok()).collect()
        };
        Self {
            bounds: topology.bounds(),
            is_by_region: topology.is_by_region(),
            groups: sorted.iter().map(indexes).collect(),
            counts: vec![0; names.len()],
            used: 0,
        }
    }

    fn new_groups(&self, candidate: usize) -> impl Iterator<Item = usize> {
        self.groups[candidate].iter().copied().filter(|&it| self.counts[it] == 0)
    }

    /// Whether `open` candidates with a total `size` of `wanted` may fit within the maximum.
    fn may_hold(&self, open: &[usize], wanted: u64, size: impl Fn(usize) -> u64) -> bool {
        if wanted == 0 || self.counts.len() <= self.bounds.max {
            return true;
        }
        let mut in_used = 0;
        let mut in_new = vec![0; self.counts.len()];
        for &it in open {
            match self.new_groups(it).next() {
                Some(group) => in_new[group] += size(it),
                None => in_used += size(it),
            }
        }
        in_new.sort_unstable_by_key(|it| Reverse(*it));
        wanted <= in_used + in_new.iter().take(self.bounds.max - self.used).sum::<u64>()
    }

    /// Whether `slots` of the `open` candidates may still meet the minimum.
    fn may_reach(&self, open: &[usize], slots: usize) -> bool {
        let missing = self.bounds.min.saturating_sub(self.used);
        if missing == 0 {
            return true;
        }
        let mut is_offered = vec![false; self.counts.len()];
        for group in open.iter().flat_map(|&it| self.new_groups(it)) {
            is_offered[group] = true;
        }
        let widest = open.iter().map(|&it| self.groups[it].len()).max().unwrap_or(0);
        missing <= is_offered.iter().filter(|it| **it).count().min(widest * slots)
    }
}

pub(super) struct Search<'s, 'a> {
    sorted: &'s [Candidate<'a>],
    clusters: Bounds,
    topologies: Vec<Usage>,
    /// The capacity that the chosen candidates must have together.
    needed: u64,
    chosen: BTreeSet<usize>,
    steps_left: usize,
}

impl<'s, 'a> Search<'s, 'a> {
    pub fn new(limits: &Limits<'_>, sorted: &'s [Candidate<'a>], needed: u64) -> Self {
        let topologies = limits.topologies.iter().map(|it| Usage::new(it, sorted)).collect();
        let clusters = limits.clusters;
        let chosen = BTreeSet::new();
        Self { sorted, clusters, topologies, needed, chosen, steps_left: MAX_STEPS }
    }

    pub fn run(mut self) -> Result<Vec<Candidate<'a>>, TooFew> {
        let is_found = self.meet_minimums((0..self.sorted.len()).collect())?;
        if is_found { Ok(self.fill()) } else { Err(TooFew::Combinations) }
    }

    /// Returns the clusters that run the template, and others as far as the maximums allow.
    pub fn keep_running(mut self) -> Vec<Candidate<'a>> {
        let all = self.sorted.iter().enumerate();
        for (index, _) in all.filter(|(_, candidate)| candidate.previous_replicas.is_some()) {
            self.add(index);
        }
        self.fill()
    }

    /// Adds `open` candidates until all minimums are met. Adds none if that is impossible.
    fn meet_minimums(&mut self, mut open: Vec<usize>) -> Result<bool, TooFew> {
        let capacity = self.chosen.iter().map(|&it| self.sorted[it].capacity()).sum();
        let missing_capacity = self.needed.saturating_sub(capacity);
        let unmet = self.topologies.iter().position(|it| it.used < it.bounds.min);
        if unmet.is_none() && missing_capacity == 0 && self.clusters.min <= self.chosen.len() {
            return Ok(true);
        }
        open.retain(|&it| self.may_add(it));
        while self.may_reach(&open, missing_capacity) {
            let steps = open.len() * self.topologies.len();
            self.steps_left = self.steps_left.checked_sub(steps).ok_or(TooFew::Steps)?;
            let helps = |&it: &usize| {
                unmet.is_none_or(|at| self.topologies[at].new_groups(it).next().is_some())
            };
            let Some(position) = open.iter().position(helps) else { break };
            let next = open.remove(position);
            self.add(next);
            if self.meet_minimums(open.clone())? {
                return Ok(true);
            }
            self.remove(next);
            open.retain(|&it| !self.is_no_better(it, next));
        }
        Ok(false)
    }

    fn may_add(&self, candidate: usize) -> bool {
        let fits = |it: &Usage| it.used + it.new_groups(candidate).count() <= it.bounds.max;
        self.chosen.len() < self.clusters.max && self.topologies.iter().all(fits)
    }

    /// Whether the `open` candidates can meet each minimum, taken alone.
    fn may_reach(&self, open: &[usize], missing_capacity: u64) -> bool {
        let slots = open.len().min(self.clusters.max - self.chosen.len());
        let most_capacity = || {
            let mut capacities: Vec<u64> =
                open.iter().map(|&it| self.sorted[it].capacity()).collect();
            capacities.sort_by_key(|it| Reverse(*it));
            capacities[..slots].iter().sum::<u64>()
        };
        let missing = self.clusters.min.saturating_sub(self.chosen.len());
        let may_hold = |usage: &Usage| {
            usage.may_hold(open, missing as u64, |_| 1)
                && usage.may_hold(open, missing_capacity, |at| self.sorted[at].capacity())
        };
        missing <= slots
            && self.topologies.iter().all(|it| it.may_reach(open, slots) && may_hold(it))
            && (missing_capacity == 0 || missing_capacity <= most_capacity())
    }

    /// Whether a candidate would lead to the same dead end as `tried`.
    fn is_no_better(&self, candidate: usize, tried: usize) -> bool {
        let free = |it: usize| self.sorted[it].capacity().min(self.needed);
        free(candidate) <= free(tried)
            && self.topologies.iter().all(|it| it.groups[candidate] == it.groups[tried])
    }

    /// Adds candidates up to the maximums. As in Karmada, this adds no region.
    fn fill(mut self) -> Vec<Candidate<'a>> {
        for it in self.topologies.iter_mut().filter(|it| it.is_by_region) {
            it.bounds.max = it.used;
        }
        for index in 0..self.sorted.len() {
            if !self.chosen.contains(&index) && self.may_add(index) {
                self.add(index);
            }
        }
        self.chosen.iter().map(|&it| self.sorted[it]).collect()
    }

    fn add(&mut self, candidate: usize) {
        self.chosen.insert(candidate);
        for it in &mut self.topologies {
            for &group in &it.groups[candidate] {
                it.used += usize::from(it.counts[group] == 0);
                it.counts[group] += 1;
            }
        }
    }

    fn remove(&mut self, candidate: usize) {
        self.chosen.remove(&candidate);
        for it in &mut self.topologies {
            for &group in &it.groups[candidate] {
                it.counts[group] -= 1;
                it.used -= usize::from(it.counts[group] == 0);
            }
        }
    }
}
