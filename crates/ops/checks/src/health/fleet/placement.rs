//! Clusters that are not ready, and templates that the hub cannot place or apply.

use std::collections::BTreeMap;

use kogge_api::{
    Condition, Kind, condition, find_condition,
    fleet::{self, SyncMode},
    kind::{BINDING, CLUSTER, CLUSTER_BINDING, CLUSTER_POLICY, POLICY},
    reason,
    work::{AggregatedStatusItem, PolicyReference, ResourceBinding, returned_clusters},
};
use kogge_model::{
    ObjectKey, command,
    text::list,
    well_known::{FOR_INSTANCES, HELM_RELEASE_NAME, KUSTOMIZATION_NAME, UNPLACED},
};

use super::{excerpt, explanation, has_passed, having};
use crate::{
    Cluster, Command, Finding, Fix, Rule, Severity, Snapshot, Target,
    health::status::{BASE, SETTLE, condition_is, is_settled},
    kinds::{DAEMON_SET, DEPLOYMENT, JOB, NAMESPACE, STATEFUL_SET},
};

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
    uses: &[
        CLUSTER_BINDING,
        POLICY,
        CLUSTER_POLICY,
        NAMESPACE,
        DEPLOYMENT,
        STATEFUL_SET,
        DAEMON_SET,
        JOB,
    ],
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

pub const PARTED: Rule = Rule {
    id: "application-parted",
    title: "An object is not on the clusters of its workloads",
    targets: &[Target::Hub],
    needs: &[BINDING],
    check: |_, hub| bindings(hub).filter_map(|(binding, key)| parted(binding, key)).collect(),
    ..BASE
};

pub const CROWDED: Rule = Rule {
    id: "crowded-after-failover",
    title: "A workload does not use a cluster that is back",
    targets: &[Target::Hub],
    needs: &[BINDING, CLUSTER],
    check: |_, hub| bindings(hub).filter_map(|(binding, key)| crowded(hub, binding, key)).collect(),
    ..BASE
};

const MOST_NAMED: usize = 5;

fn parted(binding: &ResourceBinding, key: ObjectKey) -> Option<Finding> {
    let others = Some(&binding.status.parted_from).filter(|names| !names.is_empty())?;
    let others = list(others, MOST_NAMED);
    let own = list(binding.spec.clusters.iter().map(|it| &it.name), MOST_NAMED);
    let message = format!("It is on {own}, and the workloads of its policy run on {others}.");
    let join = Command::Line(command!("kogge rebalance {}", key));
    let advice = "Join them. From then on it follows them in each move.";
    Some(explained(key, message).severity(Severity::Warning).advice(advice).fix(Fix::Run(join)))
}

fn crowded(hub: &Cluster, binding: &ResourceBinding, key: ObjectKey) -> Option<Finding> {
    let back = returned_clusters(binding, hub.typed().clusters.values());
    let own = list(binding.spec.clusters.iter().map(|it| &it.name), MOST_NAMED);
    let message = format!("Since a failover it runs on {own}, and {} is back.", back.first()?);
    let spread = Command::line(["kogge", "rebalance", "--crowded"]);
    let advice = "Spread the workloads again. Old replicas stop when the new ones are ready.";
    Some(explained(key, message).severity(Severity::Warning).advice(advice).fix(Fix::Run(spread)))
}

/// Returns a finding that `kogge why` explains.
fn explained(key: ObjectKey, message: String) -> Finding {
    let why = Command::Line(command!("kogge why {}", key));
    Finding::about(key, message).show(why)
}

/// A cluster that is joining has no failure yet.
fn failure(cluster: &fleet::Cluster, snapshot: &Snapshot) -> Option<String> {
    let ready = find_condition(&cluster.status.conditions, condition::READY);
    let has_failed = !ready.is_some_and(Condition::is_true)
        && cluster.metadata.deletion_timestamp.is_none()
        && has_passed(cluster.metadata.creation_timestamp, SETTLE, snapshot.now);
    has_failed.then(|| ready.map_or_else(|| "it has never reported.".to_owned(), explanation))
}

fn failed_clusters(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let finding = |(key, cluster): (&ObjectKey, &fleet::Cluster)| {
        let message = format!("The cluster is not ready: {}", failure(cluster, snapshot)?);
        let finding = explained(key.clone(), message);
        let ready = find_condition(&cluster.status.conditions, condition::READY);
        let needs_token = cluster.spec.sync_mode == SyncMode::Push
            && matches!(
                ready.map_or("", |it| &it.reason),
                reason::NO_CREDENTIALS | reason::BAD_CREDENTIALS | reason::CREDENTIALS_REFUSED
            );
        Some(if needs_token {
            let file = format!("{}.yaml", key.name);
            let join = Command::line(["kogge", "join", &key.name, "--cluster-kubeconfig", &file]);
            finding
                .advice("Join it again with its kubeconfig, which creates a new token.")
                .fix(Fix::Run(join))
        } else {
            let advice = "Check its API server and its agent. `kogge doctor` tests the connection.";
            finding.advice(advice).fix(Fix::Advice)
        })
    };
    hub.typed().clusters.iter().filter_map(finding).collect()
}

/// Returns each binding with the key of its template.
fn bindings(hub: &Cluster) -> impl Iterator<Item = (&ResourceBinding, ObjectKey)> {
    let all = hub.typed().bindings.values().chain(hub.typed().cluster_bindings.values());
    all.filter(|it| it.metadata.deletion_timestamp.is_none()).map(|it| (it, it.spec.resource.key()))
}

fn unplaced(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let unfit = bindings(hub).filter_map(|(binding, key)| {
        let scheduled = having(&binding.status.conditions, condition::SCHEDULED, false)?;
        let namespace = hub.find(&key).filter(|_| key.is_namespace());
        if namespace.is_some_and(|found| found.annotation(UNPLACED) == Some(FOR_INSTANCES)) {
            return None;
        }
        let reasons = scheduled.message.replace('\n', "; ");
        let runs = !binding.spec.clusters.is_empty();
        let finding = explained(key, format!("The hub cannot place it: {}", excerpt(&reasons)))
            .severity(if runs { Severity::Warning } else { Severity::Error })
            .advice("Change its policy, or add a cluster that fits.");
        Some(finding.fix(edit_policy(hub, binding).map_or(Fix::Advice, Fix::Run)))
    });
    let workloads = WORKLOADS.into_iter().flat_map(|it| hub.all(it));
    let unselected = workloads.filter(|workload| {
        workload.may_mention(reason::NO_POLICY)
            && condition_is(workload, condition::SCHEDULED, "False")
                .is_some_and(|it| it["reason"] == reason::NO_POLICY)
            && is_settled(workload, SETTLE, snapshot.now)
    });
    let unselected = unselected.map(|workload| {
        explained(workload.key(), "No policy selects it, so it runs nowhere.".to_owned())
            .severity(Severity::Warning)
            .advice("Select it with a PropagationPolicy.")
            .fix(Fix::Advice)
    });
    unfit.chain(unselected).collect()
}

fn kept(binding: &ResourceBinding, key: ObjectKey) -> Option<Finding> {
    let PolicyReference { namespace, name } = binding.status.kept_from.as_ref()?;
    let (policy, named) = match namespace {
        Some(namespace) => (
            format!("PropagationPolicy {namespace}/{name}"),
            command!("propagationpolicy {} -n {}", name, namespace),
        ),
        None => (
            format!("ClusterPropagationPolicy {name}"),
            command!("clusterpropagationpolicy {}", name),
        ),
    };
    let command = command!("kubectl annotate {} kogge.dev/take-over=true", named);
    let message = format!(
        "An earlier release of kogge left it with a policy for *, although {policy} names its kind."
    );
    let advice = "Let that policy take over its objects. They then leave the clusters that it does not allow.";
    let finding =
        explained(key, message).severity(Severity::Warning).shared_cause(&policy).advice(advice);
    Some(finding.fix(Fix::Run(Command::Line(command))))
}

/// Returns no command for a policy from Git or a chart, since the hub would revert the change.
fn edit_policy(hub: &Cluster, binding: &ResourceBinding) -> Option<Command> {
    let (namespace, name) = kogge_api::work::policy_name(&binding.metadata)?;
    let kind = if namespace.is_some() { POLICY } else { CLUSTER_POLICY };
    let policy = hub.get(kind, namespace.unwrap_or_default(), name)?;
    (policy.label(KUSTOMIZATION_NAME).is_none() && policy.label(HELM_RELEASE_NAME).is_none())
        .then(|| Command::on("edit", &policy.key(), &[]))
}

fn unapplied(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let clusters = hub.typed().clusters.iter();
    let failed = clusters.filter(|(_, cluster)| failure(cluster, snapshot).is_some());
    let failed: BTreeMap<_, _> = failed.map(|(key, _)| (&key.name, key)).collect();
    let finding = |key: &ObjectKey, report: &AggregatedStatusItem| {
        let name = &report.cluster_name;
        if let Some(&cluster) = failed.get(name) {
            let finding = explained(key.clone(), format!("Changes do not reach cluster {name}."));
            return Some(
                finding.caused_by(cluster.clone()).advice("Repair the cluster.").fix(Fix::Advice),
            );
        }
        // An applied object that fails has a finding on its cluster.
        (!report.applied && report.state == "Failed").then(|| {
            let reason = excerpt(&report.applied_message);
            let finding = explained(key.clone(), format!("It is not applied on {name}: {reason}"))
                .cause(&reason);
            if report.conflict {
                let overwrite = ["work.karmada.io/conflict-resolution=overwrite", "--overwrite"];
                return finding
                    .advice(
                        "Rename one of the two objects, or overwrite the cluster's. For that, \
                        its Namespace needs the annotation kogge.dev/allow-overwrite=true.",
                    )
                    .fix(Fix::Run(Command::on("annotate", key, &overwrite)));
            }
            finding.advice("Correct the object or its overrides. The hub retries by itself.")
        })
    };
    let mut findings = Vec::new();
    for (binding, key) in bindings(hub) {
        findings.extend(binding.status.aggregated_status.iter().filter_map(|it| finding(&key, it)));
    }
    findings
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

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
        check(&CLUSTER_NOT_READY, &[cluster("Ready=True")], "");
        check(&CLUSTER_NOT_READY, &[young(cluster("Ready=False"))], "");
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
        for (applied, state) in [(false, "InProgress"), (false, "Pending"), (true, "Failed")] {
            check(&NOT_APPLIED, &[binding(applied, state)], "");
        }
    }

    #[test]
    fn policy_is_edited_unless_it_is_from_git() {
        let named =
            json!({"metadata": {"annotations": {"propagationpolicy.karmada.io/name": "eu"}}});
        let unfit = conditioned(with(binding(true, ""), named), "Scheduled=False NoClusterFit", 0);
        let with_labels = |labels: Value| {
            let policy = object(POLICY, "eu", json!({"metadata": {"labels": labels}}));
            fix(&NOT_PLACED, &[unfit.clone(), policy])
        };
        assert_eq!(with_labels(json!({})), "edit propagationpolicy.policy.karmada.io/eu -n shop");
        assert_eq!(with_labels(json!({"kustomize.toolkit.fluxcd.io/name": "app"})), "Advice");
    }
}
