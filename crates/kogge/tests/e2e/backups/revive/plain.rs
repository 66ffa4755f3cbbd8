//! A backup without encryption has no identity. The user has an exported one, or none.

use std::fs;

use kogge_store::encryption::Keys;
use kogge_testkit::{
    SOON, agent,
    manifests::{NAMESPACE, deployment},
};

use super::{Installation, RESTORE, WEB};

#[test]
fn plain_backup_needs_an_exported_or_a_new_identity() {
    let Some(mut fleet) = Installation::or_skip() else { return };
    fleet.hub.api.apply(format!("{NAMESPACE}{}", deployment("web", 2)));
    for cluster in fleet.clusters() {
        cluster.shows(WEB, "2/2");
    }
    fleet.ok("identity export identity.json --data-dir hub-data");
    fleet.ok("backup create whole --hub-only --to vault");
    fleet.ok("backup create shop --hub-only --include-namespaces shop");
    let versions = fleet.versions();

    let admin = fleet.lose_hub();
    fleet.refuses(RESTORE, "does not contain the hub's identity");
    fleet.refuses(&format!("{RESTORE} shop --new-identity"), "only a part of the hub's objects");
    check_foreign_identity(&fleet);
    check_damage(&fleet);
    let report = fleet.ok(&format!("{RESTORE} --identity identity.json"));
    assert!(report.contains("the newer backup shop has only a part"), "{report}");
    fleet.hub.restart();
    admin.shows("get pods -n shop", ".eu ");

    fleet.lose_hub();
    restore_with_new_keys(&mut fleet);
    assert!(admin.kubectl(WEB).result().is_err(), "the old kubeconfig is invalid");
    fleet.ok("identity recovered");
    fleet.place("later");
    assert_eq!(fleet.versions(), versions);

    // The newest backup is now one of the hub with the user's key file.
    fleet.ok("backup create again --hub-only");
    let restore = "restore --from vault --data-dir other --new-identity";
    fleet.refuses(restore, "the hub was started with --encryption-provider-config=");
}

fn check_foreign_identity(fleet: &Installation) {
    let exported = fs::read(fleet.path("identity.json")).unwrap();
    let mut identity: serde_json::Value = serde_json::from_slice(&exported).unwrap();
    identity["id"] = uuid::Uuid::from_u128(1).to_string().into();
    fs::write(fleet.path("foreign.json"), identity.to_string()).unwrap();
    fleet.refuses(
        &format!("{RESTORE} whole --identity foreign.json"),
        "the identity belongs to hub",
    );
}

/// A truncated tarball leaves nothing in the data directory.
fn check_damage(fleet: &Installation) {
    let tarball = fleet.path("vault/backups/whole/whole.tar.gz");
    let whole = fs::read(&tarball).unwrap();
    fs::write(&tarball, &whole[..whole.len() / 2]).unwrap();
    fleet.refuses(&format!("{RESTORE} --identity identity.json"), "is damaged");
    assert_eq!(fs::read_dir(fleet.path("hub-data")).unwrap().count(), 0);
    fs::write(&tarball, whole).unwrap();
}

/// The hub dials `us` as before. The agent of `eu` joins again, as the report advises.
fn restore_with_new_keys(fleet: &mut Installation) {
    let keys = fleet.path("encryption.yaml");
    fs::write(&keys, Keys::generate("own")).unwrap();
    let flag = "--encryption-provider-config";
    let report = fleet.ok(&format!("{RESTORE} --new-identity {flag} encryption.yaml"));
    assert!(report.contains("The agents of eu do not trust") && report.contains(flag), "{report}");
    fleet.hub.setup.args.push(format!("{flag}={}", keys.display()));
    fleet.hub.restart();
    fleet.hub.api.shows("get pods -n shop", ".us ");
    fleet.agent.wait_log("restore its identity", SOON);
    fleet.agent.kill().unwrap();
    fs::remove_dir_all(fleet.path("eu")).unwrap();
    let token = fleet.hub.local_token("eu");
    fleet.agent = agent(&fleet.path("eu"), &fleet.eu.api.kubeconfig, &token);
    fleet.hub.api.shows("get pods -n shop", ".eu ");
}
