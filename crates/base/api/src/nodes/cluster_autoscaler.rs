//! `ClusterAutoscaler`: bounds the number of nodes in each selected cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    Condition,
    fleet::ClusterAffinity,
    kind,
    meta::{Object, is_zero},
    row::{Column, Row},
    schema::HasSchema,
};

pub type ClusterAutoscaler = Object<ClusterAutoscalerSpec, ClusterAutoscalerStatus>;

/// Bounds for each cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterAutoscalerSpec {
    /// Whether nodes that are not needed are removed.
    #[schema(default(true))]
    pub scale_down_unneeded_workloads: bool,
    /// Labels of the nodes that count.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(each("Value."))]
    pub node_selector: BTreeMap<String, String>,
    /// Smallest number of nodes in each cluster.
    #[schema(default(0))]
    pub min_available: u32,
    /// Largest number of nodes in each cluster.
    ///
    /// With `None` only the node groups limit it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_available: Option<u32>,
    /// Each cluster keeps capacity for this many pods.
    #[schema(default(0))]
    pub min_pods: u32,
    /// While a cluster has more pods than this, pending ones get no nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_pods: Option<u32>,
    /// How long a node must be unneeded before it is removed.
    #[schema(duration, default("10m"))]
    pub scale_down_unneeded_time: String,
    /// Selected clusters. The default is all.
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

/// Nodes of each cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterAutoscalerStatus {
    /// Generation that this status is about.
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    /// Number of clusters that have reported their nodes.
    ///
    /// This and the next two fields are sums, which columns cannot compute.
    pub cluster_count: u32,
    /// Ready and requested nodes of all clusters.
    pub current_node_count: u32,
    /// Nodes of all clusters after the present changes.
    pub new_node_count: u32,
    /// Node counts of each selected cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(keyed("name"))]
    pub clusters: Vec<ClusterNodeCounts>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
}

/// newNodeCount = currentNodeCount + desiredScaleUpCount - desiredScaleDownCount.
///
/// [`ClusterNodeCounts::new`] ensures that.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["name"]))]
pub struct ClusterNodeCounts {
    /// Name of the cluster.
    pub name: String,
    /// Ready and requested nodes.
    pub current_node_count: u32,
    /// Nodes to add.
    pub desired_scale_up_count: u32,
    /// Nodes to remove.
    pub desired_scale_down_count: u32,
    /// Nodes after these changes.
    pub new_node_count: u32,
    /// Reason of the decision, as one word.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// Explanation of the decision.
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
    let about = "Keeps the number of nodes in each selected cluster within bounds.";
    Row {
        short_names: &["ca"],
        categories: &["fleet"],
        columns: vec![
            Column::integer("Min", ".spec.minAvailable"),
            Column::integer("Max", ".spec.maxAvailable"),
            Column::integer("Clusters", ".status.clusterCount"),
            Column::integer("Nodes", ".status.currentNodeCount"),
            Column::integer("New", ".status.newNodeCount"),
            Column::ready(),
            Column::age(),
            Column::boolean("Scale-Down", ".spec.scaleDownUnneededWorkloads").wide(),
            Column::integer("Min-Pods", ".spec.minPods").wide(),
            Column::integer("Max-Pods", ".spec.maxPods").wide(),
        ],
        ..Row::new(
            kind::AUTOSCALER,
            about,
            ClusterAutoscalerSpec::schema(),
            ClusterAutoscalerStatus::schema(),
        )
    }
}
