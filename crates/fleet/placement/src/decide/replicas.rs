//! Gives the chosen clusters their replicas, by the policy's strategy.

use std::collections::BTreeMap;

use kogge_api::policy::{StaticWeight, Strategy};

use super::{Request, Target, messages::too_little_capacity};
use crate::{
    cluster::Cluster,
    cordon,
    divide::by_tier,
    filter::{Omitted, matches},
    spread::Candidate,
    webster::Tie,
};

pub(crate) fn divide(
    request: &Request<'_>,
    strategy: Strategy<'_>,
    chosen: &[Candidate<'_>],
    omitted: &mut BTreeMap<String, Omitted>,
) -> Result<Vec<Target>, String> {
    let replicas = request.template.replicas;
    let Some(wanted) = replicas.filter(|it| *it > 0 && strategy != Strategy::Duplicated) else {
        return Ok(same_for_each(request, strategy, chosen));
    };
    let tie = Tie::of(request.template.uid);
    let (pinned, chosen) = cordon::pin_forbidden(wanted.into(), chosen);
    let wanted = u64::from(wanted) - pinned.values().sum::<u64>();
    let chosen = &chosen[..];
    let mut assigned = if let Strategy::Static(weights) = strategy {
        let weights = weights_of(weights, chosen);
        let tolerations = &request.placement.cluster_tolerations;
        cordon::by_weight_without_growth(wanted, weights, chosen, tolerations, tie)
    } else {
        let aggregated = strategy == Strategy::Aggregated;
        by_tier(wanted, chosen, aggregated, request.mode, tie)
            .map_err(|it| too_little_capacity(it.wanted, "more ", it.free))?
    };
    let last_tier = chosen
        .iter()
        .filter(|it| it.tier > 0 && assigned.contains_key(it.name))
        .map(|it| it.tier)
        .max();
    for it in chosen.iter().filter(|it| !assigned.contains_key(it.name)) {
        let why = match strategy {
            Strategy::Static(_) => Omitted::NoWeight,
            _ if last_tier.unwrap_or(0) < it.tier => Omitted::OverflowNotNeeded,
            _ if it.free == 0 => Omitted::NoCapacity,
            _ => Omitted::NoShare,
        };
        omitted.insert(it.name.to_owned(), why);
    }
    assigned.extend(pinned);
    let target = |(name, n)| Target { name, replicas: u32::try_from(n).ok() };
    Ok(assigned.into_iter().map(target).collect())
}

/// Gives each cluster all replicas, or none if the kind has none. A workload that is scaled to zero
/// stays on its clusters.
fn same_for_each(
    request: &Request<'_>,
    strategy: Strategy<'_>,
    chosen: &[Candidate<'_>],
) -> Vec<Target> {
    let is_running = chosen.iter().any(|it| it.previous_replicas.is_some());
    let scaled_to_zero = request.template.replicas == Some(0) && strategy != Strategy::Duplicated;
    let mut targets: Vec<Target> = chosen
        .iter()
        .filter(|it| !scaled_to_zero || !is_running || it.previous_replicas.is_some())
        .map(|it| Target { name: it.name.to_owned(), replicas: request.template.replicas })
        .collect();
    targets.sort_by(|a, b| a.name.cmp(&b.name));
    targets
}

/// Returns the weight of each cluster: the largest of all rules that match it.
pub(crate) fn weights_of<'a>(
    rules: &[StaticWeight],
    chosen: &[Candidate<'a>],
) -> Vec<(&'a str, u64)> {
    if rules.is_empty() {
        return chosen.iter().map(|it| (it.name, 1)).collect();
    }
    let weight = |cluster: &Cluster| {
        let matching = rules.iter().filter(|it| matches(&it.target_cluster, cluster));
        matching.map(|it| u64::from(it.weight)).max()
    };
    chosen.iter().map(|it| (it.name, weight(it.cluster).unwrap_or(0))).collect()
}
