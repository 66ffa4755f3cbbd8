//! Schedules, locations and bad input, on a hub without clusters.

use std::{fs, process::Command};

use kogge_testkit::{
    SOON,
    s3::{self, Fault},
    velero, wait_until,
};
use serde_json::{Value, json};

use super::{Vault, assert_has, directory};

#[test]
fn hub_runs_schedules_and_lists_its_locations() {
    let Some(setup) = Vault::or_skip() else { return };
    bad_input_is_named(&setup);
    let names = schedule_keeps_its_newest_backups(&setup);
    backup_of_another_needs_a_target_and_never_expires(&setup, &names[0]);
    encrypted_backup_needs_its_key_and_hides_the_identity(&setup);
    deleted_namespace_deletes_no_files(&setup, &names);
}

fn small() -> Value {
    json!({"includedNamespaces": ["default"], "includedResources": ["configmaps"]})
}

fn bad_input_is_named(setup: &Vault) {
    let none = json!({});
    setup.apply("Backup a", &none, &json!({"ttl": "a week"})).fails("spec.ttl");
    setup
        .apply("Backup a", &none, &json!({"includeNamespaces": []}))
        .fails("spec.includeNamespaces");
    let schedule = |it| json!({"schedule": it, "template": {}});
    setup.apply("Schedule a", &none, &schedule("61 * * * *")).fails("invalid minute");
    setup.apply("Schedule a", &none, &schedule("CRON_TZ=Mars @daily")).fails("not a time zone");
    let snapshots = json!({"snapshotVolumes": true});
    setup.apply("Backup volumes", &none, &snapshots).warns("spec.snapshotVolumes");
    let status = setup.ends("backup volumes", "FailedValidation");
    assert_has(&status["validationErrors"], "spec.snapshotVolumes");

    let keys = directory(&setup.hub.data().join("hub/pki"));
    setup.apply("BackupStorageLocation keys", &none, &keys).ok();
    assert_has(&setup.ends("bsl keys", "Unavailable")["message"], "the hub's data directory");
}

/// Returns the names of the two that stay.
fn schedule_keeps_its_newest_backups(setup: &Vault) -> Vec<String> {
    let mut spec = json!({"schedule": "@every 1s", "template": small()});
    let keep = json!({"kogge.dev/keep": "last=2"});
    setup.apply("Schedule often", &keep, &spec).ok();
    let list = "get backups -l velero.io/schedule-name=often -o jsonpath={..metadata.name}";
    let names =
        || setup.kubectl(list).ok().split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    let first = wait_until(SOON, "a backup begins", || names().into_iter().next());
    setup.wait_gone("backup", &first);
    assert!(!setup.folder(&first).exists());

    spec["paused"] = true.into();
    setup.apply("Schedule often", &keep, &spec).ok();
    setup.status_when("schedule often", |it| it["nextBackup"].is_null());
    let kept = wait_until(SOON, "two backups stay", || {
        Some(names()).filter(|it| it.len() == 2 && it.iter().all(|it| setup.is_complete(it)))
    });
    setup.ends(&format!("backup {}", kept[1]), "Completed");
    setup.apply("Restore newest", &json!({}), &json!({"scheduleName": "often"})).ok();
    setup.ends("restore newest", "Completed");
    assert_eq!(setup.kubectl("get restore newest -o jsonpath={.spec.backupName}").ok(), kept[1]);
    kept
}

fn backup_of_another_needs_a_target_and_never_expires(setup: &Vault, model: &str) {
    let from = setup.folder(model);
    let to = setup.folder("old");
    fs::create_dir(&to).unwrap();
    fs::copy(from.join(format!("{model}.tar.gz")), to.join("old.tar.gz")).unwrap();
    let marker = json!({"apiVersion": "velero.io/v1", "kind": "Backup",
        "metadata": {"name": "old", "namespace": "velero"},
        "spec": {"storageLocation": "default", "snapshotVolumes": true, "newerField": 1},
        "status": {"phase": "Completed", "startTimestamp": "2020-01-01T00:00:00Z",
            "expiration": "2020-02-01T00:00:00Z"}});
    fs::write(to.join("velero-backup.json"), marker.to_string()).unwrap();
    setup.ends("backup old", "Completed");
    let spec = json!({"backupName": "old"});
    setup.apply("Restore blind", &json!({}), &spec).ok();
    assert_has(&setup.ends("restore blind", "FailedValidation"), "name the target");
    setup.apply("Restore aimed", &json!({"kogge.dev/target": "hub"}), &spec).ok();
    setup.ends("restore aimed", "Completed");

    let mut brief = small();
    brief["ttl"] = "1s".into();
    setup.apply("Backup brief", &json!({}), &brief).ok();
    setup.wait_gone("backup", "brief");
    assert!(!setup.folder("brief").exists() && setup.is_complete("old"));
}

fn encrypted_backup_needs_its_key_and_hides_the_identity(setup: &Vault) {
    let key = kogge_bucket::generate_key().unwrap();
    let dir = setup.hub.dir().join("vault");
    fs::create_dir(&dir).unwrap();
    let mut location = directory(&dir);
    let none = json!({});
    location["config"] = json!({"kogge.dev/recipients": key.recipient});
    setup.apply("BackupStorageLocation vault", &none, &location).ok();
    setup.apply("Backup sealed", &none, &json!({"storageLocation": "vault"})).ok();
    setup.ends("backup sealed", "Completed");
    let identity = "sealed-kogge-identity.gz.age";
    assert!(dir.join("backups/sealed").join(identity).exists());
    let files = "/apis/velero.io/v1/namespaces/kogge-system/backups/sealed/files";
    setup.kubectl(&format!("get --raw {files}?name={identity}")).fails("Forbidden");

    let spec = json!({"backupName": "sealed", "includedNamespaces": ["default"]});
    setup.apply("Restore locked", &none, &spec).ok();
    assert_has(&setup.ends("restore locked", "Failed")["failureReason"], "could not decrypt");
    let value = format!("--from-literal=key={}", key.file);
    setup
        .hub
        .api
        .kubectl(["-n", "kogge-system", "create", "secret", "generic", "age", &value])
        .ok();
    location["config"]["kogge.dev/keySecret"] = "age".into();
    setup.apply("BackupStorageLocation vault", &none, &location).ok();
    setup.apply("Restore opened", &none, &spec).ok();
    setup.ends("restore opened", "Completed");
}

fn deleted_namespace_deletes_no_files(setup: &Vault, names: &[String]) {
    setup.hub.api.delete("namespace kogge-system");
    assert!(names.iter().all(|it| setup.is_complete(it)));
}

#[test]
fn bucket_that_refuses_fails_the_backup_with_its_cause() {
    let Some(moto) = s3::Moto::start_or_skip() else { return };
    let Some(setup) = Vault::or_skip() else { return };
    moto.create_bucket("backups");
    let proxy = s3::Proxy::start(moto.address());
    let none = json!({});
    let location = json!({"provider": "aws", "objectStorage": {"bucket": "backups"},
        "credential": {"name": "s3", "key": "cloud"},
        "config": {"s3Url": proxy.url(), "region": "us-east-1", "s3ForcePathStyle": "true"}});
    setup.apply("BackupStorageLocation s3", &none, &location).ok();
    assert_has(&setup.ends("bsl s3", "Unavailable")["message"], "spec.credential");
    let credentials = format!("--from-literal=cloud={}", s3::CREDENTIALS);
    setup
        .hub
        .api
        .kubectl(["-n", "kogge-system", "create", "secret", "generic", "s3", &credentials])
        .ok();
    setup.status_when("bsl s3", |it| it["phase"] == "Available");

    let mut spec = small();
    spec["storageLocation"] = "s3".into();
    proxy.play("PUT", "", Fault::Refuse);
    setup.apply("Backup refused", &none, &spec).ok();
    let reason = setup.ends("backup refused", "Failed")["failureReason"].take();
    assert_has(&reason, "AccessDenied");
    assert_eq!(moto.keys("backups"), [""; 0]);
    setup.hub.api.shows("get events -n kogge-system", "backup/refused");

    proxy.heal();
    setup.apply("Backup accepted", &none, &spec).ok();
    setup.ends("backup accepted", "Completed");
    assert!(moto.keys("backups").contains(&"backups/accepted/velero-backup.json".to_owned()));
}

#[test]
fn veleros_command_works_on_the_hub() {
    let Some(program) = velero::or_skip() else { return };
    let Some(setup) = Vault::or_skip() else { return };
    let velero = |line: &str| {
        let mut command = Command::new(&program);
        command.env_clear().env("HOME", setup.hub.dir());
        command.env("KUBECONFIG", &setup.hub.api.kubeconfig);
        let output = command.args(["-n", "kogge-system"]).args(line.split(' ')).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success() && !text.contains("Warning"), "velero {line}: {text}");
        text
    };
    assert!(velero("backup create one --include-namespaces default --wait").contains("Completed"));
    assert!(velero("backup get").contains("Completed"));
    assert!(velero("restore create --from-backup one --wait").contains("Completed"));
    velero("schedule create daily --schedule @daily");
    setup.ends("schedule daily", "Enabled");
    velero("backup create two --from-schedule daily --wait");
    setup.ends("backup two", "Completed");
    velero("backup create far --annotations kogge.dev/cluster=eu");
    assert_has(&setup.ends("backup far", "FailedValidation"), "the fleet has no cluster");
    assert!(velero("backup-location get").contains("Available"));
    velero("backup delete one --confirm");
    setup.wait_gone("backup", "one");
    assert!(!setup.folder("one").exists());
}
