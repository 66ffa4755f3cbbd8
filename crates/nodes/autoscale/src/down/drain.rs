//! The steps of one drain: cordon, evict, wait for the moved pods, remove. A drain that hangs ends.

use std::{collections::BTreeMap, sync::Arc};

use jiff::{SignedDuration, Timestamp};
use kogge_api::{nodes::NodeChange, reason};
use kogge_model::Pod;

use super::{holds::Candidate, released};
use crate::{
    input::{Budgets, MAX_START_TIME, Observed},
    memory::{Drain, Pause},
    plan::{Effect, has_to_move},
    round::{LOWEST_PRIORITY, Round, Stage},
    survey::remember,
};

/// Time for the scheduler to see a cordon. The value of cluster-autoscaler.
const CORDON_TIME: SignedDuration = SignedDuration::from_secs(5);

/// Time for a controller to create the replacement of a pod that is gone.
const REPLACE_TIME: SignedDuration = SignedDuration::from_secs(1);

/// The times without progress after which a drain ends: while evictions are refused, while moved
/// pods are not ready, and while evicted pods terminate.
const REFUSED_TIME: SignedDuration = SignedDuration::from_mins(2);
const READY_TIME: SignedDuration = SignedDuration::from_mins(5);
const GRACE_TIME: SignedDuration = SignedDuration::from_mins(10);

/// Time for the watch to report an eviction. The API server has refused the eviction otherwise.
const WATCH_TIME: SignedDuration = SignedDuration::from_mins(1);

/// Cordons a node, and returns its name.
pub(super) fn cordon<'a>(round: &mut Round<'a>, at: usize) -> &'a str {
    let machine = &mut round.machines[at];
    let node = machine.node;
    if let Some(owner) = machine.owner.filter(|it| !round.autoscalers[*it].spec.only_reports) {
        machine.is_draining = true;
        machine.decision = (reason::DRAINING, "goes: it is unneeded, and is cordoned".to_owned());
        round.autoscalers[owner].outcome.status.down += 1;
    }
    round
        .effects
        .push(Effect::Cordon { node: node.name.clone(), was_cordoned: node.unschedulable });
    &node.name
}

/// Takes the next step for a cordoned node that is still unneeded. Returns whether the drain moves
/// pods, so that no other one may.
pub(super) fn advance<'a>(
    round: &mut Round<'a>,
    candidate: &Candidate,
    batch: Vec<Effect>,
    budgets: &Budgets<'a>,
) -> bool {
    let at = candidate.at;
    let now = round.now;
    let Some(owner) = round.machines[at].owner else { return false };
    let node = round.machines[at].node;
    let drain = update(round, candidate);
    let idle = now.duration_since(drain.progress);
    let moves_pods = drain.pods > 0 || !drain.owners.is_empty();
    let unsettled = unsettled(round, &drain);
    let (limit, cause) = match (candidate.terminating, unsettled) {
        // A released pod has shorter limits of its own.
        (0, _) if !candidate.released.is_empty() => {
            (MAX_START_TIME + GRACE_TIME, "a successor did not start")
        }
        (0, None) => (REFUSED_TIME, "its pods could not be evicted"),
        (0, Some(_)) => (READY_TIME, "the moved pods did not become ready"),
        _ => (GRACE_TIME, "an evicted pod did not end"),
    };
    if !node.unschedulable {
        return give_up(round, at, "somebody has uncordoned it");
    }
    if let Err(cause) = released::advance(round, candidate, budgets) {
        return give_up(round, at, &cause);
    }
    // The scheduler may follow a rule that the simulation lacks, and this node is known to suit.
    if idle >= READY_TIME && unsettled.is_some_and(|it| it.node.is_none()) {
        return give_up(round, at, "a moved pod has found no node");
    }
    // A drained node has another five minutes, in which its removal may fail.
    if limit + (if drain.pods == 0 { READY_TIME } else { SignedDuration::ZERO }) <= idle {
        return give_up(round, at, if drain.pods == 0 { "it could not be removed" } else { cause });
    }
    let autoscaler = &mut round.autoscalers[owner];
    autoscaler.outcome.unneeded += 1;
    round.machines[at].decision =
        (reason::DRAINING, "goes: it is unneeded, and is being drained".to_owned());
    if autoscaler.outcome.status.up > 0 {
        return moves_pods;
    }
    autoscaler.outcome.status.down += 1;
    let has_paused = drain.progress == drain.since || idle >= REPLACE_TIME;
    let is_cordon_seen = now.duration_since(drain.since) >= CORDON_TIME;
    if let Some(pod) = candidate.released.first().map(|number| round.pod(*number)) {
        let message = format!("pod {}/{} waits for its successor", pod.namespace, pod.name);
        wait_for_pods(round, at, owner, message);
    } else if drain.pods > 0 {
        if has_paused && candidate.terminating == 0 && unsettled.is_none_or(|it| it.node.is_some())
        {
            start_batch(round, at, batch);
        }
    } else if let Some(pod) = unsettled.filter(|_| idle < READY_TIME) {
        let message = format!("pod {}/{} is not ready yet", pod.namespace, pod.name);
        wait_for_pods(round, at, owner, message);
    } else if has_paused && is_cordon_seen {
        let cause = cause_of_removal(round, owner, at, moves_pods);
        remove(round, at, candidate.supply, &cause);
    }
    moves_pods
}

/// Adds a batch to the round, and records its evictions for the other drains and the next rounds.
fn start_batch(round: &mut Round<'_>, at: usize, batch: Vec<Effect>) {
    for effect in &batch {
        if let Effect::Evict(pod) = effect {
            round.machines[at].memory.evictions.entry(pod.uid.clone()).or_insert(round.now);
        }
    }
    round.effects.extend(batch);
}

/// Drops the records of evictions that the watch must have reported.
pub(crate) fn forget_evictions(round: &mut Round<'_>) {
    for machine in &mut round.machines {
        machine.memory.evictions.retain(|_, time| round.now.duration_since(*time) < WATCH_TIME);
    }
}

fn wait_for_pods(round: &mut Round<'_>, at: usize, owner: usize, message: String) {
    let (_, explanation) = &mut round.machines[at].decision;
    *explanation = format!("goes when the moved pods are ready: {message}");
    round.report(owner, "WaitingForPods", message);
}

/// Records the progress of a drain.
fn update(round: &mut Round<'_>, candidate: &Candidate) -> Drain {
    let now = round.now;
    let pods = candidate.pods.len() + candidate.released.len() + candidate.terminating;
    let machine = &mut round.machines[candidate.at];
    let is_new = machine.memory.drain.is_none();
    let fresh = || Drain { since: now, progress: now, pods, ..Drain::default() };
    let drain = machine.memory.drain.get_or_insert_with(fresh);
    if pods < drain.pods {
        drain.progress = now;
    }
    for number in &candidate.released {
        drain.progress =
            drain.progress.max(round.observed.pods[*number].released_at.unwrap_or(now).min(now));
    }
    drain.pods = pods;
    let moving =
        machine.pods.iter().map(|it| &round.observed.pods[*it]).filter(|it| has_to_move(it));
    drain.owners.extend(moving.filter_map(|pod| Some(pod.owner.as_ref()?.uid.clone())));
    if is_new {
        drain.waited = waiting(round.observed, drain);
    }
    drain.clone()
}

/// Returns the pods of the drained node's controllers that are not ready.
fn unready<'a>(observed: &'a Observed, drain: &Drain) -> impl Iterator<Item = &'a Pod> {
    let is_unready = |pod: &&Pod| {
        !pod.ready
            && !pod.deleting()
            && pod.priority >= LOWEST_PRIORITY
            && pod.owner.as_ref().is_some_and(|it| drain.owners.contains(&it.uid))
    };
    observed.pods.iter().map(Arc::as_ref).filter(is_unready)
}

/// Counts the pods without a node for each of the drained node's controllers that has some.
fn waiting(observed: &Observed, drain: &Drain) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for owner in unready(observed, drain).filter(|it| it.node.is_none()).flat_map(|it| &it.owner) {
        *counts.entry(owner.uid.clone()).or_default() += 1;
    }
    counts
}

/// Whether a pod was created during the drain. Its time has whole seconds, and comes from another
/// clock.
pub(super) fn is_new(created: Timestamp, drain: &Drain) -> bool {
    created.duration_since(drain.since) >= -CORDON_TIME
}

/// Returns a replacement of an evicted pod that is not ready, if possible one without a node.
fn unsettled<'a>(round: &Round<'a>, drain: &Drain) -> Option<&'a Pod> {
    if drain.owners.is_empty() {
        return None;
    }
    // A pod that was waiting before may take the place of the replacement, which then waits instead.
    let waiting = waiting(round.observed, drain);
    let is_unsettled = |pod: &&Pod| {
        let is_new = is_new(pod.created, drain);
        let [before, now] =
            [&drain.waited, &waiting].map(|all| all.get(&pod.owner.as_ref()?.uid).copied());
        if pod.node.is_some() { is_new || before.is_some() } else { is_new && before < now }
    };
    unready(round.observed, drain).filter(is_unsettled).min_by_key(|it| it.node.is_some())
}

fn cause_of_removal(round: &Round<'_>, owner: usize, at: usize, moves_pods: bool) -> String {
    match &round.autoscalers[owner].memory.replacement {
        Some(it) if it.node == round.machines[at].node.name => {
            format!("a cheaper node of node group {} has replaced it", it.group)
        }
        _ if moves_pods => {
            "at most half of it was in use, and its pods fit on other nodes".to_owned()
        }
        _ => "it was empty".to_owned(),
    }
}

fn give_up(round: &mut Round<'_>, at: usize, cause: &str) -> bool {
    let machine = &mut round.machines[at];
    let message = format!("its last drain was given up, because {cause}");
    machine.decision = ("RecentlyFailed", format!("stays: {message}"));
    Pause::begin(&mut machine.memory.pause, round.now, message);
    machine.memory.drain = None;
    machine.memory.unneeded_since = None;
    machine.is_draining = false;
    round.effects.push(Effect::uncordon(machine.node));
    if let (Some(owner), name) = (machine.owner, &machine.node.name) {
        round.report(
            owner,
            reason::SCALE_DOWN_FAILED,
            format!("the drain of {name} is given up, because {cause}"),
        );
    }
    false
}

/// Asks the provider to remove the instance of an empty node.
pub(super) fn remove(round: &mut Round<'_>, at: usize, supply: usize, cause: &str) {
    let machine = &round.machines[at];
    let (node, Some(owner)) = (machine.node, machine.owner) else { return };
    let group = round.supplies[supply].group;
    let ids = group.instances.iter().map(|_| node.provider_id.clone()).collect();
    round.effects.push(round.supplies[supply].shrink(1, ids, Some(node.name.clone())));
    if round.autoscalers[owner].spec.only_reports {
        round.machines[at].decision = (reason::UNNEEDED, format!("would go: {cause}"));
        return;
    }
    remember(round, at);
    round.machines[at].decision = (reason::LEAVING, format!("goes: {cause}"));
    round.machines[at].stage = Stage::Leaving;
    round.autoscalers[owner].memory.record(NodeChange {
        node: node.name.clone(),
        group: group.name.clone(),
        time: round.now,
        added: false,
        message: format!("was removed: {cause}"),
    });
}
