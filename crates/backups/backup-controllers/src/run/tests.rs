use kogge_backup::names;
use kogge_model::well_known;
use serde_json::json;

use super::decide::{Observed, Step, decide};
use crate::{
    fixtures::{at, backup, summary},
    storage::Failure,
};

/// A Backup of a cluster, ten seconds after a restart of the hub has interrupted it.
fn seen() -> Observed {
    Observed {
        backup: backup("b", "InProgress", &json!({well_known::CLUSTER_LABEL: "eu"})),
        attempts: 1,
        message: String::new(),
        marker: Ok(None),
        outage: None,
        is_recovering: false,
        hub_started: at("02:00:00"),
        now: at("02:00:10"),
    }
}

#[track_caller]
fn check(seen: &Observed, want: &str) {
    let (step, plan) = match decide(seen) {
        Step::Begin(plan) => ("begin", plan),
        Step::Apply(plan) if plan.requeue.is_some() => ("wait", plan),
        Step::Apply(plan) => ("end", plan),
        Step::GiveUp(plan) => ("clean", plan),
    };
    assert_eq!(format!("{step}: {}", summary(&plan.effects).join(", ")), want);
}

#[test]
fn interrupted_backup_runs_three_times_at_most() {
    check(&seen(), "begin: b InProgress");
    check(&Observed { attempts: 3, ..seen() }, "clean: b Failed, the hub stopped during attempt 3");
}

#[test]
fn backup_of_another_hub_from_the_same_second_is_not_taken_for_this_one() {
    let seen = |hub| Observed {
        backup: backup("b", "InProgress", &json!({names::FLEET_ID: "this"})),
        marker: Ok(Some(json!({"metadata": {"uid": "new", "annotations": {names::FLEET_ID: hub}},
            "status": {"phase": "Completed", "startTimestamp": at("01:00:00")}}))),
        ..seen()
    };
    check(&seen("this"), "end: b Completed");
    check(&seen("other"), "end: b Failed, the location has another backup of this name");
}

#[test]
fn complete_backup_is_never_run_again_nor_cleaned() {
    let marker =
        |uid| Ok(Some(json!({"metadata": {"uid": uid}, "status": {"phase": "Completed"}})));
    let lost = || Observed { attempts: 3, outage: Some("lost".into()), ..seen() };
    check(&Observed { marker: marker("uid-b"), ..lost() }, "end: b Completed");
    check(
        &Observed { marker: marker("other"), ..lost() },
        "end: b Failed, the location has another backup of this name",
    );
}

#[test]
fn cluster_has_time_to_reconnect_only_after_a_start_of_the_hub() {
    let lost = || Observed { outage: Some("lost".into()), ..seen() };
    check(&lost(), "wait: ");
    let later = || Observed { now: at("02:05:00"), ..lost() };
    check(&later(), "wait: b Queued, attempt 2 failed: lost");
    check(&Observed { attempts: 2, ..later() }, "clean: b Failed, lost");
}

#[test]
fn lasting_failure_is_not_retried() {
    let marker = Err(Failure::lasting("no such Secret".into()));
    check(&Observed { marker, ..seen() }, "clean: b Failed, no such Secret");
}

#[test]
fn only_a_backup_of_the_hub_waits_for_its_recovery() {
    let recovering = || Observed { is_recovering: true, ..seen() };
    check(&recovering(), "begin: b InProgress");
    check(&Observed { backup: backup("b", "Queued", &json!({})), ..recovering() }, "wait: ");
}
