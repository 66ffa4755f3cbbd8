//! Backups of an API server, with and without its faults.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use kogge_backup::{BackupPhase, names};
use kogge_bucket::File;
use kogge_client::Client;
use kogge_model::Resource;
use serde_json::{Value, json};

use super::fixture::{Bucket, Cluster, Play, config_map, in_shop, refuse, shop_backup};
use crate::{Error, Take, Taken};

/// The shop's Namespace, definition, Deployment, Secret and Widgets, and ten ConfigMaps.
const OBJECTS: u64 = 16;

const CONFIG_MAPS: &str = "GET /api/v1/namespaces/shop/configmaps?";

async fn taken(client: &Client, take: Take) -> Taken {
    Bucket::new().take(client, take).await.unwrap()
}

#[track_caller]
fn check(taken: &Taken, phase: BackupPhase, objects: u64) {
    let status = &taken.backup.status;
    let saved = status.progress.as_ref().unwrap().items_backed_up;
    assert_eq!((status.phase, saved), (phase, objects), "{:?}", taken.errors);
}

#[tokio::test]
async fn a_backup_has_the_objects_as_the_server_shows_them_and_veleros_files() {
    let source = Cluster::shop(10).await;
    let bucket = Bucket::new();
    let progress = Arc::new(Mutex::new(Vec::new()));
    let seen = progress.clone();
    let take =
        Take { progress: Arc::new(move |it| seen.lock().unwrap().push(it)), ..shop_backup() };
    let taken = bucket.take(&source.client, take).await.unwrap();
    check(&taken, BackupPhase::Completed, OBJECTS);
    assert_eq!(taken.backup.annotation(names::SOURCE_VERSION), Some("v1.37.0"));
    assert_eq!(taken.backup.status.expiration.unwrap().as_second(), 1_800_000_000 + 720 * 3600);
    assert!(progress.lock().unwrap().iter().any(|it| it.done > 0 && it.done < it.total));

    let objects = bucket.contents().await.objects;
    let web = objects.read(objects.find("deployments.apps", "shop", "web").unwrap()).unwrap();
    let web: Value = serde_json::from_slice(&web).unwrap();
    assert_eq!(web, source.get(&Resource::deployments(), "web").await);
    let log = bucket.stored().await.read(File::Log).await.unwrap().unwrap();
    let line = "time=\"2027-01-15T08:00:00Z\" level=info msg=\"Backed up 10 items of configmaps\" \
                backup=kogge-system/nightly\n";
    assert!(String::from_utf8(log).unwrap().contains(line));
}

#[tokio::test]
async fn denied_lists_are_named_and_the_rest_is_saved() {
    let source = Cluster::shop(10).await;
    let user = source.user(&["get", "list"], &["configmaps", "namespaces"]).await;
    let mut take = shop_backup();
    take.backup.spec.included_resources = vec!["cm".into(), "secrets".into(), "ns".into()];
    let taken = taken(&user, take).await;
    check(&taken, BackupPhase::PartiallyFailed, 11);
    assert_eq!((taken.denied, taken.errors.len()), (1, 1));
    assert!(
        taken.errors[0].contains("could not list secrets in namespace shop: secrets is forbid")
    );
}

#[tokio::test]
async fn a_backup_without_any_right_fails() {
    let source = Cluster::shop(0).await;
    let bucket = Bucket::new();
    let error = bucket.take(&source.stranger("bob"), shop_backup()).await.unwrap_err();
    assert!(matches!(&error, Error::Denied { reason } if reason.contains("\"bob\"")), "{error}");
    assert!(!error.is_transient() && !bucket.location.is_complete("nightly").await.unwrap());
}

#[tokio::test]
async fn a_cluster_that_goes_away_leaves_no_backup() {
    let source = Cluster::shop(10).await;
    let faults: [fn() -> Play; 3] =
        [|| Play::Unreachable, || refuse(503, "ServiceUnavailable", "no tunnel"), || Play::Hang];
    for fault in faults {
        let bucket = Bucket::new();
        let client =
            source.faulty(move |number, _, _| if number < 9 { Play::Pass } else { fault() });
        let mut take = shop_backup();
        if matches!(fault(), Play::Hang) {
            take.limits.timeout = Duration::from_millis(500);
        }
        let error = bucket.take(&client, take).await.unwrap_err();
        assert!(matches!(error, Error::Unreachable { .. }) && error.is_transient(), "{error}");
        let files = std::fs::read_dir(bucket.directory.path().join("backups/nightly"));
        assert_eq!(files.map_or(0, Iterator::count), 0);
    }
}

#[tokio::test]
async fn overload_and_lost_responses_are_retried() {
    let source = Cluster::shop(10).await;
    let client = source.faulty(|number, _, _| match number % 9 {
        0 => refuse(429, "TooManyRequests", "slow down"),
        3 => Play::LoseResponse,
        6 => refuse(500, "InternalError", "etcdserver: leader changed"),
        _ => Play::Pass,
    });
    check(&taken(&client, shop_backup()).await, BackupPhase::Completed, OBJECTS);
}

#[tokio::test]
async fn an_expired_list_starts_again_a_few_times() {
    let source = Cluster::shop(10).await;
    let expiring = |times: usize| {
        let count = AtomicUsize::new(0);
        source.faulty(move |_, request, _| {
            let continues = request.starts_with(CONFIG_MAPS) && request.contains("continue=");
            let expires = continues && count.fetch_add(1, SeqCst) < times;
            if expires { refuse(410, "Expired", "the token is too old") } else { Play::Pass }
        })
    };
    check(&taken(&expiring(3), shop_backup()).await, BackupPhase::Completed, OBJECTS);
    let taken = taken(&expiring(4), shop_backup()).await;
    assert_eq!(taken.backup.status.phase, BackupPhase::PartiallyFailed);
    assert!(taken.errors[0].contains("could not list configmaps in namespace shop: the token is"));
}

#[tokio::test]
async fn an_expired_list_goes_on_with_the_token_of_the_refusal() {
    let source = Cluster::shop(0).await;
    let page = |index, token: &str| {
        let page = json!({"metadata": {"continue": token}, "items": [config_map(index, "x")]});
        Play::Answer(200, page)
    };
    let client = source.faulty(move |_, request, _| match request.strip_prefix(CONFIG_MAPS) {
        None => Play::Pass,
        Some("limit=4") => page(0, "old"),
        Some("limit=4&continue=old") => Play::Answer(410, json!({"metadata": {"continue": "new"}})),
        Some(_) => page(1, ""),
    });
    check(&taken(&client, shop_backup()).await, BackupPhase::Completed, OBJECTS - 8);
}

#[tokio::test]
async fn pages_of_large_objects_become_smaller() {
    let source = Cluster::shop(0).await;
    for index in 0..10 {
        source.apply(config_map(index, &"x".repeat(100_000))).await;
    }
    let mut take = shop_backup();
    take.limits.page_size = 500;
    take.limits.response_bytes = 300_000;
    check(&taken(&source.client, take).await, BackupPhase::Completed, OBJECTS);
}

#[tokio::test]
async fn a_list_that_fails_or_is_no_list_is_named() {
    let source = Cluster::shop(10).await;
    let client = source.faulty(|_, request, _| match request {
        _ if request.contains("/widgets") => refuse(500, "", "conversion webhook failed"),
        _ if request.contains("/secrets") => Play::Answer(200, json!({"items": "hunter2"})),
        _ => Play::Pass,
    });
    let taken = taken(&client, shop_backup()).await;
    check(&taken, BackupPhase::PartiallyFailed, OBJECTS - 4);
    let errors = taken.errors.join("\n");
    assert!(errors.contains("widgets.example.com in namespace shop: conversion webhook failed"));
    assert!(errors.contains("secrets in namespace shop: the response is not the expected JSON"));
}

#[tokio::test]
async fn a_broken_aggregated_api_is_named_in_both_formats_of_discovery() {
    let source = Cluster::shop(10).await;
    let groups = ["billing.example.com", "metrics.k8s.io"];
    let stale = groups.map(|name| {
        json!({"metadata": {"name": name}, "versions": [{"version": "v1", "freshness": "Stale"}]})
    });
    let aggregated = json!({"kind": "APIGroupDiscoveryList", "items": stale});
    let plain = groups.map(|name| json!({"name": name, "versions": [{"version": "v1"}]}));
    for document in [aggregated, json!({"kind": "APIGroupList", "groups": plain})] {
        let client = source.faulty(move |_, request, _| match request {
            "GET /api" => Play::Answer(200, json!({"kind": "APIVersions", "versions": ["v1"]})),
            "GET /apis" => Play::Answer(200, document.clone()),
            _ if request.starts_with("GET /apis/") => refuse(503, "", "service unavailable"),
            _ => Play::Pass,
        });
        let taken = taken(&client, shop_backup()).await;
        check(&taken, BackupPhase::PartiallyFailed, OBJECTS - 4);
        assert_eq!((taken.errors.len(), taken.warnings.len()), (1, 1));
        assert!(taken.errors[0].contains("discover the resources of billing.example.com/v1"));
        assert!(taken.warnings[0].contains("metrics.k8s.io/v1"));
    }
}

#[tokio::test]
async fn objects_that_others_need_are_added_despite_the_selector() {
    let source = Cluster::shop(1).await;
    let bucket = Bucket::new();
    let volume = json!({"name": "data", "persistentVolumeClaim": {"claimName": "data"}});
    let lost = json!({"name": "lost", "persistentVolumeClaim": {"claimName": "lost"}});
    let spec = json!({"containers": [{"name": "db", "image": "db"}], "volumes": [volume, lost]});
    let mut pod = in_shop("v1", "Pod", "db", "spec", spec);
    pod["metadata"]["labels"] = json!({"tier": "data"});
    source.apply(pod).await;
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}});
    source.apply(in_shop("v1", "PersistentVolumeClaim", "data", "spec", spec)).await;
    let mut take = shop_backup();
    take.backup.spec.label_selector = Some(json!({"matchLabels": {"tier": "data"}}));
    let taken = bucket.take(&source.client, take).await.unwrap();
    check(&taken, BackupPhase::Completed, 3);
    assert!(
        bucket.contents().await.objects.find("persistentvolumeclaims", "shop", "data").is_some()
    );
    assert!(taken.warnings.len() == 1 && taken.warnings[0].contains("shop/lost"));
}
