//! Conditions as in metav1: their types, and the rule for their transition time. [`crate::reason`]
//! has their reasons.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    message::{Details, Message, unboxed},
    schema::{HasSchema, Schema, list_by},
};

// Types of conditions of many kinds.
pub const READY: &str = "Ready";
pub const RECONCILING: &str = "Reconciling";
pub const STALLED: &str = "Stalled";
pub const UNSUPPORTED: &str = "Unsupported";

// Clusters.
pub const CONNECTED: &str = "Connected";
pub const DEAD: &str = "Dead";
pub const MAINTENANCE: &str = "Maintenance";
pub const FROZEN: &str = "Frozen";
/// kogge changes nothing in some namespaces of the cluster, since their data is being restored.
pub const REPAIR_PAUSED: &str = "RepairPaused";
pub const FAILOVER_HELD: &str = "FailoverHeld";
pub const DELETIONS_HELD: &str = "DeletionsHeld";
pub const DATA_LEFT: &str = "DataLeft";
pub const DELETIONS_HANG: &str = "DeletionsHang";
pub const FIELDS_CONTESTED: &str = "FieldsContested";
pub const HUB_RECOVERING: &str = "HubRecovering";
/// The end of a recovery would have rolled the cluster back, so it gets no changes.
pub const AHEAD_OF_HUB: &str = "AheadOfHub";
/// A Cluster whose agent reports only a part of some lists, since they exceed their budgets.
pub const REPORT_INCOMPLETE: &str = "ReportIncomplete";
/// kogge changes nothing on the Cluster. The reason is `ClusterReadOnly` while the cluster gives it no
/// right to write, and then `ClusterNotAccepted` until an admin has accepted the plan. It is
/// `RightsMissing` if a cluster with objects of the fleet has taken the rights back.
pub const READ_ONLY: &str = "ReadOnly";
/// The cluster exports and imports the Services of its cluster set.
pub const SERVICES_SHARED: &str = "ServicesShared";

// Bindings and templates.
pub const SCHEDULED: &str = "Scheduled";
pub const FULLY_APPLIED: &str = "FullyApplied";
pub const FAILOVER: &str = "Failover";
pub const POD_FAILURE: &str = "PodFailure";

// Variants of sources.
/// False while the hub cannot pass a change of the origin on. Otherwise it is absent.
pub const FOLLOWS_ORIGIN: &str = "FollowsOrigin";

// BackupStorageLocations.
/// The hub has a Backup for each backup in the location.
pub const LISTED: &str = "Listed";
/// The Velero of clusters has the key of a location with the hub's own backups.
pub const KEY_ON_CLUSTERS: &str = "KeyOnClusters";

// Deployments.
pub const PROGRESSING: &str = "Progressing";

// FederatedHPAs.
pub const ABLE_TO_SCALE: &str = "AbleToScale";
pub const SCALING_ACTIVE: &str = "ScalingActive";
pub const SCALING_LIMITED: &str = "ScalingLimited";

// Sources, Alerts, Kustomizations and Federations.
pub const ARTIFACT_IN_STORAGE: &str = "ArtifactInStorage";
pub const FETCH_FAILED: &str = "FetchFailed";
pub const DELIVERED: &str = "Delivered";
pub const INSTANCES: &str = "Instances";
pub const STAGED: &str = "Staged";
pub const WORKLOADS_HEALTHY: &str = "WorkloadsHealthy";
pub const PRUNED: &str = "Pruned";
pub const PRUNE_HELD: &str = "PruneHeld";
pub const REMOVAL_HELD: &str = "RemovalHeld";
/// A root instance runs with the settings that `flux bootstrap` has put into Git.
pub const BOOTSTRAP: &str = "Bootstrap";
/// The cluster has the sources and the controllers of Flux that the applied objects need.
pub const PREREQUISITES: &str = "Prerequisites";
/// If this is false, the next upgrade of a HelmRelease waits, since its hooks would overtake a stage.
pub const HOOKS_STAGED: &str = "HooksStaged";
/// If this is false, the next upgrade of a HelmRelease withholds an API that its chart has seen so far.
pub const CAPABILITIES_KEPT: &str = "CapabilitiesKept";
/// If one of these is false, a part of Git has no effect, although its owner may be ready.
pub const CAVEATS: [&str; 3] = [BOOTSTRAP, FULLY_APPLIED, PREREQUISITES];

/// A condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase")]
#[schema(required(&["type"]), list(conditions))]
pub struct Condition {
    /// Type of the condition, in CamelCase.
    #[serde(rename = "type")]
    pub kind: String,
    /// Whether the condition holds.
    pub status: ConditionStatus,
    /// Reason of the status, as one word in CamelCase.
    #[serde(default)]
    pub reason: String,
    /// Details about the status.
    #[serde(default)]
    pub message: String,
    /// Facts of the message, for programs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<Box<Details>>,
    /// Time of the last change of status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_transition_time: Option<Timestamp>,
    /// Generation that this condition describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum ConditionStatus {
    True,
    False,
    Unknown,
}

impl From<bool> for ConditionStatus {
    fn from(holds: bool) -> Self {
        if holds { Self::True } else { Self::False }
    }
}

impl Condition {
    pub fn new(
        kind: &str,
        status: impl Into<ConditionStatus>,
        reason: &str,
        message: impl Into<Message>,
    ) -> Self {
        let Message { text: message, details } = message.into();
        Self {
            kind: kind.to_owned(),
            status: status.into(),
            reason: reason.to_owned(),
            message,
            details,
            last_transition_time: None,
            observed_generation: None,
        }
    }

    #[must_use]
    pub fn observed(mut self, generation: i64) -> Self {
        self.observed_generation = Some(generation);
        self
    }

    pub fn details(&self) -> &Details {
        unboxed(self.details.as_deref())
    }

    /// The message without its advice.
    pub fn cause(&self) -> &str {
        let cause = &self.details().cause;
        if cause.is_empty() { &self.message } else { cause }
    }

    /// The message with its details, for another condition that quotes it.
    pub fn to_message(&self) -> Message {
        Message { text: self.message.clone(), details: self.details.clone() }
    }

    pub fn is_true(&self) -> bool {
        self.status == ConditionStatus::True
    }
}

pub fn find_condition<'a>(all: &'a [Condition], kind: &str) -> Option<&'a Condition> {
    all.iter().find(|it| it.kind == kind)
}

/// Replaces the condition of the same type, or appends the new one. Its transition time is `now`
/// only if the status has changed. Returns whether anything changed, so that callers can skip the
/// write.
pub fn set_condition(all: &mut Vec<Condition>, mut condition: Condition, now: Timestamp) -> bool {
    let old = all.iter_mut().find(|old| old.kind == condition.kind);
    let kept = old.as_ref().filter(|old| old.status == condition.status);
    condition.last_transition_time =
        kept.and_then(|old| old.last_transition_time).or_else(|| Some(whole_seconds(now)));
    match old {
        Some(old) if *old == condition => false,
        Some(old) => {
            *old = condition;
            true
        }
        None => {
            all.push(condition);
            true
        }
    }
}

/// Rounds a time down, since Kubernetes writes whole seconds.
pub fn whole_seconds(at: Timestamp) -> Timestamp {
    Timestamp::from_second(at.as_second()).unwrap_or(at)
}

pub(crate) fn conditions() -> Schema {
    list_by("Conditions of this object, one for each type.", "type", Condition::schema())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_millisecond(second * 1000 + 250).unwrap()
    }

    #[test]
    fn transition_time_changes_only_with_the_status() {
        let mut all = Vec::new();
        assert!(set_condition(&mut all, Condition::new("Ready", false, "Pending", "a"), at(10)));
        assert!(set_condition(&mut all, Condition::new("Ready", false, "Waiting", "b"), at(20)));
        let ready = find_condition(&all, "Ready").unwrap();
        assert_eq!(ready.last_transition_time.unwrap().to_string(), "1970-01-01T00:00:10Z");
        assert_eq!(ready.reason, "Waiting");
        assert!(set_condition(&mut all, Condition::new("Ready", true, "Done", ""), at(30)));
        let ready = find_condition(&all, "Ready").unwrap();
        assert_eq!(ready.last_transition_time.unwrap().as_second(), 30);
    }

    #[test]
    fn equal_condition_is_no_change() {
        let mut all = Vec::new();
        let it = Condition::new("Ready", true, "Done", "all there").observed(3);
        assert!(set_condition(&mut all, it.clone(), at(10)));
        assert!(!set_condition(&mut all, it, at(99)));
        assert_eq!(all.len(), 1);
    }
}
