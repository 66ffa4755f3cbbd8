//! The messages of the hub to a remote agent, and the paths on the hub.

use serde::{Deserialize, Serialize};

use super::recovery_hints::Facts;
use crate::link::Desired;

/// One line of JSON from the hub to an agent that connected to it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum HubMessage {
    Desired(Desired),
    /// Keeps the connection alive.
    #[serde(rename = "Alive")]
    Heartbeat,
    /// Attributes of the cluster that were set on the hub. The agent stores them and returns them
    /// to a hub that has lost them.
    Remember(Facts),
    /// The sealed position of the hub's store. The agent stores it and returns it, so that a hub
    /// that was restored from an older store notices.
    #[serde(rename = "At")]
    Position(String),
    /// The hub's state may be incomplete, so it sends no desired state. Its last one remains valid.
    #[serde(rename = "Waits")]
    Paused {
        why: String,
    },
    /// Stands for all works of the set, which are those of the agent's digest.
    Unchanged,
    /// The longest interval between two messages from now on. Only agents that send a digest get it.
    Pace {
        seconds: u8,
    },
    /// The agent must end. `hub` is the id of the sender's store.
    #[serde(rename = "Gone")]
    Dismissed {
        hub: String,
        #[serde(rename = "farewell")]
        dismissal: Dismissal,
    },
}

/// The hub's response to a post of reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Receipt {
    /// The hub reads reports with metrics. Older hubs would log a warning for each.
    pub metrics: bool,
    /// The term of the cluster's newest leader. `None` without an election, and from older hubs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub term: Option<i64>,
    /// The id of the key of the hub's CA. An agent that has another CA renews its certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authority: Option<String>,
}

/// The end of an agent's work.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dismissal {
    pub why: String,
    /// The cluster has left the fleet, so the agent removes kogge's marks. Otherwise another agent
    /// serves the cluster.
    pub has_left: bool,
}

/// The path of a cluster's desired state on the hub.
pub fn desired_path(cluster: &str) -> String {
    format!("/kogge/v1/clusters/{cluster}/desired")
}

/// The path on the hub at which an agent opens the tunnel to its cluster's API.
pub fn tunnel_path(cluster: &str) -> String {
    format!("/kogge/v1/clusters/{cluster}/tunnel")
}

/// The path on the hub at which an agent announces that it ends, and that another one replaces it.
pub fn handover_path(cluster: &str) -> String {
    format!("/kogge/v1/clusters/{cluster}/handover")
}

/// The query parameter that names the member which relays a post of reports.
pub const RELAYED_BY: &str = "carried-by";

/// The path on the hub that accepts a cluster's reports as a JSON array.
pub fn reports_path(cluster: &str) -> String {
    format!("/kogge/v1/clusters/{cluster}/reports")
}
