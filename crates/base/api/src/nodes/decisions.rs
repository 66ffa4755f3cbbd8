//! The reasons of a ClusterAutoscaler on one cluster, for `kogge why` and the console.
//!
//! An agent reports them, and the hub keeps them in memory. They are too large for a status.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Decisions {
    /// Each node that the autoscaler selects is in one entry.
    pub nodes: Vec<NodeDecision>,
    /// The last nodes that came and went, the oldest first.
    pub changes: Vec<NodeChange>,
    /// The pods that wait for a node, by owner.
    pub pods: Vec<PodDecision>,
}

/// Nodes that stay or go for the same reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeDecision {
    pub reason: String,
    /// Follows the name of a node: `stays: pods request more than 50 % of it`.
    pub message: String,
    pub nodes: Vec<String>,
}

/// A node that was added or removed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeChange {
    pub node: String,
    pub group: String,
    pub time: Timestamp,
    /// `false` for a node that was removed.
    pub added: bool,
    /// Follows the name of the node: `was added for 3 pods of ReplicaSet shop/web-5d9c7`.
    pub message: String,
}

/// Waiting pods of one owner that get a node, or get none, for the same reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PodDecision {
    pub namespace: String,
    /// The kind of the controller, such as `ReplicaSet`. `Pod` for a pod without one.
    pub kind: String,
    pub name: String,
    pub count: u32,
    /// The reason of the Event on each pod: `TriggeredScaleUp` or `NotTriggerScaleUp`.
    pub reason: String,
    /// The message of that Event: `no node is added: the cluster has reached maxPods 50`.
    pub message: String,
}
