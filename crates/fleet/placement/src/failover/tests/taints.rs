//! Taints show the health of clusters.

use kogge_model::well_known::UNREACHABLE_TAINT;

use super::*;
use crate::cluster::Taint;

#[track_caller]
fn check(cluster: &ObservedCluster, want: &[&str]) {
    let others = ["x", "y", "z"].map(|it| cluster_with_link(it, Link::Ready));
    let fleet = assess_at_noon(&[std::slice::from_ref(cluster), &others[..]].concat());
    let taints = fleet.clusters[&cluster.name].taints.iter();
    let got: Vec<String> = taints
        .map(|it| {
            let seconds = it.since.map(|at| (NOON - at) / SECOND);
            let key = it.taint.key.trim_start_matches("cluster.karmada.io/");
            format!("{key}:{} {seconds:?}", it.taint.effect)
        })
        .collect();
    assert_eq!(got, want);
}

#[test]
fn taints_follow_from_the_health() {
    check(&cluster_with_link("eu", Link::Ready), &[]);
    check(&cluster_with_link("eu", Link::NotReady), &["not-ready:NoSchedule Some(0)"]);
    check(&cluster_with_link("eu", Link::Unreachable), &["unreachable:NoSchedule Some(0)"]);
    let both = ["unreachable:NoExecute Some(20)", "unreachable:NoSchedule Some(0)"];
    check(&cluster_dead_for("eu", 20), &both);
}

#[test]
fn hub_alone_declares_a_cluster_dead_after_five_minutes() {
    let unreachable_for = |seconds: i64, peer_state: PeerState| {
        let since = NOON - seconds * SECOND;
        ObservedCluster { since, peer_state, ..cluster_with_link("eu", Link::Unreachable) }
    };
    let both = ["unreachable:NoExecute Some(0)", "unreachable:NoSchedule Some(0)"];
    check(&unreachable_for(301, PeerState::Unobserved), &both);
    check(&unreachable_for(301, PeerState::Alive), &["unreachable:NoSchedule Some(0)"]);
}

#[test]
fn cluster_whose_api_server_answers_without_any_agent_is_dead_after_fifteen_minutes() {
    let silent_for = |seconds: i64, dead_after: Option<i64>| ObservedCluster {
        since: NOON - seconds * SECOND,
        peer_state: PeerState::OnlyApi { takeover: 120 * SECOND },
        dead_after: dead_after.map(|it| it * SECOND),
        ..cluster_with_link("eu", Link::Unreachable)
    };
    let dead = ["unreachable:NoExecute Some(0)", "unreachable:NoSchedule Some(0)"];
    check(&silent_for(899, None), &dead[1..]);
    check(&silent_for(900, None), &dead);
    check(&silent_for(119, Some(30)), &dead[1..]);
    check(&silent_for(120, Some(30)), &dead);
}

#[test]
fn dead_after_above_five_minutes_also_binds_observers() {
    let with = |dead_after: i64, unreachable_for: i64| ObservedCluster {
        dead_after: Some(dead_after * SECOND),
        since: NOON - unreachable_for * SECOND,
        ..cluster_dead_for("eu", unreachable_for)
    };
    check(&with(600, 599), &["unreachable:NoSchedule Some(0)"]);
    assert_eq!(assess_at_noon(&[with(600, 599)]).next_check, Some(NOON + SECOND));
    check(&with(600, 600), &["unreachable:NoExecute Some(0)", "unreachable:NoSchedule Some(0)"]);
    check(&with(30, 20), &["unreachable:NoExecute Some(20)", "unreachable:NoSchedule Some(0)"]);
}

#[test]
fn cluster_that_the_hub_reaches_is_not_dead() {
    check(&ObservedCluster { link: Link::Ready, ..cluster_dead_for("eu", 20) }, &[]);
}

fn taint(key: &str, effect: &str) -> TimedTaint {
    TimedTaint {
        policy: None,
        taint: Taint { key: key.into(), value: String::new(), effect: effect.into() },
        since: Some(NOON - 9 * SECOND),
    }
}

#[test]
fn taints_set_by_others_stay() {
    let taints = vec![taint("mine", "NoSchedule"), taint(UNREACHABLE_TAINT, "NoExecute")];
    let back = ObservedCluster { taints, ..cluster_with_link("eu", Link::Ready) };
    check(&back, &["mine:NoSchedule Some(9)"]);
}

#[test]
fn taints_stay_while_the_health_is_unknown() {
    let taints = vec![taint("mine", "NoSchedule"), taint(UNREACHABLE_TAINT, "NoExecute")];
    let unknown = ObservedCluster { taints, ..cluster_with_link("eu", Link::Unknown) };
    check(&unknown, &["mine:NoSchedule Some(9)", "unreachable:NoExecute Some(9)"]);
}

#[test]
fn taint_of_a_dead_cluster_keeps_its_time() {
    let taints = vec![taint("mine", "NoSchedule"), taint(UNREACHABLE_TAINT, "NoExecute")];
    let dead = ObservedCluster { taints, ..cluster_with_link("eu", Link::Unreachable) };
    let want = [
        "mine:NoSchedule Some(9)",
        "unreachable:NoExecute Some(9)",
        "unreachable:NoSchedule Some(0)",
    ];
    check(&dead, &want);
}
