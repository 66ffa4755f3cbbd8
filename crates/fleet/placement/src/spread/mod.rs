//! Applies spread constraints, which bound the number of clusters and of their groups.
//!
//! Reading order: `clusters` (the order of preference, and the constraint by cluster), `topology`
//! (groups and their bounds), `regions` and `region_sets` (Karmada's choice of regions), `search`
//! (zones, providers and labels). This file combines them.

mod clusters;
mod region_sets;
mod regions;
mod search;
mod topology;

use std::collections::BTreeSet;

use kogge_api::policy::{Placement, Strategy};

pub(crate) use self::clusters::{Candidate, TooFew, sort};
use self::{
    search::Search,
    topology::{Limits, Topology as _},
};
use crate::cluster::Cluster;
use crate::filter::Omitted;

/// Returns the reason to omit a cluster that lacks the field or label of a constraint. Static
/// weights ignore all bounds, but Karmada still requires the fields.
pub(crate) fn missing_value(placement: &Placement, cluster: &Cluster) -> Option<Omitted> {
    let is_static = || matches!(placement.strategy(), Strategy::Static(_));
    let topologies = placement.spread_constraints.iter().filter(|it| !it.is_by_cluster());
    let mut required = topologies.filter(|it| it.spread_by_label.is_empty() || !is_static());
    required.find(|it| it.values(cluster).is_empty()).map(|it| Omitted::NoSpreadValue(it.key()))
}

/// Whether a division by capacity has to use several clusters.
pub(crate) fn has_minimum(placement: &Placement) -> bool {
    placement.is_divided_by_capacity()
        && placement.spread_constraints.iter().any(|it| it.min_groups > 1)
}

/// Whether a division by capacity may not use so many clusters, or so many of their groups.
pub(crate) fn exceeds_maximum(placement: &Placement, used: &[Candidate<'_>]) -> bool {
    let limits = Limits::new(&placement.spread_constraints);
    placement.is_divided_by_capacity()
        && (used.len() > limits.clusters.max
            || limits.topologies.iter().any(|it| it.groups(used).len() > it.bounds().max))
}

/// Chooses from the sorted candidates. With `has_same_rules`, a template that is not divided keeps
/// its clusters while they meet the constraints and its replicas stay the same.
pub(crate) fn select<'a>(
    placement: &Placement,
    sorted: &[Candidate<'a>],
    replicas: Option<u32>,
    has_same_rules: bool,
) -> Result<Vec<Candidate<'a>>, TooFew> {
    let constraints = &placement.spread_constraints;
    let is_divided = placement.is_divided();
    let needed = replicas.filter(|_| is_divided).map(u64::from);
    let limits = Limits::new(constraints);
    if limits.topologies.is_empty() {
        return clusters::select(constraints, sorted, needed);
    }
    check_minimums(&limits, sorted)?;
    let running: Vec<_> =
        sorted.iter().filter(|it| it.previous_replicas.is_some()).copied().collect();
    let each = u64::from(replicas.unwrap_or(0));
    let is_scaled = running.iter().all(|it| it.previous_replicas != Some(each));
    // The scores of regions follow free capacity. A new choice would move copies back and forth.
    if has_same_rules && !is_scaled && needed.is_none() && limits.allow(&running) {
        return Ok(Search::new(&limits, sorted, 0).keep_running());
    }
    let preferred = match limits.regions() {
        Some(regions) => {
            let demand =
                regions::Demand { regions, clusters: limits.clusters, replicas: each, is_divided };
            regions::select(sorted, &demand).ok_or(TooFew::Combinations)?
        }
        None => clusters::select(constraints, sorted, needed)?,
    };
    if limits.allow(&preferred) {
        return Ok(preferred);
    }
    Search::new(&limits, sorted, needed.unwrap_or(0)).run()
}

fn check_minimums(limits: &Limits<'_>, candidates: &[Candidate<'_>]) -> Result<(), TooFew> {
    for it in &limits.topologies {
        let want = it.bounds().min;
        let have = it.groups(candidates).len();
        if have < want {
            return Err(TooFew::Groups { key: it.key(), want, have });
        }
    }
    let want = limits.clusters.min;
    let have = candidates.len();
    if have < want { Err(TooFew::Clusters { want, have }) } else { Ok(()) }
}

/// Returns the reason for each candidate that was not chosen.
pub(crate) fn omitted(
    placement: &Placement,
    candidates: &[Candidate<'_>],
    chosen: &[Candidate<'_>],
) -> Vec<(String, Omitted)> {
    if chosen.len() == candidates.len() {
        return Vec::new();
    }
    let topologies = placement.spread_constraints.iter().filter(|it| !it.is_by_cluster());
    let in_use: Vec<_> = topologies.map(|it| (it, it.groups(chosen))).collect();
    let reason = |cluster: &Cluster| {
        let other = in_use.iter().find_map(|(topology, groups)| {
            let value = topology.values(cluster).into_iter().find(|it| !groups.contains(it))?;
            Some(format!("{} ({value})", topology.key()))
        });
        other.map_or(Omitted::SpreadEnough, Omitted::OtherSpreadGroup)
    };
    let names: BTreeSet<&str> = chosen.iter().map(|it| it.name).collect();
    let others = candidates.iter().filter(|it| !names.contains(it.name));
    others.map(|it| (it.name.to_owned(), reason(it.cluster))).collect()
}
