//! The status of a Deployment: its counts, and the progress of its rollout.

use jiff::{SignedDuration, Timestamp};
use kogge_model::object::{self, condition};
use serde_json::{Value, json};

use super::rollout::bounds;
use crate::{
    controllers::pods::{self, ConditionFields, replicas},
    time::seconds,
};

const COMPLETE: &str = "NewReplicaSetAvailable";
const PAUSED: &str = "DeploymentPaused";

pub(super) struct Summary {
    pub status: Value,
    /// All pods have the current template and are available.
    pub complete: bool,
    /// Time until a stalled rollout exceeds its deadline.
    pub recheck_after: Option<SignedDuration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Counts {
    desired: i64,
    all: i64,
    updated: i64,
    ready: i64,
    available: i64,
}

/// Returns the status of a Deployment with these sets. `new` is the set with the current template,
/// and `name` its name, which is known before the set exists.
pub(super) fn summary(
    deployment: &Value,
    new: Option<&Value>,
    sets: &[&Value],
    name: &str,
    now: Timestamp,
) -> Summary {
    let sum = |path: &str| -> i64 { sets.iter().map(|it| object::count(it, path)).sum() };
    let counts = Counts {
        desired: replicas(deployment),
        all: sum("/status/replicas"),
        updated: new.map_or(0, |it| object::count(it, "/status/replicas")),
        ready: sum("/status/readyReplicas"),
        available: sum("/status/availableReplicas"),
    };
    let Counts { desired, all, updated, available, .. } = counts;
    let complete = updated == desired && all == desired && available == desired;
    let (progressing, recheck_after) = progress(deployment, counts, name, now);
    let mut conditions = vec![availability(deployment, counts, now)];
    conditions.extend(progressing);
    let status = json!({
        "observedGeneration": deployment["metadata"]["generation"],
        "replicas": all, "updatedReplicas": updated, "readyReplicas": counts.ready,
        "availableReplicas": available,
        "unavailableReplicas": (desired.max(all) - available).max(0),
        "conditions": conditions,
    });
    Summary { status, complete, recheck_after }
}

fn availability(deployment: &Value, counts: Counts, now: Timestamp) -> Value {
    let (_, unavailable) = bounds(deployment, counts.desired);
    let fields = if counts.desired - unavailable <= counts.available {
        ConditionFields {
            kind: "Available",
            value: "True",
            reason: "MinimumReplicasAvailable",
            message: "Deployment has minimum availability.",
        }
    } else {
        ConditionFields {
            kind: "Available",
            value: "False",
            reason: "MinimumReplicasUnavailable",
            message: "Deployment does not have minimum availability.",
        }
    };
    deployment_condition(deployment, fields, false, now)
}

/// Returns the condition `Progressing`, and the time until the deadline. Without a deadline there
/// is no condition.
fn progress(
    deployment: &Value,
    counts: Counts,
    name: &str,
    now: Timestamp,
) -> (Option<Value>, Option<SignedDuration>) {
    let known = condition(deployment, "Progressing");
    let reason = known.and_then(|it| it["reason"].as_str()).unwrap_or_default();
    let deadline = deployment["spec"]["progressDeadlineSeconds"].as_i64();
    // In Kubernetes this number means "no deadline".
    let Some(deadline) = deadline.filter(|it| *it < i64::from(i32::MAX)) else {
        return (None, None);
    };
    let progressing = |value, reason, message: &str, restart| {
        Some(deployment_condition(
            deployment,
            ConditionFields { kind: "Progressing", value, reason, message },
            restart,
            now,
        ))
    };
    if deployment["spec"]["paused"] == true {
        return (progressing("Unknown", PAUSED, "Deployment is paused", false), None);
    }
    if reason == PAUSED {
        return (progressing("Unknown", "DeploymentResumed", "Deployment is resumed", true), None);
    }
    let Counts { desired, all, updated, available, .. } = counts;
    let message = known.and_then(|it| it["message"].as_str());
    let names_set = message.is_some_and(|it| it.contains(name));
    // After a completed rollout, a change of `replicas` does not start a new one.
    let was_complete = reason == COMPLETE && names_set && all == updated;
    if was_complete || (updated == desired && all == desired && available == desired) {
        let message = format!("ReplicaSet {name:?} has successfully progressed.");
        return (progressing("True", COMPLETE, &message, false), None);
    }
    if known.is_none() || !names_set {
        let message = format!("Created new replica set {name:?}");
        let after = Some(SignedDuration::from_secs(deadline));
        return (progressing("True", "NewReplicaSetCreated", &message, true), after);
    }
    if has_progressed(deployment, counts) {
        let message = format!("ReplicaSet {name:?} is progressing.");
        let after = Some(SignedDuration::from_secs(deadline));
        return (progressing("True", "ReplicaSetUpdated", &message, true), after);
    }
    let since: Option<Timestamp> =
        known.and_then(|it| it["lastUpdateTime"].as_str()).and_then(|it| it.parse().ok());
    let remaining = SignedDuration::from_secs(deadline) - now.duration_since(since.unwrap_or(now));
    if remaining.is_positive() && reason != "ProgressDeadlineExceeded" {
        return (known.cloned(), Some(remaining));
    }
    let message = format!("ReplicaSet {name:?} has timed out progressing.");
    (progressing("False", "ProgressDeadlineExceeded", &message, false), None)
}

/// Whether the rollout has progressed since the stored status.
fn has_progressed(deployment: &Value, counts: Counts) -> bool {
    let stored = |field: &str| object::count(deployment, &format!("/status/{field}"));
    let old = stored("replicas") - stored("updatedReplicas");
    stored("updatedReplicas") < counts.updated
        || counts.all - counts.updated < old
        || stored("readyReplicas") < counts.ready
        || stored("availableReplicas") < counts.available
}

/// Returns a condition from its type, status, reason and message. It keeps the update time of the
/// existing condition if status and reason are the same, unless `restart` is set.
fn deployment_condition(
    deployment: &Value,
    fields: ConditionFields<'_>,
    restart: bool,
    now: Timestamp,
) -> Value {
    let mut it = pods::new_condition(deployment, fields, now);
    let known = condition(deployment, fields.kind);
    let same = known
        .filter(|it| it["status"] == fields.value && it["reason"] == fields.reason && !restart);
    it["lastUpdateTime"] =
        same.map_or_else(|| seconds(now).into(), |known| known["lastUpdateTime"].clone());
    it
}

/// Returns the name of the new set, also if it does not exist yet.
pub(super) fn name_of(deployment: &Value, new: Option<&Value>) -> String {
    new.map_or_else(
        || {
            let hash = pods::hash(&deployment["spec"]["template"]);
            format!("{}-{hash}", object::name(deployment))
        },
        |it| object::name(it).to_owned(),
    )
}
