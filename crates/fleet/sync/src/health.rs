//! The health of an object, by the rules of kstatus with three differences. A failed Pod is
//! `Failed`. A Job is `Current` when it is complete, as in Flux. A load balancer without an address
//! is `Pending`, which is reported and not waited for.
//!
//! Reading order: [`health`] selects the rule of a kind. `workloads` has the rules that count pods,
//! and `general` the rule for custom resources.

pub(crate) mod general;
mod workloads;

use jiff::{SignedDuration, Timestamp};
use kogge_api::{condition, reason, work::progress};
use kogge_model::{
    object::{condition_in, group, items, number, text},
    well_known::DEFINITION_GROUP,
};
use serde_json::Value;

pub use self::{
    general::{INSTEAD_OF_RESOURCE_SET, OPERATOR_GROUP, all_conditions, cause, general, is_stale},
    workloads::{is_serving, own_replicas},
};
use crate::{
    end::has_ended,
    fault::{self, Fault},
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Health {
    pub state: State,
    /// Empty if there is nothing to explain.
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    Current,
    /// Waits for something that may never happen. It is reported and not waited for.
    Pending,
    InProgress,
    Terminating,
    Failed,
    Unknown,
}

impl State {
    /// Whether further waiting is pointless.
    pub fn is_settled(self) -> bool {
        matches!(self, Self::Current | Self::Pending | Self::Failed)
    }

    /// The spelling of kstatus.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Current => progress::CURRENT,
            Self::Pending => progress::PENDING,
            Self::InProgress => progress::IN_PROGRESS,
            Self::Terminating => progress::TERMINATING,
            Self::Failed => progress::FAILED,
            Self::Unknown => progress::UNKNOWN,
        }
    }
}

impl Health {
    pub fn new(state: State, message: impl Into<String>) -> Self {
        Self { state, message: message.into() }
    }

    fn current() -> Self {
        Self::new(State::Current, "")
    }

    fn unobserved() -> Self {
        Self::new(State::InProgress, "the last change is not observed yet")
    }

    /// Adds the fault of a workload's pods to the health that its status gives. A lasting fault
    /// makes it `Failed`, also in the moments in which a crashing container is ready.
    #[must_use]
    pub fn with_fault(self, workload: &Value, fault: Option<&Fault>) -> Self {
        let Some(fault) = fault else { return self };
        let kind = text(workload, "/kind");
        let has_ended = has_ended(kind, &workload["status"]);
        match self.state {
            State::Terminating | State::Unknown => self,
            _ if fault.is_lasting && !has_ended => Self::new(State::Failed, &fault.message),
            State::Current | State::Pending => self,
            // The message of a Pod is about the same fault.
            state if kind == "Pod" && !has_ended => Self::new(state, &fault.message),
            _ => self.because(&fault.message),
        }
    }

    fn because(self, cause: &str) -> Self {
        match self.message.trim_end_matches('.') {
            "" => Self::new(self.state, cause),
            message => Self::new(self.state, format!("{message}: {cause}")),
        }
    }
}

/// The reason of a template's condition `Reconciling`, while its counts hide a cluster's trouble.
pub(crate) const WAITS_FOR_CLUSTERS: &str = "WaitingForClusters";

/// Time after which an unschedulable pod has failed.
const UNSCHEDULABLE_FOR: SignedDuration = SignedDuration::from_secs(15);

/// Returns the health of a live object or of a template on the hub.
///
/// The fault of a template's pods adds only to the message. So a wait ends as it would on a cluster.
pub fn health(object: &Value, now: Timestamp) -> Health {
    let found = by_kind(object, now);
    match fault::of_template(object) {
        Some(cause) if matches!(found.state, State::InProgress | State::Failed) => {
            found.because(cause)
        }
        _ => found,
    }
}

fn by_kind(object: &Value, now: Timestamp) -> Health {
    if text(object, "/kind").is_empty() {
        return Health::new(State::Unknown, "not an object");
    }
    if object.pointer("/metadata/deletionTimestamp").is_some() {
        return Health::new(State::Terminating, "being deleted");
    }
    let generation = number(object, "/metadata/generation").unwrap_or(0);
    let status = &object["status"];
    let is_held =
        holds(status, condition::RECONCILING).is_some_and(|it| it["reason"] == WAITS_FOR_CLUSTERS);
    if !is_held && number(status, "/observedGeneration").is_some_and(|it| it != generation) {
        return Health::unobserved();
    }
    if let Some(found) = by_progress(status) {
        return found;
    }
    let group = group(object);
    let kind = text(object, "/kind");
    if let Some(found) = unscheduled(group, status) {
        return found;
    }
    match (group, kind) {
        ("apps", "Deployment") => workloads::deployment(object),
        ("apps", "StatefulSet") => workloads::stateful_set(object),
        ("apps", "DaemonSet") => workloads::daemon_set(object),
        ("apps", "ReplicaSet") => workloads::replica_set(object),
        ("", "Pod") => pod(object, now),
        ("batch", "Job") => job(object),
        ("", "PersistentVolumeClaim") => claim(status),
        ("", "Service") => service(object),
        ("autoscaling", "HorizontalPodAutoscaler") => autoscaler(status),
        (DEFINITION_GROUP, "CustomResourceDefinition") => definition(status),
        ("", "ConfigMap" | "Secret") | ("batch", "CronJob") | ("policy", "PodDisruptionBudget") => {
            Health::current()
        }
        _ => by_ready(status),
    }
}

/// Returns the condition of a type if it is true.
fn holds<'a>(status: &'a Value, kind: &str) -> Option<&'a Value> {
    condition_in(status, kind).filter(|it| it["status"] == "True")
}

/// Evaluates the two conditions that kstatus defines for all controllers.
fn by_progress(status: &Value) -> Option<Health> {
    if let Some(found) = holds(status, condition::RECONCILING) {
        return Some(Health::new(State::InProgress, text(found, "/message")));
    }
    holds(status, condition::STALLED).map(|it| Health::new(State::Failed, text(it, "/message")))
}

/// The health of a template on the hub that runs on no cluster, see `status::unscheduled`.
fn unscheduled(group: &str, status: &Value) -> Option<Health> {
    let found = condition_in(status, condition::SCHEDULED)?;
    let is_workload = matches!(group, "apps" | "batch") && found["status"] == "False";
    is_workload.then(|| Health::new(State::InProgress, text(found, "/message")))
}

fn by_ready(status: &Value) -> Health {
    match condition_in(status, condition::READY) {
        Some(ready) if ready["status"] != "True" => {
            Health::new(State::InProgress, text(ready, "/message"))
        }
        _ => Health::current(),
    }
}

fn pod(object: &Value, now: Timestamp) -> Health {
    let status = &object["status"];
    match text(status, "/phase") {
        "Succeeded" => Health::current(),
        "Failed" => Health::new(State::Failed, text(status, "/message")),
        "Running" if holds(status, condition::READY).is_some() => Health::current(),
        "Running" => {
            let looping = items(status, "/containerStatuses")
                .iter()
                .find(|it| text(it, "/state/waiting/reason") == "CrashLoopBackOff");
            match looping {
                Some(it) => Health::new(
                    State::Failed,
                    format!("container {} keeps crashing", text(it, "/name")),
                ),
                None => Health::new(State::InProgress, "not ready yet"),
            }
        }
        _ => pending_pod(status, now),
    }
}

fn pending_pod(status: &Value, now: Timestamp) -> Health {
    let unschedulable = condition_in(status, "PodScheduled")
        .filter(|it| it["status"] == "False" && it["reason"] == "Unschedulable");
    let Some(found) = unschedulable else { return Health::new(State::InProgress, "pending") };
    let since: Option<Timestamp> = text(found, "/lastTransitionTime").parse().ok();
    let long = since.is_some_and(|it| now.duration_since(it) > UNSCHEDULABLE_FOR);
    let state = if long { State::Failed } else { State::InProgress };
    Health::new(state, format!("unschedulable: {}", text(found, "/message")))
}

fn job(object: &Value) -> Health {
    let status = &object["status"];
    if let Some(failed) = holds(status, "Failed") {
        return Health::new(State::Failed, text(failed, "/message"));
    }
    if holds(status, "Complete").is_some() {
        return Health::current();
    }
    if object["spec"]["suspend"] == true || holds(status, "Suspended").is_some() {
        return Health::new(State::Pending, "suspended");
    }
    if text(status, "/startTime").is_empty() {
        return Health::new(State::InProgress, "not started yet");
    }
    let done = number(status, "/succeeded").unwrap_or(0);
    match number(object, "/spec/completions") {
        Some(all) => Health::new(State::InProgress, format!("{done} of {all} completed")),
        None => Health::new(State::InProgress, "not completed yet"),
    }
}

fn claim(status: &Value) -> Health {
    match text(status, "/phase") {
        "Bound" => Health::current(),
        "Lost" => Health::new(State::Failed, "the volume is lost"),
        _ => Health::new(State::InProgress, "no volume is bound yet"),
    }
}

fn service(object: &Value) -> Health {
    let balanced = text(object, "/spec/type") == "LoadBalancer";
    if balanced && items(object, "/status/loadBalancer/ingress").is_empty() {
        return Health::new(State::Pending, "no load balancer has given it an address yet");
    }
    Health::current()
}

/// An autoscaler is `Pending` without metrics or without a target.
fn autoscaler(status: &Value) -> Health {
    let stopped =
        [condition::ABLE_TO_SCALE, condition::SCALING_ACTIVE].iter().find_map(|condition_type| {
            condition_in(status, condition_type).filter(|found| {
                found["status"] == "False" && found["reason"] != reason::SCALING_DISABLED
            })
        });
    stopped.map_or_else(Health::current, |it| Health::new(State::Pending, text(it, "/message")))
}

fn definition(status: &Value) -> Health {
    let refused = condition_in(status, "NamesAccepted").filter(|it| it["status"] == "False");
    if let Some(refused) = refused {
        return Health::new(State::Failed, text(refused, "/message"));
    }
    match condition_in(status, "Established") {
        Some(it) if it["status"] == "True" => Health::current(),
        Some(it) if it["status"] == "False" && it["reason"] != "Installing" => {
            Health::new(State::Failed, text(it, "/message"))
        }
        _ => Health::new(State::InProgress, "not established yet"),
    }
}

#[cfg(test)]
mod tests;
