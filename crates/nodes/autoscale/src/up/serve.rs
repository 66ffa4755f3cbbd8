//! Finds present, coming or new nodes for the waiting pods that one autoscaler may serve.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    sync::Arc,
};

use jiff::SignedDuration;
use kogge_api::reason;
use kogge_model::{Pod, Resources, text, well_known::KUBE_SYSTEM};

use super::{
    offers::offers,
    queue::{Queue, describe, signed},
};
use crate::{
    memory::Promise,
    pack::{Demand, Packing, fit, pack},
    plan::{Target, Verdict, has_to_move},
    round::{Round, Stage, Supply},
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
    open.extend(round.future.iter().map(|it| it.0));
    open.sort_by_key(|at| {
        round.machines.get(*at).is_some_and(|it| it.memory.unneeded_since.is_some())
    });
    open
}

pub(super) fn serve(round: &mut Round<'_>, owner: usize, queues: &mut [Queue]) {
    let promise = round.autoscalers[owner].memory.promise.take();
    let mut demand = allowed(round, owner, queues);
    if demand.iter().all(|it| it.pods == 0) {
        return;
    }
    let (open, first_verdict) = (open_nodes(round), round.verdicts.len());
    if let Some(promise) = promise {
        keep_promise(round, promise, queues, &mut demand, &open);
    }
    let mut requests = Resources::default();
    for it in &demand {
        requests.add(&round.snapshot.pod(it.class).spec.requests.times(it.pods));
    }
    let ((supplies, offers), limit) = (offers(round, owner, &requests), round.allowance(owner));
    let mut packing = pack(&mut round.snapshot, &demand, &open, &offers, limit);
    let mut added = Vec::new();
    for offer in &packing.nodes {
        added.push(round.snapshot.add_copy(&offers[*offer].pattern));
        round.future.extend(added.last().map(|at| (*at, supplies[*offer])));
    }
    let sizes = request(round, &packing, &demand, &supplies);
    for step in packing.steps.iter_mut().filter(|it| it.is_new) {
        step.node = added[step.node];
    }
    commit(round, &packing, queues);
    let verdicts = &round.verdicts[first_verdict..];
    let served: Vec<usize> = verdicts.iter().flat_map(|it| &it.pods).copied().collect();
    let mut promise = Promise { sizes, ..Promise::default() };
    for verdict in verdicts {
        let (oldest, youngest) = (verdict.pods[verdict.pods.len() - 1], verdict.pods[0]);
        promise.youngest = promise.youngest.max(round.pod(youngest).created);
        *promise.pods.entry(fingerprint(round.pod(oldest))).or_default() +=
            signed(verdict.pods.len());
    }
    let is_pending = verdicts
        .iter()
        .any(|it| !matches!(it.target, Some(Target::Node(at)) if !is_new(round, at)));
    let autoscaler = &mut round.autoscalers[owner];
    (autoscaler.memory.promise, autoscaler.served) = (is_pending.then_some(promise), served);
}

/// Whether the scheduler may not have filled the node yet.
fn is_new(round: &Round<'_>, at: usize) -> bool {
    round
        .machines
        .get(at)
        .is_none_or(|it| it.stage == Stage::Starting || is_fresh(it.node, round.now))
}

/// Returns the demand of each queue within `maxPods`. System pods, and pods that no group of this
/// autoscaler suits, use none of that limit.
fn allowed(round: &Round<'_>, owner: usize, queues: &mut [Queue]) -> Vec<Demand> {
    let counts = |pod: &Pod| has_to_move(pod) && !pod.deleting() && pod.namespace != KUBE_SYSTEM;
    let running = || {
        let pods = round.machines_of(owner).flat_map(|it| &it.1.pods);
        pods.filter(|number| counts(round.pod(**number))).count()
    };
    let most = round.autoscalers[owner].spec.max_pods;
    let mut spare = most.map(|most| most.saturating_sub(running()));
    let demand = |queue: &mut Queue| {
        let mut pods = if queue.is_plannable { queue.pods.len() } else { 0 };
        let mut patterns = round.supplies_of(owner).filter_map(|it| it.1.pattern.as_ref());
        queue.past_limit = 0;
        if let Some(spare) = &mut spare
            && counts(round.snapshot.pod(queue.class))
            && patterns.any(|it| round.snapshot.suits(queue.class, it).is_ok())
        {
            queue.past_limit = pods.saturating_sub(*spare);
            pods -= queue.past_limit;
            *spare -= pods;
        }
        Demand { class: queue.class, pods: signed(pods) }
    };
    queues.iter_mut().map(demand).collect()
}

fn fingerprint(pod: &Pod) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&pod.namespace, &pod.spec).hash(&mut hasher);
    hasher.finish()
}

/// Takes the pods that the last plan has served out of `demand`, while its nodes are still coming.
fn keep_promise(
    round: &mut Round<'_>,
    mut promise: Promise,
    queues: &mut [Queue],
    demand: &mut [Demand],
    open: &[usize],
) {
    let is_short =
        |it: &Supply<'_>| promise.sizes.get(&it.group.name).is_some_and(|size| it.target < *size);
    if round.supplies.iter().any(is_short) {
        return;
    }
    let mut promised = demand.to_vec();
    for (it, queue) in promised.iter_mut().zip(&*queues) {
        let old =
            queue.pods.iter().filter(|it| round.pod(**it).created <= promise.youngest).count();
        let count = promise.pods.entry(fingerprint(round.snapshot.pod(it.class))).or_default();
        it.pods = it.pods.min(signed(old)).min(*count);
        *count -= it.pods;
    }
    let packing = fit(&mut round.snapshot, &promised, open);
    if !packing.steps.iter().any(|step| is_new(round, step.node)) {
        return;
    }
    commit(round, &packing, queues);
    let event = Some((reason::TRIGGERED_SCALE_UP, Arc::from("waits for nodes that are starting")));
    for (at, queue) in queues.iter_mut().enumerate() {
        demand[at].pods -= promised[at].pods;
        if 0 < packing.left[at] {
            let pods = take(queue, packing.left[at]);
            round.verdicts.push(Verdict { pods, target: None, event: event.clone() });
        }
    }
}

/// Removes the oldest pods from a queue.
fn take(queue: &mut Queue, pods: i64) -> Vec<usize> {
    queue.pods.split_off(queue.pods.len() - usize::try_from(pods).unwrap_or(0))
}

/// Requests the new nodes of a plan, and returns the new sizes of their groups.
fn request(
    round: &mut Round<'_>,
    packing: &Packing,
    demand: &[Demand],
    supplies: &[usize],
) -> BTreeMap<String, usize> {
    // For each offer, its pods by demand.
    let mut offers: BTreeMap<usize, BTreeMap<usize, i64>> = BTreeMap::new();
    for step in packing.steps.iter().filter(|it| it.is_new) {
        *offers.entry(packing.nodes[step.node]).or_default().entry(step.demand).or_default() +=
            step.pods;
    }
    let mut sizes = BTreeMap::new();
    for (offer, pods) in offers {
        let mut workloads: BTreeMap<_, (&Pod, i64)> = BTreeMap::new();
        for (at, count) in pods {
            let pod = round.snapshot.pod(demand[at].class);
            workloads.entry((&pod.namespace, &pod.owner)).or_insert((pod, 0)).1 += count;
        }
        let names = workloads.into_values().map(|(pod, count)| describe(pod, Some(count)));
        let purpose = format!("for {}", text::list(names, 2));
        round.grow(
            supplies[offer],
            packing.nodes.iter().filter(|it| **it == offer).count(),
            &purpose,
        );
        let supply = &round.supplies[supplies[offer]];
        sizes.insert(supply.group.name.clone(), supply.target);
    }
    sizes
}

/// Binds the pods of a plan whose nodes are all in the snapshot, and records their verdicts.
fn commit(round: &mut Round<'_>, packing: &Packing, queues: &mut [Queue]) {
    let mut texts: BTreeMap<usize, (Arc<str>, Arc<str>)> = BTreeMap::new();
    for step in &packing.steps {
        let queue = &mut queues[step.demand];
        round.snapshot.bind(step.node, queue.class, step.pods);
        let pods = take(queue, step.pods);
        let verdict = if let Ok(at) = round.future.binary_search_by_key(&step.node, |it| it.0) {
            let supply = round.future[at].1;
            let name = round.supplies[supply].group.name.as_str();
            let new_texts =
                || (name.into(), format!("waits for a new node of node group {name}").into());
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
            format!("waits for node {name}, which is starting").into(),
        ));
    }
    let is_overdue = !is_new(round, at) && SCHEDULER_TIME <= round.now.duration_since(pod.created);
    let message = || format!("no node is added: the pod fits on node {name}").into();
    is_overdue.then(|| (reason::NOT_TRIGGER_SCALE_UP, message()))
}
