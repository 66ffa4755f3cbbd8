use std::time::Duration;

use insta::assert_snapshot;
use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::{
    names::label_value,
    testing::{lines, time, yaml},
};

#[test]
fn the_defaults_of_veleros_command_and_server_pass() {
    let of_command = "{ttl: 0s, csiSnapshotTimeout: 0s, itemOperationTimeout: 0s, hooks: {},
        metadata: {}, includedNamespaces: ['*'], uploaderConfig: {}, labelSelector: null}";
    let of_server = "{ttl: 720h0m0s, csiSnapshotTimeout: 10m0s, itemOperationTimeout: 4h0m0s,
        defaultVolumesToFsBackup: false, snapshotMoveData: false, snapshotVolumes: false,
        volumeGroupSnapshotLabelKey: velero.io/volume-group}";
    for spec in [of_command, of_server] {
        let backup = Backup::from_value(&json!({"spec": yaml(spec), "status": {}})).unwrap();
        assert_eq!((backup.validate(), backup.unsupported()), (vec![], vec![]));
        assert_eq!(backup.spec.ttl(), Duration::from_hours(720));
        assert_eq!(backup.spec.filters(), [""; 0]);
    }
    let spec = "spec: {backupName: a, hooks: {}, uploaderConfig: {writeSparseFiles: false}}";
    let restore = Restore::from_value(&yaml(spec)).unwrap();
    assert_eq!((restore.validate(), restore.unsupported()), (vec![], vec![]));
}

#[test]
fn an_object_is_written_as_it_was_read() {
    let written = yaml(
        "{apiVersion: velero.io/v1, kind: Restore, metadata: {name: a, labels: {b: c}},
          spec: {backupName: b, restorePVs: false, restoreStatus: {}, labelSelector: {}},
          status: {phase: Completed, startTimestamp: '2026-01-02T03:04:05Z', progress: {totalItems: 2}}}",
    );
    let mut restore = Restore::from_value(&written).unwrap();
    restore.status.start_timestamp = Some(time("2026-01-02T03:04:05.9Z"));
    assert_eq!(restore.to_value(), written);
}

#[test]
fn a_field_of_the_wrong_type_is_named() {
    let error = |text| Backup::from_value(&yaml(text)).unwrap_err().to_string();
    assert_eq!(
        error("spec: {ttl: 30d}"),
        "spec.ttl: \"30d\" is not a duration such as 720h or 1h30m"
    );
    assert!(error("spec: {includedNamespaces: [1]}").starts_with("spec.includedNamespaces[0]: "));
    assert!(error("spec: 5").starts_with("spec: "));
    assert_eq!(error("kind: Restore"), "kind: is \"Restore\", not Backup");
}

#[test]
fn invalid_filters_of_a_backup_are_named() {
    let backup = Backup::from_value(&yaml(
        "{metadata: {annotations: {kogge.dev/cluster: EU, kogge.dev/clusters: 'eu-*,'}},
          spec: {includedNamespaces: ['*', shop], excludedNamespaces: [shop, 'a[', 'team-[ab]'],
                 excludedResources: ['*'], excludedClusterScopedResources: ['*'],
                 labelSelector: {}, orLabelSelectors: [{matchExpressions: [{key: a, operator: Is}]}]}}",
    ));
    assert_snapshot!(lines(&backup.unwrap().validate()), @r#"
    spec.includedNamespaces: "*" must be the only item
    spec.excludedNamespaces: "shop" is also in includedNamespaces
    spec.excludedNamespaces: "a[" is not a namespace, or a pattern such as team-*
    spec.excludedResources: "*" would exclude everything
    spec.orLabelSelectors: cannot be combined with labelSelector
    spec.orLabelSelectors[0].matchExpressions[0].operator: "Is" is not a valid label selector operator
    spec.excludedClusterScopedResources: cannot be combined with includedResources, excludedResources or includeClusterResources
    metadata.annotations[kogge.dev/cluster]: "EU" is not a valid name of a cluster
    metadata.annotations[kogge.dev/cluster]: cannot be combined with kogge.dev/clusters
    metadata.annotations[kogge.dev/clusters]: "" is not a cluster, or a pattern such as eu-*
    "#);
}

#[test]
fn hooks_and_volume_data_are_unsupported() {
    let schedule = Schedule::from_value(&yaml(
        "spec: {template: {hooks: {resources: [{name: a}]}, snapshotVolumes: true,
           defaultVolumesToFsBackup: true, csiSnapshotTimeout: 1m, resourcePolicy: {name: a}}}",
    ));
    assert_snapshot!(lines(&schedule.unwrap().unsupported()), @r"
    spec.template.hooks: kogge runs no hooks
    spec.template.resourcePolicy: kogge reads no resource policies
    spec.template.snapshotVolumes: kogge saves objects, and no data of volumes
    spec.template.defaultVolumesToFsBackup: kogge saves objects, and no data of volumes
    spec.template.csiSnapshotTimeout: kogge saves objects, and no data of volumes
    ");
}

#[test]
fn invalid_fields_of_a_restore_are_named() {
    let restore = Restore::from_value(&yaml(
        "{metadata: {annotations: {kogge.dev/target: eu-1}},
          spec: {backupName: a, scheduleName: b, includedResources: [nodes], namespaceMapping: {a: B},
                 existingResourcePolicy: replace, resourceModifier: {kind: Secret}}}",
    ));
    assert_snapshot!(lines(&restore.unwrap().validate()), @r#"
    spec.scheduleName: cannot be combined with backupName
    spec.includedResources: nodes are never restored
    spec.namespaceMapping: "B" is not a valid name of a namespace
    spec.existingResourcePolicy: must be none or update
    spec.resourceModifier.kind: must be ConfigMap
    spec.resourceModifier.name: is required
    metadata.annotations[kogge.dev/target]: must be hub
    "#);
}

#[test]
fn invalid_fields_of_a_location_are_named() {
    let spec = "spec: {objectStorage: {caCert: YQ==, caCertRef: {name: a}}}";
    assert_snapshot!(lines(&Location::from_value(&yaml(spec)).unwrap().validate()), @r"
    spec.provider: is required
    spec.objectStorage.bucket: is required
    spec.objectStorage.caCertRef: cannot be combined with caCert
    spec.objectStorage.caCertRef: needs a name and a key
    ");
}

#[test]
fn a_restore_goes_to_the_source_unless_it_names_a_target() {
    let backup = Backup::new("a", BackupSpec::default()).for_cluster("eu-1");
    let target = |annotations| {
        let restore = Restore::from_value(&json!({"metadata": {"annotations": yaml(annotations)}}));
        restore.unwrap().target(&backup).to_string()
    };
    assert_eq!(target("{}"), "cluster eu-1");
    assert_eq!(target("kogge.dev/cluster: us-1"), "cluster us-1");
    assert_eq!(target("kogge.dev/target: hub"), "the hub");
}

#[test]
fn a_schedule_names_and_marks_its_backups() {
    let schedule = Schedule::from_value(&yaml(
        "{metadata: {name: nightly, labels: {team: a}, annotations: {kogge.dev/clusters: 'eu-*, us-1, region=asia'}},
          spec: {schedule: CRON_TZ=Europe/Berlin 0 3 * * *}}",
    ))
    .unwrap();
    assert_eq!(schedule.cron(), "0 3 * * *");
    assert_eq!(schedule.time_zone().unwrap().iana_name(), Some("Europe/Berlin"));
    let backup = schedule.backup_at(time("2026-01-02T02:00:00Z"));
    let mut clusters = ["eu-2", "us-1", "us-2", "new"].map(kogge_api::fleet::Cluster::named);
    clusters[3].spec.region = "asia".into();
    assert_eq!(clusters.map(|it| backup.selects_cluster(&it)), [true, true, false, true]);
    let part = backup.for_cluster("eu-2");
    assert_eq!(part.name(), "nightly-20260102020000.eu-2");
    assert_eq!((part.schedule(), part.label("team")), (Some("nightly"), Some("a")));
    assert_eq!((part.parent(), part.is_fleet()), (Some(backup.name()), false));
    assert_eq!(part.validate(), []);
}

#[test]
fn invalid_fields_of_a_schedule_are_named() {
    let text = "{metadata: {annotations: {kogge.dev/keep: yearly=1}}, spec: {schedule: TZ=Mars}}";
    assert_snapshot!(lines(&Schedule::from_value(&yaml(text)).unwrap().validate()), @r#"
    spec.schedule: needs a cron expression
    spec.schedule: "Mars" is not a time zone such as Europe/Berlin
    metadata.annotations[kogge.dev/keep]: "yearly" is not last, daily, weekly or monthly
    "#);
}

#[test]
fn keep_needs_a_count_above_zero() {
    assert_eq!("weekly=4, last=1".parse::<Keep>().unwrap().to_string(), "last=1,weekly=4");
    for text in ["", "last", "last=0", "last=-1", "last=1,"] {
        assert!(text.parse::<Keep>().is_err(), "{text}");
    }
}

#[test]
fn durations_have_gos_format() {
    let normal = |text: &str| text.parse::<GoDuration>().ok().map(|it| it.to_string());
    for (text, want) in [("0", "0s"), ("720h", "720h0m0s"), ("1.5m", "1m30s"), ("1500ms", "1.5s")] {
        assert_eq!(normal(text).as_deref(), Some(want));
    }
    for text in ["", "5", "-1h", "1d", "2 hours", "PT1H", "9999999h"] {
        assert_eq!(normal(text), None, "{text}");
    }
}

#[test]
fn long_names_are_shortened_as_in_velero() {
    assert_eq!(label_value(&"a".repeat(63)), "a".repeat(63));
    // The SHA-256 of 64 times `a` begins with ffe054.
    assert_eq!(label_value(&"a".repeat(64)), "a".repeat(57) + "ffe054");
}

proptest! {
    #[test]
    fn a_written_duration_can_be_read(nanos in 0..i64::MAX.unsigned_abs()) {
        let duration = GoDuration(Duration::from_nanos(nanos));
        prop_assert_eq!(duration.to_string().parse(), Ok(duration));
    }
}
