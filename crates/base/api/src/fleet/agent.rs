//! `status.agent` of a Cluster: the facts with which the hub tells a lost agent from a dead cluster.

use serde::{Deserialize, Serialize};

use crate::schema::{Schema, count, list, object, text};

/// Empty fields are written too, so that a merge patch clears them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AgentSummary {
    pub api_servers: Vec<ApiServerAddress>,
    /// PEM. Only a server with a certificate of this authority counts as the cluster's.
    pub certificate_authority: String,
    /// The time in which another agent replaces a lost one. 0 if none does.
    pub takeover_seconds: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ApiServerAddress {
    /// `host:port`
    pub address: String,
    /// The name that the server's certificate must have.
    pub server_name: String,
}

impl AgentSummary {
    /// The most addresses of one cluster. Members try all of them at the same time.
    pub const MAX_ADDRESSES: usize = 4;
}

pub(super) fn schema() -> Schema {
    let address = [
        ("address", text("Host and port.")),
        ("serverName", text("Name in the server's certificate.")),
    ];
    object(
        "Facts from an agent that dials the hub. The hub uses them while the agent is silent.",
        [
            ("apiServers", list("Addresses of the API server.", object("An address.", address))),
            ("certificateAuthority", text("Authority of the API server's certificate, as PEM.")),
            ("takeoverSeconds", count("Time in which another agent replaces a lost one.")),
        ],
    )
}
