//! `ClusterAutoscaler`: bounds the number of nodes in each selected cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::share::{Amounts, FleetHeadroom, Share, Usage};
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
    /// Pods of a cluster past this number get no nodes. System pods do not count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_pods: Option<u32>,
    /// How long a node must be unneeded before it is removed.
    #[schema(duration, default("10m"))]
    pub scale_down_unneeded_time: String,
    /// Selected clusters. The default is all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_affinity: Option<ClusterAffinity>,
    /// Report changes no node, and shows the changes that Scale would make. The default is Scale.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<Mode>,
    /// Measure by which plans for new nodes are compared. The default is Price.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expander: Option<Expander>,
    /// Whether groups of spot nodes are used before others, whatever their price.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prefer_spot: Option<bool>,
    /// Whether a half-empty node is replaced by a cheaper one. The default is false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replace_underused_nodes: Option<bool>,
    /// Whether a pod with a hostPath or an emptyDir on disk keeps its node. The default is true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skip_nodes_with_local_storage: Option<bool>,
    /// Whether a pod of kube-system without a disruption budget keeps its node in its first hour.
    /// The default is true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skip_nodes_with_system_pods: Option<bool>,
    /// Whether the only ready pod of a workload stays until its successor is ready, and keeps its
    /// node if no successor can run beside it. The default is true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protect_lone_pods: Option<bool>,
    /// Keys of further taints that a node has only while it starts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Key of a taint."))]
    pub startup_taints: Vec<String>,
    /// How long a requested node may take to start. The default is 15m.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(duration)]
    pub max_node_provision_time: Option<String>,
    /// Limits for the sum of all selected clusters. An absent field sets no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fleet_budget: Option<Amounts>,
    /// LargestCluster: the other clusters keep capacity for the workloads of any one cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fleet_headroom: Option<FleetHeadroom>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum Mode {
    #[default]
    Scale,
    Report,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum Expander {
    /// The lowest sum of prices.
    #[default]
    Price,
    /// The least capacity that no pod requests.
    LeastWaste,
    /// The groups with the highest priority, and among those the lowest sum of prices.
    Priority,
}

impl ClusterAutoscalerSpec {
    /// Returns the spec as the hub sends it to an agent, with the share of its cluster.
    ///
    /// An older agent would ignore a mode or a budget, and scale. So these go inside a spec that
    /// such an agent refuses, with a message that names the cause.
    pub fn to_message(&self, share: Option<&Share>) -> Value {
        let field = match (self.mode, self.fleet_budget, self.fleet_headroom) {
            (Some(Mode::Report), ..) => "mode: Report",
            (_, Some(_), _) => "fleetBudget",
            (.., Some(_)) => "fleetHeadroom",
            _ => return json!(self),
        };
        let share = Share { held: None, ..share.cloned().unwrap_or_default() };
        let refused = format!("{field} needs an agent of kogge 0.3");
        json!({"spec": self, "share": share, "scaleDownUnneededTime": refused})
    }

    /// Reads the result of [`Self::to_message`].
    pub fn from_message(message: &Value) -> Result<(Self, Share), serde_json::Error> {
        let share = message.get("share").map(Share::deserialize).transpose()?;
        Ok((Self::deserialize(message.get("spec").unwrap_or(message))?, share.unwrap_or_default()))
    }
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
            mode: None,
            expander: None,
            prefer_spot: None,
            replace_underused_nodes: None,
            skip_nodes_with_local_storage: None,
            skip_nodes_with_system_pods: None,
            protect_lone_pods: None,
            startup_taints: Vec::new(),
            max_node_provision_time: None,
            fleet_budget: None,
            fleet_headroom: None,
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
    /// Present and requested nodes of all clusters.
    pub current_node_count: u32,
    /// Nodes of all clusters after the present changes.
    pub new_node_count: u32,
    /// Node counts of each selected cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(keyed("name"))]
    pub clusters: Vec<ClusterNodeCounts>,
    /// Parts of fleetBudget and fleetHeadroom. The hub stores them before it sends them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(keyed("name"))]
    pub shares: Vec<Share>,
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
    /// Present and requested nodes, whether they are ready or not.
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
    #[serde(skip_serializing_if = "Option::is_none")]
    pub savings: Option<Savings>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub usage: Option<Usage>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_for_lone_pods: Option<KeptNodes>,
}

/// Nodes that would be removed if that took no workload offline.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct KeptNodes {
    /// Number of these nodes.
    pub nodes: u32,
    /// Their price for an hour, as a decimal number. A group without a price adds nothing.
    pub hourly_price: String,
}

/// Savings that the mode Scale would make. Only the mode Report has them.
///
/// Amounts are decimal numbers in the currency of the node groups' prices.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Savings {
    /// Price for an hour of the nodes that would be gone by now.
    pub hourly: String,
    /// Sum of these prices since the report began.
    pub total: String,
    /// Sum of the hours for which each node would have been gone, also of nodes without a price.
    pub node_hours: u32,
    /// Time at which the report began.
    pub since: String,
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
            Column::text("Mode", ".spec.mode").wide(),
        ],
        ..Row::new(
            kind::AUTOSCALER,
            about,
            ClusterAutoscalerSpec::schema(),
            ClusterAutoscalerStatus::schema(),
        )
    }
}
