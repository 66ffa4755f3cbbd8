//! `failover.application`: unhealthy templates leave healthy clusters.

use super::*;

fn healthy_fleet() -> Fleet {
    assess_at_noon(&["c0", "c1", "c2"].map(|it| cluster_healthy_for(it, 1_000)))
}

#[track_caller]
fn check(placed: Placed, want: &str) {
    let report = plan_at_noon(&healthy_fleet(), &[placed]).report;
    assert_eq!(report.values().map(MoveStatus::reason).collect::<Vec<_>>().join(", "), want);
}

#[test]
fn unhealthy_template_leaves_when_its_toleration_ends() {
    check(unhealthy_for(60), "Moving");
    check(unhealthy_for(59), "TolerationRuns");
    let tolerated = plan_at_noon(&healthy_fleet(), &[unhealthy_for(59)]);
    assert_eq!(tolerated.next_check, Some(NOON + SECOND));
    let message = tolerated.report.values().next().map(ToString::to_string).unwrap();
    assert_eq!(message, "is unhealthy, which its policy tolerates");
    let due = plan_at_noon(&healthy_fleet(), &[unhealthy_for(61)]);
    let cause = &due.evictions[0].from["c1"];
    assert_eq!(cause.failed, Failed::Application);
    assert_eq!(cause.why, "after it was unhealthy on c1 for 61 s");
}

#[test]
fn unhealthy_template_stays_without_application_failover() {
    check(Placed { application: None, ..unhealthy_for(60) }, "");
}

#[test]
fn finished_job_never_leaves_as_unhealthy() {
    check(Placed { finished: true, ..unhealthy_for(60) }, "");
}

#[test]
fn unhealthy_template_leaves_its_volumes() {
    check(Placed { keeps_data: true, ..unhealthy_for(60) }, "Moving");
}

#[test]
fn health_on_an_unreachable_cluster_is_ignored() {
    let clusters = [
        cluster_with_link("c0", Link::Ready),
        cluster_with_link("c1", Link::Unreachable),
        cluster_with_link("c2", Link::Ready),
    ];
    assert!(plan_at_noon(&assess_at_noon(&clusters), &[unhealthy_for(60)]).report.is_empty());
}

#[test]
fn toleration_starts_again_when_the_cluster_returns() {
    let clusters = [("c0", 900), ("c1", 20), ("c2", 900)];
    let fleet = assess_at_noon(&clusters.map(|(name, since)| cluster_healthy_for(name, since)));
    let moves = plan_at_noon(&fleet, &[unhealthy_for(99)]);
    assert_eq!(moves.next_check, Some(NOON + 40 * SECOND));
}

/// Half of the fleet is dead: `c0` and `c3`.
fn half_dead_fleet(is_first_approved: bool) -> Fleet {
    assess_at_noon(&[
        ObservedCluster { approved: is_first_approved, ..cluster_dead_for("c0", 20) },
        cluster_healthy_for("c1", 900),
        cluster_healthy_for("c2", 900),
        cluster_dead_for("c3", 20),
    ])
}

#[test]
fn unhealthy_template_stays_while_half_the_fleet_is_dead() {
    let moves = plan_at_noon(&half_dead_fleet(false), &[unhealthy_for(99)]);
    assert!(moves.evictions.is_empty());
    assert!(matches!(moves.report.values().next(), Some(MoveStatus::FleetFailing(_))), "{moves:?}");
}

#[test]
fn unhealthy_template_still_leaves_an_approved_dead_cluster() {
    let clusters = ["c0", "c1"].map(str::to_owned).into();
    let placed = Placed { clusters, ..unhealthy_for(99) };
    let departed = &plan_at_noon(&half_dead_fleet(true), &[placed]).evictions[0].from;
    assert_eq!(departed.keys().collect::<Vec<_>>(), ["c0"]);
}
