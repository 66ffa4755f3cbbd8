//! The names and the messages that a hub shares with the commands that join and examine clusters.
//!
//! This file has the paths and the users, and [`account`] the hub's accounts. [`endpoint`] ties a cluster's credentials to its server, and
//! [`diagnosis`] has the measurements of `kogge doctor`. The agent's own messages are in `kogge_agent::link`.

pub mod account;
pub mod diagnosis;
pub mod endpoint;

use std::collections::BTreeMap;

use kogge_model::well_known::CLUSTER_LABEL;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The ServiceAccount of the hub on a cluster, and its ClusterRoleBinding.
pub const ACCOUNT: &str = "kogge";

/// The signer name in certificate requests of agents.
pub const SIGNER: &str = "kogge.dev/agent";

/// The group in the certificate of every agent.
pub const CLUSTERS: &str = "system:clusters";

/// The group of users with a bootstrap token.
pub const BOOTSTRAPPERS: &str = "system:bootstrappers";

/// The annotation of a certificate request that describes the cluster: an [`Introduction`].
pub const INTRODUCTION: &str = CLUSTER_LABEL;

/// The path of the hub's CA certificate. It needs no authentication, since clients compare the
/// certificate's hash with the one in their token.
pub const AUTHORITY_PATH: &str = "/kogge/v1/authority";

/// The path of the identity of the hub's store. Its clusters have the same one in their inventory.
/// It needs no authentication.
pub const IDENTITY_PATH: &str = "/kogge/v1/identity";

/// The path of the fleet's gossip in the view of the hub. With `?from=MEMBER` it is that member's
/// view.
pub const GOSSIP_PATH: &str = kogge_api::gossip::PATH;

/// The path at which an administrator reads (GET) and ends (POST) the hub's recovery.
pub const RECOVERY_PATH: &str = "/kogge/v1/recovery";

/// The path at which an administrator reads the fleet's trusted keys (GET) and rotates them (POST).
pub const FLEET_KEY_PATH: &str = "/kogge/v1/fleet-key";

/// The type of bootstrap tokens among Secrets, as in Kubernetes.
pub const TOKEN_TYPE: &str = kogge_model::well_known::JOIN_TOKEN_TYPE;

pub use kogge_api::hub_annotations::USED_BY;

/// The key in the Secret of a token with the labels, region, zone and provider of its cluster, as
/// the JSON of an [`Introduction`]. Without it the agent chooses them, as in earlier releases.
pub const TOKEN_FACTS: &str = "cluster-facts";

/// The reason of the approval of an agent's request if its message is a warning.
pub const APPROVED_WITH_WARNING: &str = "OfTheFleetWithWarning";

/// The start of an agent's user name.
pub const AGENT_PREFIX: &str = "system:cluster:";

/// The path at which an agent joins the gossip. It sends an [`AdmissionRequest`] and receives an
/// admission.
pub fn admission_path(cluster: &str) -> String {
    format!("/kogge/v1/clusters/{cluster}/gossip")
}

/// Requests admission to the gossip under the cluster's name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdmissionRequest {
    /// The member's public key (Ed25519).
    pub key: [u8; 32],
}

/// The description of a cluster in its agent's certificate request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Introduction {
    pub name: String,
    /// The uid of the Namespace `kube-system`.
    pub id: String,
    pub region: Option<String>,
    pub zone: Option<String>,
    pub provider: Option<String>,
    pub labels: BTreeMap<String, String>,
    /// The agent runs with `--read-only`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_read_only: bool,
}

/// Writes the given parts of a location into a new Cluster.
pub fn set_location(cluster: &mut Value, [region, zone, provider]: [Option<&str>; 3]) {
    for (field, value) in [("region", region), ("provider", provider)] {
        if let Some(value) = value {
            cluster["spec"][field] = value.into();
        }
    }
    if let Some(zone) = zone {
        cluster["spec"]["zones"] = json!([zone]);
    }
}

/// The user name of a cluster's agent.
pub fn user_of(cluster: &str) -> String {
    format!("{AGENT_PREFIX}{cluster}")
}

/// The name of the Secret of a token.
pub fn token_secret(id: &str) -> String {
    format!("bootstrap-token-{id}")
}
