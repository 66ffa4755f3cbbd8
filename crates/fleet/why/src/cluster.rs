//! The state of an object on one cluster, from the item in the status of its binding.

use kogge_api::work::{AggregatedStatusItem, progress, rating};
use kogge_model::object::{self, text};
use serde::Serialize;
use serde_json::Value;

/// The state of an object, on one cluster or in the whole fleet. The variants are ordered: the
/// fleet's state is the greatest of the clusters' states.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum State {
    Healthy,
    /// The object exists. Its kind has no status, or no rule can judge that.
    Applied,
    /// The Job or Pod has succeeded.
    Complete,
    RollingOut,
    /// The Job has not finished yet.
    Running,
    Pending,
    Deleting,
    /// The cluster lacks the newest version.
    NotApplied,
    Unhealthy,
    Unknown,
    /// No cluster runs the object. Only used for the fleet.
    Nowhere,
    /// The object configures the hub. Only used for the fleet.
    HubOnly,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct OnCluster {
    pub name: String,
    pub state: State,
    /// Whether the cluster has the newest version.
    pub applied: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i64>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// The chart version or the commit that an instance has applied.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub revision: String,
    /// Whether the cluster refuses the object.
    #[serde(skip)]
    pub is_refused: bool,
    /// Whether the object is a Job or a Pod that has ended with a failure.
    #[serde(skip)]
    pub has_failed: bool,
}

impl OnCluster {
    /// Reads the item of a binding for an object of this kind.
    pub fn of(kind: &str, item: &AggregatedStatusItem) -> Self {
        let status = item.status.as_ref().unwrap_or(&Value::Null);
        let number = |fields: [&str; 2]| fields.iter().find_map(|it| object::number(status, it));
        let replicas = number(["replicas", "desiredNumberScheduled"]);
        let ready = number(["readyReplicas", "numberReady"]);
        Self {
            name: item.cluster_name.clone(),
            state: if item.applied { state(kind, item) } else { State::NotApplied },
            applied: item.applied,
            ready: replicas.map(|_| ready.unwrap_or(0)),
            replicas,
            message: item.applied_message.clone(),
            revision: String::new(),
            is_refused: !item.applied && item.health == rating::UNHEALTHY,
            has_failed: has_failed(kind, status),
        }
    }

    /// Returns the state on a cluster that has not reported yet.
    pub fn unreported(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            state: State::NotApplied,
            applied: false,
            ready: None,
            replicas: None,
            message: "no report yet".to_owned(),
            revision: String::new(),
            is_refused: false,
            has_failed: false,
        }
    }

    /// Returns a text such as `rolling out, 1 of 2 updated` or
    /// `unhealthy, 0 of 2 ready: container web keeps crashing`.
    pub fn text(&self) -> String {
        let state = self.state.text();
        let message = &self.message;
        if self.state == State::RollingOut && !message.is_empty() {
            return format!("{state}, {message}");
        }
        let mut text = state.to_owned();
        if let (Some(ready), Some(replicas)) = (self.ready, self.replicas) {
            text.push_str(&format!(", {ready} of {replicas} ready"));
        }
        if !self.revision.is_empty() {
            text.push_str(&format!(", at {}", self.revision));
        }
        if !message.is_empty() {
            text.push_str(&format!(": {message}"));
        }
        text
    }
}

impl State {
    pub fn text(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Applied => "applied",
            Self::Complete => "complete",
            Self::RollingOut => "rolling out",
            Self::Running => "running",
            Self::Pending => "pending",
            Self::Deleting => "being deleted",
            Self::NotApplied => "not applied",
            Self::Unhealthy => "unhealthy",
            Self::Unknown => "unknown",
            Self::Nowhere => "nowhere",
            Self::HubOnly => "on the hub only",
        }
    }
}

fn has_failed(kind: &str, status: &Value) -> bool {
    match kind {
        "Job" => object::condition_in(status, "Failed").is_some_and(|it| it["status"] == "True"),
        "Pod" => text(status, "phase") == "Failed",
        _ => false,
    }
}

/// Returns the state of an object whose newest version is on the cluster.
fn state(kind: &str, item: &AggregatedStatusItem) -> State {
    let has_pods = ["Deployment", "StatefulSet", "DaemonSet", "ReplicaSet"].contains(&kind);
    let phase = item.status.as_ref().map_or("", |it| text(it, "phase"));
    match (item.state.as_str(), item.health.as_str()) {
        // No health rule can judge the status of this kind.
        (progress::CURRENT, rating::UNKNOWN) => State::Applied,
        (progress::CURRENT, _) | ("", rating::HEALTHY) => match kind {
            "Job" => State::Complete,
            "Pod" if phase == "Succeeded" => State::Complete,
            _ if item.status.is_none() => State::Applied,
            _ => State::Healthy,
        },
        (progress::IN_PROGRESS, _) if has_pods => State::RollingOut,
        (progress::IN_PROGRESS, _) if kind == "Job" => State::Running,
        (progress::IN_PROGRESS | progress::PENDING, _) => State::Pending,
        // An older hub reports only the health.
        ("", rating::UNHEALTHY) if phase == "Pending" => State::Pending,
        (progress::FAILED, _) | ("", rating::UNHEALTHY) => State::Unhealthy,
        (progress::TERMINATING, _) => State::Deleting,
        _ => State::Unknown,
    }
}
