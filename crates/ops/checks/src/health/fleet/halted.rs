//! States in which the clusters do not get the hub's objects until a person acts.

use kogge_api::{
    condition, find_condition,
    kind::{CLUSTER, CLUSTER_ROLLOUT, ROLLOUT},
    rollout::{Phase, StagedRollout},
};
use kogge_model::ObjectKey;

use super::{explanation, having};
use crate::health::status::BASE;
use crate::{Cluster, Command, Finding, Fix, Rule, Severity, Target};

pub const HUB_RECOVERING: Rule = Rule {
    id: "hub-recovering",
    title: "The hub is in recovery",
    targets: &[Target::Hub],
    needs: &[CLUSTER],
    check: |_, hub| recovery(hub).into_iter().collect(),
    ..BASE
};

pub const ROLLOUT_HALTED: Rule = Rule {
    id: "staged-rollout-halted",
    title: "A staged rollout has stopped or was undone",
    targets: &[Target::Hub],
    needs: &[ROLLOUT],
    uses: &[CLUSTER_ROLLOUT],
    check: |_, hub| {
        let rollouts = hub.typed().rollouts.iter().chain(&hub.typed().cluster_rollouts);
        rollouts.filter_map(|(key, rollout)| halted(key, rollout)).collect()
    },
    ..BASE
};

pub const REPAIR_PAUSED: Rule = Rule {
    id: "repair-paused",
    title: "A restore of data has paused namespaces",
    severity: Severity::Warning,
    check: |_, hub| clusters_with(hub, condition::REPAIR_PAUSED),
    ..HUB_RECOVERING
};

pub const AHEAD_OF_HUB: Rule = Rule {
    id: "cluster-ahead-of-hub",
    title: "A cluster gets no changes since a recovery",
    check: |_, hub| clusters_with(hub, condition::AHEAD_OF_HUB),
    ..HUB_RECOVERING
};

fn clusters_with(hub: &Cluster, condition: &str) -> Vec<Finding> {
    let all = hub.typed().clusters.iter().filter_map(|(key, cluster)| {
        let found = having(&cluster.status.conditions, condition, true)?;
        Some(Finding::about(key.clone(), found.message.clone()).fix(Fix::Advice))
    });
    all.collect()
}

/// The hub sets the same condition on each Cluster, so the first Cluster is enough.
fn recovery(hub: &Cluster) -> Option<Finding> {
    let (key, found) = hub.typed().clusters.iter().find_map(|(key, cluster)| {
        Some((key, having(&cluster.status.conditions, condition::HUB_RECOVERING, true)?))
    })?;
    let cause = found.cause();
    let finding = Finding::about(key.clone(), format!("No cluster gets changes, since {cause}."));
    let preview = Command::line(["kogge", "recovery", "end", "--dry-run"]);
    let advice = "Apply the objects that the hub lacks. Then run: kogge recovery end";
    Some(finding.show(preview).advice(advice).fix(Fix::Advice))
}

fn halted(key: &ObjectKey, rollout: &StagedRollout) -> Option<Finding> {
    let (severity, advice) = match rollout.status.phase {
        Phase::Stopped => (Severity::Error, "Correct the change, or undo the rollout."),
        Phase::Undone => (Severity::Warning, "Revert or correct the change on the hub, or in Git."),
        _ => return None,
    };
    let ready = find_condition(&rollout.status.conditions, condition::READY);
    let why = ready.map(explanation).unwrap_or_default();
    let scope = match key.namespace.as_str() {
        "" => vec!["--cluster-wide"],
        namespace => vec!["-n", namespace],
    };
    let status = ["kogge", "rollout", "status", &key.name].into_iter().chain(scope);
    let finding = Finding::about(key.clone(), format!("The clusters differ from the hub: {why}"));
    Some(finding.severity(severity).show(Command::line(status)).advice(advice).fix(Fix::Advice))
}
