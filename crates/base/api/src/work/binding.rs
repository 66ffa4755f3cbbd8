//! `ResourceBinding`: the clusters of one template. Only the hub writes it.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_model::{
    ObjectKey,
    object::group_of,
    well_known::{CLUSTER_POLICY_NAME, FAILED_OVER_FROM, POLICY_NAME, POLICY_NAMESPACE},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    groups::AffinityGroups,
    requirements::{Component, ReplicaRequirements},
};
use crate::{
    Condition, condition, find_condition,
    fleet::Cluster,
    meta::{Object, ObjectMeta, is_zero},
    policy::{Failover, Placement, Suspension, placement},
    schema::{HasSchema, anything, list, text},
};

/// Also the type of `ClusterResourceBinding`, for templates without a namespace.
pub type ResourceBinding = Object<BindingSpec, BindingStatus>;

/// The namespace and the name of the policy that a binding records. A ClusterPropagationPolicy has no
/// namespace.
pub fn policy_name(binding: &ObjectMeta) -> Option<(Option<&str>, &str)> {
    let recorded = |name: &str| binding.annotations.get(name).map(String::as_str);
    match recorded(POLICY_NAME) {
        Some(name) => Some((recorded(POLICY_NAMESPACE).or(Some(&binding.namespace)), name)),
        None => Some((None, recorded(CLUSTER_POLICY_NAME)?)),
    }
}

/// The key of that policy.
pub fn policy_key(binding: &ObjectMeta) -> Option<ObjectKey> {
    policy_name(binding).map(|(namespace, name)| crate::policy::key(namespace, name))
}

/// The clusters that a failover has left, and that a rebalance could use again.
pub fn returned_clusters<'a>(
    binding: &ResourceBinding,
    clusters: impl IntoIterator<Item = &'a Cluster>,
) -> Vec<&'a str> {
    let Some(left) = binding.metadata.annotations.get(FAILED_OVER_FROM) else { return Vec::new() };
    let is_back = |cluster: &&Cluster| {
        let name = &cluster.metadata.name;
        left.split(',').any(|it| it == name)
            && cluster.spec.taints.is_empty()
            && find_condition(&cluster.status.conditions, condition::READY)
                .is_some_and(Condition::is_true)
            && binding
                .spec
                .graceful_eviction_tasks
                .iter()
                .all(|it| it.from_cluster != *name || it.only_delays_return())
    };
    clusters.into_iter().filter(is_back).map(|it| it.metadata.name.as_str()).collect()
}

/// Placement of the object.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["resource"]))]
#[schema(field("schedulerName", text("Name of the scheduler.")))]
pub struct BindingSpec {
    /// The placed object.
    pub resource: ObjectReference,
    /// Replicas of the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u32>,
    /// Requirements of one replica.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica_requirements: Option<ReplicaRequirements>,
    /// Kinds of pods of an object whose replicas cannot be divided.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub components: Vec<Component>,
    /// Chosen clusters.
    pub clusters: Vec<TargetCluster>,
    /// Clusters, and the division of replicas.
    ///
    /// The hub copies the policy's placement at the time of the decision.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "super::compact::serialize")]
    #[schema(with(|_| placement()))]
    pub placement: Option<Placement>,
    /// Whether the ConfigMaps, Secrets and other objects that it uses follow it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub propagate_deps: bool,
    /// Abort or Overwrite, if the object exists on a cluster and is not managed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub conflict_resolution: String,
    /// Time of the last request to place it again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reschedule_triggered_at: Option<Timestamp>,
    /// Moves off failed clusters.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(with(|about| list(about, anything("A move off a failed cluster."))))]
    pub graceful_eviction_tasks: Vec<EvictionTask>,
    /// As in the policy.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "super::compact::serialize")]
    #[schema(with(anything))]
    pub failover: Option<Failover>,
    /// As in the policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(anything))]
    pub suspension: Option<Suspension>,
    /// As in the policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preserve_resources_on_deletion: Option<bool>,
    /// Its affinityGroup and antiAffinityGroup.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(anything))]
    pub workload_affinity_groups: Option<AffinityGroups>,
    /// Bindings of objects that use this one. Only the computed binding of a dependency has any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(with(|about| list(about, anything("A binding."))))]
    pub required_by: Vec<Dependent>,
    /// Whether replicas that get no node move, unless the policy forbids it. Bindings of earlier
    /// releases lack it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub moves_waiting_replicas: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub capacity_move: Option<CapacityMove>,
    /// Clusters that run more than their share until the new replicas are ready, each with all its
    /// replicas.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub surplus: Vec<TargetCluster>,
}

impl BindingSpec {
    pub fn is_placed_on(&self, cluster: &str) -> bool {
        self.clusters.iter().any(|it| it.name == cluster)
    }

    /// The clusters that the template has left, and whose copies still run.
    pub fn old_copies(&self) -> impl Iterator<Item = &String> {
        let kept = self.graceful_eviction_tasks.iter().filter(|it| it.keeps_place());
        let names = kept.map(|it| &it.from_cluster).chain(self.surplus.iter().map(|it| &it.name));
        names.filter(|it| !self.is_placed_on(it))
    }
}

/// Last move of replicas between a full cluster and others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct CapacityMove {
    /// Time of the move.
    pub time: Timestamp,
    /// The move and its cause.
    pub message: String,
    /// Clusters that were full. They get no further replicas during their pause.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(each("End of the pause."))]
    pub full_until: BTreeMap<String, Timestamp>,
    /// Number of times that a cluster was still full after its pause.
    pub failures: u32,
    /// Further replicas by cluster. When they are ready, as many stop on other clusters.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(each("Number of replicas."))]
    pub returning: BTreeMap<String, u32>,
}

/// The binding of an object that uses a dependency.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Dependent {
    pub namespace: String,
    pub name: String,
    pub clusters: Vec<TargetCluster>,
    /// Karmada has no such field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource: Option<ObjectReference>,
}

/// The placed object.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, HasSchema,
)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["apiVersion", "kind", "name"]))]
pub struct ObjectReference {
    /// API version of the object.
    pub api_version: String,
    /// Kind of the object.
    pub kind: String,
    /// Namespace of the object.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// Uid of the object.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub uid: String,
    /// Version of the object that was placed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub resource_version: String,
}

impl ObjectReference {
    /// Reads the template of a binding, also if its other fields are unreadable.
    pub fn in_binding(binding: &Value) -> Option<Self> {
        Self::deserialize(binding["spec"].get("resource")?).ok()
    }

    pub fn key(&self) -> ObjectKey {
        ObjectKey::new(group_of(&self.api_version), &self.kind, &self.namespace, &self.name)
    }
}

/// A cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["name"]))]
#[schema(field("components", list("Replicas of components.", anything("A component."))))]
pub struct TargetCluster {
    /// Name of the cluster.
    pub name: String,
    /// Replicas on the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u32>,
}

/// The reason of an eviction task for a workload that was unhealthy.
pub const APPLICATION_FAILURE: &str = "ApplicationFailure";

/// The reason of an eviction task for a cluster that has failed.
pub const TAINT_UNTOLERATED: &str = "TaintUntolerated";

/// The reason of an eviction task for a cluster that is drained.
pub const DRAIN: &str = "Drain";
/// The reason of a task for the cluster that gives its copy back after a drain.
pub const DRAIN_ENDED: &str = "DrainEnded";
/// The reason of a task for an object without pods that has left with its workloads.
pub const WORKLOADS_LEFT: &str = "WorkloadsLeft";

/// A move off a failed cluster. While the task exists, the template is not placed there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct EvictionTask {
    pub from_cluster: String,
    /// `Directly`, `Gracefully` or `Never`.
    pub purge_mode: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u32>,
    /// The ready replicas in the cluster's last report. An autoscaled copy starts with as many.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_replicas: Option<u64>,
    pub reason: String,
    pub message: String,
    pub producer: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grace_period_seconds: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub creation_timestamp: Option<Timestamp>,
    /// Labels for the copies on new clusters.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub preserved_label_state: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clusters_before_failover: Vec<String>,
    /// Since when the old copy is no longer kept. Karmada ends the task at that time. kogge keeps
    /// it until the template may use the cluster again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub purged_at: Option<Timestamp>,
    /// Since when the copy runs again after a drain. Placement then gives the cluster its replicas
    /// back, and removes the task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub returned_at: Option<Timestamp>,
}

impl EvictionTask {
    /// Whether the old copy is still kept.
    pub fn keeps_place(&self) -> bool {
        self.purged_at.is_none() && self.purge_mode != "Directly"
    }

    /// Whether a failover is complete, and the task only keeps the template from returning too soon.
    pub fn only_delays_return(&self) -> bool {
        self.reason == TAINT_UNTOLERATED && self.purged_at.is_some()
    }
}

/// State of the object on its clusters.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct BindingStatus {
    /// Generation of this binding that the scheduler last handled.
    #[serde(skip_serializing_if = "is_zero")]
    pub scheduler_observed_generation: i64,
    /// Same as schedulerObservingAffinityName.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub scheduler_observed_affinity_name: String,
    /// Group of spec.placement.clusterAffinities in use.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub scheduler_observing_affinity_name: String,
    /// Time of the last placement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_scheduled_time: Option<Timestamp>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// Report of each cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub aggregated_status: Vec<AggregatedStatusItem>,
    /// Old objects that stay while an override fails.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept_objects: Vec<KeptObject>,
    /// State of the move off each cluster that has failed or is drained.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub moves: Vec<MoveReport>,
    /// Clusters of the policy's workloads, if the object does not follow them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Name of a cluster."))]
    pub parted_from: Vec<String>,
    /// Policy that names the object's kind, while a policy for * keeps the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_from: Option<PolicyReference>,
}

/// The move of an object off one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MoveReport {
    /// Name of the cluster.
    pub cluster_name: String,
    /// State of the move.
    pub message: String,
    /// Whether the object already runs on every other cluster that its policy allows.
    pub runs_everywhere: bool,
    /// End of the toleration that keeps the object on the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
}

/// A propagation policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
pub struct PolicyReference {
    /// Namespace of a PropagationPolicy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Name of the policy.
    pub name: String,
}

/// An object.
///
/// A cluster keeps it while an override fails. A restarted hub could not compute it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct KeptObject {
    /// Name of the cluster.
    pub cluster_name: String,
    /// The placed object.
    pub resource: ObjectReference,
}

/// A report.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct AggregatedStatusItem {
    /// Name of the cluster.
    pub cluster_name: String,
    /// Status of the object on the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<Value>,
    /// Whether the latest version is on the cluster.
    pub applied: bool,
    /// Reason why it is not.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub applied_message: String,
    /// Healthy, Unhealthy or Unknown.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub health: String,
    /// Progress: Current, InProgress, Pending, Failed, Terminating or Unknown.
    ///
    /// These are the words of kstatus. `Pending` means that the object waits for something that may
    /// never come. Karmada has no such field.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub state: String,
    /// Whether the cluster has an object of this name that belongs to somebody else. Karmada has no
    /// such field.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub conflict: bool,
}
