//! The input and output of a decision.

use jiff::{SignedDuration, Timestamp};
use kogge_model::{Labels, Node, Pod};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The annotation of a node that the autoscaler drains. Nodes that others cordoned do not have it.
pub const DRAINING_ANNOTATION: &str = "kogge.dev/draining";

/// The part of a ClusterAutoscaler's `spec` that applies to one cluster.
#[derive(Debug, Clone, Default)]
pub struct Spec {
    /// The labels of the nodes that count.
    pub node_selector: Labels,
    pub min_available: usize,
    /// `None` means no limit.
    pub max_available: Option<usize>,
    /// The cluster always keeps capacity for this many pods.
    pub min_pods: usize,
    /// While the cluster has more pods than this, pending ones get no nodes.
    pub max_pods: Option<usize>,
    /// Whether unneeded nodes are removed.
    pub scale_down: bool,
    /// How long a node must be unneeded before it is removed.
    pub unneeded_time: SignedDuration,
}

/// A node group of the provider.
#[derive(Debug, Clone, Default)]
pub struct Group {
    pub name: String,
    pub min: usize,
    pub max: usize,
    /// The number of nodes that the provider is asked for.
    pub target: usize,
    /// A node of this group before it exists.
    pub template: Node,
    /// The price of a node, in any unit that all groups share.
    pub price: u64,
    /// The provider has no such nodes, or failed to create one recently.
    pub backoff: bool,
}

/// The input of a decision.
#[derive(Debug, Clone, Default)]
pub struct Observed {
    pub now: Timestamp,
    pub spec: Spec,
    pub nodes: Vec<Node>,
    /// Requested nodes that have not registered yet, made from their templates.
    pub coming: Vec<Node>,
    pub pods: Vec<Arc<Pod>>,
    pub groups: Vec<Group>,
    /// From the last plan.
    pub unneeded_since: BTreeMap<String, Timestamp>,
    /// Nodes that have been unready for too long to wait for them.
    pub long_unready: BTreeSet<String>,
}

/// Node counts: `new = current + up - down`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Status {
    /// Ready and coming nodes.
    pub current_node_count: usize,
    pub desired_scale_up_count: usize,
    pub desired_scale_down_count: usize,
    pub new_node_count: usize,
}

/// A step of a plan. All steps are idempotent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Set a higher target for a group.
    IncreaseGroup { group: String, to: usize },
    /// Cordon a node and mark it as draining.
    Cordon(String),
    /// Uncordon a node that is needed again.
    Uncordon(String),
    /// Request the eviction of a pod. A disruption budget may refuse it for now.
    Evict(Arc<Pod>),
    /// Mark the node for deletion, then set a lower target for its group.
    RemoveNode { group: String, node: String, to: usize },
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    pub status: Status,
    /// In order.
    pub effects: Vec<Effect>,
    /// Reasons and messages for events and conditions, also for the decision to do nothing.
    pub reasons: Vec<(&'static str, String)>,
    /// Input of the next decision.
    pub unneeded_since: BTreeMap<String, Timestamp>,
    /// Pending pods that fit on present or requested nodes. Other autoscalers need not add nodes
    /// for them.
    pub served: Vec<Arc<Pod>>,
}
