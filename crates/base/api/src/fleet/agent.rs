//! `status.agent` of a Cluster: the facts with which the hub tells a lost agent from a dead cluster.

use serde::{Deserialize, Serialize};

use crate::schema::HasSchema;

/// Empty fields are written too, so that a merge patch clears them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct AgentSummary {
    /// Addresses of the API server.
    pub api_servers: Vec<ApiServerAddress>,
    /// Authority of the API server's certificate, as PEM.
    ///
    /// Only a server with a certificate of this authority counts as the cluster's.
    pub certificate_authority: String,
    /// Time in which another agent replaces a lost one.
    ///
    /// The time is 0 if no agent does.
    pub takeover_seconds: u32,
    /// Whether the agent's copy of the desired state ends with its pod.
    pub has_ephemeral_state: bool,
    /// Whether the agent runs in a pod of the cluster.
    ///
    /// While such an agent lives, the cluster is not dead, even if its API server does not answer.
    pub in_pod: bool,
}

/// An address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ApiServerAddress {
    /// Host and port.
    pub address: String,
    /// Name in the server's certificate.
    pub server_name: String,
}

impl AgentSummary {
    /// The most addresses of one cluster. Members try all of them at the same time.
    pub const MAX_ADDRESSES: usize = 4;

    /// Whether the agent's life shows that nodes of the cluster run. An agent of 0.4 does not report
    /// `in_pod`, but only one in a pod has ephemeral state.
    pub fn vouches_for_nodes(&self) -> bool {
        self.in_pod || self.has_ephemeral_state
    }
}
