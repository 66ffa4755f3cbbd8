//! Agents that dial the hub.
//!
//! With a bootstrap `token` an agent requests a certificate, which `signing` issues.
//! With the certificate it receives its cluster's works (`desired_stream`) and sends reports
//! (`intake`). `origin` refuses certificates of other hubs. `credentials` ends certificates. The routes
//! are in the crate `serving`.

pub mod credentials;
pub mod desired_stream;
pub mod intake;
pub mod origin;
pub mod position;
pub mod streams;
pub mod token;

use std::time::Duration;

use kogge_apiserver::{User, pki::CurrentAuthority};
use kogge_client::{Apply, Client, Error};
use kogge_model::{
    Resource,
    well_known::{CERTIFICATES_GROUP, RBAC_GROUP},
};
use kogge_protocol::{AGENT_PREFIX, BOOTSTRAPPERS, CLUSTERS};
use kogge_state::{
    adopt::{self, AgentStatus},
    context::Context,
};
use serde_json::{Value, json};

pub use self::token::Bootstrap;

/// The user as which the hub writes the Cluster of an agent with a valid token.
pub const ADMITTER: &str = "system:kogge:admitter";

/// The authority that issues the certificates of agents.
pub struct AgentCertificates {
    /// The CA of agents, which also issues the client certificates of users.
    pub authority: CurrentAuthority,
    /// The life of a certificate.
    pub life: Duration,
}

/// The cluster of an agent. `None` for other users.
pub fn cluster_of(user: &User) -> Option<&str> {
    user.name.strip_prefix(AGENT_PREFIX).filter(|_| user.is_in(CLUSTERS))
}

/// Returns why the certificate of an agent is no longer accepted, if its cluster has left the
/// fleet.
pub fn refusal_of(hub: &Context, user: &User) -> Option<String> {
    match adopt::status(hub, cluster_of(user)?, &user.uid) {
        AgentStatus::Dismissed(dismissal) => Some(dismissal.why),
        AgentStatus::Member | AgentStatus::Unregistered | AgentStatus::Undecided(_) => None,
    }
}

/// Allows agents and holders of bootstrap tokens to request certificates. Restores the role and its
/// binding if they were changed.
pub async fn grant(client: &Client) -> Result<(), Error> {
    const NAME: &str = "system:kogge:agents";
    let api_version = format!("{RBAC_GROUP}/v1");
    let subject = |group: &str| json!({"apiGroup": RBAC_GROUP, "kind": "Group", "name": group});
    let role = json!({
        "apiVersion": api_version, "kind": "ClusterRole", "metadata": {"name": NAME},
        "rules": [{"apiGroups": [CERTIFICATES_GROUP],
            "resources": ["certificatesigningrequests"], "verbs": ["create", "get"]}],
    });
    let binding = json!({
        "apiVersion": api_version, "kind": "ClusterRoleBinding", "metadata": {"name": NAME},
        "roleRef": {"apiGroup": RBAC_GROUP, "kind": "ClusterRole", "name": NAME},
        "subjects": [subject(BOOTSTRAPPERS), subject(CLUSTERS)],
    });
    let options = Apply { manager: "kogge-hub", force: true, dry_run: false };
    let objects: [(&str, &str, Value); 2] = [
        ("ClusterRole", "clusterroles", role),
        ("ClusterRoleBinding", "clusterrolebindings", binding),
    ];
    for (kind, plural, object) in objects {
        client
            .apply(&Resource::new(RBAC_GROUP, "v1", kind, plural, false), &object, options)
            .await?;
    }
    Ok(())
}
