//! Counts the nodes and pods that matter to an autoscaler, and the capacity for further pods.

use crate::plan::{DRAINING_ANNOTATION, Group, Observed};
use kogge_model::{
    Labels, Node, Phase, Pod, ResourceName, Resources, add_aliases,
    well_known::{DELETE_NODE, NODE_GROUP_LABEL},
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The smallest requests that an average pod is assumed to have.
const MIN_MILLI_CPU: i64 = 100;
const MIN_MEMORY: i64 = 128 << 20;

/// The part of the cluster that an autoscaler manages.
pub(crate) struct Counted {
    /// Selected nodes that are ready or coming, and that stay.
    pub nodes: Vec<Node>,
    /// Pods that are pending or run on those nodes, except those of DaemonSets.
    pub pods: usize,
    /// The requests of the average pod.
    pub average: Resources,
    /// The number of nodes that are being deleted.
    pub deleting: usize,
}

pub(crate) fn count(observed: &Observed) -> Counted {
    let selected = |n: &&Node| !n.control_plane && selects(&observed.spec.node_selector, n);
    let nodes = observed.nodes.iter().filter(|n| n.ready).chain(&observed.coming).filter(selected);
    let (deleting, nodes): (Vec<Node>, Vec<Node>) =
        nodes.cloned().partition(|n| is_being_deleted(observed, n));
    let names: BTreeSet<&str> = nodes.iter().map(|n| n.name.as_str()).collect();
    let bound = |p: &Pod| p.node.as_ref().is_some_and(|n| names.contains(n.as_str()));
    let (mut pods, mut sum) = (0, Resources::default());
    for p in observed.pods.iter().filter(|p| p.phase != Phase::Finished && !p.daemon()) {
        if p.pending() || bound(p) {
            pods += 1;
            sum.add(&p.spec.requests);
        }
    }
    let share = |all: i64, least: i64| (all / i64::try_from(pods.max(1)).unwrap_or(1)).max(least);
    let mut average =
        Resources::new(share(sum.milli_cpu(), MIN_MILLI_CPU), share(sum.memory(), MIN_MEMORY));
    average.set(&ResourceName::Pods, 1);
    Counted { pods, average, deleting: deleting.len(), nodes }
}

/// Whether the node is marked for deletion and its group has the lower target already.
pub(crate) fn is_being_deleted(observed: &Observed, node: &Node) -> bool {
    node.annotations.get(DELETE_NODE).is_some_and(|v| v == "true")
        && group_of(observed, node).is_some_and(|g| registered(observed, &g.name) > g.target)
}

fn registered(observed: &Observed, group: &str) -> usize {
    observed
        .nodes
        .iter()
        .filter(|n| n.labels.get(NODE_GROUP_LABEL).is_some_and(|g| g == group))
        .count()
}

pub(crate) fn group_of<'a>(observed: &'a Observed, node: &Node) -> Option<&'a Group> {
    let name = node.labels.get(NODE_GROUP_LABEL)?;
    observed.groups.iter().find(|g| g.name == *name)
}

/// Whether an autoscaler drains the node.
pub fn is_draining(node: &Node) -> bool {
    node.annotations.contains_key(DRAINING_ANNOTATION)
}

/// Returns how many pods with the requests `average` fit on the nodes if these are empty.
pub(crate) fn pod_capacity<'a>(
    nodes: impl IntoIterator<Item = &'a Node>,
    average: &Resources,
) -> usize {
    nodes.into_iter().map(|n| capacity_of(n, average)).fold(0, usize::saturating_add)
}

/// Returns how many such pods fit on one empty node.
pub(crate) fn capacity_of(node: &Node, average: &Resources) -> usize {
    let mut all = node.allocatable.clone();
    if all.get(&ResourceName::Pods) == 0 {
        // A template without a capacity for pods has no limit.
        all.set(&ResourceName::Pods, i64::MAX);
    }
    usize::try_from(all.capacity_for(average)).unwrap_or(0)
}

/// Returns the pods that wait for a node. A DaemonSet's pods never cause new nodes.
pub(crate) fn pending(observed: &Observed) -> impl Iterator<Item = &Arc<Pod>> {
    observed.pods.iter().filter(|p| p.pending() && !p.daemon())
}

/// Whether a node has all of these labels. Well-known labels match under their old and new names.
pub fn selects(selector: &Labels, node: &Node) -> bool {
    let mut labels = node.labels.clone();
    add_aliases(&mut labels);
    selector.iter().all(|(k, v)| labels.get(k) == Some(v))
}
