//! Decides the clusters and replicas of one template, with a reason for each cluster that is
//! omitted.

mod messages;
mod replicas;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
};

use kogge_api::{
    policy::{AffinityTerm, ClusterAffinity, OverflowAffinity, Placement, Strategy},
    work::CapacityMove,
};
use kogge_model::text::{and_more, list};

use self::messages::{summary, unmet_spread};
pub(crate) use self::replicas::{divide, weights_of};
pub use crate::divide::Mode;
use crate::{
    cluster::Cluster,
    cordon,
    filter::{Omitted, filter, matches, takes_new},
    select::Template,
    spread::{self, Candidate, sort},
    workload_affinity::{Peer, conflict, groups_of},
};

/// The clusters that the message of a decision names.
pub(crate) const MOST_NAMED: usize = 32;

/// The input of a decision.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    pub template: &'a Template<'a>,
    pub placement: &'a Placement,
    pub clusters: &'a [Cluster],
    /// `clusters` lacks some that the policy does not select.
    pub is_narrowed: bool,
    /// The number of further replicas that a cluster can take. `u32::MAX` if unknown.
    pub free: &'a dyn Fn(&Cluster) -> u32,
    /// The replicas of the last decision, by cluster.
    pub previous: &'a BTreeMap<String, u32>,
    /// The group of `clusterAffinities` in use. An earlier group is used again if `mode` is
    /// [`Mode::Fresh`], or if the template loses a cluster and no other group fits.
    pub previous_group: Option<&'a str>,
    pub mode: Mode,
    /// The clusters that the template was moved off after a failure, and why.
    pub moved_off: &'a BTreeMap<String, String>,
    /// The other workloads of the namespace that have a `workloadAffinity`.
    pub peers: &'a [&'a Peer],
}

impl Request<'_> {
    /// The clusters of the last decision that have neither failed nor left, sorted by name.
    fn remaining_targets(&self) -> Vec<Target> {
        let kept = |candidate: &Cluster| {
            let had = *self.previous.get(&candidate.name)?;
            let replicas = self.template.replicas.map(|_| had);
            let leaves = candidate.deleting || self.moved_off.contains_key(&candidate.name);
            (!leaves).then(|| Target { name: candidate.name.clone(), replicas })
        };
        let mut targets: Vec<Target> = self.clusters.iter().filter_map(kept).collect();
        targets.sort_by(|a, b| a.name.cmp(&b.name));
        targets
    }

    /// The clusters on which an affinity group can stay. One unhealthy workload moves no group.
    fn usable_clusters(&self) -> BTreeSet<&str> {
        let has_failed = |candidate: &Cluster| {
            let evicts = candidate.evicts();
            self.moved_off.contains_key(&candidate.name) && (evicts || !candidate.ready)
        };
        let usable = self.clusters.iter().filter(|it| !it.deleting && !has_failed(it));
        usable.map(|it| it.name.as_str()).collect()
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// Sorted by name. If the decision failed, the clusters that keep their replicas.
    pub targets: Vec<Target>,
    /// The chosen group of `clusterAffinities`.
    pub group: Option<String>,
    pub omitted: BTreeMap<String, Omitted>,
    pub reason: Reason,
    /// For the condition `Scheduled`.
    pub message: String,
    /// Set by [`crate::spill::adjust`].
    pub capacity_move: Option<CapacityMove>,
    /// Set by [`crate::follow::decide`].
    pub follows: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    pub name: String,
    /// `None` for kinds without replicas.
    pub replicas: Option<u32>,
}

/// Karmada's reasons of the condition `Scheduled`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Success,
    NoClusterFit,
    Unschedulable,
}

impl Reason {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Success => "Success",
            Self::NoClusterFit => "NoClusterFit",
            Self::Unschedulable => "Unschedulable",
        }
    }
}

/// Chooses clusters from the first group that fits, starting with the one in use.
///
/// If no group fits, the decision has the reason of the first one tried, and running workloads
/// stay.
pub fn decide(request: &Request<'_>) -> Decision {
    let groups = &request.placement.cluster_affinities;
    if groups.is_empty() {
        return decide_in(request, request.placement.cluster_affinity.as_ref(), &[]);
    }
    let in_use = request.previous_group.filter(|_| request.mode != Mode::Fresh);
    let first = in_use.and_then(|name| groups.iter().position(|it| it.affinity_name == name));
    let mut failed = None;
    let (earlier, rest) = groups.split_at(first.unwrap_or(0));
    let loses_cluster = || request.remaining_targets().len() < request.previous.len();
    for group in rest.iter().chain(earlier.iter().filter(|_| loses_cluster())) {
        let mut decision = decide_in(request, Some(&group.affinity), overflow(request, group));
        decision.group = Some(group.affinity_name.clone());
        if decision.reason == Reason::Success {
            return decision;
        }
        failed.get_or_insert(decision);
    }
    failed.expect("there is at least one group")
}

fn overflow<'a>(request: &Request<'_>, group: &'a AffinityTerm) -> &'a [OverflowAffinity] {
    let applies = request.template.replicas.is_some() && request.placement.is_divided_by_capacity();
    if applies { &group.overflow_affinities } else { &[] }
}

/// Returns the clusters that pass the filters for a group of `clusterAffinities`.
pub(crate) fn candidates_in<'a>(request: &Request<'a>, group: Option<&str>) -> Vec<Candidate<'a>> {
    let placement = request.placement;
    match placement.cluster_affinities.iter().find(|it| Some(it.affinity_name.as_str()) == group) {
        Some(group) => candidates(request, Some(&group.affinity), overflow(request, group)).0,
        None => candidates(request, placement.cluster_affinity.as_ref(), &[]).0,
    }
}

fn decide_in(
    request: &Request<'_>,
    affinity: Option<&ClusterAffinity>,
    overflow: &[OverflowAffinity],
) -> Decision {
    let (mut candidates, mut omitted) = candidates(request, affinity, overflow);
    let strategy = request.placement.strategy();
    let divided = strategy != Strategy::Duplicated && request.template.replicas.is_some();
    let needed = request.template.replicas.filter(|_| divided).map(u64::from);
    // Earlier releases recorded a new placement while a suspension still held the old clusters.
    // With overflow, a cluster can have these reasons after a mere change of its labels.
    let mut reasons = request.previous.keys().filter_map(|it| omitted.get(it));
    let is_outdated = overflow.is_empty()
        && reasons.any(|it| matches!(it, Omitted::Excluded | Omitted::NotNamed));
    if !is_outdated && let Some(targets) = needed.and_then(|it| unchanged_division(request, it)) {
        let why = Omitted::NotNeeded { by_capacity: !matches!(strategy, Strategy::Static(_)) };
        let unused = candidates.iter().filter(|it| it.previous_replicas.is_none());
        omitted.extend(unused.map(|it| (it.name.to_owned(), why.clone())));
        return succeeded(request, targets, omitted);
    }
    if candidates.is_empty() {
        return failed(request, Reason::NoClusterFit, omitted, 0, "");
    }
    sort(&mut candidates);
    let has_same_rules = request.mode == Mode::SameRules;
    // Fixed weights ignore free capacity and spread constraints, also for kinds without replicas.
    let chosen = match strategy {
        Strategy::Static(_) => Ok(candidates.clone()),
        _ => spread::select(
            request.placement,
            &candidates,
            request.template.replicas,
            has_same_rules,
        ),
    };
    let chosen = match chosen {
        Ok(chosen) => chosen,
        Err(too_few) => {
            let (reason, why) = unmet_spread(too_few, needed);
            return failed(request, reason, omitted, candidates.len(), &why);
        }
    };
    omitted.extend(spread::omitted(request.placement, &candidates, &chosen));
    match divide(request, strategy, &chosen, &mut omitted) {
        Ok(targets) => succeeded(request, targets, omitted),
        Err(why) => failed(request, Reason::Unschedulable, omitted, candidates.len(), &why),
    }
}

/// Returns the last division if it can stay: the placement and the number of replicas are the same,
/// and no cluster has failed or left. A cluster keeps its share even if it no longer matches.
fn unchanged_division(request: &Request<'_>, wanted: u64) -> Option<Vec<Target>> {
    let placed: u64 = request.previous.values().map(|it| u64::from(*it)).sum();
    let is_same = request.mode == Mode::SameRules && placed == wanted;
    let targets = is_same.then(|| request.remaining_targets())?;
    (!targets.is_empty() && targets.len() == request.previous.len()).then_some(targets)
}

/// Returns the clusters that pass the filters, and why the others do not.
fn candidates<'a>(
    request: &Request<'a>,
    affinity: Option<&ClusterAffinity>,
    overflow: &[OverflowAffinity],
) -> (Vec<Candidate<'a>>, BTreeMap<String, Omitted>) {
    let mut candidates = Vec::new();
    let mut omitted = BTreeMap::new();
    let most = request.template.replicas.unwrap_or(0);
    let tolerations = &cordon::tolerations(request.placement, request.template);
    let groups = groups_of(request.placement, request.template);
    let grouped = groups.map(|it| (it, request.usable_clusters()));
    for cluster in request.clusters {
        if let Some(why) = request.moved_off.get(&cluster.name) {
            omitted.insert(cluster.name.clone(), Omitted::MovedOff(why.clone()));
            continue;
        }
        let previous_replicas = request.previous.get(&cluster.name).map(|it| u64::from(*it));
        let is_running = previous_replicas.is_some();
        let (tier, affinity) = tier_of(cluster, affinity, overflow);
        let why = filter(request.template, affinity, tolerations, cluster, is_running);
        let why = why.or_else(|| {
            let (groups, usable) = grouped.as_ref().filter(|_| !is_running)?;
            conflict(groups, cluster, request.peers, usable)
        });
        if let Some(why) = why.or_else(|| spread::missing_value(request.placement, cluster)) {
            omitted.insert(cluster.name.clone(), why);
            continue;
        }
        // Unknown capacity counts as just enough for the template, so it gives a cluster no
        // advantage.
        let free = match (request.free)(cluster) {
            // The cluster keeps its replicas and gets no more.
            _ if !takes_new(cluster, tolerations) || cordon::is_cordoned(cluster, tolerations) => 0,
            // Karmada ranks clusters by name if the template needs no capacity.
            _ if most == 0 => 0,
            u32::MAX => most,
            free => free,
        };
        candidates.push(Candidate {
            name: &cluster.name,
            cluster,
            tier,
            free: u64::from(free),
            previous_replicas,
        });
    }
    (candidates, omitted)
}

/// Returns the first affinity that a cluster matches, with its tier. `own` if it matches none.
fn tier_of<'a>(
    cluster: &Cluster,
    own: Option<&'a ClusterAffinity>,
    overflow: &'a [OverflowAffinity],
) -> (usize, Option<&'a ClusterAffinity>) {
    match overflow.iter().position(|it| matches(&it.affinity, cluster)) {
        Some(at) if own.is_some_and(|it| !matches(it, cluster)) => {
            (at + 1, Some(&overflow[at].affinity))
        }
        _ => (0, own),
    }
}

pub(crate) fn succeeded(
    request: &Request<'_>,
    targets: Vec<Target>,
    omitted: BTreeMap<String, Omitted>,
) -> Decision {
    let selected = if request.is_narrowed { " selected" } else { "" };
    let mut message =
        format!("placed on {} of {}{selected} clusters: ", targets.len(), request.clusters.len());
    for (index, it) in targets.iter().take(MOST_NAMED).enumerate() {
        message.extend([if index == 0 { "" } else { ", " }, &it.name]);
        if let Some(replicas) = it.replicas {
            let _ = write!(message, " {replicas}");
        }
    }
    let message = and_more(&message, targets.len().saturating_sub(MOST_NAMED));
    Decision {
        targets,
        group: None,
        omitted,
        reason: Reason::Success,
        message,
        capacity_move: None,
        follows: false,
    }
}

/// Returns a failed decision. Running replicas stay on all clusters that remain in the fleet, even
/// on those that the policy no longer allows. An impossible placement must not delete workloads.
fn failed(
    request: &Request<'_>,
    reason: Reason,
    omitted: BTreeMap<String, Omitted>,
    fit: usize,
    why: &str,
) -> Decision {
    let targets = request.remaining_targets();
    let mut message = summary(request.clusters.len(), fit, &omitted, why);
    if !targets.is_empty() {
        let names = list(targets.iter().map(|it| &it.name), MOST_NAMED);
        let _ = write!(message, "; it keeps running on {names}");
    }
    Decision { targets, group: None, omitted, reason, message, capacity_move: None, follows: false }
}

#[cfg(test)]
mod tests;
