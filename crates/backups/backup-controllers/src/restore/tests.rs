use kogge_backup::{Backup, Restore, names};
use kogge_model::well_known;
use serde_json::{Value, json};

use super::decide::{Observed, decide, recorded_target};
use crate::fixtures::{at, backup, object, patches, summary};

fn scheduled(name: &str, phase: &str, start: &str, annotations: &Value) -> Backup {
    let mut backup = backup(name, phase, annotations);
    backup.metadata.labels.insert(names::SCHEDULE_NAME_LABEL.into(), "s".into());
    backup.status.start_timestamp = Some(at(start));
    backup
}

fn seen(spec: &Value, annotations: &Value) -> Observed {
    let restore = object("r", &json!({"metadata": {"annotations": annotations}, "spec": spec}));
    let fleet = json!({names::CLUSTERS: "*"});
    let part = |of: &str| json!({names::PARENT: of, well_known::CLUSTER_LABEL: "eu"});
    Observed {
        restore: Restore::from_value(&restore).unwrap(),
        backups: vec![
            scheduled("s-1", "Completed", "01:00:00", &fleet),
            scheduled("s-1.eu", "Completed", "01:00:01", &part("s-1")),
            scheduled("s-2", "Completed", "02:00:00", &fleet),
            scheduled("s-2.eu", "Failed", "02:00:01", &part("s-2")),
            backup("running", "InProgress", &json!({})),
            backup("velero", "Completed", &json!({names::FOREIGN: "true"})),
        ],
        awaits_listing: false,
        clusters: ["eu", "us"].map(kogge_api::fleet::Cluster::named).into(),
        now: at("03:00:00"),
    }
}

#[track_caller]
fn check_begins(spec: &Value, annotations: &Value, backup: &str, target: &Value) {
    let patch = patches(&decide(&seen(spec, annotations)).effects);
    assert_eq!(patch["status"]["phase"], "InProgress");
    assert_eq!(patch["spec"]["backupName"], backup);
    assert_eq!(patch["metadata"]["annotations"], *target);
}

#[track_caller]
fn check_refused(spec: &Value, annotations: &Value, want: &str) {
    let lines = summary(&decide(&seen(spec, annotations)).effects);
    assert_eq!(lines[0], "r FailedValidation");
    assert!(lines[1].contains(want), "{lines:?}");
}

#[test]
fn schedule_gives_the_newest_completed_backup_of_the_target() {
    let schedule = json!({"scheduleName": "s"});
    let eu = json!({well_known::CLUSTER_LABEL: "eu"});
    check_begins(&schedule, &json!({}), "s-2", &json!({names::TARGET: "hub"}));
    check_begins(&schedule, &eu, "s-1.eu", &eu);
    check_refused(
        &schedule,
        &json!({well_known::CLUSTER_LABEL: "us"}),
        "no completed backup for cluster us",
    );
}

#[test]
fn target_is_the_source_unless_the_backup_is_foreign() {
    let none = json!({});
    let us = json!({well_known::CLUSTER_LABEL: "us"});
    check_begins(
        &json!({"backupName": "s-1.eu"}),
        &none,
        "s-1.eu",
        &json!({well_known::CLUSTER_LABEL: "eu"}),
    );
    check_refused(&json!({"backupName": "velero"}), &none, "name the target");
    check_begins(&json!({"backupName": "velero"}), &us, "velero", &us);
}

#[test]
fn restore_waits_for_a_running_backup_and_for_the_first_listing() {
    check_refused(&json!({"backupName": "s-2.eu"}), &json!({}), "has the phase Failed");
    check_refused(&json!({"backupName": "new"}), &json!({}), "there is no Backup");
    for (name, awaits_listing) in [("running", false), ("new", true)] {
        let plan =
            decide(&Observed { awaits_listing, ..seen(&json!({"backupName": name}), &json!({})) });
        assert!(plan.requeue.is_some() && summary(&plan.effects).is_empty(), "{name}");
    }
}

#[test]
fn running_restore_fails_without_its_target() {
    let target = |annotations| {
        let seen = seen(&json!({"backupName": "s-1.eu"}), &annotations);
        recorded_target(&seen.restore, &seen.clusters).map(|it| it.to_string())
    };
    assert_eq!(target(json!({names::TARGET: "hub"})).unwrap(), "the hub");
    assert_eq!(target(json!({well_known::CLUSTER_LABEL: "us"})).unwrap(), "cluster us");
    assert!(
        target(json!({well_known::CLUSTER_LABEL: "left"})).is_err() && target(json!({})).is_err()
    );
}
