//! Exchanges each new node of a plan for the cheapest one that holds the same pods.
//!
//! The rules of the pods cannot distinguish the two nodes, so the steps of the plan stay valid.

use kogge_model::Resources;
use kogge_scheduling::{ClassId, Snapshot};

use super::problem::{Packing, Problem};

pub(super) fn shrink(
    snapshot: &Snapshot,
    problem: &Problem<'_>,
    packing: &mut Packing,
    work: &mut usize,
) {
    if problem.offers.len() < 2 {
        return;
    }
    let mut loads = vec![(Resources::default(), Vec::<ClassId>::new()); packing.nodes.len()];
    for step in packing.steps.iter().filter(|it| it.is_new) {
        let (requests, classes) = &mut loads[step.node];
        let class = problem.demand[step.demand].class;
        requests.add(&snapshot.pod(class).spec.requests.times(step.pods));
        if !classes.contains(&class) {
            classes.push(class);
        }
    }
    let mut used = vec![0; problem.offers.len()];
    for offer in &packing.nodes {
        used[*offer] += 1;
    }
    for (offer, (requests, classes)) in packing.nodes.iter_mut().zip(&loads) {
        used[*offer] -= 1;
        let twin = problem.twins[*offer];
        let holds = |other: &usize| {
            if problem.twins[*other] != twin {
                return false;
            }
            let mut node = problem.offers[*other].pattern.clone();
            classes.iter().all(|class| {
                let suits = snapshot.may_take(*class, &node);
                snapshot.preload(&mut node, *class);
                suits
            })
        };
        let is_large =
            |set: &usize| problem.offers[problem.sets[*set][0]].pattern.free().covers(requests);
        let sets = (0..problem.sets.len()).inspect(|_| *work += 1).filter(is_large);
        *offer = sets.flat_map(|set| problem.balanced(set, &used)).find(holds).unwrap_or(*offer);
        used[*offer] += 1;
        *work += 10 * classes.len();
    }
}
