//! `ResourceBinding`: the clusters of one template. Only the hub writes it.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_model::{ObjectKey, object::group_of};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Condition;
use crate::meta::{Object, is_zero};
use crate::policy::placement;
use crate::row::{Column, Row};
use crate::schema::{
    Schema, anything, boolean, conditions, count, integer, list, map, object, quantity, root, text,
    time,
};

/// Also the type of `ClusterResourceBinding`, for templates without a namespace.
pub type ResourceBinding = Object<BindingSpec, BindingStatus>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BindingSpec {
    pub resource: ObjectReference,
    /// Absent for templates without replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica_requirements: Option<ReplicaRequirements>,
    pub clusters: Vec<TargetCluster>,
    /// The policy's placement at the time of the decision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement: Option<Value>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub propagate_deps: bool,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub conflict_resolution: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reschedule_triggered_at: Option<Timestamp>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub graceful_eviction_tasks: Vec<EvictionTask>,
    /// As in the policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspension: Option<Suspension>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preserve_resources_on_deletion: Option<bool>,
    /// The groups that the placement's `workloadAffinity` gives the template.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workload_affinity_groups: Option<Value>,
    /// Bindings of the templates that use this object.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub required_by: Vec<Value>,
}

/// The clusters that get no changes for now, as in the policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Suspension {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dispatching: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dispatching_on_clusters: Option<SuspendedClusters>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SuspendedClusters {
    pub cluster_names: Vec<String>,
}

impl Suspension {
    /// Whether a cluster keeps its present objects.
    pub fn holds(&self, cluster: &str) -> bool {
        let listed = self.dispatching_on_clusters.iter().flat_map(|it| &it.cluster_names);
        self.dispatching == Some(true) || listed.into_iter().any(|it| it == cluster)
    }

    /// Whether any cluster keeps its present objects.
    pub fn holds_any(&self) -> bool {
        let listed =
            self.dispatching_on_clusters.as_ref().is_some_and(|it| !it.cluster_names.is_empty());
        self.dispatching == Some(true) || listed
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ObjectReference {
    pub api_version: String,
    pub kind: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    pub name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub uid: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub resource_version: String,
}

impl ObjectReference {
    pub fn key(&self) -> ObjectKey {
        ObjectKey::new(group_of(&self.api_version), &self.kind, &self.namespace, &self.name)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReplicaRequirements {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub resource_request: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_claim: Option<Value>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TargetCluster {
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u32>,
}

/// The reason of an eviction task for a workload that was unhealthy.
pub const APPLICATION_FAILURE: &str = "ApplicationFailure";

/// A move off a failed cluster. While the task exists, the template is not placed there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct EvictionTask {
    pub from_cluster: String,
    /// `Directly`, `Gracefully` or `Never`.
    pub purge_mode: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u32>,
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
}

impl EvictionTask {
    /// Whether the old copy is still kept.
    pub fn keeps_place(&self) -> bool {
        self.purged_at.is_none() && self.purge_mode != "Directly"
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BindingStatus {
    #[serde(skip_serializing_if = "is_zero")]
    pub scheduler_observed_generation: i64,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub scheduler_observed_affinity_name: String,
    /// The same value under Karmada's name.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub scheduler_observing_affinity_name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_scheduled_time: Option<Timestamp>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub aggregated_status: Vec<AggregatedStatusItem>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept_objects: Vec<KeptObject>,
}

/// An object that a cluster keeps while an override fails. A restarted hub could not compute it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct KeptObject {
    pub cluster_name: String,
    pub resource: ObjectReference,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AggregatedStatusItem {
    pub cluster_name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<Value>,
    pub applied: bool,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub applied_message: String,
    /// `Healthy`, `Unhealthy` or `Unknown`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub health: String,
    /// A status of kstatus: `Current`, `InProgress`, `Failed`, `Terminating` or `Unknown`.
    /// `Pending` if the object waits for something that may never come. Karmada has no such field.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub state: String,
}

pub(super) fn row(
    kind: &'static str,
    plural: &'static str,
    singular: &'static str,
    short_names: &'static [&'static str],
    namespaced: bool,
) -> Row {
    Row {
        group: "work.karmada.io",
        version: "v1alpha2",
        kind,
        plural,
        singular,
        short_names,
        categories: &["karmada-io", "fleet"],
        namespaced,
        has_status: true,
        read_only: true,
        schema: root(
            "Clusters of one object, and their reports about it. Written by the hub.",
            [("spec", spec()), ("status", status())],
        )
        .required(&["spec"])
        .build(),
        columns: vec![
            Column::text("Scheduled", r#".status.conditions[?(@.type=="Scheduled")].status"#),
            Column::text("FullyApplied", r#".status.conditions[?(@.type=="FullyApplied")].status"#),
            Column::text("Clusters", ".spec.clusters[*].name").wide(),
            Column::age(),
        ],
    }
}

fn spec() -> Schema {
    let target = [
        ("name", text("Name of the cluster.")),
        ("replicas", count("Replicas on the cluster.")),
        ("components", list("Replicas of components.", anything("A component."))),
    ];
    let requirements = [
        ("resourceRequest", map("Resource requests of one replica.", quantity("Amount."))),
        ("nodeClaim", anything("Node selector, affinity and tolerations of a replica.")),
        ("namespace", text("Namespace of the quota that applies.")),
        ("priorityClassName", text("Priority class.")),
    ];
    object(
        "Placement of the object.",
        [
            ("resource", resource()),
            ("replicas", count("Replicas of the object.")),
            ("replicaRequirements", object("Requirements of one replica.", requirements)),
            ("components", list("Components of the object.", anything("A component."))),
            (
                "clusters",
                list("Chosen clusters.", object("A cluster.", target).required(&["name"])),
            ),
            ("placement", placement()),
            (
                "propagateDeps",
                boolean(
                    "Whether the ConfigMaps, Secrets and other objects that it uses follow it.",
                ),
            ),
            (
                "conflictResolution",
                text("Abort or Overwrite, if the object exists on a cluster and is not managed."),
            ),
            ("rescheduleTriggeredAt", time("Time of the last request to place it anew.")),
            (
                "gracefulEvictionTasks",
                list("Moves off failed clusters.", anything("A move off a failed cluster.")),
            ),
            ("requiredBy", list("Bindings of objects that use this one.", anything("A binding."))),
            ("workloadAffinityGroups", anything("Its affinityGroup and antiAffinityGroup.")),
            ("schedulerName", text("Name of the scheduler.")),
            ("failover", anything("As in the policy.")),
            ("suspension", anything("As in the policy.")),
            ("preserveResourcesOnDeletion", boolean("As in the policy.")),
        ],
    )
    .required(&["resource"])
}

fn resource() -> Schema {
    object(
        "The placed object.",
        [
            ("apiVersion", text("API version of the object.")),
            ("kind", text("Kind of the object.")),
            ("namespace", text("Namespace of the object.")),
            ("name", text("Name of the object.")),
            ("uid", text("Uid of the object.")),
            ("resourceVersion", text("Version of the object that was placed.")),
        ],
    )
    .required(&["apiVersion", "kind", "name"])
}

fn status() -> Schema {
    let item = [
        ("clusterName", text("Name of the cluster.")),
        ("status", anything("Status of the object on the cluster.")),
        ("applied", boolean("Whether the latest version is on the cluster.")),
        ("appliedMessage", text("Reason why it is not.")),
        ("health", text("Healthy, Unhealthy or Unknown.")),
        ("state", text("Progress: Current, InProgress, Pending, Failed, Terminating or Unknown.")),
    ];
    let kept = [("clusterName", text("Name of the cluster.")), ("resource", resource())];
    object(
        "State of the object on its clusters.",
        [
            (
                "schedulerObservedGeneration",
                integer("Generation of this binding that the scheduler last handled."),
            ),
            (
                "schedulerObservingAffinityName",
                text("Group of spec.placement.clusterAffinities in use."),
            ),
            ("schedulerObservedAffinityName", text("Same as schedulerObservingAffinityName.")),
            ("lastScheduledTime", time("Time of the last placement.")),
            ("conditions", conditions()),
            ("aggregatedStatus", list("Report of each cluster.", object("A report.", item))),
            (
                "keptObjects",
                list("Old objects that stay while an override fails.", object("An object.", kept)),
            ),
        ],
    )
}
