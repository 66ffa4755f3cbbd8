//! Counts the nodes of one template that pending pods need. First-fit decreasing, with a whole
//! group of equal pods at a time.
//!
//! Invariant: each pod is placed at most once, and each new node has at least one pod.

use crate::{NodeInfo, Snapshot, fits};
use kogge_model::{Node, Pod, well_known::HOSTNAME_LABEL};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// Pods with equal namespace, owner, labels and spec.
#[derive(Debug, Clone)]
pub struct Group {
    /// One of the equal pods.
    pub pod: Arc<Pod>,
    pub count: usize,
}

/// The result of packing.
#[derive(Debug, Clone, Default)]
pub struct Packing {
    /// The snapshot with the placed pods. New nodes are at the end.
    pub snapshot: Snapshot,
    /// The number of new nodes.
    pub nodes: usize,
    /// The number of placed pods.
    pub placed: usize,
    /// The pods that did not fit.
    pub remaining: Vec<Group>,
}

/// Groups equal pods, in the order of their first pods.
pub fn group<'a>(pods: impl IntoIterator<Item = &'a Arc<Pod>>) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    let mut known: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
    for pod in pods {
        let mut hasher = DefaultHasher::new();
        (&pod.namespace, &pod.owner, &pod.labels, &pod.spec.requests).hash(&mut hasher);
        let list = known.entry(hasher.finish()).or_default();
        if let Some(at) = list.iter().find(|at| are_equal(&groups[**at].pod, pod)) {
            groups[*at].count += 1;
        } else {
            list.push(groups.len());
            groups.push(Group { pod: pod.clone(), count: 1 });
        }
    }
    groups
}

fn are_equal(a: &Pod, b: &Pod) -> bool {
    (Arc::ptr_eq(&a.spec, &b.spec) || a.spec == b.spec)
        && (&a.namespace, &a.owner, &a.labels) == (&b.namespace, &b.owner, &b.labels)
}

/// Places `groups` on `snapshot`, and on at most `limit` new nodes made from `template`.
pub fn pack(
    groups: &[Group],
    snapshot: Snapshot,
    template: Option<&Node>,
    limit: usize,
) -> Packing {
    let mut order: Vec<&Group> = groups.iter().collect();
    if let Some(node) = template {
        order.sort_by_key(|g| std::cmp::Reverse(size(&g.pod, node)));
    }
    let mut packing = Packing { snapshot, ..Packing::default() };
    for group in order {
        let mut remaining = group.count;
        for at in 0..packing.snapshot.nodes.len() {
            remaining -= fill(&mut packing.snapshot, at, &group.pod, remaining);
        }
        while let Some(node) = template.filter(|_| remaining > 0 && packing.nodes < limit) {
            let mut fresh = node.clone();
            fresh.name = format!("{}-{}", node.name, packing.nodes);
            fresh.labels.insert(HOSTNAME_LABEL.to_owned(), fresh.name.clone());
            packing.snapshot.add_node(Arc::new(fresh));
            let last = packing.snapshot.nodes.len() - 1;
            let took = fill(&mut packing.snapshot, last, &group.pod, remaining);
            if took == 0 {
                packing.snapshot.nodes.pop();
                break;
            }
            packing.nodes += 1;
            remaining -= took;
        }
        packing.placed += group.count - remaining;
        if remaining > 0 {
            packing.remaining.push(Group { pod: group.pod.clone(), count: remaining });
        }
    }
    packing
}

fn size(pod: &Pod, node: &Node) -> i128 {
    let share = |ask: i64, all: i64| i128::from(ask) * 1_000_000 / i128::from(all.max(1));
    let (ask, all) = (&pod.spec.requests, &node.allocatable);
    share(ask.milli_cpu(), all.milli_cpu()) + share(ask.memory(), all.memory())
}

/// Places up to `want` copies of `pod` on one node. Returns the number placed. Copies that do not
/// affect each other are placed in one step.
fn fill(snapshot: &mut Snapshot, at: usize, pod: &Arc<Pod>, want: usize) -> usize {
    let spec = &pod.spec;
    let capacity =
        usize::try_from(snapshot.nodes[at].free.capacity_for(&spec.requests)).unwrap_or(0);
    if want == 0 || capacity == 0 || fits(pod, snapshot, at).is_err() {
        return 0;
    }
    let are_independent = spec.host_ports.is_empty()
        && spec.pod_affinity.is_empty()
        && spec.pod_anti_affinity.is_empty()
        && spec.spread.is_empty();
    if are_independent {
        let n = want.min(capacity);
        let info: &mut NodeInfo = Arc::make_mut(&mut snapshot.nodes[at]);
        info.free.subtract(&spec.requests.times(i64::try_from(n).unwrap_or(i64::MAX)));
        info.pods.extend(std::iter::repeat_n(pod.clone(), n));
        return n;
    }
    let mut took = 0;
    while took < want && fits(pod, snapshot, at).is_ok() {
        snapshot.bind(at, pod.clone());
        took += 1;
    }
    took
}

#[cfg(test)]
mod tests {
    use super::*;
    use kogge_model::{PodSpec, ResourceName, Resources};

    fn pod(owner: &str, cpu: i64, memory: i64) -> Arc<Pod> {
        let mut requests = Resources::new(cpu, memory);
        requests.set(&ResourceName::Pods, 1);
        let spec = Arc::new(PodSpec { requests, ..PodSpec::default() });
        Arc::new(Pod { namespace: owner.to_owned(), spec, ..Pod::default() })
    }

    fn node() -> Node {
        let mut allocatable = Resources::new(1000, 5000 << 20);
        allocatable.set(&ResourceName::Pods, 100);
        Node { name: "t".into(), allocatable, ..Node::default() }
    }

    #[test]
    fn fifty_one_thousand_pods_need_2595_nodes() {
        let groups = [
            Group { pod: pod("a", 50, 100), count: 50_000 },
            Group { pod: pod("b", 95, 190), count: 1000 },
        ];
        let packing = pack(&groups, Snapshot::default(), Some(&node()), 3000);
        assert_eq!((packing.nodes, packing.placed, packing.remaining.len()), (2595, 51_000, 0));
    }

    #[test]
    fn pod_larger_than_the_template_adds_no_node() {
        let pods = [pod("a", 2000, 0), pod("b", 500, 0)];
        let packing = pack(&group(&pods), Snapshot::default(), Some(&node()), 10);
        assert_eq!((packing.nodes, packing.placed, packing.remaining.len()), (1, 1, 1));
        let one = Snapshot::new(vec![node()], &[]);
        assert_eq!(crate::summary(&pods[0], &one), "0/1 nodes are available: 1 Insufficient cpu.");
        assert_eq!(crate::capacity(&pods[1], &one), 2);
    }
}
