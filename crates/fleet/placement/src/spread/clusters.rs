//! Applies the spread constraint by cluster, which bounds the number of clusters.

use kogge_api::policy::SpreadConstraint;

use crate::cluster::Cluster;

/// A cluster that passed the filters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Candidate<'a> {
    pub name: &'a str,
    pub cluster: &'a Cluster,
    /// 0 for the group's own affinity, 1 for its first overflow affinity, and so on.
    pub tier: usize,
    /// The number of further replicas that the cluster can take.
    pub free: u64,
    /// The replicas of the last decision. `None` if the template is new on the cluster.
    pub previous_replicas: Option<u64>,
}

impl Candidate<'_> {
    /// The number of replicas that the cluster can run in all.
    pub fn capacity(&self) -> u64 {
        self.free + self.previous_replicas.unwrap_or(0)
    }
}

/// Sorts candidates by preference: the lower tier comes first, then clusters that already run the
/// template, then the larger capacity, then the smaller name.
pub(crate) fn sort(candidates: &mut [Candidate<'_>]) {
    candidates.sort_by(|a, b| {
        let key = |it: &Candidate<'_>| (it.previous_replicas.is_some(), it.capacity());
        a.tier.cmp(&b.tier).then(key(b).cmp(&key(a))).then(a.name.cmp(b.name))
    });
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TooFew {
    Clusters {
        want: usize,
        have: usize,
    },
    Capacity {
        want: u64,
        have: u64,
    },
    /// The candidates have too few values of a field or label.
    Groups {
        key: String,
        want: usize,
        have: usize,
    },
    /// No set of candidates meets all constraints at once.
    Combinations,
    /// The search for such a set reached its limit.
    Steps,
}

/// Returns the sorted candidates that the constraints allow. All of them together must have the
/// capacity for `needed` replicas. `None` ignores capacity.
pub(super) fn select<'a>(
    constraints: &[SpreadConstraint],
    sorted: &[Candidate<'a>],
    needed: Option<u64>,
) -> Result<Vec<Candidate<'a>>, TooFew> {
    let Some(constraint) = constraints.iter().find(|it| it.is_by_cluster()) else {
        return Ok(sorted.to_vec());
    };
    let least = constraint.min_groups.max(1) as usize;
    if sorted.len() < least {
        return Err(TooFew::Clusters { want: least, have: sorted.len() });
    }
    let most =
        if constraint.max_groups == 0 { sorted.len() } else { constraint.max_groups as usize };
    let (taken, rest) = sorted.split_at(most.min(sorted.len()));
    match needed {
        Some(needed) => add_capacity(taken.to_vec(), rest.to_vec(), needed),
        None => Ok(taken.to_vec()),
    }
}

/// Replaces chosen clusters by larger ones until the replicas fit, the least preferred first.
fn add_capacity<'a>(
    mut taken: Vec<Candidate<'a>>,
    mut rest: Vec<Candidate<'a>>,
    needed: u64,
) -> Result<Vec<Candidate<'a>>, TooFew> {
    let sum = |clusters: &[Candidate<'_>]| clusters.iter().map(Candidate::capacity).sum::<u64>();
    for slot in (0..taken.len()).rev() {
        if needed <= sum(&taken) {
            break;
        }
        // Among equals the first wins, which is the preferred one.
        let best = (0..rest.len()).rev().max_by_key(|&i| rest[i].capacity());
        if let Some(best) = best.filter(|&i| taken[slot].capacity() < rest[i].capacity()) {
            std::mem::swap(&mut taken[slot], &mut rest[best]);
        }
    }
    let have = sum(&taken);
    if have < needed { Err(TooFew::Capacity { want: needed, have }) } else { Ok(taken) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(min: u32, max: u32, capacities: &[(&str, u64)], needed: Option<u64>, want: &str) {
        let constraint =
            SpreadConstraint { min_groups: min, max_groups: max, ..SpreadConstraint::default() };
        let cluster = &Cluster::default();
        let mut candidates: Vec<Candidate<'_>> = capacities
            .iter()
            .map(|(name, free)| Candidate {
                name,
                cluster,
                tier: 0,
                free: *free,
                previous_replicas: None,
            })
            .collect();
        sort(&mut candidates);
        let got = match select(&[constraint], &candidates, needed) {
            Ok(chosen) => chosen.iter().map(|it| it.name).collect::<Vec<_>>().join(" "),
            Err(why) => format!("{why:?}"),
        };
        assert_eq!(got, want);
    }

    #[test]
    fn constraint_bounds_the_number_of_clusters() {
        let capacities = [("a", 1), ("b", 5), ("c", 3)];
        check(0, 0, &capacities, Some(9), "b c a");
        check(0, 2, &capacities, Some(8), "b c");
        check(0, 1, &capacities, None, "b");
        check(0, 2, &capacities, Some(9), "Capacity { want: 9, have: 8 }");
        check(4, 5, &capacities, None, "Clusters { want: 4, have: 3 }");
    }

    #[test]
    fn larger_cluster_replaces_the_least_preferred_one() {
        let cluster = &Cluster::default();
        let at = |name, free, previous_replicas| Candidate {
            name,
            cluster,
            tier: 0,
            free,
            previous_replicas,
        };
        let mut all = [at("old", 0, Some(1)), at("older", 0, Some(2)), at("new", 9, None)];
        sort(&mut all);
        let two = SpreadConstraint { max_groups: 2, ..SpreadConstraint::default() };
        let names = |needed| -> Vec<&str> {
            select(std::slice::from_ref(&two), &all, Some(needed))
                .unwrap()
                .iter()
                .map(|it| it.name)
                .collect()
        };
        assert_eq!(names(3), ["older", "old"]);
        assert_eq!(names(4), ["older", "new"]);
    }
}
