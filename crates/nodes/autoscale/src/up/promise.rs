//! Records a plan for waiting pods, and finds its pods again in a later round.

use std::{
    collections::BTreeSet,
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use kogge_scheduling::ClassId;

use super::queue::{Queue, signed};
use crate::{
    memory::Promise,
    pack::Demand,
    round::{Round, Stage},
    survey::is_fresh,
};

fn fingerprint(round: &Round<'_>, class: ClassId) -> u64 {
    let pod = round.snapshot.pod(class);
    let mut hasher = DefaultHasher::new();
    (&pod.namespace, &pod.spec, &pod.claims).hash(&mut hasher);
    hasher.finish()
}

/// Returns a hash of the numbers of nodes that an autoscaler and its groups may still add.
pub(super) fn limits(round: &Round<'_>, owner: usize) -> u64 {
    let mut hasher = DefaultHasher::new();
    round.allowance(owner).hash(&mut hasher);
    for (_, supply) in round.supplies_of(owner) {
        (supply.group.revision, supply.available(round.now)).hash(&mut hasher);
    }
    hasher.finish()
}

/// Starts the record of a plan for `demand`, before its pods leave the queues.
pub(super) fn begin(round: &Round<'_>, queues: &[Queue], demand: &[Demand]) -> Promise {
    let asking = queues.iter().zip(demand).filter(|(_, asked)| asked.pods > 0);
    let youngest =
        asking.filter_map(|(queue, _)| queue.pods.first()).map(|it| round.pod(*it).created).max();
    Promise { youngest: youngest.unwrap_or_default(), ..Promise::default() }
}

/// Adds the result: each demand with the number of its pods that have a place.
pub(super) fn complete(
    promise: &mut Promise,
    round: &Round<'_>,
    owner: usize,
    result: impl Iterator<Item = (Demand, i64)>,
) {
    for (demand, served) in result.filter(|(demand, _)| demand.pods > 0) {
        let key = fingerprint(round, demand.class);
        for (counts, pods) in
            [(&mut promise.served, served), (&mut promise.refused, demand.pods - served)]
        {
            if pods > 0 {
                *counts.entry(key).or_default() += pods;
            }
        }
    }
    let grown = round.supplies_of(owner).filter(|(_, it)| it.group.target < it.target);
    promise.sizes = grown.map(|(_, it)| (it.group.name.clone(), it.target)).collect();
    let growing = round.supplies_of(owner).filter(|(_, supply)| supply.coming > 0);
    promise.groups = growing.map(|(_, supply)| supply.group.name.clone()).collect();
    promise.limits = limits(round, owner);
}

/// Returns the parts of `demand` that the plan has served and refused. The pods that are not among
/// them any more remain in the promise.
pub(super) fn split(
    round: &Round<'_>,
    promise: &mut Promise,
    queues: &[Queue],
    demand: &[Demand],
) -> (Vec<Demand>, Vec<i64>) {
    let parts = |(demand, queue): (&Demand, &Queue)| {
        let old =
            queue.pods.iter().filter(|it| round.pod(**it).created <= promise.youngest).count();
        let key = fingerprint(round, demand.class);
        let mut old = demand.pods.min(signed(old));
        let [served, refused] = [&mut promise.served, &mut promise.refused].map(|counts| {
            let count = counts.entry(key).or_default();
            let pods = old.min(*count);
            *count -= pods;
            old -= pods;
            pods
        });
        (Demand { pods: served, ..*demand }, refused)
    };
    demand.iter().zip(queues).map(parts).unzip()
}

/// Whether each group of the plan still has a node on its way. A group may be deleted, or made
/// smaller by hand.
pub(super) fn is_supplied(round: &Round<'_>, promise: &Promise) -> bool {
    let new = round
        .machines
        .iter()
        .filter(|it| it.stage == Stage::Starting || is_fresh(it.node, round.now));
    let arrived: BTreeSet<usize> = new.filter_map(|it| it.supply).collect();
    let bringing =
        round.supplies.iter().enumerate().filter(|(at, it)| it.coming > 0 || arrived.contains(at));
    let bringing: BTreeSet<&String> = bringing.map(|(_, supply)| &supply.group.name).collect();
    promise.groups.iter().all(|name| bringing.contains(name))
}

/// Requests the nodes of a plan that a restart or a failed write has cut short, if all its pods
/// still wait. Returns whether all nodes of the plan are requested.
pub(super) fn finish_requests(round: &mut Round<'_>, owner: usize, promise: &Promise) -> bool {
    let mut lacking = Vec::new();
    for (name, size) in &promise.sizes {
        let Some((at, supply)) =
            round.supplies_of(owner).find(|(_, supply)| supply.group.name == *name)
        else {
            return false;
        };
        let by = size.saturating_sub(supply.target);
        if supply.available(round.now) < by {
            return false;
        }
        lacking.extend((by > 0).then_some((at, by)));
    }
    let all: usize = lacking.iter().map(|(_, count)| *count).sum();
    let nodes = lacking.iter().flat_map(|(at, by)| std::iter::repeat_n(*at, *by));
    let cost = nodes.map(|at| round.supplies[at].cost()).sum();
    let is_allowed = || all <= round.allowance(owner) && round.left(owner).covers(cost);
    if all > 0 && (!is_allowed() || promise.served.values().any(|it| *it > 0)) {
        return false;
    }
    for (at, by) in lacking {
        let (_, purpose) = round.supplies[at].memory.purpose.clone().unwrap_or_default();
        round.grow(at, by, &purpose);
        for _ in 0..by {
            round.add_future(at);
        }
    }
    true
}
