//! Restores into an API server, with and without its refusals.

use std::{
    collections::BTreeMap,
    io::Write as _,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use flate2::{Compression, write::GzEncoder};
use kogge_apiserver::intent::strip_defaults;
use kogge_backup::RestorePhase;
use kogge_bucket::{File, read_restore_file};
use kogge_client::DeleteOptions;
use kogge_model::{Resource, object};
use serde_json::{Value, json};

use super::fixture::{
    Bucket, Cluster, PASSWORD, Play, config_map, contents_of, definition, in_shop, messages,
    refuse, restoring, shop_backup, widgets,
};
use crate::{Contents, Error, Restored, compare, restore};

/// The shop's Namespace, definition, Deployment, Secret and Widgets, and three ConfigMaps.
const OBJECTS: u64 = 9;

#[track_caller]
fn check(restored: &Restored, created: u64, failed: u64) {
    let counts = &restored.report.counts;
    let phase = if failed == 0 { RestorePhase::Completed } else { RestorePhase::PartiallyFailed };
    let found = (restored.status.phase, counts.created, counts.failed);
    assert_eq!(found, (phase, created, failed), "{:?}", messages(&restored.report));
}

#[tokio::test]
async fn a_restore_brings_back_content_owners_and_status() {
    let source = Cluster::shop(3).await;
    let target = Cluster::empty().await;
    let status = json!({"status": {"ready": true}});
    source.client.merge(&widgets(), "shop", "a", Some("status"), &status).await.unwrap();
    let contents = contents_of(&source).await;
    let options =
        restoring(json!({"restoreStatus": {"includedResources": ["widgets.example.com"]}}));
    let restored = restore(&target.client, &contents, &options).await.unwrap();
    check(&restored, OBJECTS, 0);
    assert_eq!(restored.status.warnings, 0, "{:?}", messages(&restored.report));
    let compared = compare(&target.client, &contents, &options).await.unwrap();
    assert_eq!((compared.counts.unchanged, compared.counts.total()), (OBJECTS, OBJECTS));
    assert_eq!(target.get(&widgets(), "a").await["status"], status["status"]);

    let deployments = Resource::deployments();
    let old = source.get(&deployments, "web").await;
    let new = target.get(&deployments, "web").await;
    assert_eq!(new["metadata"]["managedFields"], old["metadata"]["managedFields"]);
    assert_eq!(object::label(&new, kogge_model::well_known::RESTORE_NAME_LABEL), Some("again"));
    // A hub sends only the fields that users have set to its clusters.
    let registry = target.server.registry();
    let intent =
        |it| strip_defaults(registry.find("apps", "v1", "deployments").unwrap(), it, "hub");
    assert_eq!(intent(&new)["spec"], intent(&old)["spec"]);
    assert_eq!(
        (&intent(&new)["spec"]["replicas"], &new["spec"]["replicas"]),
        (&Value::Null, &json!(1))
    );

    let bucket = Bucket::new();
    restored.store(&bucket.location).await.unwrap();
    let files = bucket.location.restore_files("again").unwrap();
    let list = read_restore_file(&files, "again", File::ResourceList).await.unwrap().unwrap();
    let list: Value = serde_json::from_slice(&list).unwrap();
    assert_eq!(list["example.com/v1/Widget"], json!(["shop/a(created)", "shop/b(created)"]));
    assert_eq!(list["v1/Namespace"], json!(["shop(created)"]));
}

#[tokio::test]
async fn a_mapped_namespace_is_created_from_the_backup() {
    let source = Cluster::shop(3).await;
    let options = restoring(json!({"namespaceMapping": {"shop": "copy"}}));
    let restored = restore(&source.client, &contents_of(&source).await, &options).await.unwrap();
    check(&restored, OBJECTS - 1, 0);
    let copy = source.client.get(&Resource::namespaces(), "", "copy").await.unwrap();
    assert_eq!(object::label(&copy, "team"), Some("sales"));
    assert_eq!(source.client.list(&widgets(), "copy", "").await.unwrap().len(), 2);
}

#[tokio::test]
async fn existing_objects_change_only_with_the_policy_update() {
    let cluster = Cluster::shop(3).await;
    let contents = contents_of(&cluster).await;
    cluster.apply(config_map(1, "new")).await;
    let value = || async { cluster.get(&Resource::config_maps(), "map-01").await["data"].take() };
    let left = restore(&cluster.client, &contents, &restoring(json!({}))).await.unwrap();
    assert_eq!((left.report.counts.differing, left.report.counts.unchanged), (1, OBJECTS - 1));
    assert_eq!(value().await, json!({"key": "new"}));

    // The second Restore has the name of the first, and finds its label.
    for _ in 0..2 {
        let options = restoring(json!({"existingResourcePolicy": "update"}));
        check(&restore(&cluster.client, &contents, &options).await.unwrap(), 0, 0);
        assert_eq!(value().await, json!({"key": "old"}));
        cluster.apply(config_map(1, "new")).await;
    }
}

#[tokio::test]
async fn objects_without_their_definition_or_version_share_one_message() {
    let contents = contents_of(&Cluster::shop(3).await).await;
    let options = restoring(json!({"excludedResources": ["customresourcedefinitions"]}));
    for (version, message) in [
        (None, "no resource widgets.example.com; install its CustomResourceDefinition"),
        (Some("v2"), "as example.com/v1, but the target only as example.com/v2"),
    ] {
        let target = Cluster::empty().await;
        if let Some(version) = version {
            target.apply(definition(version)).await;
        }
        let restored = restore(&target.client, &contents, &options).await.unwrap();
        check(&restored, OBJECTS - 3, 2);
        let (errors, _) = messages(&restored.report);
        assert!(errors.len() == 1 && errors[0].contains(message), "{errors:?}");
    }
}

#[tokio::test]
async fn denied_kinds_fail_and_the_rest_is_restored() {
    let contents = contents_of(&Cluster::shop(3).await).await;
    let target = Cluster::empty().await;
    let options = restoring(json!({"includedResources": ["configmaps", "secrets"]}));
    let error = restore(&target.stranger("bob"), &contents, &options).await.err().unwrap();
    assert!(matches!(&error, Error::Denied { reason } if reason.contains("\"bob\"")), "{error}");

    let user = target.user(&["*"], &["configmaps", "namespaces"]).await;
    let restored = restore(&user, &contents, &options).await.unwrap();
    check(&restored, 3, 1);
    let namespace = target.get(&Resource::namespaces(), "shop").await;
    assert_eq!(object::label(&namespace, "team"), Some("sales"));
    assert_eq!(restored.denied, 1);
    assert!(messages(&restored.report).0[0].contains("cannot create resource \"secrets\""));
}

#[tokio::test]
async fn refused_objects_are_repeated_after_their_dependencies() {
    let contents = contents_of(&Cluster::shop(3).await).await;
    let target = Cluster::empty().await;
    let attempts = Mutex::new(BTreeMap::<String, u32>::new());
    let client = target.faulty(move |_, request, object| {
        let name = object::name(object);
        let mut attempts = attempts.lock().unwrap();
        *attempts.entry(name.into()).or_default() += u32::from(request.starts_with("POST"));
        match name {
            "map-00" if !attempts.contains_key("web") => {
                refuse(400, "", "admission webhook \"a\" denied the request: no Deployment")
            }
            "a" if attempts["a"] < 6 => refuse(500, "InternalError", "failed calling webhook"),
            "b" if attempts["b"] == 1 => Play::LoseResponse,
            _ => Play::Pass,
        }
    });
    check(&restore(&client, &contents, &restoring(json!({}))).await.unwrap(), OBJECTS, 0);
}

#[tokio::test]
async fn a_hanging_webhook_gets_all_objects_only_in_the_first_and_last_round() {
    let contents = contents_of(&Cluster::shop(10).await).await;
    let target = Cluster::empty().await;
    let attempts = Arc::new(AtomicUsize::new(0));
    let count = attempts.clone();
    let client = target.faulty(move |_, _, object| {
        if object["kind"] != "ConfigMap" {
            return Play::Pass;
        }
        count.fetch_add(1, SeqCst);
        refuse(500, "InternalError", "failed calling webhook: context deadline exceeded")
    });
    let mut options = restoring(json!({"includedResources": ["configmaps", "secrets"]}));
    options.limits.hang_time = Duration::ZERO;
    options.limits.concurrency = 1;
    check(&restore(&client, &contents, &options).await.unwrap(), 1, 10);
    assert_eq!(attempts.load(SeqCst), 10 + 7 + 10);
}

#[tokio::test]
async fn only_a_config_map_that_the_target_had_before_changes_storage_classes() {
    let labels = json!({"velero.io/plugin-config": "", "velero.io/change-storage-class": "RestoreItemAction"});
    let mapping = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"old": "new"},
        "metadata": {"namespace": "velero", "name": "classes", "labels": labels}});
    let spec = json!({"storageClassName": "old", "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}}});
    let claim = in_shop("v1", "PersistentVolumeClaim", "data", "spec", spec);
    let contents = foreign_backup(&[
        ("configmaps/namespaces/velero/classes.json", mapping.to_string()),
        ("persistentvolumeclaims/namespaces/shop/data.json", claim.to_string()),
    ])
    .await;
    let claims = Resource::new("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims", true);
    for (had_mapping, want) in [(true, "new"), (false, "old")] {
        let target = Cluster::empty().await;
        let options = restoring(json!({}));
        if had_mapping {
            target.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "velero"}})).await;
            target.apply(mapping.clone()).await;
        }
        restore(&target.client, &contents, &options).await.unwrap();
        assert_eq!(target.get(&claims, "data").await["spec"]["storageClassName"], want);
        assert_eq!(compare(&target.client, &contents, &options).await.unwrap().counts.unchanged, 2);
    }
}

#[tokio::test]
async fn data_of_volumes_in_a_backup_of_velero_is_a_warning() {
    let target = Cluster::empty().await;
    for (file, content, warnings) in [
        (File::VolumeInfo, r#"[{"backupMethod":"PodVolumeBackup"}]"#, 1),
        (File::VolumeInfo, r#"[{"skipped":true}]"#, 0),
        (File::PodVolumeBackups, r#"[{"spec":{}}]"#, 1),
        (File::PodVolumeBackups, "null", 0),
    ] {
        let bucket = foreign_bucket(&[(
            "configmaps/namespaces/shop/map-00.json",
            config_map(0, "a").to_string(),
        )]);
        let path = bucket.directory.path().join("backups/nightly").join(file.of_backup("nightly"));
        let mut gzip = GzEncoder::new(std::fs::File::create(path).unwrap(), Compression::fast());
        gzip.write_all(content.as_bytes()).unwrap();
        gzip.finish().unwrap();
        let contents = bucket.contents().await;
        let options = restoring(json!({}));
        let restored = restore(&target.client, &contents, &options).await.unwrap();
        assert_eq!(restored.status.warnings, warnings, "{content}");
    }
}

#[tokio::test]
async fn a_refusal_never_quotes_a_secret() {
    let contents = contents_of(&Cluster::shop(3).await).await;
    let target = Cluster::empty().await;
    let client = target.faulty(|_, _, object| match object["data"]["password"].as_str() {
        Some(value) => refuse(422, "Invalid", &format!("{value} or s3cret-password is too weak")),
        None => Play::Pass,
    });
    let restored = restore(&client, &contents, &restoring(json!({}))).await.unwrap();
    check(&restored, OBJECTS - 1, 1);
    let report = serde_json::to_string(&restored.report).unwrap();
    assert!(!report.contains(PASSWORD) && !report.contains("s3cret"), "{report}");
}

#[tokio::test]
async fn a_restore_waits_for_a_terminating_namespace() {
    let contents = contents_of(&Cluster::shop(3).await).await;
    let terminating =
        json!({"metadata": {"name": "shop", "deletionTimestamp": "2026-01-01T00:00:00Z"}});
    for (polls, limit, created) in [(5, 60_000, OBJECTS), (usize::MAX, 20, 1)] {
        let target = Cluster::empty().await;
        let count = AtomicUsize::new(0);
        let namespace = terminating.clone();
        let client = target.faulty(move |_, request, _| match request {
            "GET /api/v1/namespaces/shop" if count.fetch_add(1, SeqCst) < polls => {
                Play::Answer(200, namespace.clone())
            }
            _ => Play::Pass,
        });
        let mut options = restoring(json!({}));
        options.limits.terminating_timeout = Duration::from_millis(limit);
        let restored = restore(&client, &contents, &options).await.unwrap();
        check(&restored, created, OBJECTS - created);
        let (errors, _) = messages(&restored.report);
        assert!(errors.iter().all(|it| it.contains("shop is still terminating")), "{errors:?}");
    }
}

#[tokio::test]
async fn an_object_that_is_being_deleted_does_not_count_as_restored() {
    let cluster = Cluster::shop(3).await;
    let contents = contents_of(&cluster).await;
    let maps = Resource::config_maps();
    let finalizer = json!({"metadata": {"finalizers": ["example.com/hold"]}});
    cluster.client.merge(&maps, "shop", "map-00", None, &finalizer).await.unwrap();
    cluster.client.delete(&maps, "shop", "map-00", &DeleteOptions::default()).await.unwrap();
    let restored = restore(&cluster.client, &contents, &restoring(json!({}))).await.unwrap();
    check(&restored, 0, 1);
    assert!(messages(&restored.report).0[0].contains("is being deleted"));
}

#[tokio::test]
async fn names_with_special_characters_are_found_again() {
    let source = Cluster::shop(0).await;
    let bucket = Bucket::new();
    let roles = Resource::new("rbac.authorization.k8s.io", "v1", "Role", "roles", true);
    let role =
        in_shop(&roles.api_version(), "Role", "team:ann+bob@example.com", "rules", json!([]));
    source.client.create(&roles, &role).await.unwrap();
    bucket.take(&source.client, shop_backup()).await.unwrap();
    let contents = bucket.contents().await;
    let target = Cluster::empty().await;
    let options = restoring(json!({"includedResources": ["roles"]}));
    let restored = restore(&target.client, &contents, &options).await.unwrap();
    check(&restored, 1, 0);
    assert_eq!(restored.status.warnings, 0, "{:?}", messages(&restored.report));
    assert_eq!(compare(&target.client, &contents, &options).await.unwrap().counts.unchanged, 1);
}

#[tokio::test]
async fn a_checkpoint_has_no_values_of_objects() {
    let cluster = Cluster::shop(1).await;
    let contents = contents_of(&cluster).await;
    cluster.apply(config_map(0, "private")).await;
    let mut options = restoring(json!({}));
    options.save = Arc::new(|checkpoint| {
        assert!(!serde_json::to_string(&checkpoint).unwrap().contains("private"));
        Box::pin(async { Ok(()) })
    });
    let restored = restore(&cluster.client, &contents, &options).await.unwrap();
    assert!(serde_json::to_string(&restored.report).unwrap().contains("private"));
}

async fn foreign_backup(files: &[(&str, String)]) -> Contents {
    foreign_bucket(files).contents().await
}

/// Stores a backup of Velero whose tarball has these files below `resources/`.
fn foreign_bucket(files: &[(&str, String)]) -> Bucket {
    let bucket = Bucket::new();
    let folder = bucket.directory.path().join("backups/nightly");
    std::fs::create_dir_all(&folder).unwrap();
    let file = std::fs::File::create(folder.join("nightly.tar.gz")).unwrap();
    let mut tarball = tar::Builder::new(GzEncoder::new(file, Compression::fast()));
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        tarball.append_data(&mut header, format!("resources/{path}"), content.as_bytes()).unwrap();
    }
    tarball.into_inner().unwrap().finish().unwrap();
    let mut backup = shop_backup().backup;
    backup.metadata.annotations.insert("velero.io/resource-timeout".into(), "10m0s".into());
    std::fs::write(folder.join("velero-backup.json"), backup.to_value().to_string()).unwrap();
    bucket
}

#[tokio::test]
async fn another_version_replaces_an_unserved_one_and_damaged_files_fail_alone() {
    let widget =
        |version: &str| in_shop(version, "Widget", "a", "spec", json!(version)).to_string();
    let contents = foreign_backup(&[
        ("widgets.example.com/namespaces/shop/a.json", widget("example.com/v1")),
        ("widgets.example.com/v2/namespaces/shop/a.json", widget("example.com/v2")),
        ("configmaps/namespaces/shop/cut.json", "{\"kind\":".to_owned()),
        ("configmaps/namespaces/shop/odd.json", json!({"metadata": 1}).to_string()),
    ])
    .await;
    let target = Cluster::empty().await;
    target.apply(definition("v2")).await;
    check(&restore(&target.client, &contents, &restoring(json!({}))).await.unwrap(), 1, 2);
    let widgets = Resource { version: "v2".into(), ..widgets() };
    assert_eq!(target.get(&widgets, "a").await["spec"], "example.com/v2");
}
