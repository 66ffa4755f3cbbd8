//! Decides about the labels, region, zone and provider of a cluster that joins. Pure.
//!
//! Policies select clusters by them, and send Secrets there. So the token sets them, not the agent.

use kogge_agent::remote_link::Facts;
use kogge_api::fleet::{Cluster, ClusterAccess};
use kogge_protocol::{Introduction, set_location};
use kogge_state::adopt::facts_of;
use kogge_view::CLUSTER_API_VERSION;
use serde_json::{Value, json};

use crate::pull::Bootstrap;

pub(super) fn new_cluster(token: &Bootstrap, agent: &Introduction) -> Value {
    let facts = token.facts.as_deref().unwrap_or(agent);
    let mut cluster = json!({
        "apiVersion": CLUSTER_API_VERSION, "kind": "Cluster",
        "metadata": {"name": agent.name, "labels": facts.labels},
        "spec": spec(token, agent),
    });
    set_location(&mut cluster, [&facts.region, &facts.zone, &facts.provider].map(Option::as_deref));
    cluster
}

/// The spec of a cluster that joins, without its location. Unlike a label, the agent may choose to be
/// read-only, since it then gets less.
pub(super) fn spec(token: &Bootstrap, agent: &Introduction) -> Value {
    let mut spec = json!({"id": agent.id, "syncMode": "Pull"});
    if token.is_read_only || agent.is_read_only {
        spec["access"] = json!(ClusterAccess::ReadOnly);
    }
    spec
}

/// The warning for a new cluster whose agent has asked for more than its token has. It quotes no
/// text of the agent.
pub(super) fn warning(token: &Bootstrap, agent: &Introduction) -> Option<String> {
    let none = Introduction::default();
    let fixed = token.facts.as_deref().unwrap_or(&none);
    let differs = |asked: &Option<String>, fixed| asked.is_some() && asked != fixed;
    let flags = [
        ("--labels", agent.labels.iter().any(|(key, value)| fixed.labels.get(key) != Some(value))),
        ("--region", differs(&agent.region, &fixed.region)),
        ("--zone", differs(&agent.zone, &fixed.zone)),
        ("--provider", differs(&agent.provider, &fixed.provider)),
    ];
    let flags: Vec<_> =
        flags.into_iter().filter(|(_, differs)| *differs).map(|(flag, _)| flag).collect();
    let flags = Some(flags.join(", ")).filter(|it| !it.is_empty())?;
    let id = &token.id;
    Some(if token.facts.is_some() {
        format!(
            "the agent's values for {flags} are not set, since token {id} lacks them; set them on \
             the Cluster, and give these flags to kogge token create for further clusters"
        )
    } else {
        format!(
            "the agent has chosen its own values for {flags}, which token {id} allows; check them, \
             and give these flags to kogge token create for further clusters"
        )
    })
}

/// Whether the agent would choose the labels of a listed Cluster, by choosing its name.
pub(super) fn needs_named_token(token: &Bootstrap, listed: &Cluster) -> bool {
    let facts = Facts { taints: Vec::new(), ..facts_of(listed.clone()) };
    token.facts.is_some() && token.cluster.is_none() && facts != Facts::default()
}
