//! The steps of one cluster.
//!
//! Invariants: the control plane rises by one minor version in a step. After each step no kubelet
//! is newer than the API server, and none is older than the skew policy allows.

use kogge_model::command;

use super::{
    observe::{Kubelets, State},
    options::Options,
    plan::{Part, Step},
};
use crate::versions::Minor;

/// Nodes are upgraded as seldom as the policy allows, since that moves every pod. If their
/// versions are unknown, the plan starts with them.
fn order(from: Minor, kubelets: Kubelets, to: Minor) -> Vec<(Part, Minor)> {
    let mut steps = Vec::new();
    let mut oldest = match kubelets {
        Kubelets::Oldest(it) => Some(it),
        Kubelets::Absent => None,
        Kubelets::Unknown if from < to => Some(Minor(0)),
        Kubelets::Unknown => return steps,
    };
    for next in from.steps_to(to) {
        if oldest.is_some_and(|it| it.newest_server() < next) {
            oldest = Some(next.previous());
            steps.push((Part::Nodes, next.previous()));
        }
        steps.push((Part::ControlPlane, next));
    }
    if oldest.is_some_and(|it| it < to) {
        steps.push((Part::Nodes, to));
    }
    steps
}

pub fn steps(cluster: &State, to: Minor, options: &Options) -> Vec<Step> {
    let mut start = Some(&cluster.start);
    let mut drain = Some(&cluster.drain);
    let to_step = |(part, version)| {
        let mut obstacles = start.take().cloned().unwrap_or_default();
        if part == Part::Nodes {
            obstacles.extend(drain.take().into_iter().flatten().cloned());
        } else {
            let removals = cluster.removals.iter().filter(|(minor, _)| *minor == version);
            obstacles.extend(removals.map(|(_, obstacle)| obstacle.clone()));
        }
        options.accept(&mut obstacles);
        obstacles.sort();
        Step { part, version, obstacles, gate: gate(&cluster.name, part, version) }
    };
    order(cluster.version, cluster.kubelets, to).into_iter().map(to_step).collect()
}

/// The commands use the context of the hub.
fn gate(cluster: &str, part: Part, version: Minor) -> Vec<String> {
    let nodes = format!("kogge.dev/cluster={cluster}");
    let version = version.to_string();
    let commands = match part {
        Part::ControlPlane => [
            command!("kubectl get --raw /clusters/{}/version | grep -F '\"v{}.'", cluster, version),
            command!("kubectl get --raw /clusters/{}/readyz", cluster),
        ],
        Part::Nodes => [
            command!("kubectl wait nodes -l {} --for=condition=Ready --timeout=10m", nodes),
            // The exit status is 1 if the list is empty, or a node is cordoned or has another
            // version.
            command!(
                "kubectl get nodes -l {} --no-headers | awk '!/ v{}\\./ || /SchedulingDisabled/ \
                 {{bad = 1}} END {{exit bad || !NR}}'",
                nodes,
                version
            ),
        ],
    };
    commands.map(String::from).into()
}
