//! The health of workloads, from the counts of their pods.

use kogge_model::{
    object::{condition_in, group, number, text},
    text::count,
};
use serde_json::Value;

use super::{Health, State, holds};
use crate::fault::{excerpt, refusal};

/// Reports the first count below `want`, such as "1 of 3 ready".
fn short(status: &Value, want: i64, counts: &[(&str, &str)]) -> Option<Health> {
    counts.iter().find_map(|(name, field)| {
        let have = status[*field].as_i64().unwrap_or(0);
        (have < want).then(|| Health::new(State::InProgress, format!("{have} of {want} {name}")))
    })
}

fn desired_replicas(object: &Value) -> i64 {
    number(object, "/spec/replicas").unwrap_or(1)
}

/// Returns the number of pods to expect if the cluster sets `spec.replicas` itself. Kubernetes omits
/// counts of zero. The `replicas` of a Deployment include the old pods of a rollout, and lack the
/// pods that could not be created yet.
pub fn own_replicas(kind: &str, status: &Value) -> u32 {
    let count = |field: &str| status[field].as_u64().and_then(|it| it.try_into().ok()).unwrap_or(0);
    let all: u32 = count("replicas");
    let updated: u32 = count("updatedReplicas");
    if kind != "Deployment" {
        return all;
    }
    if updated < all {
        return updated;
    }
    let reason = condition_in(status, kogge_api::condition::PROGRESSING)
        .map_or("", |it| text(it, "/reason"));
    let is_growing = reason.contains("ReplicaSet") && reason != "NewReplicaSetAvailable";
    let missing = count("unavailableReplicas").max(is_growing.into());
    updated.max(count("availableReplicas").saturating_add(missing))
}

/// Reports pods beyond the wanted number. The fault of a new pod may follow this text, so the old pods
/// are not its subject.
fn surplus(status: &Value, want: i64) -> Option<Health> {
    let extra = status["replicas"].as_i64().unwrap_or(0) - want;
    let is_update = status["updatedReplicas"].as_i64().is_some_and(|it| it < want + extra);
    let message = if is_update {
        format!("the new version has not replaced {} yet", count(extra, "old pod"))
    } else {
        format!("it still has {} too many", count(extra, "pod"))
    };
    (extra > 0).then(|| Health::new(State::InProgress, message))
}

pub(super) fn deployment(object: &Value) -> Health {
    let found = rollout(object);
    let failure = holds(&object["status"], "ReplicaFailure");
    match failure.filter(|_| found.state != State::Current) {
        Some(it) => found.because(excerpt(refusal(text(it, "/message"))).trim_end_matches('.')),
        None => found,
    }
}

fn rollout(object: &Value) -> Health {
    let status = &object["status"];
    let want = desired_replicas(object);
    let progressing = condition_in(status, kogge_api::condition::PROGRESSING);
    if let Some(stuck) = progressing.filter(|it| it["reason"] == "ProgressDeadlineExceeded") {
        return Health::new(State::Failed, text(stuck, "/message"));
    }
    // Without an observedGeneration no controller has handled the object yet.
    if number(status, "/observedGeneration").is_none() {
        return Health::new(State::InProgress, "not observed yet");
    }
    let counts = [
        ("created", "replicas"),
        ("updated", "updatedReplicas"),
        ("available", "availableReplicas"),
        ("ready", "readyReplicas"),
    ];
    let unavailable = || {
        let found = condition_in(status, "Available").filter(|it| it["status"] != "True")?;
        Some(Health::new(State::InProgress, text(found, "/message")))
    };
    let found = short(status, want, &counts).or_else(|| surplus(status, want));
    let mut found = found.or_else(unavailable).unwrap_or_else(Health::current);
    if found.state == State::InProgress && object["spec"]["paused"] == true {
        found.message = format!("paused, {}", found.message);
    }
    found
}

pub(super) fn stateful_set(object: &Value) -> Health {
    let status = &object["status"];
    let want = desired_replicas(object);
    if text(object, "/spec/updateStrategy/type") == "OnDelete" {
        return Health::current();
    }
    if number(status, "/observedGeneration").is_none() {
        return Health::new(State::InProgress, "not observed yet");
    }
    let counts = [("created", "replicas"), ("ready", "readyReplicas")];
    let found = short(status, want, &counts).or_else(|| surplus(status, want));
    let partition = number(object, "/spec/updateStrategy/rollingUpdate/partition").unwrap_or(0);
    let rollout = || {
        if partition > 0 {
            return short(status, want - partition, &[("updated", "updatedReplicas")]);
        }
        let done = status["currentRevision"] == status["updateRevision"];
        let updated = number(status, "/updatedReplicas").unwrap_or(0);
        (!done).then(|| Health::new(State::InProgress, format!("{updated} of {want} updated")))
    };
    found.or_else(rollout).unwrap_or_else(Health::current)
}

pub(super) fn daemon_set(object: &Value) -> Health {
    let status = &object["status"];
    if number(status, "/observedGeneration").is_none() {
        return Health::new(State::InProgress, "not observed yet");
    }
    let Some(want) = number(status, "/desiredNumberScheduled") else {
        return Health::new(State::InProgress, "not counted yet");
    };
    let counts = [
        ("created", "currentNumberScheduled"),
        ("updated", "updatedNumberScheduled"),
        ("available", "numberAvailable"),
        ("ready", "numberReady"),
    ];
    short(status, want, &counts).unwrap_or_else(Health::current)
}

pub(super) fn replica_set(object: &Value) -> Health {
    let status = &object["status"];
    let want = desired_replicas(object);
    if let Some(failure) = holds(status, "ReplicaFailure") {
        return Health::new(State::InProgress, text(failure, "/message"));
    }
    let counts = [
        ("labeled", "fullyLabeledReplicas"),
        ("available", "availableReplicas"),
        ("ready", "readyReplicas"),
    ];
    short(status, want, &counts).or_else(|| surplus(status, want)).unwrap_or_else(Health::current)
}

/// Whether a workload serves during a rollout. A Deployment has to be available. Others may lack
/// one pod, since a rolling update replaces one at a time.
pub fn is_serving(object: &Value) -> bool {
    let status = &object["status"];
    let count = |field: &str| status[field].as_i64().unwrap_or(0);
    let (have, want) = match (group(object), text(object, "/kind")) {
        ("apps", "Deployment") => {
            return count("availableReplicas") > 0 && holds(status, "Available").is_some();
        }
        ("apps", "StatefulSet") => (count("readyReplicas"), desired_replicas(object)),
        ("apps", "DaemonSet") => (count("numberAvailable"), count("desiredNumberScheduled")),
        _ => return false,
    };
    have > 0 && want <= have + 1
}
