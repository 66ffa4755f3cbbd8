//! Adds nodes for `minAvailable`, for the capacity of `minPods`, and for pending pods.

use crate::count::{Counted, capacity_of, pending, pod_capacity, selects};
use crate::plan::{Effect, Group, Observed, Plan};
use kogge_api::reason;
use kogge_model::Pod;
use kogge_scheduling::{Group as PodGroup, Snapshot, group, pack};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Adds the missing nodes to the plan, from the cheapest group first. Returns their number.
pub(crate) fn scale_up(observed: &Observed, counted: &Counted, plan: &mut Plan) -> usize {
    let current = counted.nodes.len();
    let mut allowed =
        observed.spec.max_available.map_or(usize::MAX, |max| max.saturating_sub(current));
    let mut nodes_lacking = observed.spec.min_available.saturating_sub(current);
    let mut pods_lacking =
        observed.spec.min_pods.saturating_sub(pod_capacity(&counted.nodes, &counted.average));
    let over = observed.spec.max_pods.filter(|max| counted.pods > *max);
    if let Some(max) = over {
        // Without the number of pods, the message stays the same and is reported once.
        plan.reasons.push((
            "MaxPodsReached",
            format!("the cluster has more pods than maxPods {max}, so pending pods get no nodes"),
        ));
    }
    let waiting = if over.is_some() { Vec::new() } else { group(pending(observed)) };
    let snapshot = Snapshot::new(counted.nodes.clone(), &observed.pods);
    let mut packed = pack(&waiting, snapshot, None, 0);
    let mut added = 0;
    for g in available_groups(observed) {
        let limit = g.max.saturating_sub(g.target).min(allowed);
        packed = pack(&packed.remaining, packed.snapshot, Some(&g.template), limit);
        let each = capacity_of(&g.template, &counted.average);
        let for_pods = if each == 0 { 0 } else { pods_lacking.div_ceil(each) };
        let by = packed.nodes.max(nodes_lacking).max(for_pods).min(limit);
        if by > 0 {
            plan.effects.push(Effect::IncreaseGroup { group: g.name.clone(), to: g.target + by });
            plan.reasons.push(("TriggeredScaleUp", format!("node group {} grows by {by}", g.name)));
        }
        added += by;
        allowed -= by;
        nodes_lacking = nodes_lacking.saturating_sub(by);
        pods_lacking = pods_lacking.saturating_sub(by.saturating_mul(each));
    }
    if 0 < nodes_lacking {
        let fewest = observed.spec.min_available;
        let text =
            format!("minAvailable {fewest} is not reached: {}", growth_limit(observed, allowed));
        plan.reasons.push((reason::MIN_AVAILABLE_NOT_REACHED, text));
    }
    plan.served = if over.is_some() { Vec::new() } else { served(observed, &packed.remaining) };
    for remaining in &packed.remaining {
        let pod = &remaining.pod;
        let pods = match &pod.owner {
            Some(owner) => format!("pods of {} {}/{}", owner.kind, pod.namespace, owner.name),
            None => format!("pod {}/{}", pod.namespace, pod.name),
        };
        let text = format!("no node group can add a node that fits {pods}");
        plan.reasons.push(("NotTriggerScaleUp", text));
    }
    added
}

/// Returns the pending pods without those in `remaining`. Among equal pods the first are served.
fn served(observed: &Observed, remaining: &[PodGroup]) -> Vec<Arc<Pod>> {
    let mut remaining: Vec<(&Pod, usize)> =
        remaining.iter().map(|it| (&*it.pod, it.count)).collect();
    let all: Vec<&Arc<Pod>> = pending(observed).collect();
    let mut is_remaining = |pod: &Pod| {
        let is_equal = |group: &&mut (&Pod, usize)| {
            let (a, b) = (group.0, pod);
            0 < group.1
                && (&a.namespace, &a.owner, &a.labels, &a.spec)
                    == (&b.namespace, &b.owner, &b.labels, &b.spec)
        };
        remaining.iter_mut().find(is_equal).map(|it| it.1 -= 1).is_some()
    };
    all.into_iter().rev().filter(|pod| !is_remaining(pod)).cloned().collect()
}

/// Returns the selected groups that can add nodes, the cheapest first.
fn available_groups(observed: &Observed) -> Vec<&Group> {
    let mut groups: Vec<&Group> = selected_groups(observed).filter(|g| !g.backoff).collect();
    groups.sort_by_key(|g| (g.price, &g.name));
    groups
}

/// Returns the groups with nodes that `nodeSelector` selects.
fn selected_groups(observed: &Observed) -> impl Iterator<Item = &Group> {
    observed.groups.iter().filter(|g| selects(&observed.spec.node_selector, &g.template))
}

/// Returns why no more nodes are added. The text has no changing numbers, so it is reported once.
fn growth_limit(observed: &Observed, allowed: usize) -> String {
    if let (0, Some(most)) = (allowed, observed.spec.max_available) {
        return format!("maxAvailable is {most}");
    }
    if observed.groups.is_empty() {
        return "the cluster has no node group".to_owned();
    }
    let limit = |g: &Group| {
        if g.backoff {
            return format!("node group {} cannot add nodes at the moment", g.name);
        }
        format!("node group {} is limited to {} nodes", g.name, g.max)
    };
    let groups: BTreeSet<String> = selected_groups(observed).map(limit).collect();
    if groups.is_empty() {
        return "nodeSelector matches no node group".to_owned();
    }
    groups.into_iter().collect::<Vec<_>>().join(", ")
}
