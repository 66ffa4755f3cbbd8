//! Removes nodes. Empty ones go together, and those with pods one at a time.
//!
//! Reading order: `holds` (reasons that need no simulation) with `lone`, `simulate` (places for the
//! pods), `drain` with `batch` and `released`, `replace`, and this file, which orders them.

mod batch;
mod drain;
mod holds;
mod lone;
mod released;
mod replace;
mod simulate;

use std::cmp::Reverse;

use jiff::SignedDuration;
use kogge_api::reason;
use kogge_model::{duration, text};

pub(crate) use self::{drain::forget_evictions, released::return_pods};
use self::{holds::Candidate, lone::Kept, simulate::Simulation};
use crate::{
    input::Budgets,
    memory::Pause,
    plan::{Effect, has_unneeded_taint},
    round::{Machine, Round, Stage},
};

/// The number of empty nodes that are cordoned at a time. The default of cluster-autoscaler.
const MAX_EMPTY: usize = 10;

/// The number of soft taints that one round changes.
const MAX_TAINTS: usize = 50;

/// Time after which an unready node counts as lost. The default of cluster-autoscaler.
const UNREADY_TIME: SignedDuration = SignedDuration::from_mins(20);

pub(crate) fn scale_down<'a>(round: &mut Round<'a>, owner: usize, budgets: &Budgets<'a>) {
    let (mut held, mut candidates): (Vec<_>, Vec<_>) =
        find_candidates(round, owner, budgets).into_iter().partition(|it| it.lone_pod.is_some());
    let replaced = round.autoscalers[owner].memory.replacement.as_ref().map(|it| it.node.as_str());
    // The order stays the same from round to round, so that the same nodes remain unneeded.
    candidates.sort_by_cached_key(|candidate| {
        let machine = &round.machines[candidate.at];
        let price = round.supplies[candidate.supply].group.price;
        let urgency = (!machine.is_draining, replaced != Some(&machine.node.name));
        let since = machine.memory.unneeded_since.unwrap_or(round.now);
        // A node that waits for a terminating pod goes later, so no other may count on its cordon.
        (
            urgency,
            candidate.terminating > 0,
            since,
            candidate.utilization,
            candidate.pods.len(),
            Reverse(price),
        )
    });
    let mut simulation = Simulation::new(round, owner, &candidates);
    let mut unneeded = Vec::new();
    let mut stuck = Vec::new();
    let mut is_rolling = false;
    for candidate in candidates {
        let is_draining = round.machines[candidate.at].is_draining;
        let batch = if is_draining && !is_rolling && candidate.released.is_empty() {
            batch::next(round, &candidate, &simulation.destinations(), budgets)
        } else {
            Vec::new()
        };
        match simulation.remove(round, &candidate) {
            Ok(()) if is_draining => {
                is_rolling |= drain::advance(round, &candidate, batch, budgets);
            }
            Ok(()) => unneeded.push(candidate),
            Err(kept) => {
                let at = candidate.at;
                stuck.extend((!is_draining).then_some(candidate));
                keep(round, at, kept);
            }
        }
    }
    let due = wait(round, owner, unneeded);
    begin(round, owner, &due, is_rolling);
    replace::replace(round, owner, &mut simulation, &stuck);
    let is_held = |candidate: &Candidate| {
        let (reason, _) = round.machines[candidate.at].decision;
        reason == reason::LONE_POD
    };
    held.extend(stuck.into_iter().filter(is_held));
    count_held(round, owner, simulation, held);
    remove_lost(round, owner);
}

/// Reports the nodes that would be removed or replaced without their lone pods. Each other one gets
/// the simulation's reason.
fn count_held(
    round: &mut Round<'_>,
    owner: usize,
    mut simulation: Simulation,
    held: Vec<Candidate>,
) {
    let mark = round.snapshot.mark();
    let moves = round.moves.len();
    let mut supplies = Vec::new();
    let mut tries = if round.autoscalers[owner].spec.replaces { replace::MAX_TRIED } else { 0 };
    for mut candidate in held {
        candidate.starting_first.clear();
        let mut found = simulation.remove(round, &candidate);
        if found.is_err() && tries > 0 {
            tries -= 1;
            if replace::cheaper(round, owner, &mut simulation, &candidate).is_some() {
                found = Ok(());
            }
        }
        match found {
            Ok(()) => supplies.push(candidate.supply),
            Err(kept) => keep(round, candidate.at, kept),
        }
    }
    round.snapshot.revert(mark);
    round.moves.truncate(moves);
    round.autoscalers[owner].outcome.kept_for_lone_pods = lone::cost(round, &supplies);
}

/// Returns the ready nodes that only a simulation or a lone pod keeps. All others get their decision.
fn find_candidates<'a>(
    round: &mut Round<'a>,
    owner: usize,
    budgets: &Budgets<'a>,
) -> Vec<Candidate> {
    let is_rolling = round
        .machines_of(owner)
        .any(|(_, machine)| machine.is_draining && machine.stage == Stage::Ready);
    let mut candidates = Vec::new();
    for at in round.machines_of(owner).map(|(at, _)| at).collect::<Vec<_>>() {
        let machine = &mut round.machines[at];
        if machine.stage == Stage::Leaving {
            machine.decision = (reason::LEAVING, "goes: its provider is removing it".to_owned());
            continue;
        }
        match holds::examine(round, at, budgets, is_rolling) {
            Ok(candidate) => {
                if let Some(kept) = &candidate.lone_pod {
                    keep(round, at, kept.clone());
                }
                candidates.push(candidate);
            }
            Err(kept) => {
                round.machines[at].memory.replaceable_since = None;
                keep(round, at, kept);
            }
        }
    }
    candidates
}

/// Records that a node stays, and ends its drain.
fn keep(round: &mut Round<'_>, at: usize, (reason, cause): Kept) {
    let machine = &mut round.machines[at];
    machine.memory.unneeded_since = None;
    let drain = machine.memory.drain.take();
    machine.decision = (reason, format!("stays: {cause}"));
    let Some(owner) = machine.owner.filter(|_| machine.is_draining) else { return };
    if drain.is_some_and(|it| !it.owners.is_empty()) {
        // Otherwise each new attempt would evict further pods for nothing.
        Pause::begin(
            &mut machine.memory.pause,
            round.now,
            format!("its last drain was cancelled: {cause}"),
        );
    }
    machine.is_draining = false;
    let effect = Effect::uncordon(machine.node);
    let name = &machine.node.name;
    round.effects.push(effect);
    round.report(owner, reason::SCALE_DOWN_CANCELLED, format!("{name} is needed again: {cause}"));
}

/// Runs the timers of unneeded nodes, and returns those whose time is over.
fn wait(round: &mut Round<'_>, owner: usize, mut unneeded: Vec<Candidate>) -> Vec<Candidate> {
    let autoscaler = &mut round.autoscalers[owner];
    autoscaler.outcome.unneeded += unneeded.len();
    let now = round.now;
    let time = autoscaler.spec.unneeded_time;
    let verb = if autoscaler.spec.only_reports { "would go" } else { "goes" };
    let due = if autoscaler.spec.only_reports {
        "would be removed now"
    } else {
        "goes when its turn comes"
    };
    let waiting = format!(
        "is unneeded, and {verb} if it stays so for {}",
        duration::format_go(time.unsigned_abs())
    );
    unneeded.retain(|candidate| {
        let machine = &mut round.machines[candidate.at];
        let since = *machine.memory.unneeded_since.get_or_insert(now);
        let is_replaced =
            autoscaler.memory.replacement.as_ref().is_some_and(|it| it.node == machine.node.name);
        machine.memory.drain = None;
        machine.decision = (reason::UNNEEDED, waiting.clone());
        if !is_replaced && now.duration_since(since) < time {
            return false;
        }
        machine.decision = (reason::UNNEEDED, format!("is unneeded, and {due}"));
        autoscaler.due_nodes += 1;
        autoscaler.due_price += round.supplies[candidate.supply].group.price.unwrap_or(0);
        true
    });
    unneeded
}

/// Cordons the next nodes, and taints those that follow.
fn begin(round: &mut Round<'_>, owner: usize, due: &[Candidate], mut is_rolling: bool) {
    let mut cordoned = round
        .machines_of(owner)
        .filter(|(_, machine)| machine.is_draining && machine.stage == Stage::Ready)
        .count();
    let is_growing = round.autoscalers[owner].outcome.status.up > 0;
    let mut empty = Vec::new();
    let mut follows = vec![false; round.machines.len()];
    for candidate in due {
        let has_pods = !candidate.pods.is_empty();
        let is_blocked = if has_pods { is_rolling } else { cordoned >= MAX_EMPTY };
        // A pod with a long grace period ends by itself, and would block the other drains.
        if is_growing || is_blocked || candidate.terminating > 0 {
            follows[candidate.at] = true;
            continue;
        }
        is_rolling = is_rolling || has_pods;
        cordoned += 1;
        follows[candidate.at] = has_unneeded_taint(round.machines[candidate.at].node);
        let name = drain::cordon(round, candidate.at);
        if has_pods {
            round.report(owner, "ScaleDown", format!("{name} is unneeded and is drained"));
        } else {
            empty.push(name);
        }
    }
    if !empty.is_empty() {
        round.report(
            owner,
            "ScaleDown",
            format!("empty nodes are removed: {}", text::list(empty, MAX_EMPTY)),
        );
    }
    let mut taints = Vec::new();
    for (at, machine) in round
        .machines_of(owner)
        .filter(|(_, machine)| !machine.is_draining && machine.stage != Stage::Leaving)
    {
        let is_tainted = has_unneeded_taint(machine.node);
        if is_tainted != (follows[at] && (is_rolling || is_tainted)) {
            taints
                .push(Effect::Taint { node: machine.node.name.clone(), is_unneeded: !is_tainted });
        }
    }
    round.effects.extend(taints.into_iter().take(MAX_TAINTS));
}

/// Removes nodes that have been unready for too long. A node stays while it has pods that are not
/// being deleted, since they may still run.
fn remove_lost(round: &mut Round<'_>, owner: usize) {
    let is_lost = |machine: &Machine<'_>| {
        machine.memory.unready_since.is_some_and(|it| round.now.duration_since(it) >= UNREADY_TIME)
    };
    let lost: Vec<usize> = round
        .machines_of(owner)
        .filter(|(_, machine)| is_lost(machine))
        .map(|(at, _)| at)
        .collect();
    for at in lost
        .into_iter()
        .filter(|_| round.autoscalers[owner].outcome.status.up == 0)
        .collect::<Vec<_>>()
    {
        match holds::examine_lost(round, at) {
            Ok(supply) => {
                let minutes = UNREADY_TIME.as_mins();
                drain::remove(
                    round,
                    at,
                    supply,
                    &format!("it was not ready for {minutes} minutes"),
                );
                let name = &round.machines[at].node.name;
                round.report(
                    owner,
                    reason::NODE_LOST,
                    format!("{name} has been unready for too long and is removed"),
                );
                round.autoscalers[owner].outcome.status.down += 1;
            }
            Err(kept) => keep(round, at, kept),
        }
    }
}
