//! The kinds for nodes: a ClusterAutoscaler bounds their number, a NodeGroup provides them.

mod capacity;
mod cluster_autoscaler;
mod decisions;
mod node_group;
mod share;

pub use capacity::{FreeCapacity, MAX_WORKLOADS, WorkloadPods};
pub use cluster_autoscaler::{
    ClusterAutoscaler, ClusterAutoscalerSpec, ClusterAutoscalerStatus, ClusterNodeCounts, Expander,
    KeptNodes, Mode, Savings,
};
pub use decisions::{Decisions, NodeChange, NodeDecision, PodDecision};
pub use node_group::{
    Instance, InstanceState, NodeGroup, NodeGroupSpec, NodeGroupStatus, NodeTemplate, OUT_OF_QUOTA,
    OUT_OF_STOCK, UPDATING, definition,
};
pub use share::{Amounts, FleetHeadroom, Grant, Headroom, Share, Usage, decimal, millionths};

use crate::Row;

pub(crate) fn rows() -> Vec<Row> {
    vec![cluster_autoscaler::row(), node_group::row()]
}
