//! Builds the snapshot: all nodes as they will be, with their pods and those of DaemonSets.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_model::{Node, Pod};
use kogge_scheduling::{ClassId, Snapshot};

use super::{
    stages::{is_young, start_rules},
    template::when_started,
};
use crate::round::{Round, Stage};

/// The pod of a DaemonSet that a new node gets.
struct Daemon {
    pod: Arc<Pod>,
    class: ClassId,
}

pub(super) fn load(round: &mut Round<'_>) {
    let observed = round.observed;
    let sets = daemon_pods(round);
    let all: Vec<Arc<Pod>> = observed.pods.iter().chain(&sets).cloned().collect();
    (round.snapshot, round.classes) = Snapshot::new(&all, &observed.objects.surroundings);
    let classes = round.classes.split_off(observed.pods.len());
    let daemons: Vec<Daemon> =
        sets.into_iter().zip(classes).map(|(pod, class)| Daemon { pod, class }).collect();
    for at in 0..round.machines.len() {
        add_machine(round, at, &daemons);
    }
    for at in 0..round.supplies.len() {
        add_supply(round, at, &daemons);
    }
}

fn owner_uid(pod: &Pod) -> &str {
    pod.owner.as_ref().map_or("", |it| &it.uid)
}

/// Returns one pod of each DaemonSet. Admission may have raised the requests of the real ones.
fn daemon_pods(round: &Round<'_>) -> Vec<Arc<Pod>> {
    let sets = round.observed.objects.surroundings.daemons();
    let mut sets: BTreeMap<&str, Arc<Pod>> = sets.map(|it| (owner_uid(it), it.clone())).collect();
    if sets.is_empty() {
        return Vec::new();
    }
    let samples = round.supplies.iter().filter_map(|it| it.sample);
    for real in samples.flat_map(|at| &round.machines[at].pods).map(|number| round.pod(*number)) {
        let pod = sets.get_mut(owner_uid(real)).filter(|_| real.daemon());
        if let Some(pod) = pod.filter(|it| !it.spec.requests.covers(&real.spec.requests)) {
            Arc::make_mut(&mut Arc::make_mut(pod).spec).requests.raise_to(&real.spec.requests);
        }
    }
    sets.into_values().collect()
}

fn runs_on(daemon: &Daemon, node: &Node) -> bool {
    daemon.pod.spec.selects(node) && daemon.pod.spec.untolerated(&node.taints).is_none()
}

fn add_machine(round: &mut Round<'_>, at: usize, daemons: &[Daemon]) {
    let machine = &round.machines[at];
    let mut node = machine.node.clone();
    let mut limits = round.observed.objects.surroundings.volume_limits(&node.name);
    if machine.stage == Stage::Starting {
        let supply = machine.supply.map(|it| &round.supplies[it]);
        node = when_started(&node, supply.map(|it| &*it.template), start_rules(round, at).taints)
            .into();
        limits = limits.filter(|it| !it.is_empty()).or_else(|| supply?.limits.clone());
    }
    let prepared = round.snapshot.prepare(node.clone(), limits);
    round.snapshot.add_node(&prepared);
    // An evicted pod must not keep its replacement from a zone or a claim that it is about to free.
    let stays =
        |number: &&usize| !(machine.is_draining && round.observed.pods[**number].deleting());
    let classes: Vec<ClassId> =
        machine.pods.iter().filter(stays).map(|it| round.classes[*it]).collect();
    for run in classes.chunk_by(PartialEq::eq) {
        round.snapshot.bind(at, run[0], i64::try_from(run.len()).unwrap_or(i64::MAX));
    }
    if is_young(round, at) {
        let present: BTreeSet<&str> =
            machine.pods.iter().map(|it| owner_uid(round.pod(*it))).collect();
        for daemon in daemons.iter().filter(|it| !present.contains(owner_uid(&it.pod))) {
            if runs_on(daemon, &node) {
                round.snapshot.bind(at, daemon.class, 1);
            }
        }
    }
}

fn add_supply(round: &mut Round<'_>, at: usize, daemons: &[Daemon]) {
    let supply = &round.supplies[at];
    if supply.owner.is_none() {
        return;
    }
    let mut pattern = round.snapshot.prepare(supply.template.clone(), supply.limits.clone());
    for daemon in daemons.iter().filter(|it| runs_on(it, &supply.template)) {
        round.snapshot.preload(&mut pattern, daemon.class);
    }
    // Only a real node shows its static pods, and those of DaemonSets that kogge may not list.
    for &number in supply.sample.iter().flat_map(|sample| &round.machines[*sample].pods) {
        let pod = round.pod(number);
        let is_unknown = || pod.daemon() && daemons.iter().all(|it| it.pod.owner != pod.owner);
        if !pod.deleting() && (pod.mirror || is_unknown()) {
            round.snapshot.preload(&mut pattern, round.classes[number]);
        }
    }
    round.supplies[at].pattern = Some(pattern);
    for _ in 0..round.supplies[at].coming {
        round.add_future(at);
    }
}
