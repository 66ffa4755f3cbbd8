//! Cluster, in Karmada's shape.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{agent::AgentSummary, changes::ChangeTimes};
use crate::{
    Condition, RawQuantity, kind,
    lenient::or_default,
    meta::{LabelSelector, LabelSelectorRequirement, LocalReference, Object},
    row::{Column, Row},
    schema::{HasSchema, Schema, integer, list, object, one_of, quantities, quantity, text},
};

pub type Cluster = Object<ClusterSpec, ClusterStatus>;

/// Connection to the cluster, and its properties.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterSpec {
    /// Uid of the cluster's kube-system namespace.
    ///
    /// The uid prevents a cluster from joining twice.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// Push: the hub dials the cluster. Pull: the cluster's agent dials the hub.
    #[schema(default("Push"))]
    pub sync_mode: SyncMode,
    /// ReadOnly: kogge reads the cluster and changes nothing there. By default it is Managed.
    ///
    /// Only an explicit Managed ends ReadOnly, so that no manifest does it by leaving the field out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access: Option<ClusterAccess>,
    /// URL of the cluster's API.
    #[serde(rename = "apiEndpoint", skip_serializing_if = "String::is_empty")]
    pub api_endpoint: String,
    /// Secret with token and caBundle, or kubeconfig.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<LocalReference>,
    /// Secret with a token that may impersonate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub impersonator_secret_ref: Option<LocalReference>,
    /// Do not check the cluster's certificate.
    #[serde(rename = "insecureSkipTLSVerification", skip_serializing_if = "std::ops::Not::not")]
    pub insecure_skip_tls_verification: bool,
    /// URL of a proxy to the cluster.
    #[serde(rename = "proxyURL", skip_serializing_if = "String::is_empty")]
    pub proxy_url: String,
    /// Headers for the proxy.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(each("Value."))]
    pub proxy_header: BTreeMap<String, String>,
    /// Provider of the cluster's machines.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub provider: String,
    /// Region of the cluster.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub region: String,
    /// Deprecated: use zones.
    ///
    /// kogge reads it, and never writes it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub zone: String,
    /// Zones of the cluster's nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Zone."))]
    pub zones: Vec<String>,
    /// Taints of the cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub taints: Vec<Taint>,
    /// Times at which the cluster takes changes. By default always.
    #[serde(skip_serializing_if = "ChangeTimes::is_empty")]
    pub changes: ChangeTimes,
    /// Grades of node sizes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub resource_models: Vec<ResourceModel>,
}

impl ClusterSpec {
    pub fn is_read_only(&self) -> bool {
        self.access == Some(ClusterAccess::ReadOnly)
    }

    /// Returns `zones` or, for older objects, the deprecated `zone`.
    pub fn all_zones(&self) -> Vec<String> {
        let one = Some(self.zone.clone()).filter(|it| !it.is_empty());
        if self.zones.is_empty() { one.into_iter().collect() } else { self.zones.clone() }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum SyncMode {
    /// The hub dials the cluster.
    #[default]
    Push,
    /// The cluster's agent dials the hub.
    Pull,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum ClusterAccess {
    Managed,
    ReadOnly,
}

/// A taint. It keeps workloads away that do not tolerate it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["key", "effect"]))]
pub struct Taint {
    /// Taint key.
    pub key: String,
    /// Taint value.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub value: String,
    /// Effect on workloads that do not tolerate the taint.
    #[schema(words(&["NoSchedule", "PreferNoSchedule", "NoExecute"]))]
    pub effect: String,
    /// Time when the taint was added.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_added: Option<Timestamp>,
}

/// A grade.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ResourceModel {
    /// Number of the grade.
    pub grade: i64,
    /// Capacity of a node of this grade.
    pub ranges: Vec<ResourceModelRange>,
}

/// A range.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ResourceModelRange {
    /// Name of the resource.
    pub name: String,
    /// Smallest capacity, included.
    #[schema(with(quantity))]
    #[serde(deserialize_with = "or_default")]
    pub min: Option<RawQuantity>,
    /// Largest capacity, excluded.
    #[schema(with(quantity))]
    #[serde(deserialize_with = "or_default")]
    pub max: Option<RawQuantity>,
}

/// Last report of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterStatus {
    /// Version of the cluster's API server.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub kubernetes_version: String,
    /// APIs that the cluster serves.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub api_enablements: kogge_model::Interned<Vec<ApiEnablement>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// Number of nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_summary: Option<NodeSummary>,
    /// Resources of all nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_summary: Option<ResourceSummary>,
    /// Node autoscalers on the cluster besides kogge's: cluster-autoscaler or Karpenter.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Name of an autoscaler."))]
    pub other_autoscalers: Vec<String>,
    /// Namespaces in which the agent has paused its work, for a restore of data.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Name of a namespace."))]
    pub paused_namespaces: Vec<String>,
    /// Objects that the conditions DataLeft, DeletionsHang and FieldsContested name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notices: Vec<ObjectNotice>,
    /// Facts from an agent that dials the hub. The hub uses them while the agent is silent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent: Option<AgentSummary>,
}

/// An object that needs a user's attention.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ObjectNotice {
    /// Type of the condition that names the object.
    pub condition: String,
    /// API group of the object.
    pub group: String,
    /// Kind of the object.
    pub kind: String,
    /// Namespace of the object.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// State of the object.
    pub message: String,
    /// Server on which a user can delete the object, if it only stays for its data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delete_on: Option<DeleteOn>,
}

/// The server of a left object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum DeleteOn {
    Cluster,
    Hub,
}

impl ObjectNotice {
    pub fn key(&self) -> kogge_model::ObjectKey {
        kogge_model::ObjectKey::new(&self.group, &self.kind, &self.namespace, &self.name)
    }
}

/// An API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ApiEnablement {
    /// Group and version.
    pub group_version: String,
    /// Resources of this version.
    pub resources: Vec<ApiResource>,
}

/// A resource.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ApiResource {
    /// Plural name.
    pub name: String,
    /// Kind.
    pub kind: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeSummary {
    /// All nodes.
    pub total_num: u32,
    /// Ready nodes.
    pub ready_num: u32,
}

/// Quantities as text, by resource name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ResourceSummary {
    /// Capacity for pods.
    #[serde(deserialize_with = "kogge_model::json::quantity_texts")]
    #[schema(with(quantities))]
    pub allocatable: BTreeMap<String, String>,
    /// Requests of pods that wait for a node.
    #[serde(deserialize_with = "kogge_model::json::quantity_texts")]
    #[schema(with(quantities))]
    pub allocating: BTreeMap<String, String>,
    /// Requests of pods on nodes.
    #[serde(deserialize_with = "kogge_model::json::quantity_texts")]
    #[schema(with(quantities))]
    pub allocated: BTreeMap<String, String>,
}

/// The type of a condition that holds the cluster, or `Dead` for the three reasons of a death.
const NOTE: &str = concat!(
    r#".status.conditions[?(@.reason=="WaitsForState" || @.reason=="DeclaredByObservers""#,
    r#" || @.type=="ReadOnly" || @.reason=="UnreachableTooLong" || @.reason=="DeclaredByAdministrator")].type"#
);

pub(super) fn row() -> Row {
    let about = "A member cluster of the fleet.";
    Row {
        categories: &["fleet"],
        columns: vec![
            Column::text("Version", ".status.kubernetesVersion"),
            Column::text("Mode", ".spec.syncMode"),
            Column::ready(),
            Column::age(),
            // Last, so that the other columns keep their positions.
            Column::text("Note", NOTE),
            Column::text("Maintenance", r#".status.conditions[?(@.type=="Maintenance")].reason"#),
            Column::text("Region", ".spec.region").wide(),
            Column::text("Zones", ".spec.zones").wide(),
            Column::text("APIEndpoint", ".spec.apiEndpoint").wide(),
            Column::text("Changes", r#".status.conditions[?(@.type=="Frozen")].reason"#).wide(),
        ],
        ..Row::new(kind::CLUSTER, about, ClusterSpec::schema(), ClusterStatus::schema())
    }
}

pub(crate) fn affinity_schema(about: &str) -> Schema {
    ClusterAffinity::schema().about(about)
}

fn field_requirements(about: &str) -> Schema {
    let requirement = LabelSelectorRequirement::schema().about("A requirement.");
    list(about, requirement.field("key", one_of("Field.", &["provider", "region", "zone"])))
}

/// A cluster must match every part. Without any part, all clusters match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterAffinity {
    /// Only these clusters.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Name of a cluster."))]
    pub cluster_names: Vec<String>,
    /// Never these clusters.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Name of a cluster."))]
    pub exclude: Vec<String>,
    /// Only clusters with these labels.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub label_selector: Option<LabelSelector>,
    /// Only clusters with these fields.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field_selector: Option<FieldSelector>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct FieldSelector {
    /// Requirements. All must hold.
    #[schema(with(field_requirements))]
    pub match_expressions: Vec<LabelSelectorRequirement>,
}

pub(crate) fn toleration_schema() -> Schema {
    list(
        "Taints of clusters that the workloads tolerate.",
        object(
            "A toleration.",
            [
                ("key", text("Taint key. With Exists, an empty key matches every taint.")),
                ("operator", one_of("Operator.", &["Exists", "Equal"])),
                ("value", text("Taint value, for Equal.")),
                (
                    "effect",
                    one_of(
                        "Taint effect. An empty one matches every effect.",
                        &["", "NoSchedule", "PreferNoSchedule", "NoExecute"],
                    ),
                ),
                (
                    "tolerationSeconds",
                    integer("How long NoExecute is tolerated. Without it, forever."),
                ),
            ],
        ),
    )
}
