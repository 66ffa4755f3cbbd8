//! Groups clusters by a topology: their region, zone, provider, or the value of a label.

use std::collections::BTreeSet;

use kogge_api::policy::SpreadConstraint;

use super::clusters::Candidate;
use crate::cluster::Cluster;

/// The allowed number of groups or clusters. Both ends are included.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    pub min: usize,
    pub max: usize,
}

impl Bounds {
    pub fn contains(self, count: usize) -> bool {
        (self.min..=self.max).contains(&count)
    }
}

/// A spread constraint as a way to group clusters.
pub(super) trait Topology {
    fn bounds(&self) -> Bounds;
    fn is_by_region(&self) -> bool;
    /// The topology's name in messages: `zone`, or `label rack`.
    fn key(&self) -> String;
    /// The groups of a cluster. Only zones can be several.
    fn values<'a>(&self, cluster: &'a Cluster) -> Vec<&'a str>;
    fn groups<'a>(&self, candidates: &[Candidate<'a>]) -> BTreeSet<&'a str>;
}

impl Topology for SpreadConstraint {
    fn bounds(&self) -> Bounds {
        let max = if self.max_groups == 0 { usize::MAX } else { self.max_groups as usize };
        Bounds { min: self.min_groups.max(1) as usize, max }
    }

    fn is_by_region(&self) -> bool {
        self.spread_by_label.is_empty() && self.spread_by_field == "region"
    }

    fn key(&self) -> String {
        match self.spread_by_label.as_str() {
            "" => self.spread_by_field.clone(),
            label => format!("label {label}"),
        }
    }

    fn values<'a>(&self, cluster: &'a Cluster) -> Vec<&'a str> {
        match self.spread_by_label.as_str() {
            "" => cluster.field(&self.spread_by_field),
            label => cluster.labels.get(label).map(String::as_str).into_iter().collect(),
        }
    }

    fn groups<'a>(&self, candidates: &[Candidate<'a>]) -> BTreeSet<&'a str> {
        candidates.iter().flat_map(|it| self.values(it.cluster)).collect()
    }
}

/// The spread constraints of a placement.
pub(super) struct Limits<'a> {
    pub clusters: Bounds,
    /// All constraints except the one by cluster.
    pub topologies: Vec<&'a SpreadConstraint>,
}

impl<'a> Limits<'a> {
    pub fn new(constraints: &'a [SpreadConstraint]) -> Self {
        let topologies = constraints.iter().filter(|it| !it.is_by_cluster()).collect();
        let mut limits = Self { clusters: Bounds { min: 1, max: usize::MAX }, topologies };
        let Some(by_cluster) = constraints.iter().find(|it| it.is_by_cluster()) else {
            return limits;
        };
        limits.clusters = by_cluster.bounds();
        // Karmada takes one cluster of each region, and further ones only up to `maxGroups`.
        if let Some(regions) = limits.regions() {
            let required = limits.clusters.min.max(regions.min);
            limits.clusters.max = required.max(by_cluster.max_groups as usize);
        }
        limits
    }

    pub fn regions(&self) -> Option<Bounds> {
        self.topologies.iter().find(|it| it.is_by_region()).map(|it| it.bounds())
    }

    pub fn allow(&self, chosen: &[Candidate<'_>]) -> bool {
        self.clusters.contains(chosen.len())
            && self.topologies.iter().all(|it| it.bounds().contains(it.groups(chosen).len()))
    }
}
