//! The output of a decision. A number of a pod or node is its place in the lists of `Observed`.

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_api::nodes::{Decisions, FreeCapacity, KeptNodes, Savings, Usage};
use kogge_model::{Node, Phase, Pod, PodSpec};

use crate::memory::Memory;

/// The annotation of a node that the autoscaler drains. Its value is `true`, or [`WAS_CORDONED`].
pub const DRAINING_ANNOTATION: &str = "kogge.dev/draining";

/// Marks the drain of a node that somebody else had cordoned. Such a node stays cordoned.
pub const WAS_CORDONED: &str = "cordoned";

/// The soft taint of the nodes that are drained next, so that evicted pods do not move twice.
pub const UNNEEDED_TAINT: &str = "kogge.dev/unneeded";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// In order, each with the autoscaler of its node or group. The memory is stored before them.
    pub effects: Vec<(Option<String>, Effect)>,
    /// The input of the next decision.
    pub memory: Memory,
    /// By autoscaler.
    pub outcomes: BTreeMap<String, Outcome>,
    /// The waiting pods. In this order the scheduler can place them on their targets.
    pub verdicts: Vec<Verdict>,
    /// The pods of unneeded nodes. In this order the scheduler can move them.
    pub moves: Vec<Move>,
    /// Whether a timer runs, so that the plan can change without an event.
    pub is_busy: bool,
}

/// A step of a plan. All steps are idempotent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Raise the size of a group, if it still is `from`.
    Grow { group: String, from: usize, to: usize },
    /// Lower the size of a group, if it still is `from`, and set its instances to remove.
    Shrink {
        group: String,
        from: usize,
        to: usize,
        instances: Vec<String>,
        /// The node that goes. It must be empty. `None` for instances without a node.
        node: Option<String>,
    },
    /// Cordon a node and mark it as draining.
    Cordon { node: String, was_cordoned: bool },
    /// Take the marks of a drain back.
    Uncordon { node: String, stays_cordoned: bool },
    /// Add or remove [`UNNEEDED_TAINT`].
    Taint { node: String, is_unneeded: bool },
    /// Request the eviction of a pod. A disruption budget may refuse it for now.
    Evict(Arc<Pod>),
    /// Hand a pod from its ReplicaSet to the Deployment with this uid, so that a successor starts.
    Release { pod: Arc<Pod>, deployment: String, at: Timestamp },
    /// Return a released pod to its ReplicaSet, which then deletes its surplus pod.
    Return(Arc<Pod>),
}

/// The result for one autoscaler.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outcome {
    pub status: Status,
    /// Reasons and messages for Events and conditions.
    pub reasons: Vec<(&'static str, String)>,
    pub decisions: Decisions,
    /// The number of nodes that the cluster does not need.
    pub unneeded: usize,
    /// The nodes that are coming, and those that may still be added, if they take any pod.
    pub growth: Vec<FreeCapacity>,
    pub usage: Option<Usage>,
    pub savings: Option<Savings>,
    pub kept_for_lone_pods: Option<KeptNodes>,
}

/// Node counts. The new count is `current + up - down`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Status {
    /// Present and requested nodes, without those that are being deleted.
    pub current: usize,
    pub up: usize,
    pub down: usize,
}

/// The decision on some waiting pods.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    pub pods: Vec<usize>,
    pub target: Option<Target>,
    /// The reason and the message of an Event. `None` while the scheduler is about to place them.
    pub event: Option<(&'static str, Arc<str>)>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    Node(usize),
    /// A node that does not exist yet. The number distinguishes it from the others of this plan.
    New {
        group: Arc<str>,
        number: usize,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Move {
    pub pod: usize,
    pub to: usize,
}

/// Whether a drain evicts the pod. Pods of DaemonSets and static pods end with their node.
pub fn has_to_move(pod: &Pod) -> bool {
    pod.phase != Phase::Finished && !pod.daemon() && !pod.mirror
}

/// Whether the node is schedulable and has no hard taints. Only such nodes count as free capacity,
/// because the hub does not consider tolerations.
pub(crate) fn takes_any_pod(node: &Node) -> bool {
    !node.unschedulable && PodSpec::default().untolerated(&node.taints).is_none()
}

pub(crate) fn is_draining(node: &Node) -> bool {
    node.annotations.contains_key(DRAINING_ANNOTATION)
}

pub(crate) fn has_unneeded_taint(node: &Node) -> bool {
    node.taints.iter().any(|it| it.key == UNNEEDED_TAINT)
}

/// Whether a node has a mark that an autoscaler takes back when it no longer manages the node.
pub fn is_marked(node: &Node) -> bool {
    is_draining(node) || has_unneeded_taint(node)
}

impl Effect {
    pub(crate) fn uncordon(node: &Node) -> Self {
        let mark = node.annotations.get(DRAINING_ANNOTATION);
        let stays_cordoned = node.unschedulable && mark.is_some_and(|it| it == WAS_CORDONED);
        Self::Uncordon { node: node.name.clone(), stays_cordoned }
    }
}
