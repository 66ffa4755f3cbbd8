//! Templates leave a dead cluster when their toleration ends.

use std::collections::BTreeSet;

use kogge_api::policy::{ClusterFailover, Toleration};
use kogge_model::well_known::UNREACHABLE_TAINT;

use super::*;

/// A template on `c0` and `c1` that tolerates an unreachable cluster. `None` is forever.
pub(super) fn tolerating(seconds: Option<i64>) -> Placed {
    let toleration = Toleration {
        key: UNREACHABLE_TAINT.into(),
        operator: "Exists".into(),
        effect: "NoExecute".into(),
        toleration_seconds: seconds,
        ..Toleration::default()
    };
    Placed { tolerations: vec![toleration], ..placed_on(&["c0", "c1"]) }
}

/// Checks the reasons of a template's moves. `c0` has been dead for 20 s.
#[track_caller]
fn check(placed: Placed, want: &str) {
    let got = plan_at_noon(&assess_at_noon(&clusters_with_first_dead(3)), &[placed]);
    let reasons: Vec<String> =
        got.report.iter().map(|((_, at), it)| format!("{at} {}", it.reason())).collect();
    assert_eq!(reasons.join(", "), want, "{got:?}");
}

#[test]
fn only_templates_on_the_dead_cluster_move() {
    check(placed_on(&["c0", "c1"]), "c0 Moving");
    check(placed_on(&["c1", "c2"]), "");
}

#[test]
fn toleration_delays_or_prevents_a_move() {
    check(tolerating(Some(20)), "c0 Moving");
    check(tolerating(Some(21)), "c0 TolerationRuns");
    check(tolerating(None), "c0 Tolerated");
}

#[test]
fn finished_jobs_stay() {
    check(Placed { finished: true, ..placed_on(&["c0"]) }, "c0 Finished");
}

#[test]
fn templates_with_volumes_move_only_with_cluster_failover() {
    let with_data = Placed { keeps_data: true, ..placed_on(&["c0"]) };
    check(with_data.clone(), "c0 KeepsData");
    check(Placed { behaviour: Some(ClusterFailover::default()), ..with_data }, "c0 Moving");
}

#[test]
fn template_without_another_cluster_is_tried_again_after_ten_seconds() {
    let fleet = assess_at_noon(&clusters_with_first_dead(3));
    let full =
        |_: &Placed, departed: &BTreeSet<String>| Err(format!("no capacity without {departed:?}"));
    let got = plan(NOON, &fleet, &[placed_on(&["c0"])], &[], &full, &Settings::default());
    let message = got.report.values().next().map(ToString::to_string).unwrap();
    assert_eq!(message, "cannot move to another cluster: no capacity without {\"c0\"}");
    assert!(got.evictions.is_empty() && got.next_check == Some(NOON + 10 * SECOND));
}

#[test]
fn workloads_leave_ten_seconds_after_the_cluster_died() {
    let plan_after = |seconds| {
        let clusters = [cluster_dead_for("c0", seconds), cluster_with_link("c1", Link::Ready)];
        plan_at_noon(&assess_at_noon(&clusters), &[placed_on(&["c0"])])
    };
    let early = plan_after(9);
    assert!(early.evictions.is_empty());
    assert_eq!(early.next_check, Some(NOON + SECOND));
    let due = plan_after(10);
    assert_eq!(due.evictions[0].from["c0"].why, "10 s after c0 was declared dead by a, b, c");
}

#[test]
fn next_move_is_a_second_after_the_oldest_recent_one() {
    let fleet = assess_at_noon(&clusters_with_first_dead(4));
    let settings = Settings { moves_per_second: 2, ..Settings::default() };
    let next_check = |recent: &[Millis]| {
        plan(NOON, &fleet, &[placed_on(&["c0"])], recent, &|_, _| Ok(()), &settings).next_check
    };
    assert_eq!(next_check(&[NOON - 1_500, NOON - 900, NOON - 100]), Some(NOON + 100));
    assert_eq!(next_check(&[NOON, NOON]), Some(NOON + SECOND));
}
