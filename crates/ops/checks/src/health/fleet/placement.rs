//! Clusters that are not ready, and templates that the hub cannot place or apply.

use kogge_api::{
    Kind, condition,
    kind::{
        BINDING, CLUSTER, CLUSTER_BINDING, CLUSTER_POLICY, HELM_RELEASE, KUSTOMIZATION, POLICY,
    },
    reason,
};
use kogge_model::{
    ObjectKey, command,
    json::{items, text},
    object::{condition, group_of},
    well_known::{CLUSTER_POLICY_NAME, POLICY_NAME},
};
use serde_json::Value;

use crate::health::status::{
    BASE, SETTLE, condition_is, excerpt, explanation, is_deleted, is_settled,
};
use crate::kinds::{DAEMON_SET, DEPLOYMENT, JOB, STATEFUL_SET};
use crate::{Cluster, Command, Finding, Mend, Object, Rule, Severity, Snapshot, Target};

/// The kinds whose status on the hub shows that no policy selects them.
const WORKLOADS: [Kind; 4] = [DEPLOYMENT, STATEFUL_SET, DAEMON_SET, JOB];

pub const CLUSTER_NOT_READY: Rule = Rule {
    id: "cluster-not-ready",
    title: "A cluster is not ready",
    targets: &[Target::Hub],
    needs: &[CLUSTER],
    check: failed_clusters,
    ..BASE
};

pub const NOT_PLACED: Rule = Rule {
    id: "template-not-placed",
    title: "The hub cannot place an object",
    targets: &[Target::Hub],
    needs: &[BINDING],
    uses: &[CLUSTER_BINDING, POLICY, CLUSTER_POLICY, DEPLOYMENT, STATEFUL_SET, DAEMON_SET, JOB],
    check: unplaced,
    ..BASE
};

pub const NOT_APPLIED: Rule = Rule {
    id: "template-not-applied",
    title: "An object is not applied on a cluster",
    targets: &[Target::Hub],
    needs: &[BINDING],
    uses: &[CLUSTER_BINDING, CLUSTER],
    check: unapplied,
    ..BASE
};

pub const KEPT_BY_WILDCARD: Rule = Rule {
    id: "kept-by-wildcard",
    title: "A policy for * keeps an object from its own policy",
    targets: &[Target::Hub],
    needs: &[BINDING],
    uses: &[CLUSTER_BINDING],
    check: |_, hub| bindings(hub).filter_map(|(binding, key)| kept(binding, key)).collect(),
    ..BASE
};

/// Returns a finding that `kogge why` explains.
fn explained(key: ObjectKey, message: String) -> Finding {
    let why = Command::Line(command!("kogge why {}", key));
    Finding::about(key, message).show(why)
}

/// A cluster that is joining has no failure yet.
fn failure(cluster: &Object, snapshot: &Snapshot) -> Option<String> {
    let ready = condition(cluster, condition::READY);
    let has_failed =
        ready.is_none_or(|it| it["status"] != "True") && is_settled(cluster, SETTLE, snapshot.now);
    has_failed.then(|| ready.map_or_else(|| "it has never reported.".to_owned(), explanation))
}

fn failed_clusters(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let finding = |cluster: &Object| {
        let message = format!("The cluster is not ready: {}", failure(cluster, snapshot)?);
        let finding = explained(cluster.key(), message);
        let reason = condition(cluster, condition::READY).map_or("", |it| text(&it["reason"]));
        let needs_token = cluster["spec"]["syncMode"] == "Push"
            && matches!(
                reason,
                reason::NO_CREDENTIALS | reason::BAD_CREDENTIALS | reason::CREDENTIALS_REFUSED
            );
        Some(if needs_token {
            let file = format!("{}.yaml", cluster.name());
            let join =
                Command::line(["kogge", "join", cluster.name(), "--cluster-kubeconfig", &file]);
            finding
                .advice("Join it again with its kubeconfig, which creates a new token.")
                .mend(Mend::Run(join))
        } else {
            let advice = "Check its API server and its agent. `kogge doctor` tests the connection.";
            finding.advice(advice).mend(Mend::Advice)
        })
    };
    hub.all(CLUSTER).iter().filter_map(finding).collect()
}

/// Returns each binding with the key of its template.
fn bindings(hub: &Cluster) -> impl Iterator<Item = (&Object, ObjectKey)> {
    let all = hub.all(BINDING).iter().chain(hub.all(CLUSTER_BINDING));
    all.filter(|it| !is_deleted(it)).map(|binding| {
        let field = |name| text(&binding["spec"]["resource"][name]).to_owned();
        let group = group_of(&field("apiVersion")).to_owned();
        (
            binding,
            ObjectKey {
                group,
                kind: field("kind"),
                namespace: field("namespace"),
                name: field("name"),
            },
        )
    })
}

fn unplaced(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let unfit = bindings(hub).filter_map(|(binding, key)| {
        let reasons = text(&condition_is(binding, condition::SCHEDULED, "False")?["message"])
            .replace('\n', "; ");
        let runs = !items(&binding["spec"]["clusters"]).is_empty();
        let finding = explained(key, format!("The hub cannot place it: {}", excerpt(&reasons)))
            .severity(if runs { Severity::Warning } else { Severity::Error })
            .advice("Change its policy, or add a cluster that fits.");
        Some(finding.mend(edit_policy(hub, binding).map_or(Mend::Advice, Mend::Run)))
    });
    let workloads = WORKLOADS.into_iter().flat_map(|it| hub.all(it));
    let unselected = workloads.filter(|it| {
        condition_is(it, condition::SCHEDULED, "False")
            .is_some_and(|it| it["reason"] == reason::NO_POLICY)
            && is_settled(it, SETTLE, snapshot.now)
    });
    let unselected = unselected.map(|it| {
        explained(it.key(), "No policy selects it, so it runs nowhere.".to_owned())
            .severity(Severity::Warning)
            .advice("Select it with a PropagationPolicy.")
            .mend(Mend::Advice)
    });
    unfit.chain(unselected).collect()
}

/// The condition `Scheduled` has a line `POLICY also selects it, ...; to move it, run: COMMAND`.
/// Other lines quote users' text, so the command is built again.
fn kept(binding: &Object, key: ObjectKey) -> Option<Finding> {
    let mut lines = text(&condition(binding, condition::SCHEDULED)?["message"]).lines();
    let policy = lines.find_map(|it| {
        let (policy, rest) = it.split_once(" also selects it")?;
        rest.contains("; to move it, run: ").then_some(policy)
    })?;
    let named = match policy.split_once(' ')? {
        ("PropagationPolicy", it) => {
            let (namespace, name) = it.split_once('/')?;
            command!("propagationpolicy {} -n {}", name, namespace)
        }
        ("ClusterPropagationPolicy", name) => command!("clusterpropagationpolicy {}", name),
        _ => return None,
    };
    let command = command!("kubectl annotate {} kogge.dev/take-over=true", named);
    let message = format!(
        "An earlier release of kogge left it with a policy for *, although {policy} names its kind."
    );
    let advice = "Let that policy take over its objects. They then leave the clusters that it does not allow.";
    let finding =
        explained(key, message).severity(Severity::Warning).shared_cause(policy).advice(advice);
    Some(finding.mend(Mend::Run(Command::Line(command))))
}

/// Returns no command for a policy from Git or a chart, since the hub would revert the change.
fn edit_policy(hub: &Cluster, binding: &Object) -> Option<Command> {
    let policy = match binding.annotation(POLICY_NAME) {
        Some(name) => hub.get(POLICY, binding.namespace(), name)?,
        None => hub.get(CLUSTER_POLICY, "", binding.annotation(CLUSTER_POLICY_NAME)?)?,
    };
    let is_from = |kind: Kind| policy.label(&format!("{}/name", kind.group)).is_some();
    (!is_from(KUSTOMIZATION) && !is_from(HELM_RELEASE))
        .then(|| Command::on("edit", &policy.key(), &[]))
}

fn unapplied(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let finding = |key: &ObjectKey, report: &Value| {
        let name = text(&report["clusterName"]);
        if let Some(cluster) =
            hub.get(CLUSTER, "", name).filter(|it| failure(it, snapshot).is_some())
        {
            let finding = explained(key.clone(), format!("Changes do not reach cluster {name}."));
            return Some(
                finding.caused_by(cluster.key()).advice("Repair the cluster.").mend(Mend::Advice),
            );
        }
        // An applied object that fails has a finding on its cluster.
        (report["applied"] != true && report["state"] == "Failed").then(|| {
            let reason = excerpt(text(&report["appliedMessage"]));
            let finding = explained(key.clone(), format!("It is not applied on {name}: {reason}"))
                .cause(&reason);
            if reason.contains("exists already") {
                let overwrite = ["work.karmada.io/conflict-resolution=overwrite", "--overwrite"];
                return finding
                    .advice(
                        "Rename one of the two objects, or overwrite the cluster's. For that, \
                        its Namespace needs the annotation kogge.dev/allow-overwrite=true.",
                    )
                    .mend(Mend::Run(Command::on("annotate", key, &overwrite)));
            }
            finding.advice("Correct the object or its overrides. The hub retries by itself.")
        })
    };
    let mut findings = Vec::new();
    for (binding, key) in bindings(hub) {
        findings.extend(
            items(&binding["status"]["aggregatedStatus"]).iter().filter_map(|it| finding(&key, it)),
        );
    }
    findings
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::health::fixture::*;

    fn cluster(condition: &str) -> Value {
        conditioned(object(CLUSTER, "eu-1", json!({})), condition, 0)
    }

    fn binding(applied: bool, state: &str) -> Value {
        let resource = json!({"apiVersion": "apps/v1", "kind": "Deployment", "namespace": "shop",
            "name": "web"});
        let report = json!({"clusterName": "eu-1", "applied": applied, "state": state,
            "appliedMessage": "denied"});
        object(
            BINDING,
            "web-deployment",
            json!({"spec": {"resource": resource}, "status": {"aggregatedStatus": [report]}}),
        )
    }

    #[test]
    fn cluster_has_two_minutes_to_join() {
        check(
            &CLUSTER_NOT_READY,
            &[cluster("Ready=Unknown X: no answer")],
            "The cluster is not ready: no answer.",
        );
        check(&CLUSTER_NOT_READY, &[cluster("Ready=True"), young(cluster("Ready=False"))], "");
    }

    #[test]
    fn template_needs_a_policy_and_a_cluster() {
        let unfit = conditioned(
            binding(true, ""),
            "Scheduled=False NoClusterFit: none fits\nnot on eu-1",
            0,
        );
        check(&NOT_PLACED, &[unfit], "The hub cannot place it: none fits; not on eu-1.");
        let unselected = conditioned(deployment(0), "Scheduled=False NoPolicy", 9);
        check(
            &NOT_PLACED,
            &[young(unselected.clone()), conditioned(binding(true, ""), "Scheduled=True", 9)],
            "",
        );
        check(&NOT_PLACED, &[unselected], "No policy selects it, so it runs nowhere.");
    }

    #[test]
    fn only_a_refusal_or_a_failed_cluster_stops_a_template() {
        check(&NOT_APPLIED, &[binding(false, "Failed")], "It is not applied on eu-1: denied.");
        let want = "Changes do not reach cluster eu-1. <- Cluster eu-1";
        check(&NOT_APPLIED, &[binding(true, "Unknown"), cluster("Ready=Unknown")], want);
        check(
            &NOT_APPLIED,
            &[binding(false, "InProgress"), binding(false, "Pending"), binding(true, "Failed")],
            "",
        );
    }

    #[test]
    fn policy_is_edited_unless_it_is_from_git() {
        let named =
            json!({"metadata": {"annotations": {"propagationpolicy.karmada.io/name": "eu"}}});
        let unfit = conditioned(with(binding(true, ""), named), "Scheduled=False NoClusterFit", 0);
        let with_labels = |labels: Value| {
            let policy = object(POLICY, "eu", json!({"metadata": {"labels": labels}}));
            mend(&NOT_PLACED, &[unfit.clone(), policy])
        };
        assert_eq!(with_labels(json!({})), "edit propagationpolicy.policy.karmada.io/eu -n shop");
        assert_eq!(with_labels(json!({"kustomize.toolkit.fluxcd.io/name": "app"})), "Advice");
    }
}
