//! The keys that `kogge backup volumes` gives to clusters.

use std::fs;

use kogge_testkit::s3::Moto;
use serde_json::json;

use super::{Shop, check};
use crate::scenarios::helm::charts::Charts;

const CHECK: &str = "check health --rule backup-key-on-clusters";

/// Stands for Velero's chart, and shows the key that a cluster has got.
const TEMPLATE: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: got}, \
    data: {cloud: {{ (.Values.credentials.secretContents).cloud | quote }} }}";

const STAGES: &str = "{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {name: all}, \
    spec: {stages: [{name: first, targetCluster: {clusterNames: [member1]}}, {name: last, approval: true}]}}";

fn write_key(fleet: &Shop, file: &str, owner: &str) {
    let key = format!(
        "[default]\naws_access_key_id = {owner}\naws_secret_access_key = secret-of-{owner}\n"
    );
    fs::write(fleet.dir().join(file), key).unwrap();
}

/// moto lets each key list each bucket, so only the keys of the second server open nothing of the hub's.
#[test]
fn clusters_get_only_their_own_key_and_that_of_the_hub_only_on_request() {
    let Some(of_hub) = Moto::start_or_skip() else { return };
    let Some(of_volumes) = Moto::start_or_skip() else { return };
    let Some(fleet) = Shop::or_skip() else { return };
    let Some(charts) = Charts::or_skip(&fleet.hub, "charts") else { return };
    let chart = fleet.dir().join("velero");
    fs::create_dir_all(chart.join("templates")).unwrap();
    fs::write(chart.join("Chart.yaml"), "{apiVersion: v2, name: velero, version: 1.0.0}").unwrap();
    fs::write(chart.join("templates/got.yaml"), TEMPLATE).unwrap();
    charts.add(&fleet.hub, chart.to_str().unwrap(), "12.2.0");
    fs::create_dir(fleet.dir().join("keys")).unwrap();
    for (file, owner) in [("hub.ini", "hub"), ("reader.ini", "reader"), ("keys/member1", "member1")]
    {
        write_key(&fleet, file, owner);
    }
    for server in [&of_hub, &of_volumes] {
        server.create_bucket("vault");
    }
    let add = format!(
        "backup location add s3 s3://vault/fleet --s3-url={} --credentials-file=hub.ini",
        of_hub.url()
    );
    fleet.ok(&add, &[]);
    let volumes = |server: &Moto, flags: &str| {
        format!(
            "backup volumes s3://vault/volumes --s3-url={} --chart-repository={} --password-file=password \
             --timeout=2m {flags}",
            server.url(),
            charts.server.url()
        )
    };

    let shared = volumes(&of_volumes, "--credentials-file=hub.ini");
    fleet.fails(
        &shared,
        &["is that of location s3", "read, change and delete", "--accept-shared-key"],
    );
    fleet.fails(&volumes(&of_hub, "--credentials-file=reader.ini"), &["can list location s3"]);
    let own = volumes(&of_volumes, "--credentials-file=reader.ini --cluster-credentials=keys");
    fleet.fails(&own, &["the key of cluster member2"]);
    write_key(&fleet, "keys/member2", "hub");
    fleet.fails(&own, &["the key for member2 is that of location s3"]);
    fleet.hub.lacks("secret kogge-velero -n kogge-system");
    fleet.hub.lacks("backupstoragelocation volumes -n kogge-system");

    fleet.ok(&format!("{shared} --accept-shared-key"), &["member1, member2 get the same key"]);
    let location =
        "get backupstoragelocation s3 -n kogge-system -o jsonpath=<{.status.conditions[*].type}>";
    fleet.hub.shows(location, "<Listed KeyOnClusters>");
    check(fleet.command(&format!("{CHECK} --fail-on=warning")), 3, &["the hub's backups"]);
    fleet.ok(&add, &["give location s3 a key of its own"]);

    write_key(&fleet, "keys/member2", "member2");
    let got = "configmap got -n velero -o jsonpath={.data.cloud}";
    let switch_while_member2_waits = || {
        let waits = own.replace("--timeout=2m", "--timeout=5s");
        fleet.fails(&waits, &["Velero does not run on all clusters yet"]);
        fleet.hub.member("member1").shows(format!("get {got}"), "secret-of-member1");
        assert!(fleet.hub.member("member2").get(got).contains("secret-of-hub"));
    };
    fleet.ok("freeze member2", &[]);
    switch_while_member2_waits();
    fleet.ok("unfreeze member2", &[]);
    fleet.hub.member("member2").shows(format!("get {got}"), "secret-of-member2");

    fleet.ok(&format!("{shared} --accept-shared-key"), &[]);
    fleet.hub.apply(STAGES);
    fleet.hub.shows("get clusterstagedrollout all -o jsonpath={.status}", "Complete");
    switch_while_member2_waits();
    fleet.hub.delete("clusterstagedrollout all");

    let too_wide = "the key for member1, member2 can list another cluster's folder";
    fleet.ok(&own, &["Velero runs on the clusters", too_wide]);
    for name in ["member1", "member2"] {
        let key = fleet.hub.member(name).get(got);
        assert_eq!(
            key.trim(),
            fs::read_to_string(fleet.dir().join("keys").join(name)).unwrap().trim()
        );
    }
    fleet.hub.shows(location, "<Listed>");
    fleet.ok(&format!("{CHECK} --fail-on=warning"), &[]);

    fleet.ok(&format!("{own} --cluster=member1"), &[]);
    fleet.hub.lacks("secret kogge-velero-key-member2 -n kogge-system");
}

#[test]
fn odd_key_in_a_bucket_leaves_the_location_available_and_an_outage_does_not() {
    let Some(server) = Moto::start_or_skip() else { return };
    let Some(fleet) = Shop::or_skip() else { return };
    server.create_bucket("vault");
    server.put_empty("vault", "volumes/member1/backups//x");
    write_key(&fleet, "reader.ini", "reader");
    let file = fs::read_to_string(fleet.dir().join("reader.ini")).unwrap();
    fleet.hub.apply(json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "reader", "namespace": "kogge-system"}, "stringData": {"cloud": file}}));
    fleet.hub.apply(json!({"apiVersion": "velero.io/v1", "kind": "BackupStorageLocation",
        "metadata": {"name": "volumes", "namespace": "kogge-system",
            "annotations": {"kogge.dev/prefix-per-cluster": "true"}},
        "spec": {"provider": "aws", "accessMode": "ReadOnly", "backupSyncPeriod": "1s",
            "objectStorage": {"bucket": "vault", "prefix": "volumes"},
            "credential": {"name": "reader", "key": "cloud"},
            "config": {"region": "us-east-1", "s3Url": server.url(), "s3ForcePathStyle": "true"}}}));
    let location = "backupstoragelocation volumes -n kogge-system";
    let shows = |phase: &str, text: &str| {
        fleet.hub.shows(format!("get {location} -o jsonpath={{.status.conditions}}"), text);
        assert_eq!(fleet.hub.get(format!("{location} -o jsonpath={{.status.phase}}")), phase);
    };
    shows("Available", "cannot read all backups of member1 (");

    server.put_empty("vault", "volumes//x");
    shows("Available", "cannot find the folders of former clusters");
    shows("Available", "cannot read all backups of member1 (");

    fleet.hub.patch(location, json!({"spec": {"objectStorage": {"bucket": "gone"}}}));
    shows("Unavailable", "may lack the backups since its last listing");
}
