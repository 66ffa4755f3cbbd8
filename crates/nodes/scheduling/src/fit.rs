//! The scheduling predicates. Their reasons have the same text as kube-scheduler's.

use crate::{NodeInfo, Snapshot};
use kogge_model::{Effect, Pod, PodAffinityTerm, ResourceName, Spread, first_untolerated};
use std::collections::BTreeMap;
use std::fmt;

/// Why a pod does not fit a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// The node is cordoned.
    Unschedulable,
    /// Key and value of a taint that the pod does not tolerate.
    Taint(String, String),
    /// The node selector or node affinity does not match.
    Affinity,
    /// A host port is in use.
    Ports,
    Insufficient(ResourceName),
    PodAffinity,
    /// The pod's own anti-affinity.
    PodAntiAffinity,
    /// The anti-affinity of pods on the node.
    ExistingAntiAffinity,
    /// The skew of a topology spread constraint would be too large.
    Spread,
    /// The node lacks the label of a topology spread constraint.
    SpreadLabel,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Taint(k, v) => return write!(f, "node(s) had untolerated taint {{{k}: {v}}}"),
            Self::Insufficient(ResourceName::Pods) => "Too many pods",
            Self::Insufficient(name) => return write!(f, "Insufficient {}", name.as_str()),
            Self::Unschedulable => "node(s) were unschedulable",
            Self::Affinity => "node(s) didn't match Pod's node affinity/selector",
            Self::Ports => "node(s) didn't have free ports for the requested pod ports",
            Self::PodAffinity => "node(s) didn't match pod affinity rules",
            Self::PodAntiAffinity => "node(s) didn't match pod anti-affinity rules",
            Self::ExistingAntiAffinity => {
                "node(s) didn't satisfy existing pods anti-affinity rules"
            }
            Self::Spread => "node(s) didn't match pod topology spread constraints",
            Self::SpreadLabel => {
                "node(s) didn't match pod topology spread constraints (missing required label)"
            }
        })
    }
}

/// Checks whether `pod` fits on the node at index `at`.
///
/// # Errors
/// The reasons of the first predicate that fails.
pub fn fits(pod: &Pod, snapshot: &Snapshot, at: usize) -> Result<(), Vec<Reason>> {
    let info = &snapshot.nodes[at];
    let fail_if = |fails: bool, why: Reason| if fails { Err(vec![why]) } else { Ok(()) };
    let cordon = [kogge_model::Taint {
        key: "node.kubernetes.io/unschedulable".to_owned(),
        value: String::new(),
        effect: Effect::NoSchedule,
    }];
    let hard = [Effect::NoSchedule, Effect::NoExecute];
    let tolerations = &pod.spec.tolerations;
    fail_if(
        info.node.unschedulable && first_untolerated(&cordon, tolerations, &hard).is_some(),
        Reason::Unschedulable,
    )?;
    if let Some(t) = first_untolerated(&info.node.taints, tolerations, &hard) {
        return Err(vec![Reason::Taint(t.key.clone(), t.value.clone())]);
    }
    fail_if(!selected(pod, info), Reason::Affinity)?;
    fail_if(info.pods.iter().any(|p| ports_clash(pod, p)), Reason::Ports)?;
    let lacking = info.free.lacking(&pod.spec.requests);
    if !lacking.is_empty() {
        return Err(lacking.into_iter().map(Reason::Insufficient).collect());
    }
    pod.spec.spread.iter().try_for_each(|s| spread(pod, s, snapshot, info).map_err(|r| vec![r]))?;
    fail_if(
        !pod.spec.pod_affinity.is_empty() && !affine(pod, snapshot, info),
        Reason::PodAffinity,
    )?;
    let own = |t: &PodAffinityTerm| {
        neighbours(snapshot, info, &t.topology_key)
            .any(|p| t.selects(&pod.namespace, &p.namespace, &p.labels))
    };
    fail_if(pod.spec.pod_anti_affinity.iter().any(own), Reason::PodAntiAffinity)?;
    fail_if(
        snapshot.has_anti_affinity && violates_anti_affinity(pod, snapshot, info),
        Reason::ExistingAntiAffinity,
    )
}

fn selected(pod: &Pod, info: &NodeInfo) -> bool {
    let node = &info.node;
    let any = pod.spec.node_affinity.as_ref();
    pod.spec.node_selector.iter().all(|(k, v)| node.labels.get(k) == Some(v))
        && any.is_none_or(|terms| terms.iter().any(|t| t.matches(&node.name, &node.labels)))
}

fn ports_clash(a: &Pod, b: &Pod) -> bool {
    let clash = |x: &(i64, String, String), y: &(i64, String, String)| {
        x.0 == y.0 && x.1 == y.1 && (x.2 == y.2 || x.2.is_empty() || y.2.is_empty())
    };
    a.spec.host_ports.iter().any(|x| b.spec.host_ports.iter().any(|y| clash(x, y)))
}

/// Returns the pods on nodes with the same value of label `key`. None if `place` lacks the label.
fn neighbours<'a>(
    snapshot: &'a Snapshot,
    info: &'a NodeInfo,
    key: &'a str,
) -> impl Iterator<Item = &'a Pod> {
    let value = info.node.labels.get(key);
    let near =
        move |p: &&std::sync::Arc<NodeInfo>| value.is_some() && p.node.labels.get(key) == value;
    snapshot.nodes.iter().filter(near).flat_map(|p| p.pods.iter().map(|p| &**p))
}

/// Whether the pod affinity holds: one pod matches all terms in each topology. The first pod of its
/// kind also fits, if it matches its own terms and no other pod does.
fn affine(pod: &Pod, snapshot: &Snapshot, info: &NodeInfo) -> bool {
    let terms = &pod.spec.pod_affinity;
    let all = |p: &Pod| terms.iter().all(|t| t.selects(&pod.namespace, &p.namespace, &p.labels));
    if terms.iter().any(|t| !info.node.labels.contains_key(&t.topology_key)) {
        return false;
    }
    let met = |t: &PodAffinityTerm| neighbours(snapshot, info, &t.topology_key).any(all);
    let nowhere = || !snapshot.nodes.iter().any(|p| p.pods.iter().any(|p| all(p)));
    terms.iter().all(met) || (all(pod) && nowhere())
}

fn violates_anti_affinity(pod: &Pod, snapshot: &Snapshot, info: &NodeInfo) -> bool {
    let value = |p: &NodeInfo, key: &str| p.node.labels.get(key).cloned();
    snapshot.nodes.iter().any(|there| {
        there.pods.iter().filter(|p| !p.spec.pod_anti_affinity.is_empty()).any(|p| {
            p.spec.pod_anti_affinity.iter().any(|t| {
                let here = value(info, &t.topology_key);
                here.is_some()
                    && here == value(there, &t.topology_key)
                    && t.selects(&p.namespace, &pod.namespace, &pod.labels)
            })
        })
    })
}

fn spread(pod: &Pod, rule: &Spread, snapshot: &Snapshot, info: &NodeInfo) -> Result<(), Reason> {
    let here = info.node.labels.get(&rule.topology_key).ok_or(Reason::SpreadLabel)?;
    let mut counts: BTreeMap<&String, i64> = BTreeMap::new();
    for p in snapshot.nodes.iter().filter(|p| selected(pod, p)) {
        if let Some(domain) = p.node.labels.get(&rule.topology_key) {
            let same = |x: &&std::sync::Arc<Pod>| {
                x.namespace == pod.namespace && !x.deleting && rule.selector.matches(&x.labels)
            };
            *counts.entry(domain).or_default() +=
                i64::try_from(p.pods.iter().filter(same).count()).unwrap_or(i64::MAX);
        }
    }
    let few = i64::try_from(counts.len()).unwrap_or(i64::MAX) < rule.min_domains;
    let least = if few { 0 } else { counts.values().copied().min().unwrap_or(0) };
    let own = i64::from(rule.selector.matches(&pod.labels));
    let skew = counts.get(here).copied().unwrap_or(0) + own - least;
    if skew > rule.max_skew { Err(Reason::Spread) } else { Ok(()) }
}

/// Returns kube-scheduler's message: `0/3 nodes are available: 2 Insufficient cpu, 1 ...`.
pub fn summary(pod: &Pod, snapshot: &Snapshot) -> String {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for at in 0..snapshot.nodes.len() {
        for reason in fits(pod, snapshot, at).err().unwrap_or_default() {
            *counts.entry(reason.to_string()).or_default() += 1;
        }
    }
    let mut parts: Vec<String> = counts.into_iter().map(|(r, n)| format!("{n} {r}")).collect();
    parts.sort();
    let all = snapshot.nodes.len();
    if parts.is_empty() {
        "no nodes available to schedule pods".to_owned()
    } else {
        format!("0/{all} nodes are available: {}.", parts.join(", "))
    }
}

/// Chooses a node for the pod: the one with the fewest pods of the same owner, then the most free
/// resources, then the smallest name.
pub fn choose(pod: &Pod, snapshot: &Snapshot) -> Option<usize> {
    let able = (0..snapshot.nodes.len()).filter(|at| fits(pod, snapshot, *at).is_ok());
    able.min_by_key(|at| {
        let info = &snapshot.nodes[*at];
        let kin = info.pods.iter().filter(|p| p.owner.is_some() && p.owner == pod.owner).count();
        let share =
            |free: i64, all: i64, ask: i64| i128::from(free - ask) * 1000 / i128::from(all.max(1));
        let (free, all, ask) = (&info.free, &info.node.allocatable, &pod.spec.requests);
        let capacity = share(free.milli_cpu(), all.milli_cpu(), ask.milli_cpu())
            + share(free.memory(), all.memory(), ask.memory());
        (kin, -capacity, info.node.name.clone())
    })
}

/// Returns how many more copies of `pod` fit, summed over all nodes. Each node is checked alone, so
/// copies on other nodes do not count for spreading.
pub fn capacity(pod: &Pod, snapshot: &Snapshot) -> i64 {
    let able = (0..snapshot.nodes.len()).filter(|at| fits(pod, snapshot, *at).is_ok());
    let one_per_node = !pod.spec.host_ports.is_empty()
        || pod
            .spec
            .pod_anti_affinity
            .iter()
            .any(|t| t.selects(&pod.namespace, &pod.namespace, &pod.labels));
    able.map(|at| {
        let limit = if one_per_node { 1 } else { i64::MAX };
        snapshot.nodes[at].free.capacity_for(&pod.spec.requests).min(limit)
    })
    .fold(0, i64::saturating_add)
}
