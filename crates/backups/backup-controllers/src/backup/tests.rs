use kogge_backup::{Backup, names};
use kogge_model::well_known;
use serde_json::{Value, json};

use super::decide::{Observed, decide};
use crate::fixtures::{at, backup, location, object, patches, summary};

fn seen(annotations: &Value) -> Observed {
    let new = object("all", &json!({"metadata": {"annotations": annotations}}));
    Observed {
        backup: Backup::from_value(&new).unwrap(),
        faults: Vec::new(),
        owners: Value::Null,
        locations: vec![location("s3", &json!({}))],
        clusters: ["eu-1", "eu-2", "us"].map(kogge_api::fleet::Cluster::named).into(),
        parts: Vec::new(),
        hub_id: "id".to_owned(),
        now: at("01:00:00"),
    }
}

#[test]
fn new_backup_gets_veleros_defaults() {
    let patch = patches(&decide(&seen(&json!({}))));
    assert_eq!(patch["spec"], json!({"storageLocation": "s3", "ttl": "720h0m0s"}));
    assert_eq!(patch["status"], json!({"phase": "Queued", "expiration": "2026-07-31T01:00:00Z"}));
}

#[test]
fn next_run_creates_only_the_missing_parts() {
    let mut seen = seen(&json!({names::CLUSTERS: "eu-*, misspelt"}));
    let all = ["create all.eu-1", "create all.eu-2", "create all.misspelt", "all Queued"];
    assert_eq!(summary(&decide(&seen)), all);
    seen.parts.push(backup("all.eu-1", "Queued", &json!({names::PARENT: "all"})));
    assert_eq!(summary(&decide(&seen)), all[1..]);
}

#[track_caller]
fn check_refusal(seen: &Observed, want: &str) {
    assert_eq!(summary(&decide(seen)), ["all FailedValidation", want]);
}

#[test]
fn fleet_backup_takes_over_no_other_backup() {
    let mut seen = seen(&json!({names::CLUSTERS: "*"}));
    seen.parts.push(backup("all.us", "Completed", &json!({})));
    check_refusal(&seen, "metadata.name: the Backup all.us exists, and is no part of this one");
}

#[test]
fn backup_needs_its_cluster_and_one_writable_location() {
    check_refusal(
        &seen(&json!({well_known::CLUSTER_LABEL: "asia"})),
        "the fleet has no cluster \"asia\"",
    );
    let mut seen = seen(&json!({}));
    seen.locations.push(location("old", &json!({})));
    check_refusal(&seen, "spec.storageLocation: required, since no location has spec.default");
    seen.locations[1] = location("old", &json!({"default": true, "accessMode": "ReadOnly"}));
    check_refusal(&seen, "spec.storageLocation: the location old is read-only");
}

#[test]
fn backup_by_region_records_the_names_of_its_clusters() {
    let mut seen = seen(&json!({names::CLUSTERS: "region=eu"}));
    seen.clusters[1].spec.region = "eu".into();
    let effects = format!("{:?}", decide(&seen));
    assert!(
        effects.contains(r#""kogge.dev/clusters": String("eu-2")"#) && !effects.contains("eu-1"),
        "{effects}"
    );
}
