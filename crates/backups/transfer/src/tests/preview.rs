//! Dry runs and comparisons.

use std::sync::{Arc, Mutex};

use kogge_backup::Mode;
use kogge_client::{Client, DeleteOptions};
use kogge_model::Resource;
use serde_json::json;

use super::fixture::{
    Cluster, PASSWORD, Play, config_map, contents_of, in_shop, messages, refuse, restoring,
};
use crate::{Contents, compare, dry_run, restore};

/// Returns a shop with 40 ConfigMaps and its backup. One ConfigMap was deleted since, and another
/// one and the Secret were changed.
async fn changed_shop() -> (Cluster, Contents) {
    let cluster = Cluster::shop(40).await;
    let contents = contents_of(&cluster).await;
    let options = DeleteOptions::default();
    cluster.client.delete(&Resource::config_maps(), "shop", "map-07", &options).await.unwrap();
    cluster.apply(config_map(8, "new")).await;
    cluster.apply(in_shop("v1", "Secret", "db", "data", json!({"password": "b3RoZXI="}))).await;
    (cluster, contents)
}

fn recording(cluster: &Cluster) -> (Client, Arc<Mutex<Vec<String>>>) {
    let requests = Arc::new(Mutex::new(Vec::new()));
    let seen = requests.clone();
    let client = cluster.faulty(move |_, request, _| {
        seen.lock().unwrap().push(request.to_owned());
        Play::Pass
    });
    (client, requests)
}

#[tokio::test]
async fn a_dry_run_lists_and_predicts_the_restore() {
    let (cluster, contents) = changed_shop().await;
    let (client, requests) = recording(&cluster);
    let options = restoring(json!({}));
    let report = dry_run(&client, &contents, &options).await.unwrap();
    let requests = requests.lock().unwrap().clone();
    assert!(requests.iter().all(|it| it.starts_with("GET ") && !it.contains("/configmaps/")));
    assert_eq!(
        (report.counts.created, report.counts.differing, report.counts.unchanged),
        (1, 2, 43)
    );
    let text = report.text(Mode::DryRun);
    assert!(text.contains("map-08") && text.contains("data.key"), "{text}");
    assert!(!text.contains(PASSWORD) && !text.contains("b3RoZXI"), "{text}");
    let restored = restore(&cluster.client, &contents, &options).await.unwrap();
    assert_eq!(restored.report.counts, report.counts);
}

#[tokio::test]
async fn a_dry_run_counts_on_the_definitions_of_the_backup() {
    let contents = contents_of(&Cluster::shop(3).await).await;
    let target = Cluster::empty().await;
    let all = dry_run(&target.client, &contents, &restoring(json!({}))).await.unwrap();
    assert_eq!((all.counts.created, all.counts.failed), (9, 0));
    let options = restoring(json!({"excludedResources": ["crd"]}));
    let without = dry_run(&target.client, &contents, &options).await.unwrap();
    assert_eq!((without.counts.created, without.counts.failed), (6, 2));
}

#[tokio::test]
async fn a_comparison_names_missing_objects_with_and_without_lists() {
    let (cluster, contents) = changed_shop().await;
    let without_lists = cluster.faulty(|_, request, _| {
        if request.contains("limit=") { refuse(403, "Forbidden", "no lists") } else { Play::Pass }
    });
    for client in [&cluster.client, &without_lists] {
        let report = compare(client, &contents, &restoring(json!({}))).await.unwrap();
        let counts = &report.counts;
        assert_eq!((counts.failed, counts.differing, counts.unchanged), (1, 2, 43));
        assert!(messages(&report).0[0].contains("map-07"), "{:?}", messages(&report));
    }
}

#[tokio::test]
async fn a_dry_run_names_the_namespaces_that_its_objects_need() {
    let source = Cluster::shop(3).await;
    let contents = contents_of(&source).await;
    let empty = Cluster::empty().await;
    source
        .client
        .delete(&Resource::secrets(), "shop", "db", &DeleteOptions::default())
        .await
        .unwrap();
    for (target, resources, want) in
        [(&empty, "secrets", 1), (&empty, "*", 0), (&source, "secrets", 0)]
    {
        let options = restoring(json!({"includedResources": [resources]}));
        let (_, warnings) = messages(&dry_run(&target.client, &contents, &options).await.unwrap());
        let found = warnings.iter().filter(|it| it.contains("would also create"));
        assert_eq!(found.count(), want, "{warnings:?}");
    }
}
