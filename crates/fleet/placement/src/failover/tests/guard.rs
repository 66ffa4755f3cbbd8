//! Too many lost clusters at once are held.

use kogge_model::well_known::NOT_READY_TAINT;

use super::*;

#[track_caller]
fn check(clusters: &[ObservedCluster], want: Option<Guard>) {
    let fleet = assess_at_noon(clusters);
    assert_eq!(fleet.guard, want);
    for (name, it) in &fleet.clusters {
        let dead = matches!(it.health, ClusterHealth::Dead { .. });
        assert_eq!(it.held.is_some(), want.is_some() && dead, "{name}");
    }
}

fn clusters(dead: usize, healthy: usize) -> Vec<ObservedCluster> {
    let dead = (0..dead).map(|it| cluster_dead_for(&format!("dead{it}"), 20));
    let healthy = (0..healthy).map(|it| cluster_with_link(&format!("healthy{it}"), Link::Ready));
    dead.chain(healthy).collect()
}

#[test]
fn failure_of_half_the_fleet_needs_approval() {
    let majority = |failed, total| Some(Guard::Majority { failed, total });
    check(&clusters(1, 1), None);
    check(&clusters(1, 2), None);
    check(&clusters(2, 1), majority(2, 3));
    check(&clusters(2, 2), majority(2, 4));
    check(&clusters(2, 3), None);
    check(&clusters(1, 0), majority(1, 1));
}

#[test]
fn only_clusters_that_failed_within_an_hour_count() {
    let old = [cluster_dead_for("old", 3_601)];
    check(&[&clusters(1, 2)[..], &old].concat(), None);
    let unreachable = [cluster_with_link("unreachable", Link::Unreachable)];
    let majority = Some(Guard::Majority { failed: 2, total: 3 });
    check(&[&clusters(1, 1)[..], &unreachable].concat(), majority);
}

#[test]
fn clusters_that_lose_their_agents_one_after_the_other_are_one_outage() {
    let silent_for = |minutes: i64| ObservedCluster {
        since: NOON - minutes * 60 * SECOND,
        peer_state: PeerState::OnlyApi { takeover: 120 * SECOND },
        ..cluster_with_link(&format!("silent{minutes}"), Link::Unreachable)
    };
    let fleet = [&[15, 14, 13, 12].map(silent_for)[..], &clusters(0, 1)].concat();
    check(&fleet, Some(Guard::Majority { failed: 4, total: 5 }));
}

#[test]
fn hub_that_is_cut_off_moves_nothing() {
    check(&clusters(2, 0), Some(Guard::CutOff));
    let fleet = assess(NOON, &clusters(1, 5), true, &Settings::default());
    assert_eq!(fleet.guard, Some(Guard::CutOff));
}

#[test]
fn held_cluster_is_released_by_approval_or_return() {
    let held = |it| ObservedCluster { held: Some(HoldReason::Majority), ..it };
    let others = ["x", "y", "z"].map(|it| cluster_with_link(it, Link::Ready));
    let assess_eu = |it: ObservedCluster| {
        let mut fleet = assess_at_noon(&[&[it], &others[..]].concat());
        fleet.clusters.remove("eu").unwrap()
    };
    let dead = held(cluster_dead_for("eu", 20));
    assert!(assess_eu(dead.clone()).held.is_some());
    let approved = assess_eu(ObservedCluster { approved: true, ..dead });
    assert!(approved.held.is_none() && approved.approved);
    let back = held(cluster_with_link("eu", Link::Ready));
    let back = assess_eu(ObservedCluster { approved: true, ..back });
    // The approval was for that outage only.
    assert!(back.held.is_none() && !back.approved);
}

#[test]
fn restarted_hub_counts_held_clusters_as_failed() {
    let held = Some(HoldReason::Majority);
    let eu = ObservedCluster { link: Link::Unknown, held, ..cluster_dead_for("eu", 20) };
    let others = ["x", "y"].map(|it| cluster_with_link(it, Link::Ready));
    let fleet = assess_at_noon(&[&[eu], &others[..]].concat());
    assert_eq!(fleet.clusters["eu"].held, Some(Guard::Majority { failed: 1, total: 3 }));
}

#[test]
fn reconnected_hub_gives_clusters_time_to_answer() {
    let held = ObservedCluster { held: Some(HoldReason::CutOff), ..cluster_dead_for("eu", 400) };
    let reconnected_for =
        |seconds| assess_at_noon(&[held.clone(), cluster_healthy_for("us", seconds)]);
    let early = reconnected_for(1);
    assert_eq!(early.clusters["eu"].held, Some(Guard::JustBack));
    assert_eq!(early.next_check, Some(NOON + 29 * SECOND));
    assert_eq!(reconnected_for(30).clusters["eu"].held, None);
}

#[test]
fn template_moves_only_if_all_its_dead_clusters_are_approved() {
    let fleet = |is_second_approved: bool| {
        let held = |name: &str, approved| {
            let held = Some(HoldReason::Majority);
            ObservedCluster { held, approved, ..cluster_dead_for(name, 20) }
        };
        let healthy = cluster_with_link("c2", Link::Ready);
        assess_at_noon(&[held("c0", true), held("c1", is_second_approved), healthy])
    };
    let placed = [placed_on(&["c0", "c1"]), Placed { id: "x".into(), ..placed_on(&["c0"]) }];
    let moved = |fleet: &Fleet| -> Vec<String> {
        plan_at_noon(fleet, &placed).evictions.into_iter().map(|it| it.id).collect()
    };
    assert_eq!(moved(&fleet(false)), ["x"]);
    assert_eq!(moved(&fleet(true)), ["web", "x"]);
}

#[test]
fn guard_counts_clusters_that_a_taint_policy_evicts() {
    let moves = |tainted: usize, seconds: i64, approved: bool| {
        let mut all = clusters(0, 3);
        for it in &mut all[..tainted] {
            let key = NOT_READY_TAINT.into();
            let effect = "NoExecute".into();
            let taint = crate::cluster::Taint { key, value: String::new(), effect };
            let since = Some(NOON - seconds * SECOND);
            it.taints.push(TimedTaint { taint, since, policy: Some("dns".into()) });
            it.approved = approved;
        }
        !plan_at_noon(&assess_at_noon(&all), &[placed_on(&["healthy0"])]).evictions.is_empty()
    };
    assert!(moves(1, 10, false) && !moves(1, 9, false));
    assert!(moves(2, 10, true) && !moves(2, 10, false));
}
