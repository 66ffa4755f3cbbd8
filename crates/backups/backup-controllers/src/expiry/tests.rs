use kogge_backup::{BackupPhase, Restore, names};
use kogge_model::well_known;
use serde_json::{Value, json};

use super::decide::{Observed, decide};
use crate::fixtures::{at, backup, location, object, summary};

/// A fleet backup with one part, and a request to delete it.
fn seen(request: &Value) -> Observed {
    let request = json!({"spec": {"backupName": "all"}, "status": request});
    Observed {
        backups: vec![
            backup("all", "Completed", &json!({names::CLUSTERS: "*"})),
            backup(
                "all.eu",
                "Completed",
                &json!({names::PARENT: "all", well_known::CLUSTER_LABEL: "eu"}),
            ),
        ],
        locations: vec![location("s3", &json!({}))],
        requests: vec![object("request", &request)],
        now: at("02:00:00"),
        ..Observed::default()
    }
}

#[track_caller]
fn check(seen: &Observed, want: &[&str]) {
    assert_eq!(summary(&decide(seen).effects), want);
}

#[test]
fn request_deletes_a_fleet_backup_with_its_parts_and_then_itself() {
    let mut new = seen(&json!({}));
    check(&new, &["all Deleting", "all.eu Deleting", "request InProgress"]);
    new.backups.remove(0);
    check(&new, &["all.eu Deleting", "request InProgress"]);
    let mut begun = Observed { backups: new.backups, ..seen(&json!({"phase": "InProgress"})) };
    begun.backups[0].status.phase = BackupPhase::Deleting;
    check(&begun, &[]);
    begun.obstacles.insert("all.eu".into(), "denied".into());
    check(&begun, &["request Processed: all.eu: denied; the hub keeps trying"]);
    begun.backups.clear();
    check(&begun, &["delete request"]);
}

#[test]
fn refused_request_deletes_nothing() {
    let mut running = seen(&json!({}));
    running.backups[1].status.phase = BackupPhase::InProgress;
    check(&running, &["request Processed: all.eu: the backup is still in progress"]);
    let restore = json!({"spec": {"backupName": "all.eu"}, "status": {"phase": "InProgress"}});
    let restores = vec![Restore::from_value(&object("r", &restore)).unwrap()];
    let in_use = Observed { restores, ..seen(&json!({})) };
    check(&in_use, &["request Processed: all.eu: the Restore r is in progress"]);
    let locations = vec![location("s3", &json!({"accessMode": "ReadOnly"}))];
    let read_only = Observed { locations, ..seen(&json!({})) };
    check(&read_only, &["request Processed: all: the location s3 is read-only"]);
    let unknown = Observed { backups: vec![], ..seen(&json!({})) };
    check(&unknown, &["request Processed: backup \"all\" not found"]);
}

#[test]
fn only_own_backups_in_writable_locations_expire() {
    let mut backups = vec![
        backup("old", "Completed", &json!({})),
        backup("foreign", "Completed", &json!({names::FOREIGN: "true"})),
        backup("archived", "Completed", &json!({})),
    ];
    for it in &mut backups {
        it.status.expiration = Some(at("01:30:00"));
    }
    backups[2].spec.storage_location = "archive".into();
    backups.push(backup("new", "Completed", &json!({})));
    backups[3].status.start_timestamp = Some(at("01:45:00"));
    let mut seen = Observed { backups, requests: vec![], ..seen(&json!({})) };
    seen.locations.push(location("archive", &json!({"accessMode": "ReadOnly"})));
    check(&seen, &["old Deleting"]);
}
