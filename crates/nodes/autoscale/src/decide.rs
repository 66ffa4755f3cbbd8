//! Runs the steps of a round in order, and collects their results.

use std::collections::BTreeMap;

use kogge_api::{
    nodes::{FreeCapacity, NodeDecision},
    reason,
};
use kogge_model::Resources;

use crate::{
    down::{forget_evictions, return_pods, scale_down},
    input::{Broken, Budgets, Group, Observed, Spec},
    memory::{GroupMemory, NodeMemory, Timers},
    plan::{Effect, Plan, has_unneeded_taint, takes_any_pod},
    report_mode,
    round::{Round, Stage},
    survey::survey,
    up::scale_up,
};

/// Returns the plan for one cluster. Equal input gives an equal plan.
pub fn decide(observed: &Observed) -> Plan {
    let (reporting, scaling): (Vec<_>, Vec<_>) =
        observed.autoscalers.iter().partition(|(_, spec)| spec.only_reports);
    let groups: Vec<&Group> = observed.objects.groups.values().flatten().collect();
    let mut round = run(observed, &scaling, &groups, observed.memory.timers.clone());
    return_pods(&mut round);
    forget_evictions(&mut round);
    let mut plan = Plan::default();
    let effects = std::mem::take(&mut round.effects).into_iter();
    plan.effects = effects.map(|effect| (author(&round, &effect), effect)).collect();
    plan.memory.timers = finish(&mut round, &mut plan);
    plan.verdicts = round.verdicts;
    plan.moves = round.moves;
    for (name, spec) in reporting {
        let mut memory = observed.memory.reports.get(name).cloned().unwrap_or_default();
        let (observed, implied) = report_mode::imagine(observed, &groups);
        let groups: Vec<&Group> = groups.iter().copied().chain(&implied).collect();
        let mut round =
            run(&observed, &[(name, spec)], &groups, std::mem::take(&mut memory.timers));
        report_mode::summarise(&mut round.autoscalers[0], &mut memory, observed.now);
        memory.timers = finish(&mut round, &mut plan);
        plan.memory.reports.insert(name.clone(), memory);
    }
    plan
}

/// Returns the autoscaler of the node or group that an effect changes.
fn author(round: &Round<'_>, effect: &Effect) -> Option<String> {
    let of_node = |name: &String| round.machines.iter().find(|it| it.node.name == *name)?.owner;
    let owner = match effect {
        Effect::Grow { group, .. } | Effect::Shrink { group, node: None, .. } => {
            round.supplies.iter().find(|it| it.group.name == *group)?.owner
        }
        Effect::Shrink { node: Some(node), .. }
        | Effect::Cordon { node, .. }
        | Effect::Uncordon { node, .. }
        | Effect::Taint { node, .. } => of_node(node),
        Effect::Evict(pod) | Effect::Release { pod, .. } | Effect::Return(pod) => {
            of_node(pod.node.as_ref()?)
        }
    };
    Some(round.autoscalers[owner?].name.to_owned())
}

fn run<'a>(
    observed: &'a Observed,
    specs: &[(&'a String, &'a Spec)],
    groups: &[&'a Group],
    timers: Timers,
) -> Round<'a> {
    let mut round = survey(observed, specs, groups, timers);
    release_unmanaged(&mut round);
    scale_up(&mut round);
    let budgets = Budgets::new(observed.objects.budgets.values());
    for owner in 0..specs.len() {
        scale_down(&mut round, owner, &budgets);
        report_limits(&mut round, owner);
    }
    round
}

/// Takes the marks from nodes whose autoscaler was deleted, or selects other nodes now.
fn release_unmanaged(round: &mut Round<'_>) {
    for machine in round.machines.iter_mut().filter(|it| it.owner.is_none()) {
        machine.memory = NodeMemory { created: machine.node.created, ..NodeMemory::default() };
        if machine.stage == Stage::Leaving {
            continue;
        }
        round.effects.extend(machine.is_draining.then(|| Effect::uncordon(machine.node)));
        if has_unneeded_taint(machine.node) {
            round
                .effects
                .push(Effect::Taint { node: machine.node.name.clone(), is_unneeded: false });
        }
    }
}

fn report_limits(round: &mut Round<'_>, owner: usize) {
    let spec = round.autoscalers[owner].spec;
    let current = round.autoscalers[owner].outcome.status.current;
    if let Some(most) = spec.max_available.filter(|most| current > *most) {
        // The limit prevents growth, but removes no node that pods need.
        let until = if spec.scale_down {
            "surplus nodes are removed only when they are not needed"
        } else {
            "no node is removed while scaleDownUnneededWorkloads is false"
        };
        let message = format!("the node count {current} exceeds maxAvailable {most}: {until}");
        round.report(owner, reason::ABOVE_MAX_AVAILABLE, message);
    }
    let broken = round.observed.objects.groups.iter().filter_map(|(name, group)| {
        let Broken { template, error } = group.as_ref().err()?;
        spec.selects(template).then_some((name, error.as_str()))
    });
    let faulty = round.supplies_of(owner).filter_map(|(_, it)| Some((&it.group.name, it.fault?)));
    for (name, cause) in broken.chain(faulty).collect::<Vec<_>>() {
        let message = format!("node group {name} is not used: {cause}");
        round.report(owner, reason::FAILED_SCALE_UP, message);
    }
    round.autoscalers[owner].outcome.usage = round.usage(owner);
    if !spec.only_reports {
        round.autoscalers[owner].outcome.growth = growth(round, owner);
    }
}

/// Returns the nodes that take any pod, and that are coming or may still be added.
fn growth(round: &Round<'_>, owner: usize) -> Vec<FreeCapacity> {
    let is_halted = round.autoscalers[owner].halt.is_some();
    let mut allowance = if is_halted { 0 } else { round.allowance(owner) as u64 };
    let mut reach = round.within_reach(owner);
    let mut all = Vec::new();
    let mut add = |free: &Resources, nodes: u64, unpaid: bool, price: Option<u64>| {
        let nodes = u32::try_from(nodes).unwrap_or(u32::MAX);
        all.push(FreeCapacity { free: free.clone(), nodes, unpaid, price });
    };
    let open = |supply: usize| {
        let pattern = round.supplies[supply].pattern.as_ref()?;
        takes_any_pod(pattern.node()).then(|| pattern.free())
    };
    for (at, supply) in round.supplies_of(owner) {
        let Some(free) = open(at) else { continue };
        let most = allowance.min(reach.capacity_for(supply.cost()));
        let nodes = most.min(supply.available(round.now) as u64);
        allowance -= nodes;
        reach = reach.minus(supply.cost().map(|it| it.saturating_mul(nodes)));
        add(free, nodes, true, supply.group.price);
        add(free, supply.coming as u64, false, None);
    }
    for (_, machine) in
        round.machines_of(owner).filter(|(_, machine)| machine.stage == Stage::Starting)
    {
        let is_counted = machine.node.ready && takes_any_pod(machine.node);
        if let Some(free) = machine.supply.and_then(open).filter(|_| !is_counted) {
            add(free, 1, false, None);
        }
    }
    FreeCapacity::merge(all)
}

/// Moves the outcomes into the plan, and returns the timers of the next round.
fn finish(round: &mut Round<'_>, plan: &mut Plan) -> Timers {
    let mut timers = Timers::default();
    plan.is_busy |= round.supplies.iter().any(|it| it.coming > 0)
        || round.machines.iter().any(|it| it.stage == Stage::Starting || it.is_draining);
    let mut decisions = vec![BTreeMap::<_, Vec<String>>::new(); round.autoscalers.len()];
    for machine in round.machines.drain(..) {
        let name = &machine.node.name;
        let memory = machine.memory;
        if let Some(owner) = machine.owner {
            decisions[owner].entry(machine.decision).or_default().push(name.clone());
        }
        plan.is_busy |= memory.unneeded_since.or(memory.replaceable_since).is_some();
        if memory != (NodeMemory { created: memory.created, ..NodeMemory::default() }) {
            timers.nodes.insert(name.clone(), memory);
        }
    }
    for supply in round.supplies.drain(..) {
        if supply.owner.is_some() && supply.memory != GroupMemory::default() {
            timers.groups.insert(supply.group.name.clone(), supply.memory);
        }
    }
    for (mut autoscaler, decisions) in round.autoscalers.drain(..).zip(decisions) {
        let decision = |((reason, message), nodes): ((&str, String), _)| NodeDecision {
            reason: reason.to_owned(),
            message,
            nodes,
        };
        autoscaler.outcome.decisions.nodes = decisions.into_iter().map(decision).collect();
        autoscaler.outcome.decisions.changes.clone_from(&autoscaler.memory.changes);
        plan.outcomes.insert(autoscaler.name.to_owned(), autoscaler.outcome);
        timers.autoscalers.insert(autoscaler.name.to_owned(), autoscaler.memory);
    }
    timers
}
