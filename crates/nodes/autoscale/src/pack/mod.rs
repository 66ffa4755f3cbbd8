//! Finds cheap nodes for pods. It compares whole plans, and improves the best one.
//!
//! Each plan is a first fit with some preference among the offers (`attempt`). Then each of its
//! nodes is exchanged for the cheapest one that holds the same pods (`shrink`). The search counts
//! its work, and reads no clock, so equal input gives an equal plan.

mod attempt;
mod problem;
mod shrink;

use std::collections::BTreeSet;

use kogge_scheduling::Snapshot;

pub(crate) use self::problem::{Demand, Offer, Packing};
use self::{
    attempt::{Recipe, attempt},
    problem::Problem,
};

/// The number of checks after which no further plan is tried. They take some milliseconds.
const BUDGET: usize = 300_000;

/// Larger plans are not improved, since one node is then a small part of the price.
const MAX_IMPROVED: usize = 64;

/// Places pods on the nodes `open` alone. The snapshot stays as it is.
pub(crate) fn fit(snapshot: &mut Snapshot, demand: &[Demand], open: &[usize]) -> Packing {
    let problem = Problem::new(snapshot, demand, open, &[], 0);
    attempt(snapshot, &problem, &Recipe::first(&problem), &mut 0)
}

/// Places pods on the nodes `open`, and on at most `limit` new ones. The snapshot stays as it is.
pub(crate) fn pack(
    snapshot: &mut Snapshot,
    demand: &[Demand],
    open: &[usize],
    offers: &[Offer],
    limit: usize,
) -> Packing {
    let without = fit(snapshot, demand, open);
    let can_help = |(it, left): (&Demand, &i64)| {
        *left > 0 && offers.iter().any(|offer| snapshot.may_take(it.class, &offer.pattern))
    };
    if limit == 0 || !demand.iter().zip(&without.left).any(can_help) {
        return without;
    }
    let problem = Problem::new(snapshot, demand, open, offers, limit);
    let mut search = Search { snapshot, problem: &problem, best: without, work: 0 };
    search.start();
    while search.improve() {}
    search.best
}

struct Search<'a> {
    snapshot: &'a mut Snapshot,
    problem: &'a Problem<'a>,
    best: Packing,
    work: usize,
}

impl<'a> Search<'a> {
    /// Tries the main rankings whatever they cost, and then others within the budget.
    fn start(&mut self) {
        let first = Recipe::first(self.problem);
        for ranking in &self.problem.rankings {
            self.consider(&Recipe { ranking, ..first });
        }
        // A smaller node gives a place in a larger group back.
        while self.best.is_incomplete() {
            let kept = self.best.nodes.clone();
            if !self.consider(&Recipe { kept: &kept, ..first }) {
                break;
            }
        }
        let recipes: Vec<Recipe<'a>> = self.variants().skip(1).collect();
        for recipe in &recipes {
            if self.work < BUDGET {
                self.consider(recipe);
            }
        }
    }

    /// Returns each order of the pods with each preferred offer.
    fn variants(&self) -> impl Iterator<Item = Recipe<'a>> + use<'a> {
        let problem = self.problem;
        let first = Recipe::first(self.problem);
        problem.orders.iter().flat_map(move |order| {
            first.ranking.iter().map(move |set| Recipe { order, preferred: Some(*set), ..first })
        })
    }

    /// Takes one or two nodes out of the best plan, and places all pods again. Returns whether a
    /// better plan was found.
    fn improve(&mut self) -> bool {
        let mut nodes = self.best.nodes.clone();
        if !(2..=MAX_IMPROVED).contains(&nodes.len()) {
            return false;
        }
        nodes.sort_by_key(|offer| (self.problem.offers[*offer].cost, *offer));
        let pairs = (0..nodes.len()).flat_map(|one| (0..=one).map(move |other| (one, other)));
        let without = |(one, other): (usize, usize)| {
            let kept =
                nodes.iter().enumerate().filter(|(index, _)| *index != one && *index != other);
            kept.map(|(_, offer)| *offer).collect::<Vec<usize>>()
        };
        let rests: BTreeSet<Vec<usize>> = pairs.map(without).collect();
        for kept in &rests {
            for recipe in self.variants() {
                if self.work >= BUDGET {
                    return false;
                }
                if self.consider(&Recipe { kept, ..recipe }) {
                    return true;
                }
            }
        }
        false
    }

    /// Makes a plan, and returns whether it is the new best one.
    fn consider(&mut self, recipe: &Recipe<'_>) -> bool {
        let mut packing = attempt(self.snapshot, self.problem, recipe, &mut self.work);
        if recipe.foresees_zones && packing.is_incomplete() {
            let narrow = Recipe { foresees_zones: false, ..*recipe };
            let other = attempt(self.snapshot, self.problem, &narrow, &mut self.work);
            if self.problem.unplaced(&other) < self.problem.unplaced(&packing) {
                packing = other;
            }
        }
        shrink::shrink(self.snapshot, self.problem, &mut packing, &mut self.work);
        let is_better = self.problem.score(&packing) < self.problem.score(&self.best);
        if is_better {
            self.best = packing;
        }
        is_better
    }
}
