//! Start before stopping: the old replicas that a planned move keeps until the new ones are ready.

use std::collections::BTreeMap;

/// Replicas by cluster.
pub type Shares = BTreeMap<String, u32>;

/// The pods of a workload on one cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Running {
    pub available: u32,
    /// The copy has all pods of its last share. An override or an autoscaler may set their number.
    pub is_ready: bool,
    /// Some pods find no node.
    pub lacks_nodes: bool,
    /// The numbers are those of its last report. Its pods may still serve behind a broken network.
    pub is_dead: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct Move<'a> {
    /// The shares of the last decision.
    pub before: &'a Shares,
    /// The surplus of the last decision.
    pub kept: &'a Shares,
    pub after: &'a Shares,
    /// A cluster without an entry keeps no surplus.
    pub running: &'a BTreeMap<String, Running>,
    /// Otherwise each cluster has a whole copy, which stays or goes as one.
    pub is_divided: bool,
    /// The replicas that may stop first while new pods find no node. The last one never does.
    pub max_unavailable: u32,
}

/// Returns the clusters that run more than their new share for now, each with all its replicas.
pub fn surplus(step: &Move<'_>) -> Shares {
    let grows = step.after.iter().any(|(name, share)| share_of(step.before, name) < *share);
    if !grows && step.kept.is_empty() {
        return Shares::new();
    }
    let mut missing = missing(step);
    let mut all = Shares::new();
    let mut old_copies: Vec<_> = step.running.iter().collect();
    // No replica that is known to serve may stop for one on a dead cluster.
    old_copies.sort_by_key(|(_, running)| running.is_dead);
    for (name, running) in old_copies {
        let had = share_of(step.before, name).max(share_of(step.kept, name));
        let share = share_of(step.after, name);
        // A pod that restarts during the wait must not cost its replica for good.
        let serving = had.min(running.available).max(share_of(step.kept, name));
        let further = serving.saturating_sub(share).min(missing);
        if further == 0 || !step.is_divided && step.after.contains_key(name) {
            continue;
        }
        missing -= further;
        all.insert(name.clone(), if step.is_divided { share + further } else { had });
    }
    all
}

fn share_of(shares: &Shares, cluster: &str) -> u32 {
    shares.get(cluster).copied().unwrap_or(0)
}

/// The replicas of the new shares for which an old one has to serve.
fn missing(step: &Move<'_>) -> u32 {
    let mut missing = 0_u32;
    let mut may_stop = 0;
    let total = step.after.values().copied().fold(0, u32::saturating_add);
    for (name, share) in step.after {
        let running = step.running.get(name).copied().unwrap_or_default();
        if !running.is_ready || share_of(step.before, name) < *share {
            // An autoscaler or an override may give a whole copy more pods than its share.
            let least = u32::from(!step.is_divided && !running.is_ready).min(*share);
            missing = missing.saturating_add(share.saturating_sub(running.available).max(least));
        }
        if running.lacks_nodes {
            may_stop = step.max_unavailable.min(total.saturating_sub(1));
        }
    }
    missing.saturating_sub(may_stop)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn shares(numbers: [u32; 2]) -> Shares {
        let named = ["a", "b"].map(str::to_owned).into_iter().zip(numbers);
        named.filter(|(_, share)| *share > 0).collect()
    }

    fn running(available: [u32; 2]) -> BTreeMap<String, Running> {
        let pods = |available| Running { available, ..Running::default() };
        ["a", "b"].map(str::to_owned).into_iter().zip(available.map(pods)).collect()
    }

    fn divided(before: [u32; 2], kept: [u32; 2], after: [u32; 2], available: [u32; 2]) -> Shares {
        surplus(&Move {
            before: &shares(before),
            kept: &shares(kept),
            after: &shares(after),
            running: &running(available),
            is_divided: true,
            max_unavailable: 1,
        })
    }

    #[test]
    fn old_replicas_stop_as_new_ones_become_ready() {
        assert_eq!(divided([6, 0], [0, 0], [2, 4], [6, 0]), shares([6, 0]));
        assert_eq!(divided([2, 4], [6, 0], [2, 4], [6, 3]), shares([3, 0]));
        assert_eq!(divided([2, 4], [3, 0], [2, 4], [3, 4]), Shares::new());
    }

    #[test]
    fn a_lower_total_and_pods_that_do_not_serve_stop_at_once() {
        assert_eq!(divided([3, 3], [0, 0], [2, 2], [3, 0]), Shares::new());
        assert_eq!(divided([6, 0], [0, 0], [0, 2], [6, 0]), shares([2, 0]));
        assert_eq!(divided([6, 0], [0, 0], [0, 6], [0, 0]), Shares::new());
    }

    #[test]
    fn without_nodes_the_allowed_number_stops_first() {
        let mut running = running([4, 0]);
        running.insert("b".to_owned(), Running { lacks_nodes: true, ..Running::default() });
        let placed = &shares([0, 4]);
        let kept = &shares([4, 0]);
        let step = Move {
            before: placed,
            kept,
            after: placed,
            running: &running,
            is_divided: true,
            max_unavailable: 1,
        };
        assert_eq!(surplus(&step), shares([3, 0]));
        assert_eq!(surplus(&Move { is_divided: false, ..step }), shares([4, 0]));
    }

    #[test]
    fn replicas_of_a_dead_cluster_are_the_last_to_be_kept() {
        let mut running = running([2, 2]);
        running.get_mut("a").unwrap().is_dead = true;
        let kept_for = |replicas| {
            surplus(&Move {
                before: &shares([2, 2]),
                kept: &Shares::new(),
                after: &[("c".to_owned(), replicas)].into(),
                running: &running,
                is_divided: true,
                max_unavailable: 1,
            })
        };
        assert_eq!(kept_for(4), shares([2, 2]));
        assert_eq!(kept_for(2), shares([0, 2]));
    }

    #[test]
    fn restart_of_a_kept_pod_ends_no_replica() {
        assert_eq!(divided([0, 4], [4, 0], [0, 4], [0, 0]), shares([4, 0]));
    }

    #[test]
    fn single_replica_stays_until_the_whole_new_copy_is_ready() {
        for (is_divided, available) in [(true, 0), (false, 1)] {
            let mut running = running([1, 0]);
            running.insert(
                "b".to_owned(),
                Running { available, lacks_nodes: true, ..Running::default() },
            );
            let placed = &shares([0, 1]);
            let kept = &shares([1, 0]);
            let step = Move {
                before: placed,
                kept,
                after: placed,
                running: &running,
                is_divided,
                max_unavailable: 1,
            };
            assert_eq!(surplus(&step), *kept);
        }
    }

    proptest! {
        #[test]
        fn a_move_keeps_the_total_ready(total in 1..20_u32, from in 0..20_u32, to in 0..20_u32) {
            let split = |first: u32| [first.min(total), total - first.min(total)];
            let before = split(from);
            let after = split(to);
            let kept = divided(before, [0, 0], after, before);
            let serving = |at: usize, name: &str| before[at].min(after[at].max(share_of(&kept, name)));
            prop_assert_eq!(serving(0, "a") + serving(1, "b"), total);
        }
    }
}
