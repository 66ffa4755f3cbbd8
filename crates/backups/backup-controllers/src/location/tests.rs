use kogge_api::velero::LOCATION;
use kogge_backup::names;
use serde_json::{Value, json};

use super::decide::{Listing, sync};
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
    let listing =
        Listing { known: known.into(), folders: ["there".into()].into(), markers: vec![] };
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
    let effects = effects(&Listing { known: vec![], folders: [].into(), markers });
    let want = ["create own", "create hub", "create velero", "backup \"torn\": not JSON"];
    assert_eq!(summary(&effects), want);
    for (effect, is_foreign) in effects.iter().zip([false, true, true]) {
        let Effect::Create(it) = effect else { unreachable!() };
        assert_eq!(it["metadata"]["annotations"][names::FOREIGN] == "true", is_foreign);
        assert_eq!(it["metadata"]["namespace"], "kogge-system");
        assert_eq!(it["spec"]["storageLocation"], "s3");
    }
}
