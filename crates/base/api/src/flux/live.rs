//! The live health of an instance: its condition `WorkloadsHealthy`, and its `status.workloads`.

use kogge_model::object::{self, items, text};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    Condition, ConditionStatus, condition, kind::KUSTOMIZATION, reason, schema::HasSchema,
};

/// The annotations of an instance's object that is read by name through the hub.
pub const LIVE_OWNER: &str = "kogge.dev/owner";
pub const LIVE_REVISION: &str = "kogge.dev/revision";
pub const LIVE_HEALTH: &str = "kogge.dev/health";
pub const LIVE_MESSAGE: &str = "kogge.dev/health-message";

// The variants are ordered from the best to the worst. Their names are the reasons of the condition.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, HasSchema,
)]
pub enum LiveHealth {
    #[default]
    Healthy,
    /// The object waits for something that may never happen, and works as intended.
    Pending,
    /// No rule can judge the object's status.
    Unjudged,
    /// The agent cannot report the object.
    NotReported,
    /// The agent has yet to report the last change.
    ReportPending,
    ClusterNotReady,
    /// The workload serves, and replaces or adds pods.
    Progressing,
    NotReady,
    ObjectMissing,
    RepairFailed,
    /// Pods have a fault that does not pass by itself.
    PodFailure,
    /// The workload had ready pods, and now has none.
    Unavailable,
    /// The object's own status reports a failure.
    Failed,
}

impl LiveHealth {
    pub fn parse(name: &str) -> Option<Self> {
        Self::deserialize(&Value::from(name)).ok()
    }

    pub fn name(self) -> String {
        format!("{self:?}")
    }

    /// Whether a person has to act. Better states may pass by themselves.
    pub fn is_fault(self) -> bool {
        self >= Self::ObjectMissing
    }

    pub fn status(self) -> ConditionStatus {
        if self <= Self::Pending {
            ConditionStatus::True
        } else if self < Self::Progressing {
            ConditionStatus::Unknown
        } else {
            ConditionStatus::False
        }
    }

    /// Reads the condition of an instance or a parent, with its message.
    pub fn of(owner: &Value) -> Option<(Self, &str)> {
        let found = object::condition(owner, condition::WORKLOADS_HEALTHY)?;
        let health = Self::parse(text(found, "/reason")).unwrap_or(Self::NotReported);
        Some((health, text(found, "/message")))
    }
}

/// An object on the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct LiveObject {
    /// Namespace, name, group and kind, joined by _.
    pub id: String,
    /// Health of the object.
    pub health: LiveHealth,
    /// Cause, if the object is not healthy.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Ready pods of a workload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<u32>,
    /// Desired pods of a workload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u32>,
    /// Images of a workload's containers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Image."))]
    pub images: Vec<String>,
}

impl LiveObject {
    /// Reads `status.workloads`.
    pub fn all(instance: &Value) -> impl Iterator<Item = Self> {
        items(instance, "/status/workloads").iter().filter_map(|it| Self::deserialize(it).ok())
    }
}

/// Whether a Kustomization has applied its newest revision, and only the health of its objects keeps
/// it from being ready.
fn awaits_health(owner: &Value) -> bool {
    let ready = object::condition(owner, condition::READY);
    let reasons = [reason::PROGRESSING, reason::HEALTH_CHECK_FAILED];
    owner["kind"] == KUSTOMIZATION.name
        && ready.is_some_and(|it| reasons.contains(&text(it, "/reason")))
}

/// The message of an instance that is not ready. Its condition `Ready` has only the symptom of a wait,
/// such as a timeout, so the cause from the cluster comes first.
pub fn with_cause(instance: &Value, ready: &Condition, live: Option<(LiveHealth, &str)>) -> String {
    match live.filter(|(health, _)| health.status() == ConditionStatus::False) {
        Some((_, cause)) if awaits_health(instance) => cause.to_owned(),
        Some((health, cause))
            if (health > LiveHealth::Progressing || ready.reason == reason::PROGRESSING)
                && !ready.message.contains(cause) =>
        {
            format!("{cause}; {}", ready.message)
        }
        _ => ready.message.clone(),
    }
}

/// The chart version or the commit whose objects are on the cluster, or the revision of a source.
pub fn running_revision(instance: &Value) -> &str {
    let deployed = items(instance, "/status/history").iter().find(|it| it["status"] == "deployed");
    let all = [
        deployed.map_or("", |it| text(it, "/chartVersion")),
        if awaits_health(instance) { text(instance, "/status/lastAttemptedRevision") } else { "" },
        text(instance, "/status/lastAppliedRevision"),
        text(instance, "/status/artifact/revision"),
    ];
    all.into_iter().find(|it| !it.is_empty()).unwrap_or_default()
}
