//! The state of a template on each cluster, as its binding shows it. Pure.

use kogge_agent::link::Outcome;
use kogge_api::{
    Condition,
    ConditionStatus::{False, True, Unknown},
    condition, reason,
    work::{AggregatedStatusItem, BindingStatus, rating},
};
use kogge_health::{UNJUDGED, is_custom};
use kogge_model::{ObjectKey, text};
use kogge_state::works::overridden::Failure;
use kogge_sync::{
    gate::Wait,
    health::{self, Health, State},
    status::{compact, is_aggregated, listed},
};
use serde_json::{Value, json};

use super::target::{Contact, Judged, Target};

const CONFLICT: &str = "Conflict";
const FULLY_APPLIED_FAILED: &str = "FullyAppliedFailed";
const FULLY_APPLIED_SUCCESS: &str = "FullyAppliedSuccess";
const NO_CLUSTER: &str = "NoCluster";

/// The longest status of one cluster in a binding, in bytes.
const MAX_STATUS_BYTES: usize = 4_096;

/// The bytes that the clusters of a binding share for their statuses, and for their messages. The
/// other fields take about 150 bytes for each cluster, and a request may have 3 MiB.
const ALL_STATUS_BYTES: usize = 1 << 20;
const ALL_MESSAGE_BYTES: usize = 256 << 10;

const SUSPENDED: &str = "its policy suspends changes there";

/// The longest part of a refusal that is shown, in bytes. An API server may list every field.
const MAX_MESSAGE_BYTES: usize = 500;

/// An event about the template.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Refusal {
    pub reason: &'static str,
    pub message: String,
}

/// Returns the entry of each cluster. In a large fleet they are cut to fit into one request.
pub(super) fn items(
    key: &ObjectKey,
    targets: &[Target],
    judged: &[Judged],
) -> Vec<AggregatedStatusItem> {
    let mut items: Vec<_> =
        targets.iter().zip(judged).map(|(target, verdict)| item(key, target, verdict)).collect();
    let with_message = items.iter().filter(|it| !it.applied_message.is_empty()).count();
    let status_bytes = MAX_STATUS_BYTES.min(ALL_STATUS_BYTES / items.len().max(1));
    for it in &mut items {
        it.status = it.status.take().map(|status| compact(status, status_bytes));
        it.applied_message =
            text::shorten(&it.applied_message, ALL_MESSAGE_BYTES / with_message.max(1));
    }
    items
}

fn item(key: &ObjectKey, target: &Target, judged: &Judged) -> AggregatedStatusItem {
    let (mut health, rating) = assess(key, target, judged);
    let is_withheld = target.contact == Contact::Ready && target.report.outcome.is_none();
    if let Some(why) = &target.rollout_wait
        && (health.state == State::Current || is_withheld)
    {
        health = Health::new(State::Pending, why.message());
    }
    // Staging takes a status, or `Healthy`, as the proof that a cluster has a copy.
    let is_awaited = is_custom(key) && judged.health.is_some();
    let has_copy = is_awaited && target.report.outcome == Some(Outcome::Applied);
    let status = target.report.status.clone().or(has_copy.then(|| json!({})));
    AggregatedStatusItem {
        cluster_name: target.cluster.clone(),
        status: status.map(|it| shortened(key, it)),
        applied: is_complete(target),
        applied_message: health.message,
        health: rating.to_owned(),
        state: health.state.as_str().to_owned(),
        conflict: matches!(refusal(target), Some((CONFLICT, _))),
    }
}

pub(super) fn is_applied(target: &Target) -> bool {
    target.report.outcome == Some(Outcome::Applied)
        && is_newest(target)
        && target.override_failure.is_none()
}

/// Whether the newest version is applied, with all dependencies.
fn is_complete(target: &Target) -> bool {
    is_applied(target) && target.refused.is_empty()
}

/// Whether the report is about the newest version.
fn is_newest(target: &Target) -> bool {
    target.wanted.as_ref().is_none_or(|it| *it == target.report.hash)
}

/// Returns the template's health on a cluster, and Karmada's rating: `Healthy`, `Unhealthy` or
/// `Unknown`.
fn assess(key: &ObjectKey, target: &Target, judged: &Judged) -> (Health, &'static str) {
    match &target.contact {
        Contact::Silent(message) | Contact::Dead(message) => {
            return (Health::new(State::Unknown, message), rating::UNKNOWN);
        }
        Contact::Left => {
            return (Health::new(State::Unknown, "the cluster left the fleet"), rating::UNKNOWN);
        }
        Contact::Ready => {}
    }
    if let Some(Failure { message, .. }) = &target.override_failure {
        return (Health::new(State::Failed, truncated(message)), rating::UNHEALTHY);
    }
    if target.is_stored {
        return (
            Health::new(State::Unknown, "no new report since the hub started"),
            rating::UNKNOWN,
        );
    }
    match &target.report.outcome {
        Some(Outcome::Conflict(message) | Outcome::Failed(message)) if is_newest(target) => {
            (Health::new(State::Failed, truncated(message)), rating::UNHEALTHY)
        }
        Some(Outcome::Applied) => match refusal(target) {
            Some((_, message)) => (Health::new(State::Failed, message), rating::UNHEALTHY),
            None => applied(key, target, judged),
        },
        _ if target.is_suspended => (Health::new(State::Pending, SUSPENDED), rating::UNKNOWN),
        _ => (Health::new(State::InProgress, "no report yet"), rating::UNKNOWN),
    }
}

/// Returns the health of the version that was applied last.
fn applied(key: &ObjectKey, target: &Target, judged: &Judged) -> (Health, &'static str) {
    let has_status = target.report.status.is_some();
    let live = &judged.live;
    if !has_status && !is_aggregated(&key.group, &key.kind) && !is_custom(key) {
        // For most kinds a cluster reports only that they exist.
        return unless_outdated(target, Health::new(State::Current, ""), rating::HEALTHY);
    }
    let Some(health) = &judged.health else {
        // Many custom kinds are only settings, and never get a status.
        let rating = if has_status { rating::UNKNOWN } else { rating::HEALTHY };
        return unless_outdated(target, Health::new(State::Current, UNJUDGED), rating);
    };
    let health = Health::new(health.state, truncated(&health.message));
    let is_job = key.group == "batch";
    let rating = match health.state {
        State::Current => rating::HEALTHY,
        _ if judged.is_unhealthy => rating::UNHEALTHY,
        // A Job that runs or is suspended is healthy, so that it is not moved.
        State::InProgress | State::Pending if is_job => rating::HEALTHY,
        State::InProgress if !has_status || health::is_serving(live) => rating::UNKNOWN,
        // The hub cannot tell whether it serves meanwhile.
        State::InProgress | State::Pending if is_custom(key) => rating::UNKNOWN,
        State::Unknown => rating::UNKNOWN,
        _ => rating::UNHEALTHY,
    };
    // Failover reads the rating. A fault of pods never makes it `Unhealthy`, so it moves nothing.
    let health =
        health.with_fault(live, target.report.fault.as_ref().filter(|_| is_applied(target)));
    let is_doubtful = rating == rating::HEALTHY && health.state == State::Failed;
    unless_outdated(target, health, if is_doubtful { rating::UNKNOWN } else { rating })
}

/// Reports progress instead of health while the cluster still runs an older version.
fn unless_outdated(
    target: &Target,
    health: Health,
    rating: &'static str,
) -> (Health, &'static str) {
    if is_applied(target) || health.state != State::Current {
        return (health, rating);
    }
    let health = if target.is_suspended {
        Health::new(State::Pending, SUSPENDED)
    } else {
        let why = match &target.rollout_wait {
            Some(Wait::NotAccepted(why) | Wait::ReadOnly(why)) => why,
            _ => "an older version runs there",
        };
        Health::new(State::InProgress, why)
    };
    (health, rating)
}

fn truncated(message: &str) -> String {
    text::shorten(message, MAX_MESSAGE_BYTES)
}

/// Removes long conditions, which the template's own conditions repeat. The end of a Job stays,
/// since nothing else records it if the cluster is gone when the hub restarts.
fn shortened(key: &ObjectKey, mut status: Value) -> Value {
    if is_aggregated(&key.group, &key.kind)
        && let Some(fields) = status.as_object_mut()
        && let Some(Value::Array(mut conditions)) = fields.remove("conditions")
    {
        conditions.retain(|it| it["type"] == "Complete" || it["type"] == "Failed");
        if !conditions.is_empty() {
            fields.insert("conditions".to_owned(), conditions.into());
        }
    }
    status
}

/// Returns whether every cluster has the newest version, or which clusters refuse it and why.
pub(super) fn fully_applied(targets: &[Target]) -> Condition {
    const MAX_REFUSALS: usize = 5;
    let missing: Vec<&Target> =
        targets.iter().filter(|it| !is_complete(it) || it.rollout_wait.is_some()).collect();
    let all = targets.len();
    if targets.is_empty() {
        return Condition::new(
            condition::FULLY_APPLIED,
            Unknown,
            NO_CLUSTER,
            "no cluster is chosen",
        );
    }
    if missing.is_empty() {
        let message = format!("applied on {all} of {all} clusters");
        return Condition::new(condition::FULLY_APPLIED, True, FULLY_APPLIED_SUCCESS, message);
    }
    let names: Vec<&str> = missing.iter().map(|it| it.cluster.as_str()).collect();
    let done = all - missing.len();
    let mut message = format!("applied on {done} of {all} clusters, not yet on {}", listed(&names));
    let refused = missing.iter().filter_map(|it| refusal(it).map(|(_, why)| (&it.cluster, why)));
    for (cluster, why) in refused.take(MAX_REFUSALS) {
        message.push_str(&format!("; {cluster}: {why}"));
    }
    let waits: Option<Vec<_>> = missing.iter().map(|it| it.rollout_wait.as_ref()).collect();
    let Some([wait, ..]) = waits.as_deref() else {
        return Condition::new(condition::FULLY_APPLIED, False, FULLY_APPLIED_FAILED, message);
    };
    let message = wait.message().reworded(|why| format!("{message}; {}", truncated(why)));
    Condition::new(condition::FULLY_APPLIED, False, wait.reason(), message)
}

/// Returns why a reachable cluster refuses the newest version or a dependency, with the reason of
/// the event.
fn refusal(target: &Target) -> Option<(&'static str, String)> {
    if let (Contact::Ready, Some(failure)) = (&target.contact, &target.override_failure) {
        return Some((failure.reason, truncated(&failure.message)));
    }
    if target.contact != Contact::Ready || !is_newest(target) {
        return None;
    }
    let own = target.report.outcome.iter();
    own.chain(&target.refused).find_map(|outcome| match outcome {
        Outcome::Conflict(message) => Some((CONFLICT, truncated(message))),
        Outcome::Failed(message) => Some((reason::SYNC_FAILED, truncated(message))),
        Outcome::Applied => None,
    })
}

/// Returns the refusals that the stored status does not have yet.
pub(super) fn refusals(targets: &[Target], before: &BindingStatus) -> Vec<Refusal> {
    let is_known = |cluster: &str, message: &str| {
        let item = before.aggregated_status.iter().find(|it| it.cluster_name == cluster);
        item.is_some_and(|it| text::is_shortened_from(&it.applied_message, message))
    };
    let refused = targets.iter().filter_map(|it| Some((&it.cluster, refusal(it)?)));
    refused
        .filter(|(cluster, (_, message))| !is_known(cluster, message))
        .map(|(cluster, (reason, message))| Refusal {
            reason,
            message: format!("on {cluster}: {message}"),
        })
        .collect()
}
