//! Finds unneeded nodes, and drains and removes one at a time.

use crate::count::{
    Counted, group_of, is_being_deleted, is_draining, pending, pod_capacity, selects,
};
use crate::plan::{Effect, Observed, Plan};
use jiff::SignedDuration;
use kogge_model::{Node, Phase, Pod};
use kogge_scheduling::{Snapshot, choose, group, pack};
use std::cmp::Reverse;
use std::sync::Arc;

/// A node with a higher utilization, in percent, is needed. The upstream autoscaler's default.
const MAX_UTILIZATION: i128 = 50;

/// How long pods that are not ready can delay the removal of a drained node.
const READY_TIMEOUT: SignedDuration = SignedDuration::from_mins(5);

const SCALE_DOWN_DISABLED: &str = "cluster-autoscaler.kubernetes.io/scale-down-disabled";

/// The reason and message of a node that stays.
type Kept = (&'static str, String);

/// Adds the next steps to remove one node to the plan. Returns the number of nodes being removed.
pub(crate) fn scale_down(observed: &Observed, counted: &Counted, plan: &mut Plan) -> usize {
    let mut removable = Vec::new();
    for node in &counted.nodes {
        match unneeded(observed, counted, node) {
            Ok(utilization) => {
                let since =
                    observed.unneeded_since.get(&node.name).copied().unwrap_or(observed.now);
                plan.unneeded_since.insert(node.name.clone(), since);
                // A draining node is removed before the next one is drained.
                if is_draining(node)
                    || observed.spec.unneeded_time <= observed.now.duration_since(since)
                {
                    removable.push((!is_draining(node), utilization, node));
                }
            }
            Err(why) => plan.reasons.push(why),
        }
    }
    removable.sort_by_key(|(is_new, utilization, node)| (*is_new, *utilization, &node.name));
    match removable.first() {
        Some((_, _, node)) if counted.deleting == 0 => drain(observed, node, plan),
        _ => 0,
    }
}

/// Removes a node that has been unready for too long, because it still counts towards its group's
/// size. The node stays while it has pods that are not being deleted, since they may still run.
pub(crate) fn remove_long_unready(observed: &Observed, plan: &mut Plan) {
    let is_empty = |n: &Node| movable(observed, n).iter().all(|p| p.deleting);
    let is_removable = |n: &&Node| {
        !n.control_plane
            && !n.ready
            && observed.long_unready.contains(&n.name)
            && selects(&observed.spec.node_selector, n)
            && !is_being_deleted(observed, n)
            && is_empty(n)
    };
    let with_group =
        |n: &Node| group_of(observed, n).filter(|g| g.min < g.target).map(|g| (g, n.name.clone()));
    if let Some((group, node)) = observed.nodes.iter().filter(is_removable).find_map(with_group) {
        let message = format!("{node} has been unready for too long and is removed");
        plan.reasons.push(("NodeLost", message));
        plan.effects.push(Effect::RemoveNode {
            group: group.name.clone(),
            node,
            to: group.target - 1,
        });
    }
}

/// Returns the utilization of a node that the cluster does not need, in percent, or why it stays.
pub(crate) fn unneeded(observed: &Observed, counted: &Counted, node: &Node) -> Result<i128, Kept> {
    let kept =
        |reason: &'static str, text: String| Err((reason, format!("{} stays: {text}", node.name)));
    let Some(group_of_node) = group_of(observed, node) else {
        return kept("NoNodeGroup", "it belongs to no node group".to_owned());
    };
    if group_of_node.target <= group_of_node.min {
        let text = format!("node group {} is at its minimum size", group_of_node.name);
        return kept("MinSizeReached", text);
    }
    let others = || counted.nodes.iter().filter(|n| n.name != node.name);
    if others().count() < observed.spec.min_available {
        return kept(
            "MinAvailableReached",
            "the cluster has no more than minAvailable nodes".to_owned(),
        );
    }
    if pod_capacity(others(), &counted.average) < observed.spec.min_pods {
        let text = "the other nodes have no capacity for minPods pods".to_owned();
        return kept("MinPodsRoom", text);
    }
    if node.annotations.get(SCALE_DOWN_DISABLED).is_some_and(|v| v == "true") {
        return kept("ScaleDownDisabled", format!("it has the annotation {SCALE_DOWN_DISABLED}"));
    }
    let pods = movable(observed, node);
    let is_fixed = |p: &&&Arc<Pod>| p.owner.is_none() || p.safe_to_evict == Some(false);
    if let Some(pod) = pods.iter().find(is_fixed) {
        let text = format!(
            "pod {}/{} has no controller or is marked as not safe to evict",
            pod.namespace, pod.name
        );
        return kept("NotSafeToEvict", text);
    }
    let utilization = utilization(node, &pods);
    if utilization > MAX_UTILIZATION && !is_draining(node) {
        return kept("Needed", format!("more than {MAX_UTILIZATION} % of it is in use"));
    }
    if !fit_elsewhere(observed, counted, node, &pods) {
        let text = "its pods do not fit on the other nodes".to_owned();
        return kept("NoPlaceToMovePods", text);
    }
    Ok(utilization)
}

/// Whether the cluster can run the same pods without the node, pending ones included.
///
/// The node's pods are placed one at a time, as the scheduler will place them after their eviction.
/// A better packing would be of no use: the scheduler does not find it, and the evicted pods would
/// need a new node.
fn fit_elsewhere(observed: &Observed, counted: &Counted, node: &Node, pods: &[&Arc<Pod>]) -> bool {
    let snapshot_without = |name: Option<&str>| {
        let nodes = counted.nodes.iter().filter(|n| Some(n.name.as_str()) != name).cloned();
        // If the node stays, a drain is cancelled and the node takes pods again.
        let nodes =
            nodes.map(|n| Node { unschedulable: n.unschedulable && n.name != node.name, ..n });
        Snapshot::new(nodes.collect(), &observed.pods)
    };
    let waiting = group(pending(observed));
    let without = pack(&waiting, snapshot_without(Some(&node.name)), None, 0);
    if without.placed < pack(&waiting, snapshot_without(None), None, 0).placed {
        return false;
    }
    let mut snapshot = without.snapshot;
    pods.iter().all(|pod| {
        let at = choose(pod, &snapshot);
        at.inspect(|at| snapshot.bind(*at, (*pod).clone())).is_some()
    })
}

/// Whether a drain evicts the pod. Pods of DaemonSets and static pods end with their node.
pub fn has_to_move(pod: &Pod) -> bool {
    pod.phase != Phase::Finished && !pod.daemon() && !pod.mirror
}

/// Returns the pods that a drain evicts, the largest first.
fn movable<'a>(observed: &'a Observed, node: &Node) -> Vec<&'a Arc<Pod>> {
    let moves = |p: &&Arc<Pod>| p.node.as_ref() == Some(&node.name) && has_to_move(p);
    let mut pods: Vec<_> = observed.pods.iter().filter(moves).collect();
    pods.sort_by_key(|p| (Reverse(utilization(node, &[p])), &p.namespace, &p.name));
    pods
}

/// Returns the share of the node that the pods request, in percent: of CPU or memory, whichever is
/// larger.
fn utilization(node: &Node, pods: &[&Arc<Pod>]) -> i128 {
    let percent = |allocatable: i64, request: &dyn Fn(&Pod) -> i64| {
        let sum: i128 = pods.iter().map(|p| i128::from(request(p))).sum();
        sum * 100 / i128::from(allocatable.max(1))
    };
    percent(node.allocatable.milli_cpu(), &|p| p.spec.requests.milli_cpu())
        .max(percent(node.allocatable.memory(), &|p| p.spec.requests.memory()))
}

/// Adds all steps to remove the node that are possible now. Returns the number of nodes being
/// removed.
fn drain(observed: &Observed, node: &Node, plan: &mut Plan) -> usize {
    let Some(group) = group_of(observed, node) else { return 0 };
    let is_cordoned = is_draining(node) && node.unschedulable;
    if !is_cordoned {
        plan.effects.push(Effect::Cordon(node.name.clone()));
        plan.reasons.push(("ScaleDown", format!("{} is unneeded and is drained", node.name)));
    }
    let pods = movable(observed, node);
    // Until the cordon is in effect, the scheduler can bind further pods.
    if !is_cordoned || !pods.is_empty() {
        let running = pods.into_iter().filter(|p| !p.deleting);
        plan.effects.extend(running.cloned().map(Effect::Evict));
        return 1;
    }
    let since = plan.unneeded_since.get(&node.name).copied().unwrap_or(observed.now);
    let timeout = observed.spec.unneeded_time.saturating_add(READY_TIMEOUT);
    let may_wait = observed.now.duration_since(since) < timeout;
    let is_unready = |p: &&Arc<Pod>| p.phase != Phase::Finished && !p.daemon() && !p.ready;
    match observed.pods.iter().find(is_unready).filter(|_| may_wait) {
        Some(pod) => {
            let text = format!("pod {}/{} is not ready yet", pod.namespace, pod.name);
            plan.reasons.push(("WaitingForPods", text));
        }
        None => plan.effects.push(Effect::RemoveNode {
            group: group.name.clone(),
            node: node.name.clone(),
            to: group.target - 1,
        }),
    }
    1
}
