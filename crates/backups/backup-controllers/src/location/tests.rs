use kogge_api::velero::LOCATION;
use kogge_backup::names;
use kogge_model::well_known::CLUSTER_LABEL;
use serde_json::{Value, json};

use super::{
    decide::{Gaps, Listing, sync},
    listing,
};
use crate::{
    effects::{Effect, Target},
    fixtures::{backup, object, summary},
};

fn marker(name: &str, phase: &str, hub: Option<&str>) -> (String, Result<Value, String>) {
    let fields = json!({"metadata": {"namespace": "velero", "annotations": {names::FLEET_ID: hub}},
        "spec": {"storageLocation": "default"}, "status": {"phase": phase}});
    (name.to_owned(), Ok(object(name, &fields)))
}

fn effects(listing: &Listing) -> Vec<Effect> {
    sync(&Target::of(LOCATION, &object("s3", &json!({}))), listing, "this")
}

#[test]
fn only_complete_backups_of_this_location_lose_their_object() {
    let mut known =
        ["Completed", "PartiallyFailed", "Failed", "InProgress", "Completed", "Completed"]
            .map(|phase| backup(&phase.to_lowercase(), phase, &json!({})));
    known[4].metadata.name = "there".into();
    known[5].spec.storage_location = "other".into();
    let listing = Listing {
        known: known.into(),
        present: ["there".into()].into(),
        markers: vec![],
        gaps: Gaps::default(),
    };
    assert_eq!(summary(&effects(&listing)), ["delete completed", "delete partiallyfailed"]);
}

#[test]
fn finished_backups_get_an_object_and_those_of_others_a_mark() {
    let markers = vec![
        marker("own", "Completed", Some("this")),
        marker("hub", "Completed", Some("another")),
        marker("velero", "PartiallyFailed", None),
        marker("busy", "InProgress", None),
        ("torn".to_owned(), Err("not JSON".to_owned())),
    ];
    let effects =
        effects(&Listing { known: vec![], present: [].into(), markers, gaps: Gaps::default() });
    let want = ["create own", "create hub", "create velero", "backup \"torn\": not JSON"];
    assert_eq!(summary(&effects), want);
    for (effect, is_foreign) in effects.iter().zip([false, true, true]) {
        let Effect::Create(it) = effect else { unreachable!() };
        assert_eq!(it["metadata"]["annotations"][names::FOREIGN] == "true", is_foreign);
        assert_eq!(it["metadata"]["namespace"], "kogge-system");
        assert_eq!(it["spec"]["storageLocation"], "s3");
    }
}

#[tokio::test]
async fn large_markers_and_folders_of_strangers_cost_a_member_nothing() {
    let vault = tempfile::tempdir().unwrap();
    let write = |cluster: &str, name: &str, namespaces: Value| {
        let folder = vault.path().join(cluster).join("backups").join(name);
        std::fs::create_dir_all(&folder).unwrap();
        let marker = json!({"kind": "Backup", "spec": {"includedNamespaces": namespaces}});
        std::fs::write(folder.join("velero-backup.json"), marker.to_string()).unwrap();
    };
    for number in 0..10 {
        write("large", &format!("a-{number}"), json!(["x".repeat(1 << 20)]));
    }
    write("many-values", "a", json!(vec![0; 100_001]));
    for number in 100..201 {
        write(&format!("former-{number}"), "a", json!([]));
    }
    write("quiet", "a", json!([]));
    let location = kogge_bucket::Location::from_url(vault.path().to_str().unwrap()).unwrap();
    let members = ["large", "many-values", "quiet"].map(str::to_owned).into();
    let listing = listing::read(&location, "s3", Some(members), vec![]).await.unwrap();
    assert_eq!(Vec::from_iter(&listing.gaps.cut), ["former-200", "large", "many-values"]);
    let has = |name: &str| listing.markers.iter().any(|(it, marker)| it == name && marker.is_ok());
    assert!(has("volumes-a.quiet") && has("volumes-a.former-199"));
    assert!(has("volumes-a-3.large") && !has("volumes-a-2.large"));
}

#[tokio::test]
async fn faults_in_a_folder_stay_with_its_cluster_and_failed_reads_count() {
    let vault = tempfile::tempdir().unwrap();
    let write = |cluster: &str, name: &str, marker: &str| {
        let folder = vault.path().join(cluster).join("backups").join(name);
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("velero-backup.json"), marker).unwrap();
    };
    std::fs::create_dir(vault.path().join("broken")).unwrap();
    std::fs::write(vault.path().join("broken/backups"), "no folder").unwrap();
    for number in 0..20 {
        write("noisy", &format!("a-{number}"), &"x".repeat(4 << 20));
    }
    write("quiet", "a", r#"{"kind": "Backup"}"#);
    let mut old = backup("old", "Completed", &json!({}));
    old.metadata.annotations.insert(CLUSTER_LABEL.to_owned(), "broken".to_owned());
    let location = kogge_bucket::Location::from_url(vault.path().to_str().unwrap()).unwrap();
    let name = old.spec.storage_location.clone();
    let listing = listing::read(&location, &name, Some(vec![]), vec![old]).await.unwrap();
    assert_eq!(listing.gaps.unreadable.keys().collect::<Vec<_>>(), ["broken", "noisy"]);
    assert_eq!(Vec::from_iter(&listing.gaps.cut), ["noisy"]);
    assert!(listing.present.contains("old"));
    assert_eq!(listing.markers.iter().filter(|(it, _)| it.ends_with("noisy")).count(), 16);
    assert!(listing.markers.iter().any(|(it, marker)| it == "volumes-a.quiet" && marker.is_ok()));
}
