//! Reads a present or past node from the hub, with the decisions of the autoscalers.

use anyhow::{Context as _, bail};
use kogge_client::{Client, encode};
use kogge_model::{Resource, command, text::list, well_known::CLUSTER_LABEL};
use kogge_why::nodes::{
    ClusterDecisions, NodeExplanation, NodeName, PATH, explain_node, find_node,
};
use serde_json::Value;

use super::read::or_null;

/// Explains the node with this name in the fleet, or on one cluster.
pub(super) async fn explain(client: &Client, name: &str) -> anyhow::Result<NodeExplanation> {
    let decisions = match client.raw(&format!("{PATH}?node={}", encode(name))).await {
        Err(error) if error.is_not_found() => None,
        response => Some(parse(&response.context("could not read the autoscalers' decisions")?)?),
    };
    let known = decisions.as_deref().unwrap_or_default();
    let mut nodes = vec![or_null(client.get(&Resource::nodes(), "", name).await)?];
    if !find_node(name, &nodes, known).iter().any(|it| it.to_string() == name) {
        nodes = client.list(&Resource::nodes(), "", CLUSTER_LABEL).await?;
    }
    match &find_node(name, &nodes, known)[..] {
        [] => bail!(
            "no cluster has a node {name}, and no autoscaler remembers one; run: {run}",
            run = command!("kubectl get nodes")
        ),
        [found] => {
            let node = nodes.iter().find(|it| NodeName::of(it).as_ref() == Some(found));
            Ok(explain_node(found, node.unwrap_or(&Value::Null), decisions.as_deref()))
        }
        several => bail!("several clusters have a node {name}; write one of {}", list(several, 5)),
    }
}

/// Returns the decisions on the waiting pods of a namespace. An older hub has none, and neither has
/// a user who may not list the pods.
pub(super) async fn on_pods(
    client: &Client,
    namespace: &str,
) -> anyhow::Result<Vec<ClusterDecisions>> {
    match client.raw(&format!("{PATH}?namespace={}", encode(namespace))).await {
        Err(error) if error.is_not_found() || error.is_forbidden() => Ok(Vec::new()),
        response => parse(&response?),
    }
}

fn parse(response: &str) -> anyhow::Result<Vec<ClusterDecisions>> {
    serde_json::from_str(response).context("could not read the autoscalers' decisions")
}
