//! The general rule for custom resources: the conditions and phases that most controllers use.
//!
//! Each known condition or phase gives a state, and the worst one counts. Other conditions, such as
//! `PodsHealthy`, are read by their last word. They can only turn healthy into in progress.

use kogge_api::{condition, reason};
use kogge_model::object::{condition_in, items, number, text};
use serde_json::Value;

use super::{Health, State, by_progress, holds};

pub const INSTEAD_OF_RESOURCE_SET: &str = "the hub expands no ResourceSets, so commit the output of flux-operator build resourceset -f FILE in its place";

/// The API group of the Flux Operator.
pub const OPERATOR_GROUP: &str = "fluxcd.controlplane.io";

/// Conditions that are true for a healthy object.
const GOOD: [&str; 12] = [
    condition::READY,
    "Synced",
    "Available",
    "Healthy",
    "Accepted",
    "Programmed",
    "Established",
    "Reconciled",
    "Succeeded",
    "Complete",
    "Completed",
    "Valid",
];

/// Conditions that are true for a failed object.
const BAD: [&str; 6] = ["Degraded", "Failed", "Failure", "Error", "Invalid", reason::INVALID_SPEC];

/// Other conditions that are false or missing for a healthy object.
const UNSETTLED: [&str; 10] = [
    condition::STALLED,
    condition::RECONCILING,
    "NotReady",
    "Fallback",
    "Conflicted",
    "PartiallyInvalid",
    "RollingOut",
    "ScalingUp",
    "NoMatchingInstance",
    "NoMatchingFolder",
];

/// The last words of conditions that are false if a part of the object has a fault. `Available` is
/// not one of them, because `UpgradeAvailable=False` is good news.
const GOOD_ENDINGS: [&str; 7] =
    ["Healthy", condition::READY, "Reconciled", "Succeeded", "Success", "Synced", "Synchronized"];

/// The last words of conditions that are true if a part of the object has a fault.
const BAD_ENDINGS: [&str; 5] = ["Degraded", "Error", "Failed", "Failure", "Unhealthy"];

/// The last words of reasons for a part that is turned off.
const UNUSED_ENDINGS: [&str; 4] = ["Disabled", "NotConfigured", "NotEnabled", "NotRequired"];

/// The conditions and phases of an object whose work has ended.
const ENDED: [&str; 3] = ["Complete", "Completed", "Succeeded"];

/// The conditions that count beside a true `Ready`. Some controllers keep others as a history.
const BESIDE_READY: [&str; 3] = [condition::READY, "Synced", "Degraded"];

/// The fields of a status that name its state in one word.
pub(crate) const PHASE_FIELDS: [&str; 4] = ["phase", "state", "health", "status"];

/// Other places of a phase. Only messages use them, because their words are each project's own.
const OTHER_PHASES: [&str; 5] = [
    "/applicationState/state",
    "/currentState",
    "/jobDeploymentStatus",
    "/lifecycleState",
    "/state/phase",
];

/// The places of a message in a status.
const MESSAGES: [&str; 6] = [
    "/message",
    "/applicationState/errorMessage",
    "/error",
    "/error/message",
    "/lastMessage",
    "/state/message",
];

const PHASES: [(State, &str); 3] = [
    (
        State::Current,
        "active available bound complete completed deployed established green healthy ok \
         provisioned ready running succeeded success successful synced",
    ),
    (
        State::InProgress,
        "creating deploying initializing installing notready pending progressing provisioning \
         reconciling restoring scaling starting unavailable updating upgrading waiting",
    ),
    (State::Failed, "degraded error errored failed failure invalid red unhealthy"),
];

/// Returns the health of a custom resource. `None` if its status has no usual condition or phase.
pub fn general(object: &Value) -> Option<Health> {
    let is_set = (kogge_model::object::group(object), text(object, "/kind"))
        == (OPERATOR_GROUP, "ResourceSet");
    if is_set && kogge_model::object::condition(object, condition::READY).is_none() {
        return Some(Health::new(
            State::InProgress,
            format!("nothing has expanded it; {INSTEAD_OF_RESOURCE_SET}"),
        ));
    }
    let status = &object["status"];
    let generation = number(object, "/metadata/generation");
    if is_stale(status, generation.unwrap_or(0)) {
        return Some(Health::unobserved());
    }
    if let Some(found) = by_progress(status) {
        return Some(found);
    }
    let is_ready = holds(status, condition::READY).is_some();
    let conditions = items(status, "/conditions").iter();
    let conditions = conditions.filter(|it| !is_ready || BESIDE_READY.contains(&text(it, "/type")));
    let conditions = conditions.filter_map(|it| by_condition(it, generation.unwrap_or(0)));
    let phases = PHASE_FIELDS.iter().filter_map(|it| by_phase(status, it));
    let phases = phases.filter(|it| !is_ready || it.state == State::Failed);
    let unready = || Health::new(State::InProgress, "not ready yet");
    let flag = status["ready"].as_bool().filter(|_| !is_ready);
    let flag = flag.map(|it| if it { Health::current() } else { unready() });
    // `max_by_key` returns the last of equal items, and conditions have the best messages.
    let found = flag.into_iter().chain(phases).chain(conditions.rev()).max_by_key(|it| it.state)?;
    if found.state != State::Current || is_ready {
        return Some(found);
    }
    Some(by_parts(status, generation.unwrap_or(0)).unwrap_or(found))
}

/// Reports the first faulty part. The state is not `Failed`, because `PodsHealthy` and the like are
/// also false during each rollout.
fn by_parts(status: &Value, generation: i64) -> Option<Health> {
    let has_ended = ENDED.iter().any(|word| {
        holds(status, word).is_some() || PHASE_FIELDS.iter().any(|it| status[*it] == *word)
    });
    // The pods of a finished job are not ready.
    let is_history =
        |it: &Value| is_stale(it, generation) || (has_ended && it["status"] == "False");
    let found = items(status, "/conditions").iter().find(|it| is_faulty(it) && !is_history(it))?;
    Some(Health::new(State::InProgress, describe(found)))
}

/// Whether a condition reports a fault, judged by the last word of its type.
fn is_faulty(found: &Value) -> bool {
    faulty_status(text(found, "/type")) == Some(text(found, "/status"))
        && !ends_with_any(text(found, "/reason"), &UNUSED_ENDINGS)
}

/// Returns the status that means a fault: `False` for `PodsReady`, and `True` for `PodsNotReady`.
fn faulty_status(kind: &str) -> Option<&'static str> {
    let is_good = ends_with_any(kind, &GOOD_ENDINGS);
    if !is_good && !ends_with_any(kind, &BAD_ENDINGS) {
        return None;
    }
    let starts_word = |rest: &str| rest.starts_with(char::is_uppercase);
    let has_word = |word: &str| kind.split(word).skip(1).any(starts_word);
    let is_negated = has_word("No") || has_word("Not");
    Some(if is_good == is_negated { "True" } else { "False" })
}

fn ends_with_any(name: &str, endings: &[&str]) -> bool {
    endings.iter().any(|it| name.ends_with(*it))
}

fn by_condition(found: &Value, generation: i64) -> Option<Health> {
    let kind = text(found, "/type");
    let is_true = found["status"] == "True";
    if BAD.contains(&kind) {
        return is_true.then(|| Health::new(State::Failed, describe(found)));
    }
    GOOD.contains(&kind).then(|| match (is_stale(found, generation), is_true) {
        (true, _) => Health::unobserved(),
        (false, true) => Health::current(),
        // A user has paused a resource of Crossplane.
        (false, false) if found["reason"] == "ReconcilePaused" => {
            Health::new(State::Pending, "paused")
        }
        (false, false) => Health::new(State::InProgress, describe(found)),
    })
}

fn by_phase(status: &Value, field: &str) -> Option<Health> {
    let phase = status[field].as_str()?;
    let is_named = |words: &str| words.split(' ').any(|it| it.eq_ignore_ascii_case(phase));
    let (state, _) = PHASES.iter().find(|(_, words)| is_named(words))?;
    Some(match state {
        State::Current => Health::current(),
        _ => Health::new(*state, cause(status)),
    })
}

fn describe(condition: &Value) -> String {
    match text(condition, "/message") {
        "" => format!("{} is {}", text(condition, "/type"), text(condition, "/status")),
        message => message.to_owned(),
    }
}

/// The condition of a ServiceExport that differs from others. Such an export is still healthy.
pub const CONFLICT: &str = "Conflict";

/// Whether a condition of this type is true for an object that is not healthy.
pub(crate) fn is_bad_sign(kind: &str) -> bool {
    BAD.contains(&kind) || UNSETTLED.contains(&kind) || faulty_status(kind) == Some("True")
}

/// The `observedGeneration` of a status or a condition. Argo Rollouts writes the number as text.
pub(crate) fn observed_generation(holder: &Value) -> Option<i64> {
    let observed = &holder["observedGeneration"];
    observed.as_i64().or_else(|| observed.as_str()?.parse().ok())
}

/// Whether a status or a condition is about another generation.
pub fn is_stale(holder: &Value, generation: i64) -> bool {
    observed_generation(holder).is_some_and(|it| it != generation)
}

/// All conditions of a status, also those in its lists, such as the `parents` of a route.
pub fn all_conditions(status: &Value) -> impl Iterator<Item = &Value> {
    let fields = status.as_object().into_iter().flat_map(|it| it.values());
    let parts = fields.filter_map(Value::as_array).flatten();
    [status].into_iter().chain(parts).flat_map(|it| items(it, "/conditions"))
}

/// Explains an unhealthy status by its phase and its most telling message. May be empty.
pub fn cause(status: &Value) -> String {
    let phase = PHASE_FIELDS.iter().find_map(|it| Some(format!("{it} {}", status[*it].as_str()?)));
    let other = || OTHER_PHASES.iter().find_map(|it| status.pointer(it)?.as_str());
    let phase = phase.or_else(|| other().map(|it| format!("state {it}")));
    let is_bad = |entry: &&Value| match text(entry, "/type") {
        "ResolvedRefs" => entry["status"] != "True",
        kind if GOOD.contains(&kind) => entry["status"] != "True",
        kind => is_faulty(entry) || (is_bad_sign(kind) && entry["status"] == "True"),
    };
    let ready = condition_in(status, condition::READY).filter(is_bad);
    let mut messages = MESSAGES.iter().filter_map(|it| status.pointer(it)?.as_str());
    let message = messages.find(|it| !it.is_empty()).map(str::to_owned);
    let message = message.or_else(|| ready.or(all_conditions(status).find(is_bad)).map(describe));
    phase.into_iter().chain(message).collect::<Vec<_>>().join(": ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(status: &Value, want: &str) {
        let found = general(&json!({"metadata": {"generation": 2}, "status": status}));
        let found = found.map(|it| format!("{:?} {}", it.state, it.message));
        assert_eq!(found.as_deref().unwrap_or("unjudged").trim(), want);
    }

    /// `conditions` is a text such as `Ready=True Synced=False`.
    #[track_caller]
    fn check_conditions(conditions: &str, want: &str) {
        let all = conditions.split(' ').filter_map(|it| it.split_once('='));
        let all: Vec<Value> = all.map(|it| json!({"type": it.0, "status": it.1})).collect();
        check(&json!({"conditions": all}), want);
    }

    #[test]
    fn worst_condition_counts() {
        check_conditions("Available=True Degraded=False", "Current");
        check_conditions("Available=False", "InProgress Available is False");
        check_conditions("Ready=False Failed=True", "Failed Failed is True");
        check_conditions("Ready=True Synced=False", "InProgress Synced is False");
        check_conditions("Ready=True Degraded=True", "Failed Degraded is True");
        check_conditions("Error=True Ready=True", "Current");
    }

    #[track_caller]
    fn check_part(phase: &str, kind: &str, status: &str, want: &str) {
        check(&json!({"phase": phase, "conditions": [{"type": kind, "status": status}]}), want);
    }

    #[test]
    fn good_phase_does_not_hide_a_faulty_part() {
        check_part("Running", "PodsHealthy", "False", "InProgress PodsHealthy is False");
        check_part("Running", "NodesReady", "False", "InProgress NodesReady is False");
        check_part("Running", "NotReady", "True", "InProgress NotReady is True");
        check_part("Completed", "UploadFailed", "True", "InProgress UploadFailed is True");
        check_conditions("Available=True PodsHealthy=False", "InProgress PodsHealthy is False");
    }

    #[test]
    fn false_condition_may_be_good_news() {
        let usual = ["Paused", "Degraded", "Suspended", "Progressing"];
        let similar = ["UpgradeAvailable", "PodsNotReady", "NodesUnhealthy", "BackupFailed"];
        for kind in usual.into_iter().chain(similar) {
            check_part("Running", kind, "False", "Current");
        }
        check_part("Running", "NoSyncError", "True", "Current");
        let unused = json!({"type": "BackupReady", "status": "False", "reason": "BackupDisabled"});
        check(&json!({"phase": "Running", "conditions": [unused]}), "Current");
    }

    #[test]
    fn earlier_fault_of_a_part_does_not_count() {
        check_conditions("Ready=True PodsHealthy=False BackupFailed=True", "Current");
        check_part("Succeeded", "PodsReady", "False", "Current");
        let stale = json!({"type": "UpgradeSucceeded", "status": "False", "observedGeneration": 1});
        check(&json!({"phase": "Deployed", "conditions": [stale]}), "Current");
    }

    #[test]
    fn cause_finds_nested_phases_and_messages() {
        let spark = json!({"applicationState": {"state": "FAILED", "errorMessage": "m"}});
        assert_eq!(cause(&spark), "state FAILED: m");
        assert_eq!(cause(&json!({"readyToUse": false, "error": {"message": "m"}})), "m");
        let part = json!({"type": "DashboardSynchronized", "status": "False", "message": "m"});
        assert_eq!(cause(&json!({"conditions": [part]})), "m");
    }

    #[test]
    fn paused_resource_is_not_waited_for() {
        let paused = json!({"type": "Synced", "status": "False", "reason": "ReconcilePaused"});
        let ready = json!({"type": "Ready", "status": "True"});
        check(&json!({"conditions": [ready, paused]}), "Pending paused");
    }

    #[test]
    fn usual_phases_count() {
        check(&json!({"phase": "Running"}), "Current");
        check(&json!({"state": "initializing"}), "InProgress state initializing");
        check(&json!({"phase": "Degraded", "message": "m"}), "Failed phase Degraded: m");
        check(&json!({"ready": false}), "InProgress not ready yet");
    }

    #[test]
    fn stale_status_is_in_progress() {
        let stale = "InProgress the last change is not observed yet";
        check(&json!({"phase": "Failed", "observedGeneration": "1"}), stale);
        let ready = json!({"type": "Ready", "status": "True", "observedGeneration": 1});
        check(&json!({"conditions": [ready]}), stale);
    }

    #[test]
    fn unknown_words_are_not_judged() {
        check(&json!({"phase": "Up", "observedGeneration": 2}), "unjudged");
        check_conditions("Degraded=False Paused=True", "unjudged");
        check_conditions("PodsHealthy=False", "unjudged");
        check(&Value::Null, "unjudged");
    }
}
