//! Cluster, in Karmada's shape.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::agent::{self, AgentSummary};
use crate::Condition;
use crate::meta::{LabelSelector, LocalReference, Object};
use crate::row::{Column, Row};
use crate::schema::{
    Schema, boolean, conditions, count, integer, label_selector, list, map, object, one_of,
    quantity, reference, root, taints, text,
};

pub type Cluster = Object<ClusterSpec, ClusterStatus>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterSpec {
    /// Uid of the cluster's kube-system namespace. It prevents a cluster from joining twice.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub id: String,
    pub sync_mode: SyncMode,
    #[serde(rename = "apiEndpoint", skip_serializing_if = "String::is_empty")]
    pub api_endpoint: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<LocalReference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub impersonator_secret_ref: Option<LocalReference>,
    #[serde(rename = "insecureSkipTLSVerification", skip_serializing_if = "std::ops::Not::not")]
    pub insecure_skip_tls_verification: bool,
    #[serde(rename = "proxyURL", skip_serializing_if = "String::is_empty")]
    pub proxy_url: String,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub proxy_header: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub provider: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub region: String,
    /// Deprecated upstream in favour of `zones`. Read, but never written.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub zone: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub taints: Vec<Taint>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub resource_models: Vec<ResourceModel>,
}

impl ClusterSpec {
    /// Returns `zones` or, for older objects, the deprecated `zone`.
    pub fn all_zones(&self) -> Vec<String> {
        let one = Some(self.zone.clone()).filter(|it| !it.is_empty());
        if self.zones.is_empty() { one.into_iter().collect() } else { self.zones.clone() }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SyncMode {
    /// The hub dials the cluster.
    #[default]
    Push,
    /// The cluster's agent dials the hub.
    Pull,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Taint {
    pub key: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub value: String,
    pub effect: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_added: Option<Timestamp>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ResourceModel {
    pub grade: u32,
    pub ranges: Vec<ResourceModelRange>,
}

/// Quantities as text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ResourceModelRange {
    pub name: String,
    pub min: String,
    pub max: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterStatus {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub kubernetes_version: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub api_enablements: Vec<ApiEnablement>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_summary: Option<NodeSummary>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_summary: Option<ResourceSummary>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent: Option<AgentSummary>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ApiEnablement {
    /// For example `v1` or `apps/v1`.
    pub group_version: String,
    pub resources: Vec<ApiResource>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ApiResource {
    pub name: String,
    pub kind: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeSummary {
    pub total_num: u32,
    pub ready_num: u32,
}

/// Quantities as text, by resource name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ResourceSummary {
    /// The capacity of all schedulable nodes.
    pub allocatable: BTreeMap<String, String>,
    /// The requests of pods without a node.
    pub allocating: BTreeMap<String, String>,
    /// The requests of pods on nodes.
    pub allocated: BTreeMap<String, String>,
}

pub(super) fn row() -> Row {
    Row {
        group: "cluster.karmada.io",
        version: "v1alpha1",
        kind: "Cluster",
        plural: "clusters",
        singular: "cluster",
        short_names: &[],
        categories: &["fleet"],
        namespaced: false,
        has_status: true,
        read_only: false,
        schema: root("A member cluster of the fleet.", [("spec", spec()), ("status", status())])
            .required(&["spec"])
            .build(),
        columns: vec![
            Column::text("Version", ".status.kubernetesVersion"),
            Column::text("Mode", ".spec.syncMode"),
            Column::text("Ready", r#".status.conditions[?(@.type=="Ready")].status"#),
            Column::age(),
            // Last, so that the other columns keep their positions.
            Column::text("Note", r#".status.conditions[?(@.reason=="WaitsForState")].type"#),
            Column::text("Region", ".spec.region").wide(),
            Column::text("Zones", ".spec.zones").wide(),
            Column::text("APIEndpoint", ".spec.apiEndpoint").wide(),
        ],
    }
}

fn spec() -> Schema {
    object(
        "Connection to the cluster, and its properties.",
        [
            ("id", text("Uid of the cluster's kube-system namespace.")),
            (
                "syncMode",
                one_of(
                    "Push: the hub dials the cluster. Pull: the cluster's agent dials the hub.",
                    &["Push", "Pull"],
                )
                .default("Push"),
            ),
            ("apiEndpoint", text("URL of the cluster's API.")),
            ("secretRef", reference("Secret with token and caBundle, or kubeconfig.")),
            ("impersonatorSecretRef", reference("Secret with a token that may impersonate.")),
            ("insecureSkipTLSVerification", boolean("Do not check the cluster's certificate.")),
            ("proxyURL", text("URL of a proxy to the cluster.")),
            ("proxyHeader", map("Headers for the proxy.", text("Value."))),
            ("provider", text("Provider of the cluster's machines.")),
            ("region", text("Region of the cluster.")),
            ("zone", text("Deprecated: use zones.")),
            ("zones", list("Zones of the cluster's nodes.", text("Zone."))),
            ("taints", taints("Taints of the cluster.")),
            ("resourceModels", resource_models()),
        ],
    )
}

fn resource_models() -> Schema {
    let range = [
        ("name", text("Name of the resource.")),
        ("min", quantity("Smallest capacity, included.")),
        ("max", quantity("Largest capacity, excluded.")),
    ];
    let model = [
        ("grade", integer("Number of the grade.")),
        ("ranges", list("Capacity of a node of this grade.", object("A range.", range))),
    ];
    list("Grades of node sizes.", object("A grade.", model))
}

fn status() -> Schema {
    let resource = [("name", text("Plural name.")), ("kind", text("Kind."))];
    let enablement = [
        ("groupVersion", text("Group and version.")),
        ("resources", list("Resources of this version.", object("A resource.", resource))),
    ];
    let amounts = |about: &str| map(about, quantity("Amount."));
    object(
        "Last report of the cluster.",
        [
            ("kubernetesVersion", text("Version of the cluster's API server.")),
            (
                "apiEnablements",
                list("APIs that the cluster serves.", object("An API.", enablement)),
            ),
            ("conditions", conditions()),
            ("agent", agent::schema()),
            (
                "nodeSummary",
                object(
                    "Number of nodes.",
                    [("totalNum", count("All nodes.")), ("readyNum", count("Ready nodes."))],
                ),
            ),
            (
                "resourceSummary",
                object(
                    "Resources of all nodes.",
                    [
                        ("allocatable", amounts("Capacity for pods.")),
                        ("allocating", amounts("Requests of pods that wait for a node.")),
                        ("allocated", amounts("Requests of pods on nodes.")),
                    ],
                ),
            ),
        ],
    )
}

/// The schema of `clusterAffinity`. A cluster must match every part. Without any part, all clusters
/// match.
pub(crate) fn affinity_schema(about: &str) -> Schema {
    let expression = [
        ("key", one_of("Field.", &["provider", "region", "zone"])),
        ("operator", one_of("Operator.", &["In", "NotIn", "Exists", "DoesNotExist"])),
        ("values", list("Values for In and NotIn.", text("Value."))),
    ];
    object(
        about,
        [
            ("clusterNames", list("Only these clusters.", text("Name of a cluster."))),
            ("exclude", list("Never these clusters.", text("Name of a cluster."))),
            ("labelSelector", label_selector("Only clusters with these labels.")),
            (
                "fieldSelector",
                object(
                    "Only clusters with these fields.",
                    [(
                        "matchExpressions",
                        list(
                            "Requirements. All must hold.",
                            object("A requirement.", expression).required(&["key", "operator"]),
                        ),
                    )],
                ),
            ),
        ],
    )
}

/// The type of `clusterAffinity`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterAffinity {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cluster_names: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exclude: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub label_selector: Option<LabelSelector>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field_selector: Option<FieldSelector>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FieldSelector {
    pub match_expressions: Vec<crate::LabelSelectorRequirement>,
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
