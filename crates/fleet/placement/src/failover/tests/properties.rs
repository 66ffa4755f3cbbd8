//! The invariants of docs/internals/failover.md, for generated fleets.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::policy::Toleration;
use proptest::prelude::*;

use super::{tolerations::tolerating, *};

fn any_cluster(index: usize) -> impl Strategy<Value = ObservedCluster> {
    let link = prop_oneof![
        4 => Just(Link::Ready),
        1 => Just(Link::NotReady),
        2 => Just(Link::Unreachable),
        1 => Just(Link::Unknown)
    ];
    let held = prop_oneof![
        2 => Just(None),
        1 => Just(Some(HoldReason::Majority)),
        1 => Just(Some(HoldReason::CutOff))
    ];
    (link, 0..3, 0..4_000_i64, held, any::<bool>()).prop_map(
        move |(link, peer_state, seconds, held, approved)| {
            let since = NOON - seconds * SECOND;
            let peer_state = match peer_state {
                0 => PeerState::Unobserved,
                1 => PeerState::Alive,
                _ => PeerState::Dead { since, observers: vec!["a".into()] },
            };
            let cluster = cluster_with_link(&format!("c{index}"), link);
            ObservedCluster { since, peer_state, held, approved, ..cluster }
        },
    )
}

fn any_clusters() -> impl Strategy<Value = Vec<ObservedCluster>> {
    (0..6).map(any_cluster).collect::<Vec<_>>()
}

/// Clusters, toleration and flags of a template.
type Parts = (BTreeSet<usize>, Option<Option<i64>>, (bool, bool, bool));

fn any_placed() -> impl Strategy<Value = Vec<Placed>> {
    let parts = (
        prop::collection::btree_set(0..6_usize, 1..4),
        prop::option::of(prop::option::of(0..40_i64)),
        any::<(bool, bool, bool)>(),
    );
    prop::collection::vec(parts, 0..40).prop_map(|all| {
        let placed = |(index, (clusters, tolerated, flags)): (usize, Parts)| Placed {
            id: format!("w{index:02}"),
            application: flags.2.then(ApplicationFailover::default),
            unhealthy: clusters
                .iter()
                .take(1)
                .map(|it| (format!("c{it}"), NOON - 900 * SECOND))
                .collect(),
            clusters: clusters.into_iter().map(|it| format!("c{it}")).collect(),
            tolerations: tolerated.map(|it| tolerating(it).tolerations).unwrap_or_default(),
            keeps_data: flags.0 && flags.1,
            finished: flags.1 && flags.2,
            healthy: flags.0,
            ..Placed::default()
        };
        all.into_iter().enumerate().map(placed).collect()
    })
}

proptest! {
    #[test]
    fn moves_keep_to_the_rules(
        clusters in any_clusters(), placed in any_placed(), recent in 0..8_usize,
        per_second in 0..8_usize, divisor in 1..30_usize,
    ) {
        let settings = Settings {
            moves_per_second: per_second, affected_divisor: divisor, ..Settings::default()
        };
        let fleet = assess(NOON, &clusters, false, &settings);
        let recent = vec![NOON - 500; recent];
        let got = plan(NOON, &fleet, &placed, &recent, &|_, _| Ok(()), &settings);
        // The rate limits all moves of this second. It is a number, or a share of the templates
        // that have to leave now.
        let leaves = |it: &MoveStatus| matches!(
            it, MoveStatus::Moving(_) | MoveStatus::WaitsForTurn | MoveStatus::NowhereElse(_)
        );
        let due: BTreeSet<&str> =
            got.report.iter().filter(|it| leaves(it.1)).map(|it| it.0.0.as_str()).collect();
        let per_second = per_second.max(due.len() / divisor);
        prop_assert!(got.evictions.len() + recent.len() <= per_second.max(recent.len()));
        let by_id: BTreeMap<&str, &Placed> = placed.iter().map(|it| (it.id.as_str(), it)).collect();
        for eviction in &got.evictions {
            for (cluster, cause) in &eviction.from {
                let from = &fleet.clusters[cluster];
                // An unhealthy template leaves only a healthy cluster, and only without a guard.
                if cause.failed == Failed::Application {
                    let is_healthy = matches!(from.health, ClusterHealth::Healthy { .. });
                    prop_assert!(is_healthy && fleet.guard.is_none());
                    continue;
                }
                // Other templates leave only a dead cluster that is not held, and only if they do
                // not tolerate it forever.
                prop_assert!(from.held.is_none());
                let is_dead = matches!(from.health, ClusterHealth::Dead { .. });
                prop_assert!(is_dead);
                let forever = |it: &Toleration| it.toleration_seconds.is_none();
                prop_assert!(!by_id[&*eviction.id].tolerations.iter().any(forever));
            }
        }
        // The report has exactly the affected templates and clusters.
        for it in &placed {
            for name in &it.clusters {
                let cluster = &fleet.clusters[name];
                let evicts = cluster.taints.iter().any(|timed| timed.taint.effect == "NoExecute");
                let is_healthy = matches!(cluster.health, ClusterHealth::Healthy { .. });
                let is_unhealthy = it.application.is_some() && it.unhealthy.contains_key(name);
                let affected = evicts || (is_unhealthy && is_healthy && !it.finished);
                let reported = got.report.contains_key(&(it.id.clone(), name.clone()));
                prop_assert_eq!(reported, affected);
            }
        }
        // The order of the input does not matter.
        let reversed: Vec<Placed> = placed.iter().rev().cloned().collect();
        let again = plan(NOON, &fleet, &reversed, &recent, &|_, _| Ok(()), &settings);
        prop_assert_eq!(&again, &got);
        let reversed: Vec<ObservedCluster> = clusters.iter().rev().cloned().collect();
        prop_assert_eq!(assess(NOON, &reversed, false, &settings), fleet);
    }

    /// Once the taints are written, a second run changes nothing.
    #[test]
    fn taints_settle_in_one_round(clusters in any_clusters()) {
        let first = assess_at_noon(&clusters);
        let written = clusters.iter().map(|it| {
            let taints = first.clusters[&it.name].taints.clone();
            ObservedCluster { taints, ..it.clone() }
        });
        let second = assess_at_noon(&written.collect::<Vec<_>>());
        for (name, it) in &second.clusters {
            prop_assert_eq!(&it.taints, &first.clusters[name].taints);
        }
    }
}
