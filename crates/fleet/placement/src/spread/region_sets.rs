//! Finds the best set of regions that has enough clusters.
//!
//! Karmada lists all sets, which takes exponential time. This file finds the same set by dynamic
//! programming: among unfinished sets with equal counts, only the best one can win.

use std::{cmp::Reverse, collections::BTreeMap};

use super::topology::Bounds;

/// The number of sets to build before a greedy choice takes over.
const MAX_STEPS: usize = 50_000;

#[derive(Clone, Copy, Debug)]
pub(super) struct Region<'a> {
    pub name: &'a str,
    /// The number of candidates in the region.
    pub size: usize,
    pub score: u64,
}

/// A greater set is better.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Set {
    score: u64,
    size: usize,
    indexes: Reverse<Vec<usize>>,
}

/// Returns regions with at least `clusters` clusters in all. `None` only if there is no such set.
pub(super) fn best(
    mut regions: Vec<Region<'_>>,
    bounds: Bounds,
    clusters: usize,
) -> Option<Vec<Region<'_>>> {
    regions.sort_by_key(|it| (Reverse(it.size), Reverse(it.score), it.name));
    let largest = shortest_prefix(&regions, bounds, clusters)?;
    regions.sort_by_key(|it| (it.size, Reverse(it.score), it.name));
    if let Some(set) = highest_score(&regions, bounds, clusters) {
        regions = set.indexes.0.iter().map(|&i| regions[i]).collect();
    }
    regions.sort_by_key(|it| (Reverse(it.score), it.name));
    Some(shortest_prefix(&regions, bounds, clusters).unwrap_or(largest))
}

fn shortest_prefix<'a>(
    regions: &[Region<'a>],
    bounds: Bounds,
    clusters: usize,
) -> Option<Vec<Region<'a>>> {
    let mut size = 0;
    let last = regions.iter().enumerate().position(|(i, region)| {
        size += region.size;
        clusters <= size && bounds.contains(i + 1)
    })?;
    Some(regions[..=last].to_vec())
}

/// A set grows in the order of `regions`, and is finished as soon as it meets both minimums.
/// Returns the best finished set, or `None` after [`MAX_STEPS`].
fn highest_score(regions: &[Region<'_>], bounds: Bounds, clusters: usize) -> Option<Set> {
    let mut unfinished = BTreeMap::from([((0, 0), Set::default())]);
    let mut best = None;
    let mut steps = MAX_STEPS;
    for (index, region) in regions.iter().enumerate() {
        steps = steps.checked_sub(unfinished.len())?;
        for mut set in unfinished.clone().into_values() {
            set.score += region.score;
            set.size += region.size;
            set.indexes.0.push(index);
            let count = set.indexes.0.len();
            if clusters <= set.size && bounds.min <= count {
                best = best.max(Some(set));
            } else if count < bounds.max {
                let rival = unfinished.entry((count, set.size.min(clusters))).or_default();
                *rival = set.max(std::mem::take(rival));
            }
        }
    }
    best
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The regions are `a`, `b` and so on, each with its size and score.
    #[track_caller]
    fn check(regions: &[(usize, u64)], min: usize, max: usize, clusters: usize, want: &str) {
        let named = regions.iter().zip(["a", "b", "c", "d", "e", "f"]);
        let regions = named.map(|(&(size, score), name)| Region { name, size, score }).collect();
        let got = best(regions, Bounds { min, max }, clusters).unwrap_or_default();
        assert_eq!(got.iter().map(|it| it.name).collect::<String>(), want);
    }

    #[test]
    fn too_few_regions_or_clusters_give_no_set() {
        check(&[], 2, 3, 1, "");
        check(&[(1, 8)], 2, 3, 1, "");
        check(&[(1, 8), (2, 3)], 2, 3, 4, "");
        check(&[(2, 10), (3, 8)], 3, 3, 3, "");
        check(&[(2, 10), (3, 8)], 1, 1, 4, "");
        check(&[(2, 10)], 1, 1, 3, "");
    }

    #[test]
    fn highest_score_with_enough_clusters_wins() {
        check(&[(1, 8)], 1, 3, 1, "a");
        check(&[(2, 10), (3, 8)], 1, 1, 2, "a");
        check(&[(2, 10), (3, 8)], 1, 1, 3, "b");
        check(&[(1, 9), (3, 7), (2, 8), (4, 5)], 2, 2, 4, "ab");
        check(&[(1, 7), (3, 4), (2, 6), (1, 7), (1, 5)], 1, 3, 6, "acb");
        check(&[(1, 8), (1, 6), (1, 8), (5, 5), (2, 6), (3, 5)], 1, 3, 10, "edf");
        check(&[(1, 6), (1, 5), (1, 4), (3, 3), (3, 2), (3, 1)], 1, 3, 6, "ade");
    }

    #[test]
    fn needless_regions_are_dropped() {
        check(&[(1, 8), (4, 4), (1, 3), (3, 3), (3, 2), (5, 1)], 2, 6, 5, "ab");
    }

    #[test]
    fn tie_goes_to_more_clusters_then_to_the_earlier_set() {
        check(&[(3, 4), (4, 3), (3, 5), (1, 6)], 1, 2, 5, "ca");
        check(&[(1, 6), (2, 5), (3, 4), (4, 3)], 1, 2, 5, "ad");
    }
}
