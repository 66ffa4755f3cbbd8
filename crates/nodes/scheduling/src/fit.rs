//! The filters of kube-scheduler. Their reasons have the same text as there.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{Effect, PodSpec, ResourceName, first_untolerated};

use crate::{
    class::{Class, ClassId},
    snapshot::{Prepared, Snapshot},
};

/// The first filter that keeps a pod from a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// The node is cordoned.
    Unschedulable,
    Taint,
    /// The node selector or node affinity does not match.
    Affinity,
    /// A host port is in use.
    Ports,
    Resources,
    /// A claim is missing, or waits for its volume.
    Claim,
    /// Another pod uses a claim with the mode `ReadWriteOncePod`.
    ClaimInUse,
    VolumeLimit,
    /// A volume is elsewhere, or cannot be provisioned here.
    VolumePlace,
    /// The node lacks the label of a topology spread constraint.
    SpreadLabel,
    /// The skew of a topology spread constraint would be too large.
    Spread,
    PodAffinity,
    /// The pod's own anti-affinity.
    PodAntiAffinity,
    /// The anti-affinity of pods that are there.
    ExistingAntiAffinity,
}

fn require(holds: bool, otherwise: Reason) -> Result<(), Reason> {
    if holds { Ok(()) } else { Err(otherwise) }
}

impl Snapshot {
    /// Checks whether one more pod of the class fits on the node with the number `at`.
    pub fn fits(&self, class: ClassId, at: usize) -> Result<(), Reason> {
        self.suits(class, &self.nodes[at])?;
        self.follows_rules(class, at)
    }

    /// Checks all filters that depend only on the node and its own pods. A node that fails them
    /// fails them also with more pods.
    pub fn suits(&self, class: ClassId, node: &Prepared) -> Result<(), Reason> {
        let class = &self.classes[class.0];
        let spec = &*class.pod.spec;
        require(!node.is_cordoned || !Prepared::cordon_repels(spec), Reason::Unschedulable)?;
        require(spec.untolerated(&node.node.taints).is_none(), Reason::Taint)?;
        require(spec.selects(&node.node), Reason::Affinity)?;
        let clashes = |other: &ClassId| ports_clash(spec, &self.pod(*other).spec);
        require(spec.host_ports.is_empty() || !node.pods.keys().any(clashes), Reason::Ports)?;
        require(node.free.covers(&spec.requests), Reason::Resources)?;
        if class.pod.claims.is_empty() {
            return Ok(());
        }
        require(class.obstacle.is_none(), Reason::Claim)?;
        require(self.can_attach(class, node), Reason::VolumeLimit)?;
        require(class.needs.allow(&node.node), Reason::VolumePlace)
    }

    /// Whether [`Self::suits`] holds. This is faster where most nodes are full.
    pub fn may_take(&self, class: ClassId, node: &Prepared) -> bool {
        node.free.covers(&self.pod(class).spec.requests) && self.suits(class, node).is_ok()
    }

    /// Returns kube-scheduler's message if the claims of the class keep it from every node.
    pub fn obstacle(&self, class: ClassId) -> Option<&str> {
        self.classes[class.0].obstacle.as_deref()
    }

    fn can_attach(&self, class: &Class, node: &Prepared) -> bool {
        let Some(limits) = &node.limits else { return true };
        let attached = node.pods.keys().flat_map(|it| &self.classes[it.0].needs.attachments);
        let mut volumes: BTreeSet<&(String, String)> = attached.collect();
        let new: Vec<_> = class.needs.attachments.iter().filter(|it| volumes.insert(it)).collect();
        new.iter().all(|(driver, _)| {
            let count = volumes.iter().filter(|(other, _)| other == driver).count();
            limits.get(driver).is_none_or(|limit| count <= *limit)
        })
    }

    /// Checks the filters that depend on the pods of other nodes.
    pub fn follows_rules(&self, class: ClassId, at: usize) -> Result<(), Reason> {
        let Class { checks, needs, .. } = &self.classes[class.0];
        let counts = &self.counts;
        let position = &self.nodes[at].position;
        require(needs.exclusive.iter().all(|it| self.exclusive.get(it) == 0), Reason::ClaimInUse)?;
        for check in &checks.spread {
            let here = counts.around(check.counter, position).ok_or(Reason::SpreadLabel)?;
            let skew = here + i64::from(check.selects_itself) - counts.fewest(check);
            require(skew <= check.max_skew, Reason::Spread)?;
        }
        let has_pods = |counter: &usize| counts.around(*counter, position).is_some_and(|it| it > 0);
        let is_first = |counter: &usize| {
            counts.is_empty(*counter) && counts.around(*counter, position).is_some()
        };
        let may_start = || checks.is_near_itself && checks.near.iter().all(is_first);
        require(checks.near.iter().all(has_pods) || may_start(), Reason::PodAffinity)?;
        require(!checks.avoids.iter().any(has_pods), Reason::PodAntiAffinity)?;
        require(!checks.avoided_by.iter().any(has_pods), Reason::ExistingAntiAffinity)
    }

    /// Whether only the resources limit how many pods of the class share a node that suits it.
    pub fn is_plain(&self, class: ClassId) -> bool {
        let Class { pod, needs, .. } = &self.classes[class.0];
        !self.has_rules(class) && pod.spec.host_ports.is_empty() && needs.exclusive.is_empty()
    }

    /// Whether a pod of one class can keep a pod of the other from a node with enough resources.
    pub fn interact(&self, one: ClassId, other: ClassId) -> bool {
        let a = &self.classes[one.0];
        let b = &self.classes[other.0];
        let reads =
            |a: &Class, b: &Class| a.checks.read().any(|it| b.checks.counted_in.contains(&it));
        reads(a, b)
            || reads(b, a)
            || ports_clash(&a.pod.spec, &b.pod.spec)
            || !(a.pod.claims.is_empty() || b.pod.claims.is_empty())
    }

    /// Places up to `most` pods of the class on a node, and returns their number.
    pub fn fill(&mut self, class: ClassId, at: usize, most: i64) -> i64 {
        let mut placed = 0;
        while placed < most && self.fits(class, at).is_ok() {
            let capacity = || self.nodes[at].free.capacity_for(&self.pod(class).spec.requests);
            let more = if self.is_plain(class) { capacity().min(most - placed) } else { 1 };
            self.bind(at, class, more);
            placed += more;
        }
        placed
    }

    /// Returns kube-scheduler's reasons against the node, or nothing if the class fits.
    pub fn explain(&self, class: ClassId, at: usize) -> Vec<String> {
        let Err(reason) = self.fits(class, at) else { return Vec::new() };
        let spec = &self.pod(class).spec;
        let node = &self.nodes[at];
        let lack = |name: ResourceName| match name {
            ResourceName::Pods => "Too many pods".to_owned(),
            name => format!("Insufficient {}", name.as_str()),
        };
        let text = match reason {
            Reason::Resources => {
                return node.free.lacking(&spec.requests).into_iter().map(lack).collect();
            }
            Reason::Taint => {
                let taint = spec.untolerated(&node.node.taints).into_iter();
                return taint
                    .map(|it| format!("node(s) had untolerated taint {{{}: {}}}", it.key, it.value))
                    .collect();
            }
            Reason::Claim => self.obstacle(class).unwrap_or_default(),
            Reason::Unschedulable => "node(s) were unschedulable",
            Reason::Affinity => "node(s) didn't match Pod's node affinity/selector",
            Reason::Ports => "node(s) didn't have free ports for the requested pod ports",
            Reason::ClaimInUse => {
                "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access \
                 mode already in-use by another pod"
            }
            Reason::VolumeLimit => "node(s) exceed max volume count",
            Reason::VolumePlace if self.classes[class.0].needs.has_unbound => {
                "node(s) didn't find available persistent volumes to bind"
            }
            Reason::VolumePlace => "node(s) didn't match PersistentVolume's node affinity",
            Reason::SpreadLabel => {
                "node(s) didn't match pod topology spread constraints (missing required label)"
            }
            Reason::Spread => "node(s) didn't match pod topology spread constraints",
            Reason::PodAffinity => "node(s) didn't match pod affinity rules",
            Reason::PodAntiAffinity => "node(s) didn't match pod anti-affinity rules",
            Reason::ExistingAntiAffinity => {
                "node(s) didn't satisfy existing pods anti-affinity rules"
            }
        };
        vec![text.to_owned()]
    }

    /// Returns kube-scheduler's message: `0/3 nodes are available: 2 Insufficient cpu, 1 ...`.
    pub fn summary(&self, class: ClassId) -> String {
        let all = self.nodes.len();
        if let Some(obstacle) = self.obstacle(class) {
            return format!("0/{all} nodes are available: {obstacle}.");
        }
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for reason in (0..all).flat_map(|at| self.explain(class, at)) {
            *counts.entry(reason).or_default() += 1;
        }
        let mut parts: Vec<String> = counts.into_iter().map(|(r, n)| format!("{n} {r}")).collect();
        parts.sort();
        if parts.is_empty() {
            return "no nodes available to schedule pods".to_owned();
        }
        format!("0/{all} nodes are available: {}.", parts.join(", "))
    }

    /// Chooses a node much as kube-scheduler's scores do: one without a soft taint, then the one with
    /// the fewest pods of the same owner, then the most free resources, then the smallest name.
    pub fn choose(&self, class: ClassId) -> Option<usize> {
        let pod = self.pod(class);
        let able = (0..self.nodes.len()).filter(|at| self.fits(class, *at).is_ok());
        able.min_by_key(|at| {
            let Prepared { node, free, pods, .. } = &self.nodes[*at];
            let soft = [Effect::PreferNoSchedule];
            let is_shunned =
                first_untolerated(&node.taints, &pod.spec.tolerations, &soft).is_some();
            let is_kin =
                |other: &ClassId| pod.owner.is_some() && self.pod(*other).owner == pod.owner;
            let kin: i64 =
                pods.iter().filter(|(other, _)| is_kin(other)).map(|(_, count)| count).sum();
            let share = |free: i64, all: i64, ask: i64| {
                i128::from(free - ask) * 1000 / i128::from(all.max(1))
            };
            let all = &node.allocatable;
            let ask = &pod.spec.requests;
            let capacity = share(free.milli_cpu(), all.milli_cpu(), ask.milli_cpu())
                + share(free.memory(), all.memory(), ask.memory());
            (is_shunned, kin, -capacity, &node.name)
        })
    }
}

fn ports_clash(a: &PodSpec, b: &PodSpec) -> bool {
    let clash = |x: &(i64, String, String), y: &(i64, String, String)| {
        let (port, protocol, address) = x;
        let (other_port, other_protocol, other_address) = y;
        port == other_port
            && protocol == other_protocol
            && (address == other_address || address.is_empty() || other_address.is_empty())
    };
    a.host_ports.iter().any(|x| b.host_ports.iter().any(|y| clash(x, y)))
}
