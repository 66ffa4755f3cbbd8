//! The faults of pods. `kogge check health` and the status of workloads share these rules.
//!
//! Reading order: `container` (one container's status), `symptom` (the faults of a pod, with their
//! times), `image` (the causes of a failed pull), `references` (the objects that a pod needs),
//! `sign` (the texts, and the patience of a workload's status), `availability` (a workload without ready pods).

mod availability;
mod container;
pub mod image;
pub mod references;
mod sign;
mod symptom;
#[cfg(test)]
mod tests;

use kogge_api::condition;
use kogge_model::{
    object::{condition_in, items, text},
    terminal::is_control,
    text::shorten,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::{
    availability::{Availability, pods},
    container::Container,
    sign::{Cause, Sign},
    symptom::{Kind, PROVISION, SETTLE, START, Symptom, has_ended, symptoms},
};

const MAX_EXCERPT_BYTES: usize = 300;

/// The fault of a workload's pods on one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Fault {
    /// Kubernetes' word for the fault, such as `CrashLoopBackOff`.
    pub reason: String,
    /// One line. It names no pod and no count of restarts, so it stays the same.
    pub message: String,
    /// False while the fault may still pass by itself.
    pub is_lasting: bool,
    /// The workload had ready pods, and now has none.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_down: bool,
}

/// Returns the message of a template's condition [`POD_FAILURE`].
pub fn of_template(template: &Value) -> Option<&str> {
    let found = condition_in(&template["status"], condition::POD_FAILURE)?;
    (found["status"] == "True").then(|| text(found, "/message"))
}

/// Returns the kind and the name of a pod's controller, or of the Deployment of that. It needs no
/// ReplicaSets.
pub fn workload(pod: &Value) -> Option<(&str, &str)> {
    let owners = items(pod, "/metadata/ownerReferences");
    let owner = owners.iter().find(|it| it["controller"] == true)?;
    let hash = pod["metadata"]["labels"]["pod-template-hash"].as_str();
    Some(kogge_model::object::workload_of(text(owner, "/kind"), text(owner, "/name"), hash))
}

/// Returns a controller's message as one short line with a full stop.
pub fn excerpt(message: &str) -> String {
    let words = message.split(|it: char| it.is_whitespace() || is_control(it));
    let line = words.filter(|it| !it.is_empty()).collect::<Vec<_>>().join(" ");
    if line.is_empty() {
        return "no reason is given.".to_owned();
    }
    format!("{}.", shorten(line.trim_end_matches('.'), MAX_EXCERPT_BYTES))
}

/// Cuts the random name of the pod off the API server's reason for refusing it.
pub fn refusal(message: &str) -> &str {
    message.split_once(" is forbidden: ").map_or(message, |(_, reason)| reason)
}

/// Cuts off the scheduler's attempts to make space, which repeat the reasons.
pub fn filter_results(message: &str) -> &str {
    let attempts = [" no new claims", " still not schedulable", " preemption:"];
    &message[..attempts.iter().filter_map(|it| message.find(it)).min().unwrap_or(message.len())]
}

/// Whether an answer of an API server shows that one of its cluster's webhooks is down.
pub fn is_webhook_down(answer: &str) -> bool {
    answer.contains("failed calling webhook")
}
