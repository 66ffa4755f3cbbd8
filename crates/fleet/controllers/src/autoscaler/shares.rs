//! Divides the budget and the headroom of a ClusterAutoscaler among its clusters. Pure.

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_api::{
    Condition,
    nodes::{Amounts, ClusterNodeCounts, FreeCapacity, Headroom, Share, decimal},
    policy::Placement,
    reason,
    work::BindingSpec,
};
use kogge_autoscale::fleet::{Holder, Host, divide_budget, divide_headroom};
use kogge_model::{Resources, text};
use kogge_placement::Cluster;
use kogge_state::quotas::usage;

use crate::placement::as_quantities;

const ABOVE_BUDGET: &str = "AboveBudget";
const AVAILABLE: &str = "Available";
const GROWING: &str = "Growing";
const TOO_FEW_CLUSTERS: &str = "TooFewClusters";
const TOO_LITTLE_CAPACITY: &str = "TooLittleCapacity";
const USAGE_UNKNOWN: &str = "UsageUnknown";
const USED_UP: &str = "UsedUp";

/// The types of the conditions of `fleetBudget` and `fleetHeadroom`.
pub(super) const WITHIN_BUDGET: &str = "WithinBudget";
pub(super) const HAS_HEADROOM: &str = "HasHeadroom";

/// A cluster, for the headroom. One that takes no workloads has no capacity.
#[derive(Clone, Debug, Default)]
pub(super) struct Load {
    /// The requests of the replicas that would move if the cluster were lost, with their number.
    pub requests: Resources,
    pub capacity: Arc<Vec<FreeCapacity>>,
}

/// Whether a cluster gets the replicas of a failover, also if their policy has no toleration.
pub(super) fn takes_workloads(cluster: &Cluster) -> bool {
    cluster.ready
        && !cluster.deleting
        && cluster.taints.iter().all(|it| it.effect == "PreferNoSchedule")
}

/// Adds the replicas of a binding to the loads of its clusters, if they can run elsewhere.
pub(super) fn add_load(loads: &mut BTreeMap<String, Load>, spec: &BindingSpec) {
    let can_move = |placement: &Placement| {
        placement.is_divided()
            || placement.cluster_affinities.len() > 1
            || placement.spread_constraints.iter().any(|it| it.max_groups > 0)
    };
    if spec.replica_requirements.is_none() || !spec.placement.as_ref().is_some_and(can_move) {
        return;
    }
    let one = usage::of_pod(spec);
    for (cluster, pods) in spec.clusters.iter().zip(usage::pods(spec)) {
        if let Some(load) = loads.get_mut(&cluster.name) {
            load.requests.add(&one.times(pods));
        }
    }
}

/// Returns the next share of each covered cluster with its stored headroom, and the condition.
pub(super) fn budget(
    budget: Amounts,
    covered: &[&Cluster],
    counts: &[ClusterNodeCounts],
    stored: Vec<Share>,
    now: Timestamp,
) -> (Vec<Share>, Condition) {
    let usages: BTreeMap<_, _> =
        counts.iter().filter_map(|it| Some((&it.name, it.usage?))).collect();
    let holder = |(cluster, share): (&&Cluster, Share)| Holder {
        share,
        usage: usages.get(&cluster.name).copied(),
        is_ready: cluster.ready,
        has_connected: cluster.ready || cluster.apis.is_some(),
    };
    let holders: Vec<Holder> = covered.iter().zip(stored).map(holder).collect();
    let shares = divide_budget(budget, &holders, now);
    let unknown = holders.iter().filter(|it| it.is_unknown()).map(|it| &it.share.name);
    let unknown = text::list(unknown, 5);
    let used = |holder: &Holder| holder.usage.map(|it| it.used).or(holder.share.held);
    let used: Amounts = holders.iter().filter_map(used).sum();
    let rest = budget.minus(used);
    let lacks = |holder: &&Holder| holder.usage.is_some_and(|it| !rest.covers(it.lacking));
    let lacking = text::list(holders.iter().filter(lacks).map(|it| &it.share.name), 5);
    let usage = format!("the clusters use {}", describe(used, budget));
    let (holds, reason, message) = if !budget.covers(used) {
        (false, ABOVE_BUDGET, format!("{usage}; nodes are removed only when they are unneeded"))
    } else if !unknown.is_empty() {
        let fix = "start or upgrade the agent, or exclude the cluster in spec.clusterAffinity";
        (
            false,
            USAGE_UNKNOWN,
            format!("the nodes of {unknown} are unknown, so no share grows; {fix}"),
        )
    } else if !lacking.is_empty() {
        (true, USED_UP, format!("{usage}; the rest is too little for {lacking}"))
    } else if rest.nodes == 0 || rest.price == 0 {
        (true, USED_UP, usage)
    } else {
        (true, AVAILABLE, usage)
    };
    (shares, Condition::new(WITHIN_BUDGET, holds, reason, message))
}

/// Returns `7 of 10 nodes, 1.40 of 2.00 an hour`.
fn describe(used: Amounts, budget: Amounts) -> String {
    let parts = [
        (budget.nodes, format!("{} of {} nodes", used.nodes, budget.nodes)),
        (budget.gpus, format!("{} of {} GPUs", used.gpus, budget.gpus)),
        (budget.price, format!("{} of {} an hour", decimal(used.price), decimal(budget.price))),
    ];
    let limited: Vec<String> =
        parts.into_iter().filter(|(limit, _)| *limit != u64::MAX).map(|(_, text)| text).collect();
    if limited.is_empty() { text::count(used.nodes, "node") } else { limited.join(", ") }
}

/// Sets the headroom of each share, in pods with the average CPU and memory. Returns the condition.
pub(super) fn headroom(shares: &mut [Share], loads: &BTreeMap<String, Load>) -> Condition {
    let mut all = Resources::default();
    for load in loads.values() {
        all.add(&load.requests);
    }
    let count = all.get(&kogge_model::ResourceName::Pods).max(1).unsigned_abs();
    let average = |sum: i64| sum.unsigned_abs().div_ceil(count);
    let [cpu, memory] = [all.milli_cpu(), all.memory()].map(average);
    let one = Resources::new(cpu.cast_signed(), memory.cast_signed());
    let host = |load: &Load| {
        let pods = |sum: i64, each: u64| sum.unsigned_abs().div_ceil(each.max(1));
        Host {
            load: pods(load.requests.milli_cpu(), cpu).max(pods(load.requests.memory(), memory)),
            paid: FreeCapacity::count_paid(&load.capacity, &one).into(),
            most: FreeCapacity::count(load.capacity.iter(), &one).into(),
        }
    };
    let hosts: Vec<Host> = loads.values().map(host).collect();
    let parts = divide_headroom(&hosts);
    let by_name: BTreeMap<&String, u64> = loads.keys().zip(parts.iter().copied()).collect();
    for share in shares {
        let pods = by_name.get(&share.name).and_then(|it| u32::try_from(*it).ok());
        let headroom = |pods| Headroom { pods, requests: as_quantities(&one) };
        share.headroom = pods.filter(|it| *it > 0).map(headroom);
    }
    let sum: u64 = parts.iter().sum();
    let exposed = by_name.iter().zip(&hosts).filter(|((_, part), host)| sum - **part < host.load);
    let exposed = text::list(exposed.map(|((name, _), _)| name), 5);
    let is_bought = parts.iter().zip(&hosts).all(|(part, host)| *part <= host.paid);
    let (holds, reason, message) = if hosts.len() < 2 {
        (
            false,
            TOO_FEW_CLUSTERS,
            "spec.clusterAffinity must select at least two clusters".to_owned(),
        )
    } else if !exposed.is_empty() {
        let message = format!(
            "the other clusters cannot take the workloads of {exposed}; raise their maxAvailable, \
             the maxSize of their node groups or the fleetBudget"
        );
        (false, TOO_LITTLE_CAPACITY, message)
    } else if is_bought {
        let pods = text::count(sum, "pod");
        (
            true,
            reason::KEPT,
            format!("present and requested nodes have space for {pods} of average size"),
        )
    } else {
        (false, GROWING, "the clusters add nodes for the headroom".to_owned())
    };
    Condition::new(HAS_HEADROOM, holds, reason, message)
}
