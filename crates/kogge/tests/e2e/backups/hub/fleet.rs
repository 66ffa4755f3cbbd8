//! A backup of a fleet, its restore into another cluster, the rights to both, and its deletion.

use kogge_testkit::Api;
use serde_json::json;

use super::{Vault, assert_has, grant, on};

const FILES: &str = "/apis/velero.io/v1/namespaces/kogge-system/backups/all.eu/files";

#[test]
fn fleet_is_backed_up_restored_and_deleted() {
    let Some(setup) = Vault::or_skip() else { return };
    let eu = setup.join("eu");
    let us = setup.join("us");
    eu.api.create("namespace shop");
    eu.api.kubectl("create secret generic db -n shop --from-literal=password=hunter2").ok();
    backup_needs_the_consent_of_the_cluster(&setup, &eu.api);
    grant(&us.api, "backup");
    setup.hub.api.kubectl("create configmap menu -n default --from-literal=a=b").ok();

    setup.apply("Backup all", &json!({"kogge.dev/clusters": "*"}), &json!({})).ok();
    for name in ["all", "all.eu", "all.us"] {
        setup.ends(&format!("backup {name}"), "Completed");
        assert!(setup.is_complete(name));
    }
    restores_reach_another_cluster_and_the_hub(&setup, &us.api);
    tenants_get_neither_files_nor_the_users_of_backups(&setup);
    only_a_request_deletes_files(&setup);
    assert!(!setup.hub.process.log().contains("aHVudGVyMg"), "the log has a Secret's value");
}

fn backup_needs_the_consent_of_the_cluster(setup: &Vault, eu: &Api) {
    setup.apply("Backup denied", &on("eu"), &json!({})).ok();
    let status = setup.ends("backup denied", "Failed");
    assert_has(&status["failureReason"], "run: kogge backup grant --cluster eu");
    assert!(!setup.is_complete("denied"));
    grant(eu, "backup");
}

fn restores_reach_another_cluster_and_the_hub(setup: &Vault, us: &Api) {
    let spec = json!({"backupName": "all.eu", "includedNamespaces": ["shop"],
        "namespaceMapping": {"shop": "copy"}});
    setup.apply("Restore denied", &on("us"), &spec).ok();
    let status = setup.status_when("restore denied", |it| it["completionTimestamp"].is_string());
    assert_has(&status, "run: kogge backup grant --restore --cluster us");
    grant(us, "restore");
    setup.apply("Restore copy", &on("us"), &spec).ok();
    setup.ends("restore copy", "Completed");
    assert_eq!(
        us.kubectl("get secret db -n copy -o jsonpath={.data.password}").ok(),
        "aHVudGVyMg=="
    );

    setup.hub.api.delete("configmap menu -n default");
    setup.apply("Restore hub", &json!({}), &json!({"backupName": "all"})).ok();
    setup.ends("restore hub", "Completed");
    setup.hub.api.get("configmap menu -n default");
}

fn tenants_get_neither_files_nor_the_users_of_backups(setup: &Vault) {
    let hub = &setup.hub.api;
    let marker = format!("get --raw {FILES}?name=velero-backup.json");
    assert!(hub.kubectl(&marker).ok().contains("Completed"));
    hub.kubectl(format!("get --raw {FILES}?name=other")).fails("NotFound");
    hub.kubectl(format!("get --raw {FILES}?name=../all/velero-backup.json")).fails("BadRequest");

    hub.kubectl("create clusterrolebinding ann --clusterrole=admin --user=ann").ok();
    hub.shows("auth can-i create secrets --as=ann", "yes");
    setup.kubectl("get backups --as=ann").fails("Forbidden");
    setup.kubectl("create role reader --verb=get --resource=backups.velero.io").ok();
    setup.kubectl("create rolebinding ann --role=reader --user=ann").ok();
    hub.shows("-n kogge-system get backup all.eu --as=ann", "Completed");
    hub.kubectl(format!("{marker} --as=ann")).fails("backups/files");

    let proxied =
        "get --raw /clusters/us/api/v1/secrets --as=kogge:restore --as-group=system:masters";
    hub.kubectl(proxied).fails("reserved for the hub's backups");
}

fn only_a_request_deletes_files(setup: &Vault) {
    setup.kubectl("delete backup all.eu").warns("the files stay");
    setup.ends("backup all.eu", "Completed");

    setup.apply("DeleteBackupRequest typo", &json!({}), &json!({"backupName": "al"})).ok();
    assert_has(&setup.ends("deletebackuprequest typo", "Processed")["errors"], "not found");
    setup.apply("DeleteBackupRequest all", &json!({}), &json!({"backupName": "all"})).ok();
    setup.wait_gone("deletebackuprequest", "all");
    assert_eq!(setup.kubectl("get backups,restores -o name").ok(), "backup.velero.io/denied\n");
    assert!(["all", "all.eu", "all.us"].iter().all(|it| !setup.folder(it).exists()));
    assert!(!setup.hub.dir().join("disk/restores/copy").exists());
}
