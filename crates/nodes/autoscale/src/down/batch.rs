//! Chooses the pods of a draining node that may be evicted at the same time.
//!
//! The scheduler does not follow the simulation. It may put a small pod into the only gap that a
//! large one fits. So pods go together only if each has a place whatever the others take.

use std::collections::BTreeMap;

use kogge_model::Resources;

use super::holds::Candidate;
use crate::{
    input::Budgets,
    round::{LOWEST_PRIORITY, Round},
};

pub(super) fn next<'a>(
    round: &mut Round<'a>,
    candidate: &Candidate,
    destinations: &(impl Iterator<Item = usize> + Clone),
    budgets: &Budgets<'a>,
) -> Vec<usize> {
    let mut largest = Resources::default();
    for number in &candidate.pods {
        largest.raise_to(&round.pod(*number).spec.requests);
    }
    let mut batch = Vec::<usize>::new();
    let mut fewest = usize::MAX;
    let mut spent: BTreeMap<(&str, &str), i64> = BTreeMap::new();
    for &number in &candidate.pods {
        let pod = round.pod(number);
        let class = round.classes[number];
        let budget = budgets.of(pod).into_iter().find(|it| it.counts(pod));
        let mut spent =
            budget.map(|it| (spent.entry((&it.namespace, &it.name)).or_default(), it.allowed));
        if spent.as_ref().is_some_and(|(spent, allowed)| **spent >= *allowed)
            || batch.iter().any(|other| round.snapshot.interact(class, round.classes[*other]))
        {
            continue;
        }
        let (fits, places) = if pod.priority < LOWEST_PRIORITY {
            (true, usize::MAX)
        } else {
            places(round, candidate.at, number, destinations.clone(), &largest)
        };
        if fits && (batch.is_empty() || batch.len() < fewest.min(places)) {
            fewest = fewest.min(places);
            batch.push(number);
            if let Some((spent, _)) = &mut spent {
                **spent += 1;
            }
        }
    }
    batch
}

/// Returns whether the pod fits elsewhere, and how many pods of the size `largest` fit on its nodes.
fn places(
    round: &mut Round<'_>,
    from: usize,
    number: usize,
    destinations: impl Iterator<Item = usize>,
    largest: &Resources,
) -> (bool, usize) {
    let class = round.classes[number];
    let mark = round.snapshot.mark();
    round.snapshot.bind(from, class, -1);
    let mut fits = false;
    let mut places = 0_usize;
    for at in destinations.filter(|at| round.snapshot.fits(class, *at).is_ok()) {
        let capacity = round.snapshot.node(at).free().capacity_for(largest);
        fits = true;
        places = places.saturating_add(usize::try_from(capacity).unwrap_or(0));
    }
    round.snapshot.revert(mark);
    (fits, places)
}
