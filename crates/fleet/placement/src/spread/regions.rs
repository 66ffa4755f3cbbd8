//! Scores regions and chooses clusters from the best ones, with Karmada's results.

use std::collections::BTreeMap;

use super::clusters::{Candidate, sort};
use super::region_sets::{self, Region};
use super::topology::Bounds;

/// Capacity outweighs locality, the percentage of clusters that already run the template.
const CAPACITY_WEIGHT: u64 = 1_000;

pub(super) struct Demand {
    pub regions: Bounds,
    pub clusters: Bounds,
    /// 0 for kinds without replicas.
    pub replicas: u64,
    pub is_divided: bool,
}

/// Returns the best cluster of each chosen region, then further clusters of these regions. `None`
/// if the allowed number of regions has too few clusters.
pub(super) fn select<'a>(sorted: &[Candidate<'a>], demand: &Demand) -> Option<Vec<Candidate<'a>>> {
    let mut by_region: BTreeMap<&str, Vec<Candidate<'a>>> = BTreeMap::new();
    for it in sorted {
        by_region.entry(&it.cluster.region).or_default().push(*it);
    }
    let regions = by_region.iter().map(|(name, members)| Region {
        name,
        size: members.len(),
        score: score(members, demand),
    });
    let regions = region_sets::best(regions.collect(), demand.regions, demand.clusters.min)?;
    let mut chosen = Vec::new();
    let mut further = Vec::new();
    for region in regions {
        let (best, others) = by_region[region.name].split_first()?;
        chosen.push(*best);
        further.extend_from_slice(others);
    }
    sort(&mut further);
    chosen.append(&mut further);
    chosen.truncate(demand.clusters.max);
    Some(chosen)
}

/// Scores the sorted clusters of one region.
fn score(clusters: &[Candidate<'_>], demand: &Demand) -> u64 {
    if !demand.is_divided {
        let large: Vec<_> =
            clusters.iter().filter(|it| demand.replicas <= it.capacity()).copied().collect();
        return large.len() as u64 * CAPACITY_WEIGHT + locality(&large);
    }
    let share = demand.replicas.div_ceil(demand.regions.min as u64);
    let least = demand.regions.min.max(demand.clusters.min);
    let mut count = 0;
    let mut capacity = 0;
    while count < clusters.len() && (count < least || capacity < share) {
        capacity += clusters[count].capacity();
        count += 1;
    }
    capacity.min(share) * CAPACITY_WEIGHT + locality(&clusters[..count])
}

fn locality(clusters: &[Candidate<'_>]) -> u64 {
    let running = clusters.iter().filter(|it| it.previous_replicas.is_some()).count();
    (100 * running / clusters.len().max(1)) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Cluster;

    /// The first `running` clusters run the template. Two regions are required.
    #[track_caller]
    fn check(replicas: u64, is_divided: bool, capacities: &[u64], running: usize, want: u64) {
        let cluster = &Cluster::default();
        let candidate = |(i, &free)| Candidate {
            name: "",
            cluster,
            tier: 0,
            free,
            previous_replicas: (i < running).then_some(0),
        };
        let candidates: Vec<_> = capacities.iter().enumerate().map(candidate).collect();
        let two = Bounds { min: 2, max: 2 };
        assert_eq!(
            score(&candidates, &Demand { regions: two, clusters: two, replicas, is_divided }),
            want
        );
    }

    #[test]
    fn duplicated_score_counts_clusters_with_capacity_for_all_replicas() {
        check(20, false, &[30; 5], 2, 5_040);
        check(20, false, &[30, 30, 30, 10, 10], 5, 3_100);
        check(20, false, &[30, 30, 30, 10, 10], 2, 3_066);
        check(10, false, &[5, 5], 2, 0);
    }

    #[test]
    fn divided_score_counts_capacity_up_to_the_share_of_a_region() {
        check(100, true, &[30, 30, 30, 10, 10], 2, 50_100);
        check(100, true, &[100; 5], 0, 50_000);
        check(100, true, &[10, 10, 10, 10, 5], 2, 45_040);
        check(100, true, &[10, 10, 10, 5, 5], 5, 40_100);
        check(100, true, &[10, 10, 10, 5, 5], 2, 40_040);
    }
}
