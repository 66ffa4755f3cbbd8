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
use crate::{OwnContext, versions::Minor};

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

/// `own` is the reader's context of a cluster without a hub.
pub fn steps(cluster: &State, own: Option<&OwnContext>, to: Minor, options: &Options) -> Vec<Step> {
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
        Step { part, version, obstacles, gate: gate(&cluster.name, own, part, version) }
    };
    order(cluster.version, cluster.kubelets, to).into_iter().map(to_step).collect()
}

/// Without `own`, the commands use the context of the hub.
fn gate(cluster: &str, own: Option<&OwnContext>, part: Part, version: Minor) -> Vec<String> {
    let kubectl = command!("kubectl{}", own.map(OwnContext::flags).unwrap_or_default());
    let path = |name: &str| match own {
        Some(_) => format!("/{name}"),
        None => format!("/clusters/{cluster}/{name}"),
    };
    let selector = own.is_none().then(|| command!(" -l kogge.dev/cluster={}", cluster));
    let version = version.to_string();
    let commands = match part {
        Part::ControlPlane => [
            command!("{} get --raw {} | grep -F '\"v{}.'", kubectl, path("version"), version),
            command!("{} get --raw {}", kubectl, path("readyz")),
        ],
        Part::Nodes => [
            command!(
                "{} wait nodes{} --for=condition=Ready --timeout=10m",
                kubectl,
                selector.clone().unwrap_or_else(|| command!(" --all"))
            ),
            // The exit status is 1 if the list is empty, or a node is cordoned or has another
            // version.
            command!(
                "{} get nodes{} --no-headers | awk '!/ v{}\\./ || /SchedulingDisabled/ \
                 {{bad = 1}} END {{exit bad || !NR}}'",
                kubectl,
                selector.unwrap_or_default(),
                version
            ),
        ],
    };
    commands.map(String::from).into()
}
