//! Explains the decisions of node autoscalers. The reasons are the unchanged messages of agents.
//!
//! This file has the input, which the hub serves. `explain` evaluates it for a node, and `pods` for
//! a workload.

mod explain;
mod pods;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use kogge_api::nodes::{Decisions, Savings};
use kogge_model::text::count;
use serde::{Deserialize, Serialize};

pub use self::{
    explain::{Change, NodeExplanation, NodeName, NodeState, explain_node, find_node},
    pods::{WaitingPods, is_part_of, waiting_pods},
};

/// The route of the hub. Its response is an array of [`ClusterDecisions`].
pub const PATH: &str = "/kogge/v1/decisions";

/// The decisions of one autoscaler on one cluster that it covers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterDecisions {
    /// Empty for a user who may not read the autoscaler.
    pub autoscaler: String,
    pub cluster: String,
    /// Whether the autoscaler has the mode Report.
    pub only_reports: bool,
    /// The cause if the hub has no decisions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
    pub decisions: Arc<Decisions>,
}

/// Returns the savings that an autoscaler with the mode Report has found on a cluster.
pub fn savings_text(savings: &Savings) -> String {
    let Savings { hourly, total, node_hours, since } = savings;
    let hours = count(node_hours, "node hour");
    format!("would save {hourly} an hour now, and {total} ({hours}) since {since}")
}
