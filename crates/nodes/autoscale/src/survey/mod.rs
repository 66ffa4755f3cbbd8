//! Finds the state of each node and group, and builds the snapshot of a round.
//!
//! Reading order: `stages` (nodes), `template` (the next node of a group), `requests` (instances
//! without a node), `load` (the snapshot).

mod load;
mod requests;
mod stages;
mod template;

use std::collections::HashMap;

use kogge_api::{nodes::Amounts, reason};
use kogge_model::well_known::NODE_GROUP_LABEL;
use kogge_scheduling::Snapshot;

pub(crate) use self::template::{is_fresh, remember};
use crate::{
    input::{Group, Observed, Spec, Workloads},
    memory::{NodeMemory, Pause, Timers},
    plan::{Outcome, is_draining},
    round::{Autoscaler, Machine, Round, Stage, Supply},
};

/// Scaling halts if more nodes are unready than both limits. The defaults of cluster-autoscaler.
const TOLERATED_UNREADY: usize = 3;
const TOLERATED_PERCENT: usize = 45;

/// Starts a round for these autoscalers and groups.
pub(crate) fn survey<'a>(
    observed: &'a Observed,
    specs: &[(&'a String, &'a Spec)],
    groups: &[&'a Group],
    mut timers: Timers,
) -> Round<'a> {
    let mut round = Round {
        observed,
        now: observed.now,
        autoscalers: specs.iter().map(|(name, spec)| autoscaler(name, spec, &mut timers)).collect(),
        machines: machines(observed, groups, &mut timers),
        supplies: groups.iter().map(|group| supply(observed, group, &mut timers)).collect(),
        snapshot: Snapshot::new(&[], &observed.objects.surroundings).0,
        workloads: Workloads::new(&observed.nodes, &observed.pods),
        zone_labels: observed.objects.surroundings.zone_labels(),
        classes: Vec::new(),
        future: Vec::new(),
        effects: Vec::new(),
        verdicts: Vec::new(),
        listed_verdicts: 0,
        moves: Vec::new(),
    };
    let mut members = vec![Vec::new(); groups.len()];
    for (at, machine) in round.machines.iter().enumerate() {
        if let Some(supply) = machine.supply {
            members[supply].push(at);
        }
    }
    stages::assign(&mut round, &members);
    for supply in &mut round.supplies {
        let grant = supply.owner.and_then(|it| round.autoscalers[it].memory.grant);
        let limits_price = grant.is_some_and(|it| it.serial > 0 && it.limit.price != u64::MAX);
        supply.lacks_price = limits_price && supply.group.price.is_none();
    }
    check_health(&mut round);
    for (at, members) in members.iter().enumerate() {
        requests::follow(&mut round, at, members);
    }
    for owner in 0..specs.len() {
        let present =
            round.machines_of(owner).filter(|(_, machine)| machine.stage != Stage::Leaving).count();
        let requested: usize = round.supplies_of(owner).map(|(_, it)| it.coming + it.stalled).sum();
        round.autoscalers[owner].outcome.status.current = present + requested;
    }
    load::load(&mut round);
    round
}

fn autoscaler<'a>(name: &'a str, spec: &'a Spec, timers: &mut Timers) -> Autoscaler<'a> {
    let mut memory = timers.autoscalers.remove(name).unwrap_or_default();
    let newer = memory.grant.filter(|known| spec.grant.is_some_and(|it| it.serial < known.serial));
    memory.grant = newer.or(spec.grant);
    Autoscaler {
        name,
        spec,
        memory,
        outcome: Outcome::default(),
        halt: None,
        served: Vec::new(),
        due_nodes: 0,
        due_price: 0,
        spending: 0,
        lacking: Amounts::ZERO,
    }
}

fn supply<'a>(observed: &Observed, group: &'a Group, timers: &mut Timers) -> Supply<'a> {
    let mut memory = timers.groups.remove(&group.name).unwrap_or_default();
    Pause::forget(&mut memory.pause, observed.now);
    if memory.revision.is_some_and(|(revision, _)| revision != group.revision) {
        memory.revision = Some((group.revision, observed.now));
        memory.sample = None;
    } else if memory.revision.is_none() && group.target > 0 {
        memory.revision = Some((group.revision, jiff::Timestamp::UNIX_EPOCH));
    }
    Supply {
        group,
        owner: None,
        template: group.template.clone(),
        limits: None,
        pattern: None,
        sample: None,
        target: group.target,
        removing: Vec::new(),
        coming: 0,
        stalled: 0,
        deleting: 0,
        must_stay_small: false,
        fault: None,
        lacks_price: false,
        memory,
    }
}

/// Returns the nodes with their pods. A node is in the group that lists its instance, or else in
/// the one that its label names.
fn machines<'a>(
    observed: &'a Observed,
    groups: &[&Group],
    timers: &mut Timers,
) -> Vec<Machine<'a>> {
    let by_name: HashMap<&str, usize> = groups.iter().map(|it| it.name.as_str()).zip(0..).collect();
    let mut by_id: HashMap<&str, usize> = HashMap::new();
    for (at, group) in groups.iter().enumerate() {
        let listed = group.instances.iter().flatten().map(|(id, _)| id);
        by_id.extend(listed.chain(&group.removing).map(|id| (id.as_str(), at)));
    }
    by_id.remove("");
    let mut machines = Vec::new();
    for node in &observed.nodes {
        let labelled = || by_name.get(node.labels.get(NODE_GROUP_LABEL)?.as_str());
        let known = timers.nodes.remove(&node.name).filter(|it| it.created == node.created);
        let mut memory =
            known.unwrap_or(NodeMemory { created: node.created, ..NodeMemory::default() });
        Pause::forget(&mut memory.pause, observed.now);
        machines.push(Machine {
            node,
            stage: Stage::Ready,
            supply: by_id.get(node.provider_id.as_str()).or_else(labelled).copied(),
            owner: None,
            pods: Vec::new(),
            is_draining: is_draining(node),
            is_awaited: false,
            memory,
            decision: ("", String::new()),
        });
    }
    let numbers: HashMap<&str, usize> =
        observed.nodes.iter().map(|it| it.name.as_str()).zip(0..).collect();
    for (number, pod) in observed.pods.iter().enumerate() {
        let node = pod.node.as_ref().or(pod.nominated.as_ref().filter(|_| pod.pending()));
        if let Some(at) = node.and_then(|name| numbers.get(name.as_str())) {
            machines[*at].pods.push(number);
        }
    }
    machines
}

/// Halts an autoscaler if much of the cluster, or of its own nodes, is unready. The cause is then
/// the network or the control plane, and new nodes would fail as well.
fn check_health(round: &mut Round<'_>) {
    let is_unhealthy = |unready: usize, all: usize| {
        unready > TOLERATED_UNREADY && unready * 100 > all * TOLERATED_PERCENT
    };
    let unready = round.machines.iter().filter(|it| it.stage == Stage::Unready).count();
    for owner in 0..round.autoscalers.len() {
        if is_unhealthy(unready, round.machines.len())
            || is_unhealthy(round.count(owner, Stage::Unready), round.machines_of(owner).count())
        {
            let cause = format!(
                "scaling is halted while more than {TOLERATED_PERCENT} % of the nodes are not ready"
            );
            round.report(owner, reason::CLUSTER_UNHEALTHY, cause.clone());
            round.autoscalers[owner].halt = Some(cause);
        }
    }
}
