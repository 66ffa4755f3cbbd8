//! Finds present, coming or new nodes for the waiting pods that one autoscaler may serve.

use std::{collections::BTreeMap, sync::Arc};

use jiff::SignedDuration;
use kogge_api::reason;
use kogge_model::{Pod, Resources, text, well_known::KUBE_SYSTEM};

use super::{
    offers::offers,
    promise,
    queue::{Queue, describe, signed},
};
use crate::{
    memory::Promise,
    pack::{Demand, Offer, Packing, fit, pack},
    plan::{Target, Verdict, has_to_move},
    round::{Round, Stage},
    survey::is_fresh,
};

/// The time after which a pod that fits on a ready node gets an Event.
const SCHEDULER_TIME: SignedDuration = SignedDuration::from_mins(1);

/// Returns the nodes that take pods now or soon. The unneeded ones are last, so that they stay so.
pub(super) fn open_nodes(round: &Round<'_>) -> Vec<usize> {
    let is_open = |at: &usize| {
        let machine = &round.machines[*at];
        matches!(machine.stage, Stage::Ready | Stage::Starting) && !machine.is_draining
    };
    let mut open: Vec<usize> = (0..round.machines.len()).filter(is_open).collect();
    open.extend(round.future.iter().map(|(node, _)| *node));
    open.sort_by_key(|at| {
        round.machines.get(*at).is_some_and(|it| it.memory.unneeded_since.is_some())
    });
    open
}

pub(super) fn serve(round: &mut Round<'_>, owner: usize, queues: &mut [Queue]) {
    let last = round.autoscalers[owner].memory.promise.take();
    let allowed = allowed(round, owner, queues);
    if allowed.iter().all(|it| it.pods == 0) {
        return;
    }
    let lengths: Vec<usize> = queues.iter().map(|it| it.pods.len()).collect();
    let first_verdict = round.verdicts.len();
    let mut demand = allowed.clone();
    let mut promise = promise::begin(round, queues, &allowed);
    if let Some(last) = last {
        keep_promise(round, owner, last, queues, &mut demand);
    }
    buy(round, owner, queues, &demand);
    let verdicts = &round.verdicts[first_verdict..];
    let served: Vec<usize> = verdicts.iter().flat_map(|it| &it.pods).copied().collect();
    let is_on_old_node =
        |it: &Verdict| matches!(it.target, Some(Target::Node(at)) if !is_new(round, at));
    if !verdicts.iter().all(is_on_old_node) {
        let counts =
            queues.iter().zip(lengths).map(|(queue, before)| signed(before - queue.pods.len()));
        promise::complete(&mut promise, round, owner, allowed.iter().copied().zip(counts));
        // Each round finds the nodes that the budget prevents, and asks the hub for them.
        if round.budget_obstacle(owner).is_some() {
            promise.refused.clear();
        }
        round.autoscalers[owner].memory.promise = Some(promise);
    }
    round.autoscalers[owner].served = served;
}

/// Places the demand, and requests the nodes that it lacks.
fn buy(round: &mut Round<'_>, owner: usize, queues: &mut [Queue], demand: &[Demand]) {
    let mut requests = Resources::default();
    for it in demand {
        requests.add(&round.snapshot.pod(it.class).spec.requests.times(it.pods));
    }
    let (supplies, mut offers) = offers(round, owner, &requests);
    let open = open_nodes(round);
    let limit = round.allowance(owner);
    let mut packing = pack(&mut round.snapshot, demand, &open, &offers, limit);
    if limit_to_budget(round, owner, &supplies, &mut offers, demand, &packing) {
        packing = pack(&mut round.snapshot, demand, &open, &offers, limit);
    }
    let added: Vec<Option<usize>> =
        packing.nodes.iter().map(|it| round.add_future(supplies[*it])).collect();
    request(round, &packing, demand, &supplies);
    for step in packing.steps.iter_mut().filter(|it| it.is_new) {
        step.node = added[step.node].expect("each offer has a pattern");
    }
    commit(round, &packing, queues);
}

/// Lowers the limits of the offers to the part of a plan that the grant allows. Returns `false` if
/// it allows all.
fn limit_to_budget(
    round: &mut Round<'_>,
    owner: usize,
    supplies: &[usize],
    offers: &mut [Offer],
    demand: &[Demand],
    packing: &Packing,
) -> bool {
    let allowed = round.afford(owner, packing.nodes.iter().map(|it| supplies[*it]));
    if allowed.iter().all(|it| *it) {
        return false;
    }
    let cost = |offer: usize| round.supplies[supplies[offer]].cost();
    let mut limits = vec![0; offers.len()];
    let mut left = round.left(owner);
    for (offer, _) in packing.nodes.iter().zip(allowed).filter(|(_, is_allowed)| *is_allowed) {
        limits[*offer] += 1;
        left = left.minus(cost(*offer));
    }
    // If the hub cannot give enough, the rest of the grant may still buy smaller nodes.
    if !round.within_reach(owner).covers(packing.nodes.iter().map(|it| cost(*it)).sum()) {
        let classes =
            || packing.steps.iter().filter(|it| it.is_new).map(|it| demand[it.demand].class);
        for (at, offer) in offers.iter().enumerate() {
            if classes().any(|class| round.snapshot.may_take(class, &offer.pattern)) {
                let more = left.capacity_for(cost(at)).min((offer.limit - limits[at]) as u64);
                limits[at] += usize::try_from(more).unwrap_or(0);
                left = left.minus(cost(at).map(|it| it.saturating_mul(more)));
            }
        }
    }
    for (offer, limit) in offers.iter_mut().zip(limits) {
        offer.limit = limit;
    }
    true
}

/// Whether the scheduler may not have filled the node yet.
fn is_new(round: &Round<'_>, at: usize) -> bool {
    round
        .machines
        .get(at)
        .is_none_or(|it| it.stage == Stage::Starting || is_fresh(it.node, round.now))
}

/// Returns the demand of each queue within `maxPods`. System pods use none of that limit, and neither
/// do pods for which no group of this autoscaler has a node.
fn allowed(round: &Round<'_>, owner: usize, queues: &mut [Queue]) -> Vec<Demand> {
    let starting = round.machines_of(owner).filter(|(_, machine)| machine.stage == Stage::Starting);
    let starting: Vec<usize> = starting.filter_map(|(_, machine)| machine.supply).collect();
    let delivering = round
        .supplies_of(owner)
        .filter(|(at, it)| it.coming + it.available(round.now) > 0 || starting.contains(at));
    let patterns: Vec<_> = delivering.filter_map(|(_, supply)| supply.pattern.as_ref()).collect();
    let counts = |pod: &Pod| has_to_move(pod) && !pod.deleting() && pod.namespace != KUBE_SYSTEM;
    let running = || {
        let pods = round.machines_of(owner).flat_map(|(_, machine)| &machine.pods);
        pods.filter(|number| counts(round.pod(**number))).count()
    };
    let most = round.autoscalers[owner].spec.max_pods;
    let mut spare = most.map(|most| most.saturating_sub(running()));
    let demand = |queue: &mut Queue| {
        let mut pods = if queue.is_plannable { queue.pods.len() } else { 0 };
        queue.past_limit = 0;
        if let Some(spare) = &mut spare
            && counts(round.snapshot.pod(queue.class))
            && patterns.iter().any(|it| round.snapshot.may_take(queue.class, it))
        {
            queue.past_limit = pods.saturating_sub(*spare);
            pods -= queue.past_limit;
            *spare -= pods;
        }
        Demand { class: queue.class, pods: signed(pods) }
    };
    queues.iter_mut().map(demand).collect()
}

/// Takes the pods of the last plan out of `demand`, while its nodes are still coming.
fn keep_promise(
    round: &mut Round<'_>,
    owner: usize,
    mut last: Promise,
    queues: &mut [Queue],
    demand: &mut [Demand],
) {
    let (served, refused) = promise::split(round, &mut last, queues, demand);
    if !promise::finish_requests(round, owner, &last) || !promise::is_supplied(round, &last) {
        return;
    }
    let open = open_nodes(round);
    let packing = fit(&mut round.snapshot, &served, &open);
    if !packing.steps.iter().any(|step| is_new(round, step.node)) {
        return;
    }
    commit(round, &packing, queues);
    let has_same_limits = last.limits == promise::limits(round, owner);
    let event =
        Some((reason::TRIGGERED_SCALE_UP, Arc::from("waiting for nodes that are starting")));
    for (at, queue) in queues.iter_mut().enumerate() {
        demand[at].pods -= served[at].pods + if has_same_limits { refused[at] } else { 0 };
        if packing.left[at] > 0 {
            let pods = take(queue, packing.left[at]);
            round.verdicts.push(Verdict { pods, target: None, event: event.clone() });
        }
    }
}

/// Removes the oldest pods from a queue.
fn take(queue: &mut Queue, pods: i64) -> Vec<usize> {
    queue.pods.split_off(queue.pods.len() - usize::try_from(pods).unwrap_or(0))
}

/// Requests the new nodes of a plan.
fn request(round: &mut Round<'_>, packing: &Packing, demand: &[Demand], supplies: &[usize]) {
    // For each offer, its pods by demand.
    let mut offers: BTreeMap<usize, BTreeMap<usize, i64>> = BTreeMap::new();
    for step in packing.steps.iter().filter(|it| it.is_new) {
        *offers.entry(packing.nodes[step.node]).or_default().entry(step.demand).or_default() +=
            step.pods;
    }
    for (offer, pods) in offers {
        let mut workloads: BTreeMap<_, (&Pod, i64)> = BTreeMap::new();
        for (at, count) in pods {
            let pod = round.snapshot.pod(demand[at].class);
            let (_, total) = workloads.entry((&pod.namespace, &pod.owner)).or_insert((pod, 0));
            *total += count;
        }
        let names = workloads.into_values().map(|(pod, count)| describe(pod, Some(count)));
        let purpose = format!("for {}", text::list(names, 2));
        round.grow(
            supplies[offer],
            packing.nodes.iter().filter(|it| **it == offer).count(),
            &purpose,
        );
    }
}

/// Binds the pods of a plan whose nodes are all in the snapshot, and records their verdicts.
fn commit(round: &mut Round<'_>, packing: &Packing, queues: &mut [Queue]) {
    let mut texts: BTreeMap<usize, (Arc<str>, Arc<str>)> = BTreeMap::new();
    for step in &packing.steps {
        let queue = &mut queues[step.demand];
        round.snapshot.bind(step.node, queue.class, step.pods);
        let pods = take(queue, step.pods);
        let verdict =
            if let Ok(at) = round.future.binary_search_by_key(&step.node, |(node, _)| *node) {
                let (_, supply) = round.future[at];
                let name = round.supplies[supply].group.name.as_str();
                let new_texts =
                    || (name.into(), format!("waiting for a new node of node group {name}").into());
                let (group, message) = texts.entry(supply).or_insert_with(new_texts).clone();
                let target = Some(Target::New { group, number: step.node });
                Verdict { pods, target, event: Some((reason::TRIGGERED_SCALE_UP, message)) }
            } else {
                round.machines[step.node].is_awaited = true;
                let event = on_present_node(round, step.node, round.pod(pods[0]));
                Verdict { pods, target: Some(Target::Node(step.node)), event }
            };
        round.verdicts.push(verdict);
    }
}

fn on_present_node(round: &Round<'_>, at: usize, pod: &Pod) -> Option<(&'static str, Arc<str>)> {
    let machine = &round.machines[at];
    let name = &machine.node.name;
    if machine.stage == Stage::Starting {
        return Some((
            reason::TRIGGERED_SCALE_UP,
            format!("waiting for node {name}, which is starting").into(),
        ));
    }
    let is_overdue = !is_new(round, at) && round.now.duration_since(pod.created) >= SCHEDULER_TIME;
    let message = || format!("no node is added: the pod fits on node {name}").into();
    is_overdue.then(|| (reason::NOT_TRIGGER_SCALE_UP, message()))
}
