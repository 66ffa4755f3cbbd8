//! The kinds for nodes: a ClusterAutoscaler bounds their number, a NodeGroup provides them.

mod cluster_autoscaler;
mod decisions;
mod node_group;

pub use cluster_autoscaler::{
    ClusterAutoscaler, ClusterAutoscalerSpec, ClusterAutoscalerStatus, ClusterNodeCounts, Expander,
    Mode, Savings,
};
pub use decisions::{Decisions, NodeChange, NodeDecision, PodDecision};
pub use node_group::{
    Instance, InstanceState, NodeGroup, NodeGroupSpec, NodeGroupStatus, NodeTemplate, OUT_OF_QUOTA,
    OUT_OF_STOCK, UPDATING, definition,
};

use crate::Row;

pub(crate) fn rows() -> Vec<Row> {
    vec![cluster_autoscaler::row(), node_group::row()]
}
