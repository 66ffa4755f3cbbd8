//! The objects of instances that their agents report as unhealthy. The agent has already given them time.

use kogge_api::{
    Condition, ObjectMeta, condition,
    flux::{Instance, LiveHealth, LiveObject},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_model::{ObjectKey, command};
use kogge_sync::inventory::Id;

use super::{has_passed, having};
use crate::{
    Cluster, Command, Finding, Fix, Rule, Severity, Snapshot, Target,
    health::status::{BASE, START, excerpt},
};

pub const UNHEALTHY: Rule = Rule {
    id: "instance-unhealthy",
    title: "An object of an instance is not healthy",
    targets: &[Target::Hub],
    needs: &[KUSTOMIZATION],
    uses: &[HELM_RELEASE],
    check: unhealthy,
    ..BASE
};

fn unhealthy(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let typed = hub.typed();
    let kustomizations = typed.kustomizations.iter().filter_map(|(key, it)| {
        finding(snapshot, key, &it.metadata, &it.status.conditions, &it.status.workloads)
    });
    let releases = typed.releases.iter().filter_map(|(key, it)| {
        finding(snapshot, key, &it.metadata, &it.status.conditions, &it.status.workloads)
    });
    kustomizations.chain(releases).collect()
}

/// Names the worst object of an instance. A rollout has ten minutes.
fn finding(
    snapshot: &Snapshot,
    key: &ObjectKey,
    metadata: &ObjectMeta,
    conditions: &[Condition],
    objects: &[LiveObject],
) -> Option<Finding> {
    let instance =
        Instance::of_metadata(metadata).filter(|_| metadata.deletion_timestamp.is_none())?;
    let since = having(conditions, condition::WORKLOADS_HEALTHY, false)?.last_transition_time;
    let has_lasted = has_passed(since, START, snapshot.now);
    let worst = objects
        .first()
        .filter(|it| it.health.is_fault() || it.health == LiveHealth::NotReady && has_lasted)?;
    let object = Id::parse(&worst.id)?.key();
    let cluster = instance.cluster;
    let cause = excerpt(&worst.message);
    let has_pods = worst.ready.is_some_and(|it| it > 0);
    let is_error = !has_pods && (worst.health.is_fault() || worst.ready.is_some());
    let finding = Finding::about(key.clone(), format!("On {cluster}, {object}: {cause}"))
        .severity(if is_error { Severity::Error } else { Severity::Warning })
        .advice("Repair the object that the message names, or revert the last change.")
        .show(Command::Line(command!("kogge why {}", object)))
        .fix(Fix::Advice);
    Some(finding.shared_cause(format!("{object} {cause}")))
}

#[cfg(test)]
mod tests {
    use kogge_api::flux::INSTANCE_HOME;
    use kogge_model::well_known::CLUSTER_LABEL;
    use serde_json::json;

    use super::*;
    use crate::health::fixture::*;

    #[track_caller]
    fn check_health(health: &str, want: &str) {
        let web = json!({"id": "shop_web_apps_Deployment", "health": health, "message": "no pod", "ready": 0});
        let fields = json!({"status": {"workloads": [web]},
            "metadata": {"labels": {CLUSTER_LABEL: "eu"}, "annotations": {INSTANCE_HOME: "shop"}}});
        let mut instance = object(KUSTOMIZATION, "apps.eu", fields);
        instance["status"]["conditions"] = json!([{"type": "WorkloadsHealthy", "status": "False"}]);
        check(&UNHEALTHY, &[instance], want);
    }

    #[test]
    fn outage_is_a_finding_at_once_and_a_start_is_none() {
        check_health("Unavailable", "On eu, deployment.apps/web -n shop: no pod.");
        check_health("NotReady", "");
    }
}
