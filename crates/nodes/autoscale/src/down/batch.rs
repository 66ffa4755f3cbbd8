//! Chooses the pods of a draining node that may be evicted or released at the same time.
//!
//! The scheduler does not follow the simulation. It may put a small pod into the only gap that a
//! large one fits. So pods go together only if each has a place whatever the others take.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::Resources;

use super::{
    drain::is_new,
    holds::Candidate,
    lone::{self, Departure},
};
use crate::{
    input::Budgets,
    plan::Effect,
    round::{LOWEST_PRIORITY, Round},
};

/// The pods of a batch, each with its effect.
type Batch = Vec<(usize, Effect)>;

pub(super) fn next<'a>(
    round: &mut Round<'a>,
    candidate: &Candidate,
    destinations: &(impl Iterator<Item = usize> + Clone),
    budgets: &Budgets<'a>,
) -> Vec<Effect> {
    let mut largest = Resources::default();
    for number in &candidate.pods {
        largest.raise_to(&round.pod(*number).spec.requests);
    }
    let evicted = evicted(round);
    let mut batch = Batch::new();
    let mut fewest = usize::MAX;
    let mut spent: BTreeMap<(&str, &str), i64> = BTreeMap::new();
    for &number in &candidate.pods {
        let pod = round.pod(number);
        let class = round.classes[number];
        let budget = budgets.of(pod).into_iter().find(|it| it.counts(pod));
        let mut spent =
            budget.map(|it| (spent.entry((&it.namespace, &it.name)).or_default(), it.allowed));
        let is_spent = spent.as_ref().is_some_and(|(spent, allowed)| **spent >= *allowed);
        if (is_spent && !budget.is_some_and(|it| it.allows_after_successor))
            || batch.iter().any(|(other, _)| round.snapshot.interact(class, round.classes[*other]))
        {
            continue;
        }
        let leaving = Leaving { batch: &batch, evicted: &evicted };
        let Some(mut effect) = effect(round, candidate.at, number, leaving, budgets) else {
            continue;
        };
        let beside =
            is_release(&effect).then(|| places(round, number, destinations.clone(), &largest));
        let mut found = beside.flatten();
        if !is_release(&effect) || (found.is_none() && lone::has_consent(round, pod, budgets)) {
            if is_spent {
                continue;
            }
            effect = Effect::Evict(pod.clone());
            let mark = round.snapshot.mark();
            round.snapshot.bind(candidate.at, class, -1);
            found = places(round, number, destinations.clone(), &largest);
            round.snapshot.revert(mark);
        }
        if let Some(places) = found.filter(|it| batch.is_empty() || batch.len() < fewest.min(*it)) {
            fewest = fewest.min(places);
            batch.push((number, effect));
            if let Some((spent, _)) = &mut spent {
                **spent += 1;
            }
        }
    }
    // A successor may fail and end the drain, for which the other pods should not have moved.
    if batch.iter().any(|(_, effect)| is_release(effect)) {
        batch.retain(|(_, effect)| is_release(effect));
    }
    batch.into_iter().map(|(_, effect)| effect).collect()
}

/// Returns the pods of all nodes that have been evicted, and still seem to run.
fn evicted(round: &Round<'_>) -> Vec<usize> {
    let mut all = Vec::new();
    for machine in round.machines.iter().filter(|it| !it.memory.evictions.is_empty()) {
        all.extend(machine.pods.iter().copied().filter(|number| {
            let pod = round.pod(*number);
            !pod.deleting() && machine.memory.evictions.contains_key(&pod.uid)
        }));
    }
    all
}

/// The pods that leave before the next one of a batch.
#[derive(Clone, Copy)]
struct Leaving<'a> {
    batch: &'a Batch,
    evicted: &'a [usize],
}

fn is_release(effect: &Effect) -> bool {
    matches!(effect, Effect::Release { .. })
}

/// Returns the effect with which a pod joins the batch. `None` if the pod has to wait, because its
/// workload would have no ready pod.
fn effect<'a>(
    round: &Round<'a>,
    at: usize,
    number: usize,
    Leaving { batch, evicted }: Leaving<'_>,
    budgets: &Budgets<'a>,
) -> Option<Effect> {
    let pod = round.pod(number);
    let neighbours = || {
        let all = batch.iter().map(|(other, effect)| (round.pod(*other), effect));
        all.filter(|(other, _)| other.namespace == pod.namespace)
    };
    let others = batch.iter().map(|(other, _)| other).chain(evicted);
    let siblings =
        others.filter(|other| **other != number && lone::is_ready_sibling(round.pod(**other), pod));
    let leaving = siblings.collect::<BTreeSet<_>>().len();
    let replicas = round.workloads.of(pod);
    let disk = lone::common_disk(round, at, pod);
    if !lone::is_protected(round, at, pod) || (disk.is_none() && replicas.ready > leaving + 1) {
        return Some(Effect::Evict(pod.clone()));
    }
    // The replacement of a sibling is on its way, and will end this pod's time alone.
    let moved = replicas.youngest_unready.zip(round.machines[at].memory.drain.as_ref());
    let is_awaited = leaving > 0 || moved.is_some_and(|(created, drain)| is_new(created, drain));
    // That replacement cannot start while this pod has the disk of both.
    let is_blocking =
        disk.is_some_and(|it| replicas.ready > 1 || round.workloads.is_wanted(&pod.namespace, it));
    if is_awaited && !is_blocking {
        return None;
    }
    match lone::departure(round, at, pod, budgets) {
        Departure::StartFirst(deployment) => {
            // A quota is known to admit one further pod, and not two.
            let has_quota = round.observed.objects.quotas_in(&pod.namespace).next().is_some();
            let is_next = !has_quota || !neighbours().any(|(_, effect)| is_release(effect));
            let deployment = deployment.uid.clone();
            is_next.then(|| Effect::Release { pod: pod.clone(), deployment, at: round.now })
        }
        Departure::Evict => Some(Effect::Evict(pod.clone())),
        Departure::Stay(_) => None,
    }
}

/// Returns how many pods of the size `largest` fit on the nodes that suit the pod. `None` if the pod
/// fits on no node.
fn places(
    round: &Round<'_>,
    number: usize,
    destinations: impl Iterator<Item = usize>,
    largest: &Resources,
) -> Option<usize> {
    if round.pod(number).priority < LOWEST_PRIORITY {
        return Some(usize::MAX);
    }
    let class = round.classes[number];
    let suitable = destinations.filter(|at| round.snapshot.fits(class, *at).is_ok());
    let capacities = suitable.map(|at| round.snapshot.node(at).free().capacity_for(largest));
    capacities.map(|it| usize::try_from(it).unwrap_or(0)).reduce(usize::saturating_add)
}
