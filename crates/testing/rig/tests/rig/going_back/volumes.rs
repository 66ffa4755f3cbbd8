//! The commands for the data of volumes, with a Velero that completes each Restore and copies nothing.
//! `cargo xtask judge volumes` runs the real one.

use std::{fs, io::Write as _};

use flate2::{Compression, write::GzEncoder};
use kogge_model::{ObjectKey, well_known::PAUSED_NAMESPACES};
use kogge_rig::{
    Rig,
    instances::{claim, definition, freeze, namespace},
};
use kogge_testkit::{Api, TempDir};
use serde_json::{Value, json};

use super::{pause::restore, web};
use crate::objects::velero;

const RESTORE: &str = "restore volumes-1.member1";
const CHECK: &str = "check health --rule volume-without-backup --cluster member1 --fail-on info";

fn of_velero(kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "velero.io/v1", "kind": kind, "metadata": {"name": name, "namespace": "velero"}, "spec": spec})
}

fn install_velero(cluster: &Api) {
    let open = "type: object, x-kubernetes-preserve-unknown-fields: true";
    let status = "default: {phase: Completed, lastSyncedTime: '2100-01-01T00:00:00Z'}";
    for kind in ["Backup", "Restore", "BackupStorageLocation", "PodVolumeRestore"] {
        let all = definition(kind, "size").replace("example.com", "velero.io");
        let (start, _) = all.rsplit_once("spec:").unwrap();
        cluster.apply(format!("{start}spec: {{{open}}}\n          status: {{{open}, {status}}}"));
    }
    let server = web("1").replace("default", "velero");
    let copier = server.replace("web", "node-agent").replace("Deployment", "DaemonSet");
    cluster.apply(namespace("velero") + &server.replace("web", "velero") + &copier);
    cluster.apply(of_velero("BackupStorageLocation", "default", &json!({})));
    cluster.apply(of_velero("Backup", "member1-volumes-1", &json!({"storageLocation": "default"})));
}

/// Gives the hub a backup of `member1` with the data of this volume, taken so many hours ago.
fn add_backup(rig: &Rig, volume: &str, hours: i64) -> TempDir {
    add_backup_of(rig, &["default"], volume, hours)
}

fn add_backup_of(rig: &Rig, namespaces: &[&str], volume: &str, hours: i64) -> TempDir {
    let vault = tempfile::tempdir().unwrap();
    let folder = vault.path().join("member1/backups/member1-volumes-1");
    fs::create_dir_all(&folder).unwrap();
    let mut marker = of_velero("Backup", "member1-volumes-1", &json!({}));
    marker["metadata"]["annotations"] =
        json!({"kogge.dev/cluster": "member2", "kogge.dev/schedule": "@every 72h"});
    marker["status"] = json!({"phase": "Completed", "startTimestamp": rig.now() - jiff::SignedDuration::from_hours(hours)});
    fs::write(folder.join("velero-backup.json"), marker.to_string()).unwrap();
    let saved = |namespace| {
        json!({"pvcNamespace": namespace, "pvcName": "data", "pvName": volume,
        "result": "succeeded", "pvbInfo": {"snapshotHandle": "k1"}})
    };
    let volumes: Value = namespaces.iter().map(saved).collect();
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    write!(packed, "{volumes}").unwrap();
    fs::write(folder.join("member1-volumes-1-volumeinfo.json.gz"), packed.finish().unwrap())
        .unwrap();
    let spec = json!({"provider": "kogge.dev/filesystem", "accessMode": "ReadOnly", "objectStorage": {"bucket": vault.path()}});
    let mut location = velero("BackupStorageLocation", "volumes", spec);
    location["metadata"]["annotations"] = json!({"kogge.dev/prefix-per-cluster": "true"});
    rig.hub().apply(location);
    rig.hub().shows("get backups -n kogge-system", "volumes-1.member1");
    vault
}

/// Places `web` with the PVC `data`. Returns the name of its volume on `member1`.
fn add_workload(rig: &Rig) -> String {
    let volume =
        "spec: {volumes: [{name: data, persistentVolumeClaim: {claimName: data}}], containers";
    rig.hub().apply(claim("default", "data") + &web("1").replace("spec: {containers", volume));
    rig.pass_seconds(10);
    rig.cluster("member1").get("pvc data -o jsonpath={.spec.volumeName}")
}

#[test]
fn hub_lists_the_backups_of_clusters_and_check_names_a_claim_without_a_recent_one() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    let volume = add_workload(&rig);
    assert!(hub.kogge(CHECK).out.contains("no backup of this cluster's volumes"));
    for (saved, hours, want) in [
        ("another", 1, "No backup has its present volume"),
        (&volume, 80, "newest copy is from 3 days ago"),
        (&volume, 60, "1 of 1 rule"),
    ] {
        let vault = add_backup(&rig, saved, hours);
        let printed = hub.kogge(CHECK);
        assert!(printed.out.contains(want), "{printed:?}");
        assert!(hub.kogge("backup list").ok().contains("member1 (data of 1 PVC)"));
        fs::remove_dir_all(vault.path().join("member1")).unwrap();
        rig.pass_seconds(61);
        hub.wait_gone("get backup volumes-1.member1 -n kogge-system");
    }
    hub.kogge("backup create --hub-only").fails("the hub has no location");
}

#[test]
fn restore_fails_until_the_data_is_back_and_deletes_no_volume() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    let cluster = rig.cluster("member1");
    let volume = add_workload(&rig);
    let _vault = add_backup(&rig, &volume, 1);
    let keys = [
        ObjectKey::new("", "PersistentVolumeClaim", "default", "data"),
        ObjectKey::new("apps", "Deployment", "default", "web"),
    ];
    let saved = keys.map(|it| cluster.find(&it).unwrap());
    let replace = format!("{RESTORE} --replace-volumes");
    hub.kogge(&replace).fails("no Velero runs on member1");
    install_velero(&cluster);
    hub.kogge(RESTORE).fails("add --replace-volumes");
    hub.kogge(format!("{replace} --include-namespaces typo")).fails("no data in namespace typo");
    hub.kogge(format!("{replace} -l app=web")).fails("does not apply");
    assert!(hub.kogge(format!("{replace} --dry-run")).ok().contains("deployment.apps/web"));
    assert!(!hub.get("cluster member1 -o json").contains("paused"));
    hub.apply(velero("Restore", "by-hub", json!({"backupName": "volumes-1.member1"})));
    hub.shows("get restore by-hub -n kogge-system", "FailedValidation");

    hub.kogge(&replace).fails("PVC default/data lacks its data");
    rig.pass_seconds(30);
    cluster.lacks("pvc data");
    cluster.shows(["get", "pv", &volume], "Released");
    assert!(
        hub.kogge("check health --rule repair-paused").out.contains("while its data is restored")
    );

    // The remains of a failed attempt may have taken writes.
    restore(&cluster, &saved[0], "failed");
    hub.kogge(RESTORE).fails("add --replace-volumes");
    hub.kogge(&replace).fails("PVC default/data lacks its data");

    // The next attempt is interrupted, and Velero ends it alone.
    let stored = hub.find(&kogge_api::kind::CLUSTER.key("", "member1")).unwrap();
    let attempt = kogge_model::object::annotation(&stored, "kogge.dev/data-restore").unwrap();
    let attempt: Value = serde_json::from_str(attempt).unwrap();
    let name = attempt["default"]["name"].as_str().unwrap();
    cluster.apply(of_velero("Restore", name, &json!({})));
    let [data, _] = saved.map(|it| restore(&cluster, &it, name));
    let mut copy = of_velero("PodVolumeRestore", "data", &json!({}));
    copy["metadata"]["labels"] =
        json!({"velero.io/restore-name": name, "velero.io/pvc-uid": data["metadata"]["uid"]});
    cluster.apply(copy);
    // With another policy, it would be a new restore.
    hub.kogge(format!("{RESTORE} --existing-resource-policy update"))
        .fails("add --replace-volumes");
    cluster.delete("daemonset node-agent -n velero");
    hub.kogge(&replace).fails("no Velero runs on member1");
    install_velero(&cluster);
    rig.pass_seconds(10);
    assert!(hub.kogge(&replace).ok().contains("The data of 1 PVC is back"));
    assert_eq!(cluster.get("pvc data -o jsonpath={.metadata.uid}"), data["metadata"]["uid"]);
    hub.kogge(RESTORE).fails("add --replace-volumes");
}

/// The first Restore had both namespaces and failed. Only `b` lacked its data, and got a second one.
#[test]
fn retry_also_restores_the_objects_of_a_namespace_that_has_its_data() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    let cluster = rig.cluster("member1");
    let _vault = add_backup_of(&rig, &["a", "b"], "old", 1);
    install_velero(&cluster);
    let mut first = of_velero("Restore", "a", &json!({"includedNamespaces": ["a", "b"]}));
    first["status"] = json!({"phase": "PartiallyFailed"});
    cluster.apply(first);
    cluster.apply(of_velero("Restore", "b", &json!({"includedNamespaces": ["b"]})));
    let mut attempts = json!({});
    for name in ["a", "b"] {
        cluster.apply(namespace(name) + &claim(name, "data"));
        cluster.label(format!("pvc data -n {name}"), format!("velero.io/restore-name={name}"));
        let uid = cluster.get(format!("pvc data -n {name} -o jsonpath={{.metadata.uid}}"));
        let mut copy = of_velero("PodVolumeRestore", name, &json!({}));
        copy["metadata"]["labels"] =
            json!({"velero.io/restore-name": name, "velero.io/pvc-uid": uid});
        cluster.apply(copy);
        attempts[name] = json!({"backup": "volumes-1.member1", "name": name});
    }
    let annotations =
        json!({PAUSED_NAMESPACES: "a,b", "kogge.dev/data-restore": attempts.to_string()});
    hub.patch("cluster member1", json!({"metadata": {"annotations": annotations}}));
    rig.pass_seconds(10);
    hub.kogge(RESTORE).warns("in the earlier attempt");
    let restores = cluster.get("restores -n velero -o jsonpath={.items[*].metadata.name}");
    assert!(restores.contains("a-objects-") && !restores.contains("b-objects-"), "{restores}");
}

#[test]
fn replace_refuses_a_ready_cluster_and_pauses_before_the_new_one_joins() {
    let Some(mut rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let replace = format!(
        "replace member1 --timeout 1s --cluster-kubeconfig {}",
        rig.cluster("member2").kubeconfig.display()
    );
    hub.kogge(&replace).fails("already a member, as member2");
    rig.unjoin("member2");
    hub.apply(claim("default", "newer"));
    rig.pass_seconds(5);
    hub.kogge(&replace).fails("member1 is Ready");
    rig.kill_agent("member1");
    rig.pass_seconds(60);
    hub.kogge(&replace).fails("no backup has data");
    let _vault = add_backup(&rig, "old", 1);
    hub.patch("cluster member1", freeze(true));
    rig.pass_seconds(5);
    hub.kogge(&replace).fails("kogge unfreeze member1");
    hub.patch("cluster member1", freeze(false));
    rig.pass_seconds(5);
    hub.kogge(&replace).fails("no data for persistentvolumeclaim/newer");
    for _ in 0..2 {
        hub.kogge(format!("{replace} --accept-empty-volumes"))
            .fails("the new agent has not connected");
    }
    hub.shows("get cluster member1 -o json", "RepairPaused");

    // Only an unrelated restore is left, whose backup must not be taken for all namespaces.
    let other = json!({"default": {"backup": "volumes-1.member1", "name": "other"}});
    hub.patch(
        "cluster member1",
        json!({"metadata": {"annotations": {"kogge.dev/data-restore": other.to_string()}}}),
    );
    hub.kogge(format!("{replace} --accept-empty-volumes")).fails("is member1 already");
}

/// Writes a completed backup of a cluster's Velero, with fields that the hub does not read.
fn write_marker(vault: &TempDir, cluster: &str, number: u32, padding: usize) {
    let name = format!("{cluster}-volumes-{}", 20_300_101_000_000 + u64::from(number));
    let folder = vault.path().join(cluster).join("backups").join(&name);
    fs::create_dir_all(&folder).unwrap();
    let mut marker =
        of_velero("Backup", &name, &json!({"hooks": {"padding": "x".repeat(padding)}}));
    marker["status"] = json!({"phase": "Completed", "padding": "x".repeat(padding)});
    fs::write(folder.join("velero-backup.json"), marker.to_string()).unwrap();
}

#[test]
fn cluster_with_too_many_backups_hides_no_other_and_is_not_replaced_from_an_old_one() {
    let Some(mut rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let vault = add_backup(&rig, "old", 1);
    for number in 0..1_050 {
        write_marker(&vault, "member1", number, 1_000);
    }
    write_marker(&vault, "member2", 0, 0);
    write_marker(&vault, "removed", 0, 0);
    let location = "get backupstoragelocation volumes -n kogge-system -o json";
    rig.pass_seconds(61);
    hub.shows("get backups -n kogge-system", "volumes-20300101000000.removed");
    rig.pass_seconds(61);
    let names = hub.get("backups -n kogge-system -o name");
    assert_eq!(names.lines().filter(|it| it.ends_with(".member1")).count(), 1_000);
    assert!(names.contains("volumes-1.member1") && names.contains("0000.member2"));
    let newest = hub.get("backup volumes-20300101001049.member1 -n kogge-system -o json");
    assert!(!newest.contains("padding"), "{newest}");
    hub.shows(location, "OverLimit");
    assert!(hub.kogge("backup location list").ok().contains("only some backups of member1"));

    let kubeconfig = rig.cluster("member2").kubeconfig.display().to_string();
    let replace = format!("replace member1 --timeout 1s --cluster-kubeconfig {kubeconfig}");
    rig.unjoin("member2");
    rig.kill_agent("member1");
    rig.pass_seconds(60);
    hub.kogge(&replace).fails("may not be the newest");

    for folder in fs::read_dir(vault.path().join("member1/backups")).unwrap().take(100) {
        fs::remove_dir_all(folder.unwrap().path()).unwrap();
    }
    rig.pass_seconds(61);
    hub.shows(location, "AllListed");
}
