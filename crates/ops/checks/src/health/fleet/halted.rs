//! States in which the clusters do not get the hub's objects until a person acts.

use kogge_api::{
    condition,
    kind::{CLUSTER, CLUSTER_ROLLOUT, ROLLOUT},
};
use kogge_model::{json::text, object::condition};

use crate::health::status::{BASE, condition_is, explanation};
use crate::{Cluster, Command, Finding, Mend, Object, Rule, Severity, Target};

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
        hub.all(ROLLOUT).iter().chain(hub.all(CLUSTER_ROLLOUT)).filter_map(halted).collect()
    },
    ..BASE
};

/// Each Cluster has the same condition.
fn recovery(hub: &Cluster) -> Option<Finding> {
    let mut clusters = hub.all(CLUSTER).iter();
    let (cluster, found) =
        clusters.find_map(|it| Some((it, condition_is(it, condition::HUB_RECOVERING, "True")?)))?;
    let cause = text(&found["message"]).split(';').next().unwrap_or_default();
    let finding = Finding::about(cluster.key(), format!("No cluster gets changes, since {cause}."));
    let preview = Command::line(["kogge", "identity", "recovered", "--dry-run"]);
    let advice = "Apply the objects that the hub lacks. Then run: kogge identity recovered";
    Some(finding.show(preview).advice(advice).mend(Mend::Advice))
}

fn halted(rollout: &Object) -> Option<Finding> {
    let (severity, advice) = match text(&rollout["status"]["phase"]) {
        "Stopped" => (Severity::Error, "Correct the change, or undo the rollout."),
        "Undone" => (Severity::Warning, "Revert or correct the change on the hub, or in Git."),
        _ => return None,
    };
    let why = condition(rollout, condition::READY).map(explanation).unwrap_or_default();
    let scope = match rollout.namespace() {
        "" => vec!["--cluster-wide"],
        namespace => vec!["-n", namespace],
    };
    let status = ["kogge", "rollout", "status", rollout.name()].into_iter().chain(scope);
    let finding = Finding::about(rollout.key(), format!("The clusters differ from the hub: {why}"));
    Some(finding.severity(severity).show(Command::line(status)).advice(advice).mend(Mend::Advice))
}
