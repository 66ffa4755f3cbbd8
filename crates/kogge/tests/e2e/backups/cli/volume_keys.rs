//! The keys that `kogge backup volumes` gives to clusters.

use std::fs;

use kogge_testkit::s3::Moto;

use super::{Shop, check};
use crate::scenarios::helm::charts::Charts;

const CHECK: &str = "check health --rule backup-key-on-clusters";

/// Stands for Velero's chart, and shows the key that a cluster has got.
const TEMPLATE: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: got}, \
    data: {cloud: {{ .Values.credentials.secretContents.cloud | quote }} }}";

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
    fleet.ok(&own, &["Velero runs on the clusters"]);
    for name in ["member1", "member2"] {
        let key = fleet.hub.member(name).get("configmap got -n velero -o jsonpath={.data.cloud}");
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
