//! Replaces a half-empty node by a cheaper one, if the cluster cannot do without it.
//!
//! This module only requests the new node. When that is ready, the old one is unneeded, and is the
//! first to be drained.

use std::cmp::Reverse;

use kogge_api::{nodes::Amounts, reason};
use kogge_model::duration;

use super::{holds::Candidate, simulate::Simulation};
use crate::{
    memory::{Pause, Replacement},
    round::{Round, Stage},
    up::{average_pod, offers, pod_capacity},
};

/// The new node may cost at most this part of the old one, in percent. A smaller saving is not
/// worth a restart of the pods.
const MAX_PRICE_PERCENT: u64 = 90;

/// The number of nodes for which one round looks for a replacement.
pub(super) const MAX_TRIED: usize = 10;

/// `stuck` has the candidates that the simulation could not remove.
pub(super) fn replace(
    round: &mut Round<'_>,
    owner: usize,
    simulation: &mut Simulation,
    stuck: &[Candidate],
) {
    let spec = round.autoscalers[owner].spec;
    let now = round.now;
    let is_coming = round.count(owner, Stage::Starting) > 0
        || round.supplies_of(owner).any(|(_, supply)| supply.coming > 0);
    follow(round, owner, is_coming);
    let autoscaler = &round.autoscalers[owner];
    let is_removing =
        !spec.only_reports && (autoscaler.due_nodes > 0 || autoscaler.outcome.status.down > 0);
    let mut may_start = !is_coming && !is_removing && autoscaler.memory.replacement.is_none();
    let mut stuck: Vec<&Candidate> = stuck.iter().filter(|_| spec.replaces).collect();
    stuck.sort_by_key(|it| Reverse(round.supplies[it.supply].group.price));
    // Each minute other nodes get their turn, so that those without a replacement hide none.
    let turn = usize::try_from(now.as_second() / 60).unwrap_or(0) * MAX_TRIED;
    let shift = if stuck.len() > MAX_TRIED { turn % stuck.len() } else { 0 };
    stuck.rotate_left(shift);
    stuck.sort_by_key(|it| round.machines[it.at].memory.replaceable_since.is_none());
    let mut timers = vec![None; round.machines.len()];
    for candidate in stuck.into_iter().take(MAX_TRIED) {
        let Some((supply, saving)) = cheaper(round, owner, simulation, candidate) else { continue };
        let machine = &mut round.machines[candidate.at];
        let group = round.supplies[supply].group;
        let since = machine.memory.replaceable_since.unwrap_or(now);
        timers[candidate.at] = Some(since);
        let verb = if spec.only_reports { "would be" } else { "is" };
        let time = duration::format_go(spec.unneeded_time.unsigned_abs());
        let message = format!(
            "{verb} replaced by a cheaper node of node group {} if it stays half empty for {time}",
            group.name
        );
        machine.decision = (reason::REPLACEABLE, message);
        if now.duration_since(since) < spec.unneeded_time {
            continue;
        }
        let node = machine.node.name.clone();
        round.autoscalers[owner].due_price += saving;
        if may_start && !spec.only_reports {
            round.grow(supply, 1, &format!("to replace the more expensive node {node}"));
            round.autoscalers[owner].memory.replacement =
                Some(Replacement { node, group: group.name.clone() });
            may_start = false;
        }
    }
    for (machine, since) in
        round.machines.iter_mut().zip(timers).filter(|(machine, _)| machine.owner == Some(owner))
    {
        machine.memory.replaceable_since = since;
    }
}

/// Ends the running replacement if its node is gone, or is still needed although no node is coming.
fn follow(round: &mut Round<'_>, owner: usize, is_coming: bool) {
    let memory = &mut round.autoscalers[owner].memory;
    let Some(replacement) = &memory.replacement else { return };
    match round.machines.iter_mut().find(|it| it.node.name == replacement.node) {
        Some(machine) if machine.is_draining || machine.memory.unneeded_since.is_some() => {}
        Some(_) if is_coming => {}
        Some(machine) => {
            let cause = "its last replacement by a cheaper node has failed".to_owned();
            Pause::begin(&mut machine.memory.pause, round.now, cause);
            memory.replacement = None;
        }
        None => memory.replacement = None,
    }
}

/// Finds the cheapest group of which one node takes the pods that fit nowhere else. Returns it with
/// the saving, and removes the candidate in the simulation.
pub(super) fn cheaper(
    round: &mut Round<'_>,
    owner: usize,
    simulation: &mut Simulation,
    candidate: &Candidate,
) -> Option<(usize, u64)> {
    let machine = &round.machines[candidate.at];
    let is_paused = Pause::cause(machine.memory.pause.as_ref(), round.now).is_some();
    let is_requested = round.autoscalers[owner].memory.replacement.is_some();
    if is_paused
        || simulation.has_received[candidate.at]
        || (!is_requested && round.allowance(owner) == 0)
    {
        return None;
    }
    simulation.check_group(round, candidate).ok()?;
    let price = round.supplies[candidate.supply].group.price?;
    let others =
        simulation.capacity.saturating_sub(pod_capacity(machine.node, &simulation.average));
    let (supplies, offers) = offers(round, owner, &average_pod(round, owner));
    let priced = (0..offers.len())
        .filter_map(|at| Some((offers[at].tier, round.supplies[supplies[at]].group.price?, at)));
    let mut cheaper: Vec<_> = priced
        .filter(|(_, offered, _)| *offered < price && *offered * 100 <= price * MAX_PRICE_PERCENT)
        .collect();
    cheaper.sort_unstable();
    let left = if is_requested { Amounts::UNLIMITED } else { round.left(owner) };
    cheaper.retain(|(_, _, offer)| left.covers(round.supplies[supplies[*offer]].cost()));
    // A pod that gets no node of its own, for example past maxPods, would fill the new one.
    let refused = || round.verdicts.iter().filter(|it| it.target.is_none());
    let is_wanted = |offer: usize| {
        refused()
            .any(|it| round.snapshot.may_take(round.classes[it.pods[0]], &offers[offer].pattern))
    };
    cheaper.retain(|(_, _, offer)| !is_wanted(*offer));
    for (_, new_price, at) in cheaper {
        let pattern = &offers[at].pattern;
        let mark = round.snapshot.mark();
        let capacity = others.saturating_add(pod_capacity(pattern.node(), &simulation.average));
        let spare = round.snapshot.add_copy(pattern);
        if round.autoscalers[owner].spec.min_pods <= capacity
            && simulation.evacuate(round, candidate, Some(spare)).is_ok()
        {
            return Some((supplies[at], price - new_price));
        }
        round.snapshot.revert(mark);
    }
    None
}
