//! Writes to the cluster: resizes groups, cordons nodes, evicts pods.

use std::{sync::Arc, time::Duration};

use futures::StreamExt as _;
use kogge_api::kind::NODE_GROUP;
use kogge_autoscale::{DRAINING_ANNOTATION, Effect, has_to_move};
use kogge_client::{Client, Error, Fault};
use kogge_model::{Pod, Resource, object, well_known::DELETE_NODE};
use serde_json::{Value, json};

use super::groups::Groups;
use crate::{link::AgentEvent, meter::Meter};

/// The number of evictions at a time.
const MAX_EVICTIONS: usize = 8;

/// The time limit of an eviction. It is short, because a hanging one delays new nodes for pending
/// pods.
const EVICTION_TIMEOUT: Duration = Duration::from_secs(5);

/// Applies the effects in order, and then the evictions in parallel. Returns events for users. The
/// next round decides again about failed effects.
pub(super) async fn apply(
    client: &Client,
    groups: &mut Groups,
    effects: &[Effect],
    meter: &Meter,
) -> Vec<AgentEvent> {
    let mut events = Vec::new();
    for effect in effects {
        let done = match effect {
            Effect::IncreaseGroup { group, to } => grow(client, groups, group, *to, meter).await,
            Effect::Cordon(node) => cordon(client, node).await,
            Effect::Uncordon(node) => uncordon(client, node).await,
            Effect::RemoveNode { group, node, to } => {
                let done = remove_node(client, groups, group, node, *to).await;
                done.map(|remaining| {
                    let (reason, message) = if let Some(pod) = remaining {
                        ("WaitingForPods", format!("pod {pod} is still on node {node}"))
                    } else {
                        meter.count_scaling(|it| it.removed += 1);
                        (
                            "NodeRemoved",
                            format!("removed empty node {node}, {group} is resized to {to}"),
                        )
                    };
                    events.push(AgentEvent { warning: false, reason: reason.into(), message });
                })
            }
            Effect::Evict(_) => continue,
        };
        match done {
            // Somebody else changed the object. The next round starts from its new state.
            Err(error) if error.is_conflict() => {}
            Err(error) => events.push(failed("ScalingFailed", error.chain())),
            Ok(()) => {}
        }
    }
    let evictions: Vec<_> = effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::Evict(pod) => Some(evict(client.clone(), pod.clone())),
            _ => None,
        })
        .collect();
    let results: Vec<Option<String>> =
        futures::stream::iter(evictions).buffer_unordered(MAX_EVICTIONS).collect().await;
    let mut refused: Vec<String> = results.into_iter().flatten().collect();
    refused.sort_unstable();
    if let Some(first) = refused.into_iter().next() {
        events.push(failed("EvictionRefused", first));
    }
    events
}

fn failed(reason: &str, message: String) -> AgentEvent {
    AgentEvent { warning: true, reason: reason.to_owned(), message }
}

/// Raises the desired size of a group, and counts the result.
async fn grow(
    client: &Client,
    groups: &mut Groups,
    name: &str,
    to: usize,
    meter: &Meter,
) -> Result<(), Error> {
    let from = groups.get(name).and_then(|it| it["spec"]["desiredSize"].as_u64()).unwrap_or(0);
    let done = resize(client, groups, name, to).await;
    match &done {
        Ok(()) => meter.count_scaling(|it| it.added += (to as u64).saturating_sub(from)),
        Err(error) if error.is_conflict() => {}
        Err(_) => meter.count_scaling(|it| it.refused += 1),
    }
    done
}

/// Sets the desired size of a group, unless somebody changed the group meanwhile.
pub(super) async fn resize(
    client: &Client,
    groups: &mut Groups,
    name: &str,
    to: usize,
) -> Result<(), Error> {
    let mut patch = json!({"spec": {"desiredSize": to}});
    if let Some(group) = groups.get(name) {
        patch["metadata"] = json!({"resourceVersion": group["metadata"]["resourceVersion"]});
    }
    groups.put(client.merge(&NODE_GROUP.resource(), "", name, None, &patch).await?);
    Ok(())
}

async fn cordon(client: &Client, node: &str) -> Result<(), Error> {
    let annotations = json!({DRAINING_ANNOTATION: "true"});
    patch_node(client, node, annotations, true.into()).await
}

/// Makes a node schedulable again, and removes its marks for draining and deletion.
pub(super) async fn uncordon(client: &Client, node: &str) -> Result<(), Error> {
    let annotations = json!({DRAINING_ANNOTATION: null, DELETE_NODE: null});
    patch_node(client, node, annotations, Value::Null).await
}

/// Marks the node before it resizes the group. A group removes only marked nodes. Returns a pod
/// instead, if the node has one that the watch has not reported.
pub(super) async fn remove_node(
    client: &Client,
    groups: &mut Groups,
    group: &str,
    node: &str,
    to: usize,
) -> Result<Option<String>, Error> {
    let stays = |listed: &Value| {
        Pod::from_value(listed).map_or(true, |it| has_to_move(&it) && !it.deleting)
    };
    if let Some(pod) = client.pods_on(node).await?.into_iter().find(stays) {
        return Ok(Some(format!("{}/{}", object::namespace(&pod), object::name(&pod))));
    }
    patch_node(client, node, json!({DELETE_NODE: "true"}), true.into()).await?;
    resize(client, groups, group, to).await.map(|()| None)
}

async fn patch_node(
    client: &Client,
    name: &str,
    annotations: Value,
    unschedulable: Value,
) -> Result<(), Error> {
    let nodes = Resource::nodes();
    let patch = json!({
        "metadata": {"annotations": annotations}, "spec": {"unschedulable": unschedulable},
    });
    match client.merge(&nodes, "", name, None, &patch).await {
        // A deleted node needs no mark.
        Err(error) if !error.is_not_found() => Err(error),
        _ => Ok(()),
    }
}

/// Evicts a pod. Returns a message if the API server refuses it.
async fn evict(client: Client, pod: Arc<Pod>) -> Option<String> {
    let pods = Resource::pods();
    let body = json!({
        "apiVersion": "policy/v1", "kind": "Eviction",
        "metadata": {"namespace": pod.namespace, "name": pod.name},
        "deleteOptions": {"preconditions": {"uid": pod.uid}},
    });
    let eviction = client.post(&pods, &pod.namespace, &pod.name, "eviction", &body);
    // After a timeout the next round repeats the eviction.
    let error = tokio::time::timeout(EVICTION_TIMEOUT, eviction).await.ok()?.err()?;
    // The pod is gone, or another pod has its name.
    let is_gone = matches!(error.fault, Fault::NotFound(_) | Fault::Conflict(_));
    (!is_gone).then(|| format!("{}/{}: {}", pod.namespace, pod.name, error.fault))
}
