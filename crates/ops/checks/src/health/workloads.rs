//! Workloads that lack ready pods. A rollout in progress has no finding.

use std::{cell::LazyCell, collections::BTreeMap};

use jiff::Timestamp;
use kogge_model::{
    ObjectKey,
    json::{count, items, text},
};
use kogge_sync::fault::Container;

use super::events::Warnings;
use super::pods::fault;
use super::status::{
    BASE, SETTLE, START, between, condition_is, described, excerpt, has_lasted, is_deleted,
    is_settled, is_within,
};
use crate::kinds::{
    DAEMON_SET, DEPLOYMENT, EVENT, JOB, MUTATING_WEBHOOKS, NODE, POD, RESOURCE_QUOTA, STATEFUL_SET,
    VALIDATING_WEBHOOKS,
};
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Severity, Snapshot};

pub const UNAVAILABLE: Rule = Rule {
    id: "workload-unavailable",
    title: "A workload lacks ready pods",
    needs: &[POD, DEPLOYMENT, STATEFUL_SET, DAEMON_SET],
    uses: &[NODE, EVENT],
    check: unavailable,
    ..BASE
};

pub const NO_PODS: Rule = Rule {
    id: "workload-without-pods",
    title: "A controller creates no pods for a workload",
    needs: &[STATEFUL_SET, DAEMON_SET, EVENT],
    check: without_pods,
    ..BASE
};

pub const ROLLOUT_STALLED: Rule = Rule {
    id: "rollout-stalled",
    title: "A rollout has passed its deadline",
    needs: &[DEPLOYMENT],
    uses: &[POD, NODE],
    check: stalled_rollouts,
    ..BASE
};

pub const PODS_REFUSED: Rule = Rule {
    id: "pods-refused",
    title: "The API server refuses a workload's pods",
    needs: &[DEPLOYMENT, STATEFUL_SET, DAEMON_SET, JOB, EVENT],
    uses: &[MUTATING_WEBHOOKS, VALIDATING_WEBHOOKS],
    check: refused_pods,
    ..BASE
};

pub const QUOTA_EXCEEDED: Rule = Rule {
    id: "quota-exceeded",
    title: "A quota blocks new pods",
    needs: PODS_REFUSED.needs,
    check: exceeded_quotas,
    ..BASE
};

struct Replicas {
    desired: i64,
    created: i64,
    ready: i64,
}

impl Replicas {
    fn of(workload: &Object) -> Self {
        let status = |field| count(&workload["status"][field]);
        let desired = workload["spec"]["replicas"].as_i64().unwrap_or(1);
        let (desired, created, ready) = match workload.kind() {
            "DaemonSet" => {
                (status("desiredNumberScheduled"), "currentNumberScheduled", "numberReady")
            }
            "Job" => {
                let has_stopped = ["Complete", "Failed", "Suspended"]
                    .map(|it| condition_is(workload, it, "True"));
                (has_stopped.iter().all(Option::is_none).into(), "active", "ready")
            }
            _ => (desired, "replicas", "readyReplicas"),
        };
        Self { desired, created: status(created), ready: status(ready) }
    }
}

fn long_running(cluster: &Cluster) -> impl Iterator<Item = &Object> {
    let all = [DEPLOYMENT, STATEFUL_SET, DAEMON_SET].into_iter().flat_map(|it| cluster.all(it));
    all.filter(|it| !is_deleted(it))
}

/// Returns a faulty pod for each workload that has one.
fn faulty_pods(cluster: &Cluster, now: Timestamp) -> BTreeMap<ObjectKey, ObjectKey> {
    fault::all(cluster, now)
        .filter_map(|(pod, _)| Some((fault::workload(pod)?, pod.key())))
        .collect()
}

/// Returns a container for each workload that has one which was ready, and is no longer.
fn failed_probes(cluster: &Cluster) -> BTreeMap<ObjectKey, String> {
    let of_pod = |pod: &Object| {
        let container = Container::all(pod).find(|it| it.has_lost_readiness(pod))?;
        Some((fault::workload(pod)?, container.name().to_owned()))
    };
    cluster.troubled_pods().filter(|it| !is_deleted(it)).filter_map(of_pod).collect()
}

fn unavailable(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let now = snapshot.now;
    let faulty = faulty_pods(cluster, now);
    let warnings = Warnings::of(cluster, now);
    let failed_probes = LazyCell::new(|| failed_probes(cluster));
    let finding = |workload| {
        let Replicas { desired, created, ready } = Replicas::of(workload);
        if desired <= ready || is_stalled(workload) || refusal(workload, &warnings, now).is_some() {
            return None;
        }
        let caused_by = faulty.get(&workload.key()).cloned();
        // If no pod is faulty, the unready pods are still starting, unless there are no pods.
        let is_down = condition_is(workload, "Available", "False")
            .is_some_and(|it| has_lasted(it, START, now));
        let probe = (ready == 0 && caused_by.is_none())
            .then(|| failed_probes.get(&workload.key()))
            .flatten();
        if caused_by.is_none() && probe.is_none() && !(is_down && created == 0) {
            return None;
        }
        let probe = probe
            .map(|it| format!(" Container {it} was ready, and now fails its readiness probe."));
        let message = format!("Ready pods: {ready} of {desired}.{}", probe.unwrap_or_default());
        let finding = described(workload, message)
            .severity(if ready == 0 { Severity::Error } else { Severity::Warning })
            .advice("Read the Events of the workload and its pods.");
        Some(Finding { caused_by, ..finding.cause("").fix(Fix::Advice) })
    };
    long_running(cluster).filter_map(finding).collect()
}

/// These kinds report missing pods in no condition. A controller that gives up writes no status.
fn without_pods(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let now = snapshot.now;
    let warnings = Warnings::of(cluster, snapshot.now);
    let finding = |workload: &Object| {
        let Replicas { desired, created, .. } = Replicas::of(workload);
        let is_new = |it: &serde_json::Value| is_within(&it["time"], SETTLE, now);
        let has_changed = items(&workload["metadata"]["managedFields"]).iter().any(is_new);
        if created > 0 || !is_settled(workload, SETTLE, now) || has_changed {
            return None;
        }
        let is_observed = count(&workload["status"]["observedGeneration"]) > 0;
        let message = match desired {
            _ if !is_observed => "Its controller has never handled it, so it has no pods.",
            0 => return None,
            _ => "Its controller has created no pods.",
        };
        let finding = described(workload, message).fix(Fix::Advice).advice(
            "Read the log of kube-controller-manager. If it cannot adopt a ControllerRevision, \
             delete that revision.",
        );
        Some(finding)
    };
    let sets = cluster.all(STATEFUL_SET).iter().chain(cluster.all(DAEMON_SET));
    let sets = sets.filter(|it| it["spec"].is_object());
    sets.filter(|it| refusal(it, &warnings, now).is_none()).filter_map(finding).collect()
}

fn is_stalled(workload: &Object) -> bool {
    let is_current = workload["status"]["observedGeneration"] == workload["metadata"]["generation"];
    let progress = condition_is(workload, kogge_api::condition::PROGRESSING, "False");
    is_current && progress.is_some_and(|it| it["reason"] == "ProgressDeadlineExceeded")
}

fn stalled_rollouts(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let faulty = faulty_pods(cluster, snapshot.now);
    let finding = |deployment: &Object| {
        let finding =
            Finding::new(deployment, "The rollout has made no progress within its deadline.")
                .advice("Correct the last change of the pod template, or revert it.")
                .show(Command::on("rollout status", &deployment.key(), &[]));
        Finding { caused_by: faulty.get(&deployment.key()).cloned(), ..finding }
    };
    let is_refused = |it: &Object| condition_is(it, "ReplicaFailure", "True").is_some();
    long_running(cluster).filter(|it| is_stalled(it) && !is_refused(it)).map(finding).collect()
}

/// Returns the API server's reason for refusing a pod that the workload still lacks.
fn refusal<'a>(workload: &'a Object, warnings: &Warnings<'a>, now: Timestamp) -> Option<&'a str> {
    let message = if workload.is(DEPLOYMENT) {
        let failure = condition_is(workload, "ReplicaFailure", "True")?;
        (failure["reason"] == "FailedCreate" && has_lasted(failure, SETTLE, now))
            .then(|| &failure["message"])?
    } else {
        let Replicas { desired, created, .. } = Replicas::of(workload);
        let event = warnings.newest(workload, |it| it["reason"] == "FailedCreate")?;
        (created < desired && is_settled(workload, SETTLE, now)).then(|| &event["message"])?
    };
    Some(kogge_sync::fault::refusal(text(message)))
}

fn refusals(cluster: &Cluster, now: Timestamp) -> impl Iterator<Item = (&Object, &str)> {
    let warnings = Warnings::of(cluster, now);
    let workloads = long_running(cluster).chain(cluster.all(JOB));
    workloads.filter_map(move |it| Some((it, refusal(it, &warnings, now)?)))
}

fn quota(workload: &Object, refusal: &str) -> Option<ObjectKey> {
    Some(RESOURCE_QUOTA.key(workload.namespace(), between(refusal, "exceeded quota: ", ',')?))
}

fn webhook(cluster: &Cluster, refusal: &str) -> Option<ObjectKey> {
    let name = between(refusal, "failed calling webhook \"", '"')?;
    let mut all = cluster.all(MUTATING_WEBHOOKS).iter().chain(cluster.all(VALIDATING_WEBHOOKS));
    all.find(|configuration| items(&configuration["webhooks"]).iter().any(|it| it["name"] == name))
        .map(Object::key)
}

fn refused_pods(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |(workload, refusal)| {
        let finding =
            described(workload, format!("The API server refuses its pods: {}", excerpt(refusal)))
                .advice("Change the pod template, or the policy that the message names.");
        let caused_by = quota(workload, refusal).or_else(|| webhook(cluster, refusal));
        Finding { caused_by, ..finding.cause("") }
    };
    refusals(cluster, snapshot.now).map(finding).collect()
}

/// A full quota is no fault until it refuses a pod.
fn exceeded_quotas(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let refusals = refusals(cluster, snapshot.now);
    let quotas: BTreeMap<_, _> =
        refusals.filter_map(|(it, refusal)| Some((quota(it, refusal)?, refusal))).collect();
    let finding = |(quota, refusal): (ObjectKey, &str)| {
        let amounts = excerpt(refusal.split_once(", ").map_or("", |(_, amounts)| amounts));
        let show = Command::on("describe", &quota, &[]);
        Finding::about(
            quota,
            format!("The quota has no capacity for a pod ({}).", amounts.trim_end_matches('.')),
        )
        .cause("")
        .advice("Raise the quota, or lower the requests or replicas in the namespace.")
        .show(show)
    };
    quotas.into_iter().map(finding).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::health::fixture::*;

    const FULL: &str = "ReplicaFailure=True FailedCreate: pods \"web-7d4-x\" is forbidden: \
        exceeded quota: team, used: pods=3";

    #[test]
    fn missing_replica_needs_a_faulty_pod_or_a_long_wait() {
        let want = "Ready pods: 0 of 1.";
        check(
            &UNAVAILABLE,
            &[deployment(0), crashing("Error", 1)],
            &format!("{want} <- Pod shop/web-7d4-a"),
        );
        check(&UNAVAILABLE, &[conditioned(deployment(0), "Available=False", 10)], want);
        check(&UNAVAILABLE, &[conditioned(deployment(0), "Available=False", 9)], "");
        check(&UNAVAILABLE, &[deployment(0), young(waiting("ContainerCreating", ""))], "");
        check(&UNAVAILABLE, &[deployment(1), crashing("Error", 1)], "");
        check(&UNAVAILABLE, &[conditioned(deployment(0), FULL, 9), crashing("Error", 1)], "");
    }

    #[test]
    fn new_generation_gets_a_new_deadline() {
        let stalled = conditioned(deployment(1), "Progressing=False ProgressDeadlineExceeded", 1);
        check(
            &ROLLOUT_STALLED,
            &[with(stalled.clone(), json!({"metadata": {"generation": 2}}))],
            "",
        );
        let want = "The rollout has made no progress within its deadline. <- Pod shop/web-7d4-a";
        check(&ROLLOUT_STALLED, &[stalled, crashing("Error", 1)], want);
    }

    #[test]
    fn quota_is_the_cause_of_its_refusals() {
        let refused = [conditioned(deployment(0), FULL, 2)];
        let want = "The API server refuses its pods: exceeded quota: team, used: pods=3. <- \
            ResourceQuota shop/team";
        check(&PODS_REFUSED, &refused, want);
        check(&QUOTA_EXCEEDED, &refused, "The quota has no capacity for a pod (used: pods=3).");
        check(&QUOTA_EXCEEDED, &[conditioned(deployment(0), FULL, 1)], "");
    }

    #[test]
    fn event_counts_only_while_a_pod_is_missing() {
        let set = object(STATEFUL_SET, "db", json!({}));
        let event = warning(&set, "FailedCreate", "failed calling webhook \"a.b\"");
        let hooks = object(MUTATING_WEBHOOKS, "policy", json!({"webhooks": [{"name": "a.b"}]}));
        check(
            &PODS_REFUSED,
            &[with(set.clone(), json!({"status": {"replicas": 1}})), event.clone()],
            "",
        );
        let want = "The API server refuses its pods: failed calling webhook \"a.b\". <- \
            MutatingWebhookConfiguration policy";
        check(&PODS_REFUSED, &[set, event, hooks], want);
    }

    #[test]
    fn set_without_pods_is_reported_unless_it_needs_none() {
        let set =
            |kind, status| object(kind, "db", json!({"spec": {"replicas": 1}, "status": status}));
        let never = "Its controller has never handled it, so it has no pods.";
        for kind in [STATEFUL_SET, DAEMON_SET] {
            check(&NO_PODS, &[set(kind, json!({}))], never);
            check(&NO_PODS, &[young(set(kind, json!({})))], "");
        }
        let observed = json!({"observedGeneration": 1});
        let empty = set(STATEFUL_SET, observed.clone());
        check(&NO_PODS, std::slice::from_ref(&empty), "Its controller has created no pods.");
        check(&NO_PODS, &[empty.clone(), warning(&empty, "FailedCreate", "forbidden")], "");
        check(&NO_PODS, &[with(empty.clone(), json!({"spec": {"replicas": 0}}))], "");
        check(&NO_PODS, &[with(empty, json!({"status": {"replicas": 1}}))], "");
        check(&NO_PODS, &[set(DAEMON_SET, observed)], "");
    }
}
