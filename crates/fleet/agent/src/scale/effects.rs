//! Writes to the cluster: resizes groups, cordons nodes, releases and evicts pods.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::StreamExt as _;
use kogge_api::{kind::NODE_GROUP, reason};
use kogge_autoscale::{
    DRAINING_ANNOTATION, Effect, UNNEEDED_TAINT, WAS_CORDONED, has_to_move, ownership,
};
use kogge_client::{Access, Client, Error, Fault};
use kogge_model::{Pod, Resource, object, well_known::DELETE_NODE};
use serde_json::{Value, json};

use super::watched::Watched;
use crate::{link::AgentEvent, meter::Meter};

const NODE_REMOVED: &str = "NodeRemoved";

/// The number of evictions at a time.
const MAX_EVICTIONS: usize = 8;

/// The time limit of an eviction. It is short, because a hanging one delays new nodes for pending
/// pods.
const EVICTION_TIMEOUT: Duration = Duration::from_secs(5);

/// The results of the effects of one plan.
#[derive(Default)]
pub(super) struct Applied {
    /// The Events for users, by the autoscaler that has caused them.
    pub events: BTreeMap<Option<String>, Vec<AgentEvent>>,
    /// The groups that the API server has refused to enlarge, with its errors.
    pub refused: Vec<(String, String)>,
    pub unreleased: Vec<Unreleased>,
}

/// A pod that the API server has refused to release, and would refuse again.
pub(super) struct Unreleased {
    pub pod: Arc<Pod>,
    pub error: String,
    /// The agent may not patch the pod. Otherwise admission has refused the patch.
    pub lacks_right: bool,
}

/// Whether the agent may patch the pods of a namespace. `None` if the cluster does not answer.
pub(super) async fn may_release(client: &Client, namespace: &str) -> Option<bool> {
    let access = Access { verb: "patch", group: "", resource: "pods", namespace, name: "" };
    client.can_i(access).await.ok()
}

/// Applies the effects in order, and then the evictions in parallel. The next round decides again
/// about failed effects.
pub(super) async fn apply(
    client: &Client,
    watched: &mut Watched,
    effects: &[(Option<String>, Effect)],
    meter: &Meter,
) -> Applied {
    let mut applied = Applied::default();
    let mut evictions = Vec::new();
    let mut is_cancel_open = false;
    for (autoscaler, effect) in effects {
        if let Effect::Evict(pod) = effect {
            let client = client.clone();
            let pod = pod.clone();
            let autoscaler = autoscaler.clone();
            evictions.push(async move { Some((autoscaler, evict(client, pod).await?)) });
            continue;
        }
        // The plan may have given the places of the cancelled requests to other groups.
        if is_cancel_open && matches!(effect, Effect::Grow { .. }) {
            continue;
        }
        let result = apply_one(client, watched, effect, meter).await;
        match (effect, &result) {
            (Effect::Shrink { group, to, node: None, .. }, _) => {
                is_cancel_open |= watched.group(group).map(size) != Some(*to);
            }
            (Effect::Grow { group, .. }, Err(error))
                if !(error.is_conflict() || error.is_unreachable()) =>
            {
                applied.refused.push((group.clone(), error.fault.to_string()));
            }
            (Effect::Release { pod, .. }, Err(error))
                if matches!(error.fault, Fault::Forbidden(_) | Fault::Invalid(_)) =>
            {
                let lacks_right = error.is_forbidden()
                    && may_release(client, &pod.namespace).await == Some(false);
                let error = error.fault.to_string();
                applied.unreleased.push(Unreleased { pod: pod.clone(), error, lacks_right });
            }
            _ => {}
        }
        let event = match result {
            Ok(event) => event,
            // Somebody else changed the object. The next round starts from its new state.
            Err(error) if error.is_conflict() => None,
            Err(error) => Some(failed(reason::SCALING_FAILED, error.chain())),
        };
        applied.events.entry(autoscaler.clone()).or_default().extend(event);
    }
    let results: Vec<_> =
        futures::stream::iter(evictions).buffer_unordered(MAX_EVICTIONS).collect().await;
    if let Some((autoscaler, message)) = results.into_iter().flatten().min() {
        applied
            .events
            .entry(autoscaler)
            .or_default()
            .push(failed(reason::EVICTION_REFUSED, message));
    }
    applied
}

async fn apply_one(
    client: &Client,
    watched: &mut Watched,
    effect: &Effect,
    meter: &Meter,
) -> Result<Option<AgentEvent>, Error> {
    match effect {
        // An earlier effect on the group has failed, and this one builds on it.
        Effect::Grow { group, from, .. } | Effect::Shrink { group, from, .. }
            if watched.group(group).map(size) != Some(*from) => {}
        Effect::Grow { group, from, to } => {
            let done = resize(client, watched, group, json!({"desiredSize": to})).await;
            match &done {
                Ok(()) => meter.count_scaling(|it| it.added += (to - from) as u64),
                Err(error) if error.is_conflict() => {}
                Err(_) => meter.count_scaling(|it| it.refused += 1),
            }
            done?;
        }
        Effect::Shrink { group, to, instances, node, .. } => {
            let note = |reason: &str, message| {
                Some(AgentEvent { warning: false, reason: reason.into(), message })
            };
            if let Some(node) = node
                && let Some(pod) = mark_if_empty(client, node).await?
            {
                return Ok(note("WaitingForPods", format!("pod {pod} is still on node {node}")));
            }
            let named = Some(instances).filter(|it| !it.is_empty());
            resize(client, watched, group, json!({"desiredSize": to, "removeInstances": named}))
                .await?;
            meter.count_scaling(|it| {
                *(if node.is_some() { &mut it.removed } else { &mut it.timed_out }) += 1;
            });
            let message = |node| format!("removed empty node {node}, {group} is resized to {to}");
            return Ok(node.as_ref().and_then(|it| note(NODE_REMOVED, message(it))));
        }
        Effect::Cordon { node, was_cordoned } => {
            let mark = if *was_cordoned { WAS_CORDONED } else { "true" };
            patch_node(client, node, json!({DRAINING_ANNOTATION: mark}), true).await?;
        }
        Effect::Uncordon { node, stays_cordoned } => {
            let marks = json!({DRAINING_ANNOTATION: null, DELETE_NODE: null});
            patch_node(client, node, marks, *stays_cordoned).await?;
        }
        Effect::Taint { node, is_unneeded } => taint(client, node, *is_unneeded).await?,
        Effect::Release { pod, deployment, at } => {
            patch_pod(client, pod, |live| ownership::release(live, deployment, *at)).await?;
        }
        Effect::Return(pod) => patch_pod(client, pod, ownership::give_back).await?,
        Effect::Evict(_) => {}
    }
    Ok(None)
}

fn failed(reason: &str, message: String) -> AgentEvent {
    AgentEvent { warning: true, reason: reason.to_owned(), message }
}

fn size(group: &Value) -> usize {
    let size =
        object::number(group, "/spec/desiredSize").unwrap_or(object::count(group, "/spec/minSize"));
    usize::try_from(size).unwrap_or(0)
}

/// Patches the spec of a group, unless somebody changed the group meanwhile.
async fn resize(
    client: &Client,
    watched: &mut Watched,
    name: &str,
    spec: Value,
) -> Result<(), Error> {
    let version = watched.group(name).map(object::resource_version);
    let patch = json!({"metadata": {"resourceVersion": version}, "spec": spec});
    watched.put(client.merge(&NODE_GROUP.resource(), "", name, None, &patch).await?);
    Ok(())
}

/// Marks a node as the one to remove, for a provider that does not list its instances. Returns a pod
/// instead, if the node has one that the watch has not reported.
pub(super) async fn mark_if_empty(client: &Client, node: &str) -> Result<Option<String>, Error> {
    let pods = client.pods_on(node).await?;
    if let Some(pod) = pods.iter().map(Pod::read).find(|it| has_to_move(it) && !it.deleting()) {
        return Ok(Some(format!("{}/{}", pod.namespace, pod.name)));
    }
    let patch = json!({"metadata": {"annotations": {DELETE_NODE: "true"}}});
    ignore_deleted(client.merge(&Resource::nodes(), "", node, None, &patch).await).map(|()| None)
}

async fn patch_node(
    client: &Client,
    name: &str,
    annotations: Value,
    is_cordoned: bool,
) -> Result<(), Error> {
    let patch = json!({
        "metadata": {"annotations": annotations}, "spec": {"unschedulable": is_cordoned.then_some(true)},
    });
    ignore_deleted(client.merge(&Resource::nodes(), "", name, None, &patch).await)
}

/// Sets or removes the soft taint. A patch replaces all taints, so it needs the present ones.
async fn taint(client: &Client, name: &str, is_unneeded: bool) -> Result<(), Error> {
    let nodes = Resource::nodes();
    let node = match client.get(&nodes, "", name).await {
        Ok(node) => node,
        failed => return ignore_deleted(failed),
    };
    let mut taints = object::items(&node, "/spec/taints").to_vec();
    taints.retain(|it| it["key"] != UNNEEDED_TAINT);
    taints
        .extend(is_unneeded.then(|| json!({"key": UNNEEDED_TAINT, "effect": "PreferNoSchedule"})));
    let patch = json!({"metadata": {"resourceVersion": object::resource_version(&node)}, "spec": {"taints": taints}});
    ignore_deleted(client.merge(&nodes, "", name, None, &patch).await)
}

/// Sends the patch that `patch_of` returns for the present version of a pod.
async fn patch_pod(
    client: &Client,
    pod: &Pod,
    patch_of: impl FnOnce(&Value) -> Option<Value>,
) -> Result<(), Error> {
    let pods = Resource::pods();
    let live = match client.get(&pods, &pod.namespace, &pod.name).await {
        Ok(live) => live,
        failed => return ignore_deleted(failed),
    };
    let Some(patch) = patch_of(&live).filter(|_| object::uid(&live) == pod.uid) else {
        return Ok(());
    };
    ignore_deleted(client.merge(&pods, &pod.namespace, &pod.name, None, &patch).await)
}

/// A deleted node or pod needs no mark.
fn ignore_deleted(result: Result<Value, Error>) -> Result<(), Error> {
    match result {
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
