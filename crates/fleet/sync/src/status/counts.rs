//! The status of workloads: counts of pods.

use serde_json::{Map, Value, json};

use super::{Report, Template, conditions};

/// Returns a count of one cluster. Clients compare counts with the template's replicas, so the
/// counts of a cluster with other replicas are scaled to the assigned ones. Rounding never hides a
/// missing or a surplus pod.
fn count(report: &Report<'_>, field: &str) -> u64 {
    let Some(status) = report.status else { return 0 };
    let count = status[field].as_u64().unwrap_or(0);
    let other =
        report.replicas.zip(report.actual_replicas).filter(|(wanted, actual)| wanted != actual);
    let Some((assigned, actual)) = other else { return count };
    let assigned = u64::from(assigned);
    let actual = u64::from(actual);
    match (field, actual) {
        ("replicas", _) if actual <= count => assigned.saturating_add(count - actual),
        ("unavailableReplicas", 0) => count,
        ("unavailableReplicas", _) => count.saturating_mul(assigned).div_ceil(actual),
        (_, 0) if count < status["replicas"].as_u64().unwrap_or(0) => 0,
        (_, 0) => assigned,
        _ => count.min(actual) * assigned / actual,
    }
}

pub(super) fn sum(reports: &[Report<'_>], field: &str) -> u64 {
    reports.iter().map(|it| count(it, field)).sum()
}

pub(super) fn lowest(reports: &[Report<'_>], field: &str) -> u64 {
    reports.iter().map(|it| count(it, field)).min().unwrap_or(0)
}

/// Inserts `replicas` and `fields` by the rule for divided or duplicated templates.
fn pods(
    template: &Template<'_>,
    reports: &[Report<'_>],
    fields: &[&str],
    status: &mut Map<String, Value>,
) {
    let most = reports.iter().map(|it| count(it, "replicas")).max().unwrap_or(0);
    let replicas = match template.replicas {
        _ if template.divided => sum(reports, "replicas"),
        // Old pods are left on a cluster.
        Some(replicas) if u64::from(replicas) < most => most,
        _ => lowest(reports, "replicas"),
    };
    status.insert("replicas".to_owned(), json!(replicas));
    for field in fields {
        let combine = if template.divided { sum_of_shares } else { lowest };
        status.insert((*field).to_owned(), json!(combine(reports, field)));
    }
}

/// A sum in which the surplus of one cluster does not make up for the lack of another.
fn sum_of_shares(reports: &[Report<'_>], field: &str) -> u64 {
    let share = |it: &Report<'_>| it.replicas.map_or(count(it, field), u64::from);
    if reports.iter().all(|it| share(it) <= count(it, field)) {
        return sum(reports, field);
    }
    reports.iter().map(|it| count(it, field).min(share(it))).sum()
}

pub(super) fn deployment(
    template: &Template<'_>,
    reports: &[Report<'_>],
    status: &mut Map<String, Value>,
) {
    pods(template, reports, &["readyReplicas", "availableReplicas", "updatedReplicas"], status);
    let missing = if template.divided {
        sum(reports, "unavailableReplicas")
    } else {
        reports.iter().map(|it| count(it, "unavailableReplicas")).max().unwrap_or(0)
    };
    // As in Kubernetes, the field is missing if it is zero.
    if missing > 0 {
        status.insert("unavailableReplicas".to_owned(), json!(missing));
    }
    conditions::of_deployment(template, reports, status);
}

pub(super) fn replica_set(
    template: &Template<'_>,
    reports: &[Report<'_>],
    status: &mut Map<String, Value>,
) {
    pods(
        template,
        reports,
        &["readyReplicas", "availableReplicas", "fullyLabeledReplicas"],
        status,
    );
}

pub(super) fn stateful_set(
    template: &Template<'_>,
    reports: &[Report<'_>],
    status: &mut Map<String, Value>,
) {
    let fields = ["readyReplicas", "availableReplicas", "currentReplicas", "updatedReplicas"];
    pods(template, reports, &fields, status);
    // Each cluster has its own names of revisions. Clients only compare whether the two are equal,
    // so they are equal here if they are equal on all clusters.
    let text = |it: &Report<'_>, field: &str| {
        it.status.and_then(|status| status[field].as_str()).map(str::to_owned)
    };
    let updating =
        reports.iter().find(|it| text(it, "currentRevision") != text(it, "updateRevision"));
    let Some(shown) = updating.or(reports.first()) else { return };
    for field in ["currentRevision", "updateRevision"] {
        if let Some(revision) = text(shown, field) {
            status.insert(field.to_owned(), json!(revision));
        }
    }
}

/// Sums all counts, because a DaemonSet has one pod for each node.
pub(super) fn daemon_set(
    _: &Template<'_>,
    reports: &[Report<'_>],
    status: &mut Map<String, Value>,
) {
    for field in [
        "currentNumberScheduled",
        "desiredNumberScheduled",
        "numberMisscheduled",
        "numberReady",
        "updatedNumberScheduled",
        "numberAvailable",
        "numberUnavailable",
    ] {
        status.insert(field.to_owned(), json!(sum(reports, field)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overridden_replicas_count_as_the_assigned_ones() {
        for (overridden, all, ready, want) in
            [(1, 1, 1, [3, 3]), (1, 1, 0, [3, 0]), (10, 11, 9, [4, 2]), (0, 0, 0, [3, 3])]
        {
            let status = json!({"replicas": all, "readyReplicas": ready});
            let report = Report {
                cluster: "eu",
                replicas: Some(3),
                actual_replicas: Some(overridden),
                status: Some(&status),
                generation: 1,
                observed: true,
                is_outdated: false,
                is_silent: false,
                state: crate::health::State::Current,
            };
            assert_eq!(["replicas", "readyReplicas"].map(|it| count(&report, it)), want);
        }
    }
}
