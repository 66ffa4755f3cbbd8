//! Gives a node that joins a running group the taint `not-ready`, and removes it a moment after the
//! node is Ready.
//!
//! In a real cluster the API server adds this taint, and the controller manager removes it.

use std::{collections::BTreeMap, time::Duration};

use kogge_client::{Client, Error};
use kogge_model::{Resource, object};
use serde_json::{Value, json};
use tokio::time::Instant;

const NOT_READY: &str = "node.kubernetes.io/not-ready";

/// Longer than an autoscaler takes to see the node.
const LAG: Duration = Duration::from_millis(500);

pub(super) fn add(node: &mut Value) {
    let mut taints = object::items(node, "/spec/taints").to_vec();
    taints.push(json!({"key": NOT_READY, "effect": "NoSchedule"}));
    node["spec"]["taints"] = taints.into();
}

/// The time at which each tainted node was first seen.
#[derive(Default)]
pub(super) struct Tainted(BTreeMap<String, Instant>);

impl Tainted {
    /// Removes the taints that are due. Returns the time until the next attempt.
    pub async fn remove_due(
        &mut self,
        client: &Client,
        nodes: &BTreeMap<String, Value>,
    ) -> Option<Duration> {
        let now = Instant::now();
        let before = std::mem::take(&mut self.0);
        for (name, node) in nodes {
            let taints = object::items(node, "/spec/taints");
            if taints.iter().all(|it| it["key"] != NOT_READY) {
                continue;
            }
            let since = before.get(name).copied().unwrap_or(now);
            self.0.insert(name.clone(), since);
            if since + LAG <= now
                && let Err(error) = remove(client, node).await
            {
                tracing::debug!(error = %error.chain(), "could not remove a taint");
            }
        }
        (!self.0.is_empty()).then_some(LAG / 5)
    }
}

async fn remove(client: &Client, node: &Value) -> Result<(), Error> {
    let others = object::items(node, "/spec/taints").iter().filter(|it| it["key"] != NOT_READY);
    let others: Vec<&Value> = others.collect();
    let patch = json!({"metadata": {"resourceVersion": object::resource_version(node)},
        "spec": {"taints": (!others.is_empty()).then_some(others)}});
    client.merge(&Resource::nodes(), "", object::name(node), None, &patch).await.map(drop)
}
