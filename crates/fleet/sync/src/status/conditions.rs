//! The conditions of a template, aggregated from its clusters. The messages list the counts of each
//! cluster.

use std::fmt::Display;

use jiff::Timestamp;
use kogge_api::condition;
use kogge_model::{
    object::{condition_in, text},
    text::list,
};
use serde_json::{Map, Value, json};

use super::{Report, Template};
use crate::fault::Fault;

/// The number of different faults that a condition names.
const MAX_FAULTS: usize = 3;

/// The number of clusters that a condition names.
const MAX_CLUSTERS: usize = 100;

/// Adds a condition. [`keep_times`] sets its time.
pub(super) fn push(
    status: &mut Map<String, Value>,
    kind: &str,
    holds: bool,
    reason: &str,
    message: &str,
) {
    let it = json!({"type": kind, "status": if holds { "True" } else { "False" },
        "reason": reason, "message": message});
    if let Value::Array(all) = status.entry("conditions").or_insert_with(|| json!([])) {
        all.push(it);
    }
}

/// Sets the time of each condition's last transition. A condition with an unchanged status keeps
/// its old time. `updated` also sets the time of the last change, which only Deployments have.
pub(super) fn keep_times(
    old: &Value,
    status: &mut Map<String, Value>,
    updated: bool,
    now: Timestamp,
) {
    let Some(Value::Array(all)) = status.get_mut("conditions") else { return };
    for it in all {
        let before = condition_in(old, text(it, "/type"));
        let unchanged = before.filter(|before| before["status"] == it["status"]);
        let at = unchanged.and_then(|before| before.get("lastTransitionTime").cloned());
        it["lastTransitionTime"] = at.unwrap_or_else(|| json!(format!("{now:.0}")));
        if !updated {
            continue;
        }
        let same = before.filter(|before| {
            ["status", "reason", "message"].iter().all(|field| before[*field] == it[*field])
        });
        let updated = same.and_then(|before| before.get("lastUpdateTime").cloned());
        it["lastUpdateTime"] = updated.unwrap_or_else(|| json!(format!("{now:.0}")));
    }
}

/// Adds the condition [`POD_FAILURE`] to a new status, if any cluster has a fault.
pub fn add_pod_failure(
    template: &Template<'_>,
    faults: &[(&str, &Fault)],
    status: &mut Value,
    now: Timestamp,
) {
    let (Some((_, first)), Some(status)) = (faults.first(), status.as_object_mut()) else { return };
    let mut groups: Vec<(&str, Vec<&str>)> = Vec::new();
    for &(cluster, fault) in faults {
        match groups.iter_mut().find(|(message, _)| *message == fault.message) {
            Some((_, clusters)) => clusters.push(cluster),
            None => groups.push((&fault.message, vec![cluster])),
        }
    }
    let named = groups.iter().take(MAX_FAULTS);
    let mut parts: Vec<_> =
        named.map(|(message, clusters)| format!("on {}: {message}", listed(clusters))).collect();
    let others: Vec<&str> =
        groups.iter().skip(MAX_FAULTS).flat_map(|(_, clusters)| clusters.clone()).collect();
    if !others.is_empty() {
        parts.push(format!("other faults on {}", listed(&others)));
    }
    push(status, condition::POD_FAILURE, true, &first.reason, &parts.join("; "));
    keep_times(template.status, status, template.kind == "Deployment", now);
}

/// Joins the first names of a list. A fleet may have thousands of clusters.
pub fn listed(names: &[impl Display]) -> String {
    list(names, MAX_CLUSTERS)
}

/// Lists a count for each cluster, such as `member1 2/2, member2 0/2`. A list that is cut starts
/// with the clusters that lack pods.
fn by_cluster(template: &Template<'_>, reports: &[Report<'_>], field: &str) -> String {
    let texts = reports.iter().map(|report| {
        let have = report.status.and_then(|status| status[field].as_u64()).unwrap_or(0);
        let want = desired_replicas(template, report);
        (reports.len() > MAX_CLUSTERS && want <= have, format!("{} {have}/{want}", report.cluster))
    });
    let mut texts: Vec<_> = texts.collect();
    texts.sort_by_key(|(goes_last, _)| *goes_last);
    listed(&texts.into_iter().map(|(_, text)| text).collect::<Vec<_>>())
}

fn desired_replicas(template: &Template<'_>, report: &Report<'_>) -> u64 {
    report.actual_replicas.or(report.replicas).or(template.replicas).map_or(1, u64::from)
}

/// Adds the conditions `Available` and `Progressing` of a Deployment.
pub(super) fn of_deployment(
    template: &Template<'_>,
    reports: &[Report<'_>],
    status: &mut Map<String, Value>,
) {
    if reports.is_empty() {
        let message = "runs on no cluster";
        return push(status, "Available", false, "MinimumReplicasUnavailable", message);
    }
    let has = |report: &&Report<'_>, kind: &str| {
        report
            .status
            .and_then(|status| condition_in(status, kind))
            .is_some_and(|found| found["status"] == "True")
    };
    let there = reports.iter().filter(|it| has(it, "Available")).count();
    let counts = by_cluster(template, reports, "availableReplicas");
    let message = format!("available on {there} of {} clusters: {counts}", reports.len());
    let (holds, reason) = if there == reports.len() {
        (true, "MinimumReplicasAvailable")
    } else {
        (false, "MinimumReplicasUnavailable")
    };
    push(status, "Available", holds, reason, &message);
    if holds
        && reports.iter().any(|it| it.is_silent)
        && let Some(available) = status.get_mut("conditions").and_then(|it| it.get_mut(0))
    {
        available["status"] = json!("Unknown");
        available["reason"] = json!("ClusterSilent");
    }

    let late = |report: &&Report<'_>| {
        let found = report.status.and_then(|status| condition_in(status, condition::PROGRESSING));
        found.is_some_and(|condition| condition["reason"] == "ProgressDeadlineExceeded")
    };
    let stuck: Vec<&str> = reports.iter().filter(late).map(|it| it.cluster).collect();
    let done = reports.iter().filter(|it| is_rolled_out(template, it)).count();
    let counts = by_cluster(template, reports, "updatedReplicas");
    let message = format!("rolled out on {done} of {} clusters: {counts}", reports.len());
    if !stuck.is_empty() {
        let message = format!("no progress on {}; {message}", listed(&stuck));
        push(status, condition::PROGRESSING, false, "ProgressDeadlineExceeded", &message);
    } else if done == reports.len() {
        push(status, condition::PROGRESSING, true, "NewReplicaSetAvailable", &message);
    } else {
        push(status, condition::PROGRESSING, true, "ReplicaSetUpdated", &message);
    }
}

fn is_rolled_out(template: &Template<'_>, report: &Report<'_>) -> bool {
    let Some(status) = report.status.filter(|_| report.observed) else { return false };
    let count = |field: &str| status[field].as_u64().unwrap_or(0);
    let want = desired_replicas(template, report);
    want <= count("updatedReplicas")
        && want <= count("availableReplicas")
        && count("replicas") <= count("updatedReplicas")
}
