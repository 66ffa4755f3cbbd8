//! The life of a cluster: its first nodes and pods, a scale-up, fewer pods, and a scale-down.
//!
//! In most clusters each pod must go to the node of the plan. In the others the scheduler chooses
//! freely, and the planner reacts in further rounds.

use std::{cmp::Reverse, collections::BTreeMap};

use jiff::SignedDuration;
use kogge_autoscale::{Effect, Plan, Target, has_to_move};
use kogge_model::{Pod, json, object};
use serde_json::{Value, json};

use crate::{
    cases::Random,
    extender::Keep,
    trial::{Judged, Replica, Trial},
    variety::Varied,
};

/// After this time no node counts as starting.
const START_TIME: SignedDuration = SignedDuration::from_mins(20);

/// Pods with a lower priority need no other place.
const LOWEST_PRIORITY: i64 = -10;

/// The most rounds of a closed loop.
const ROUNDS: usize = 100;

pub fn play(trial: &mut Trial<'_>) -> Judged {
    let varied = Varied::new(&mut trial.random);
    let is_free = trial.random.one_in(4);
    trial.totals.clusters += 1;
    trial.totals.pods += varied.pods.len();
    start_nodes(trial, &varied);
    start_pods(trial, &varied.pods)?;
    trial.now += START_TIME;
    if is_free {
        grow_freely(trial)?;
    } else {
        grow_as_planned(trial)?;
    }
    thin_out(trial);
    add_spare_nodes(trial);
    trial.now += START_TIME;
    if is_free { drain_freely(trial) } else { move_as_planned(trial) }
}

fn start_nodes(trial: &mut Trial<'_>, varied: &Varied) {
    for object in trial.plane.shared.clone() {
        trial.record(&object);
    }
    for object in &varied.objects {
        trial.create(object);
    }
    trial.volume_limits.clone_from(&varied.volume_limits);
    for group in &varied.groups {
        trial.groups.insert(object::name(group).to_owned(), group.clone());
        for _ in 0..json::count(&group["spec"]["desiredSize"]) {
            let node = trial.add_node(object::name(group));
            if trial.random.one_in(8) {
                trial.set_cordoned(&node, true, None);
            }
        }
    }
}

/// Starts a part of the pods on random nodes. The other pods wait, also if they fit.
fn start_pods(trial: &mut Trial<'_>, pods: &[Value]) -> Judged {
    let (first, later): (Vec<_>, Vec<_>) = pods.iter().partition(|_| trial.random.one_in(3));
    for template in first {
        let keep = Keep::Random(trial.random.below(u64::MAX));
        offer(trial, template, keep, 0)?;
    }
    terminate_some(trial, 8);
    later.into_iter().try_for_each(|template| offer(trial, template, Keep::Nothing, 0))
}

/// Lets the scheduler try a pod, unless an equal one waits at `since` or later. That saves time.
fn offer(trial: &mut Trial<'_>, template: &Value, keep: Keep, since: usize) -> Judged {
    let Some(equal) = trial.waiting[since..].iter().find(|it| it.template == *template) else {
        return trial.schedule(template, keep).map(drop);
    };
    let mut stored = equal.stored.clone();
    let name = trial.new_name(object::name(template));
    stored["metadata"]["name"] = name.clone().into();
    stored["metadata"]["uid"] = name.into();
    trial.waiting.push(trial.replica(template, stored));
    Ok(())
}

fn terminate_some(trial: &mut Trial<'_>, one_in: u64) {
    for at in 0..trial.running.len() {
        let Replica { template, stored, pod } = &trial.running[at];
        if has_to_move(pod) && !pod.deleting() && trial.random.one_in(one_in) {
            trial.running[at] = trial.replica(template, trial.plane.terminate(stored));
        }
    }
}

/// Removes the waiting pods and a part of the others, so that nodes become unneeded.
fn thin_out(trial: &mut Trial<'_>) {
    trial.waiting.clear();
    let mut random = Random(trial.random.below(u64::MAX));
    let one_in = random.pick(&[2, 2, 3]);
    trial.delete_pods(|it| has_to_move(it) && random.one_in(one_in));
    terminate_some(trial, 20);
}

/// Adds empty nodes that must stay, so that more pods have a place to move to.
fn add_spare_nodes(trial: &mut Trial<'_>) {
    let groups: Vec<String> = trial.groups.keys().cloned().collect();
    let stays = json!({"metadata": {"annotations": {"karpenter.sh/do-not-disrupt": "true"}}});
    for _ in 0..trial.random.below(3) {
        let group = trial.random.pick(&groups);
        let from =
            usize::try_from(json::count(&trial.groups[&group]["spec"]["desiredSize"])).unwrap();
        for node in trial.apply(&Effect::Grow { group, from, to: from + 1 }) {
            trial.change_node(&node, &stays);
        }
    }
}

/// Creates the nodes of a plan, and returns their names by group.
fn add_nodes(trial: &mut Trial<'_>, plan: &Plan) -> BTreeMap<String, Vec<String>> {
    let mut added = BTreeMap::<String, Vec<String>>::new();
    for (_, effect) in &plan.effects {
        if let Effect::Grow { group, .. } = effect {
            added.entry(group.clone()).or_default().extend(trial.apply(effect));
        }
    }
    added
}

fn place(trial: &mut Trial<'_>, replica: &Replica, node: &str, verb: &str) -> Judged {
    let passed = trial.schedule(&replica.template, Keep::Node(node.to_owned()))?;
    if passed.contains(node) {
        return Ok(());
    }
    let name = &replica.pod.name;
    Err(format!("the plan {verb} pod {name} to {node}, but kube-scheduler allows only {passed:?}"))
}

fn grow_as_planned(trial: &mut Trial<'_>) -> Judged {
    let plan = trial.decide(false);
    let replicas: Vec<Replica> = trial.replicas().cloned().collect();
    let mut names: BTreeMap<Target, String> =
        (0..).map(Target::Node).zip(trial.nodes.keys().cloned()).collect();
    let mut added = add_nodes(trial, &plan);
    trial.totals.planned_nodes += added.values().flatten().count();
    for verdict in &plan.verdicts {
        let Some(target) = &verdict.target else { continue };
        if let Target::New { group, .. } = target
            && !names.contains_key(target)
        {
            let node = added.get_mut(&**group).and_then(Vec::pop);
            names.insert(target.clone(), node.ok_or(format!("no effect adds {target:?}"))?);
        }
        for number in &verdict.pods {
            place(trial, &replicas[*number], &names[target], "assigns")?;
            trial.totals.planned_pods += 1;
        }
    }
    Ok(())
}

fn move_as_planned(trial: &mut Trial<'_>) -> Judged {
    let plan = trial.decide(true);
    let replicas = trial.running.clone();
    let names: Vec<String> = trial.nodes.keys().cloned().collect();
    let source = |number: usize| replicas[number].pod.node.as_ref().unwrap();
    for (_, effect) in &plan.effects {
        if let Effect::Cordon { node, .. } = effect
            && plan.moves.iter().all(|it| source(it.pod) != node)
        {
            trial.apply(effect);
        }
    }
    for moves in plan.moves.chunk_by(|a, b| source(a.pod) == source(b.pod)) {
        trial.set_cordoned(source(moves[0].pod), true, None);
        for it in moves {
            trial.delete_pods(|pod| pod.uid == replicas[it.pod].pod.uid);
            place(trial, &replicas[it.pod], &names[it.to], "moves")?;
            trial.totals.moves += 1;
        }
    }
    Ok(())
}

/// Offers the waiting pods in the order of the scheduler's queue, until no further one is placed.
fn settle(trial: &mut Trial<'_>) -> Judged {
    loop {
        let mut queue = std::mem::take(&mut trial.waiting);
        queue.sort_by_key(|it| Reverse(it.pod.priority));
        let mut since = 0;
        for replica in &queue {
            let running = trial.running.len();
            offer(trial, &replica.template, Keep::All, since)?;
            if running < trial.running.len() {
                since = trial.waiting.len();
            }
        }
        // No pod was placed after the first refusal.
        if since == 0 {
            return Ok(());
        }
    }
}

fn grow_freely(trial: &mut Trial<'_>) -> Judged {
    settle(trial)?;
    for round in 0..ROUNDS {
        let plan = trial.decide(false);
        let running = count_workload_pods(trial);
        let added = add_nodes(trial, &plan).values().flatten().count();
        if added == 0 {
            return Ok(());
        }
        settle(trial)?;
        trial.now += START_TIME;
        let verdicts = plan.verdicts.iter().filter(|it| it.target.is_some());
        let planned: usize = verdicts.map(|it| it.pods.len()).sum();
        let is_complete = running + planned <= count_workload_pods(trial);
        let free = &mut trial.totals.free;
        if round == 0 {
            free.plans += 1;
            free.complete_plans += usize::from(is_complete);
            free.first_nodes += added;
        } else {
            free.further_nodes += added;
        }
    }
    Err(format!("the cluster still grows after {ROUNDS} rounds"))
}

fn count_workload_pods(trial: &Trial<'_>) -> usize {
    trial.running.iter().filter(|it| has_to_move(&it.pod)).count()
}

fn drain_freely(trial: &mut Trial<'_>) -> Judged {
    let mut idle_rounds = 0;
    for _ in 0..ROUNDS {
        let plan = trial.decide(true);
        for (_, effect) in &plan.effects {
            trial.apply(effect);
            trial.totals.free.removed_nodes += usize::from(matches!(effect, Effect::Shrink { .. }));
        }
        evict(trial, &plan)?;
        trial.now += SignedDuration::from_secs(10);
        // A drain pauses for a round after each step.
        idle_rounds = if plan.effects.is_empty() { idle_rounds + 1 } else { 0 };
        if idle_rounds == 2 {
            return Ok(());
        }
    }
    Err(format!("the cluster still shrinks after {ROUNDS} rounds"))
}

/// Deletes the evicted pods of a plan together. Their replacements come in a random order.
fn evict(trial: &mut Trial<'_>, plan: &Plan) -> Judged {
    let is_evicted = |pod: &Pod| {
        plan.effects.iter().any(|it| matches!(&it.1, Effect::Evict(other) if other.uid == pod.uid))
    };
    let mut evicted = trial.delete_pods(is_evicted);
    let batch: Vec<_> =
        evicted.iter().map(|it| (it.pod.name.clone(), it.pod.node.clone())).collect();
    trial.totals.free.evictions += evicted.len();
    evicted.sort_by_cached_key(|_| trial.random.below(u64::MAX));
    trial.waiting = evicted;
    settle(trial)?;
    trial.waiting.retain(|it| it.pod.priority >= LOWEST_PRIORITY);
    let Some(replica) = trial.waiting.first() else { return Ok(()) };
    Err(format!("pod {} stays pending after the eviction of {batch:?}", replica.pod.name))
}
