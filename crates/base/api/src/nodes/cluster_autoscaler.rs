//! `ClusterAutoscaler`: bounds the number of nodes in each selected cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Condition;
use crate::fleet::{ClusterAffinity, affinity_schema};
use crate::meta::{Object, is_zero};
use crate::row::{Column, Row};
use crate::schema::{
    Schema, boolean, conditions, count, duration, integer, list_by, map, object, root, text,
};

pub type ClusterAutoscaler = Object<ClusterAutoscalerSpec, ClusterAutoscalerStatus>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterAutoscalerSpec {
    /// `false` turns scale-down off.
    pub scale_down_unneeded_workloads: bool,
    /// The labels of the nodes that count.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub node_selector: BTreeMap<String, String>,
    /// The smallest number of nodes in each cluster.
    pub min_available: u32,
    /// The largest number of nodes in each cluster. With `None` only the node groups limit it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_available: Option<u32>,
    /// Each cluster keeps room for this many pods.
    pub min_pods: u32,
    /// While a cluster has more pods than this, pending ones get no nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_pods: Option<u32>,
    /// Go duration.
    pub scale_down_unneeded_time: String,
    /// The selected clusters. The default is all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_affinity: Option<ClusterAffinity>,
}

/// How long a node must be unneeded before it is removed. The upstream autoscaler's default.
const UNNEEDED_TIME: &str = "10m";

impl Default for ClusterAutoscalerSpec {
    fn default() -> Self {
        Self {
            scale_down_unneeded_workloads: true,
            node_selector: BTreeMap::new(),
            min_available: 0,
            max_available: None,
            min_pods: 0,
            max_pods: None,
            scale_down_unneeded_time: UNNEEDED_TIME.to_owned(),
            cluster_affinity: None,
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterAutoscalerStatus {
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    /// The number of `clusters`. This and the next two fields are sums, which columns cannot
    /// compute.
    pub cluster_count: u32,
    pub current_node_count: u32,
    pub new_node_count: u32,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clusters: Vec<ClusterNodeCounts>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
}

/// `new_node_count` = `current_node_count` + `desired_scale_up_count` - `desired_scale_down_count`,
/// always: build it with [`ClusterNodeCounts::new`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterNodeCounts {
    pub name: String,
    pub current_node_count: u32,
    pub desired_scale_up_count: u32,
    pub desired_scale_down_count: u32,
    pub new_node_count: u32,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
}

impl ClusterNodeCounts {
    /// Creates counts that add up: no more nodes are removed than are present or added.
    pub fn new(name: &str, current: u32, up: u32, down: u32) -> Self {
        let all = current.saturating_add(up);
        let down = down.min(all);
        Self {
            name: name.to_owned(),
            current_node_count: current,
            desired_scale_up_count: all - current,
            desired_scale_down_count: down,
            new_node_count: all - down,
            ..Self::default()
        }
    }
}

pub(super) fn row() -> Row {
    Row {
        group: "autoscaling",
        version: "v1beta2",
        kind: "ClusterAutoscaler",
        plural: "clusterautoscalers",
        singular: "clusterautoscaler",
        short_names: &["ca"],
        categories: &["fleet"],
        namespaced: false,
        has_status: true,
        read_only: false,
        schema: root(
            "Keeps the number of nodes in each selected cluster within bounds.",
            [("spec", spec()), ("status", status())],
        )
        .required(&["spec"])
        .build(),
        columns: vec![
            Column::integer("Min", ".spec.minAvailable"),
            Column::integer("Max", ".spec.maxAvailable"),
            Column::integer("Clusters", ".status.clusterCount"),
            Column::integer("Nodes", ".status.currentNodeCount"),
            Column::integer("New", ".status.newNodeCount"),
            Column::text("Ready", ".status.conditions[?(@.type==\"Ready\")].status"),
            Column::age(),
            Column::boolean("Scale-Down", ".spec.scaleDownUnneededWorkloads").wide(),
            Column::integer("Min-Pods", ".spec.minPods").wide(),
            Column::integer("Max-Pods", ".spec.maxPods").wide(),
        ],
    }
}

fn spec() -> Schema {
    object(
        "Bounds for each cluster.",
        [
            (
                "scaleDownUnneededWorkloads",
                boolean("Whether nodes that are not needed are removed.").default(true),
            ),
            ("nodeSelector", map("Labels of the nodes that count.", text("Value."))),
            ("minAvailable", count("Smallest number of nodes in each cluster.").default(0)),
            ("maxAvailable", count("Largest number of nodes in each cluster.")),
            ("minPods", count("Each cluster keeps room for this many pods.").default(0)),
            (
                "maxPods",
                count("While a cluster has more pods than this, pending ones get no nodes."),
            ),
            (
                "scaleDownUnneededTime",
                duration("How long a node must be unneeded before it is removed.")
                    .default(UNNEEDED_TIME),
            ),
            ("clusterAffinity", affinity_schema("Selected clusters. The default is all.")),
        ],
    )
}

fn status() -> Schema {
    object(
        "Nodes of each cluster.",
        [
            ("observedGeneration", integer("Generation that this status is about.")),
            ("clusterCount", count("Number of clusters that have reported their nodes.")),
            ("currentNodeCount", count("Ready and requested nodes of all clusters.")),
            ("newNodeCount", count("Nodes of all clusters after the present changes.")),
            ("conditions", conditions()),
            (
                "clusters",
                list_by(
                    "Node counts of each selected cluster.",
                    "name",
                    object(
                        "newNodeCount = currentNodeCount + desiredScaleUpCount - desiredScaleDownCount.",
                        [
                            ("name", text("Name of the cluster.")),
                            ("currentNodeCount", count("Ready and requested nodes.")),
                            ("desiredScaleUpCount", count("Nodes to add.")),
                            ("desiredScaleDownCount", count("Nodes to remove.")),
                            ("newNodeCount", count("Nodes after these changes.")),
                            ("reason", text("Reason of the decision, as one word.")),
                            ("message", text("Explanation of the decision.")),
                        ],
                    ),
                ),
            ),
        ],
    )
}
