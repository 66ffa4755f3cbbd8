//! Measures the time from a change of one cluster's label until the last binding is written.
//!
//! `cargo xtask bench labels [BINDINGS]` runs a hub with a store in memory, ten Clusters without
//! agents, and 100 policies with equally many Deployments. Each label keeps workloads off a cluster.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use futures::StreamExt as _;
use kogge_apiserver::{Change, User};
use kogge_client::Client;
use kogge_hub::{Hub, Options};
use kogge_model::object::text;
use kogge_store::{Embedded, Store as _};
use serde::Deserialize;
use serde_json::{Value, json};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const POLICIES: usize = 100;
const CLUSTER_VERSION: &str = "cluster.karmada.io/v1alpha1";
/// The hub counts as idle after this time without a write.
const REST: Duration = Duration::from_secs(6);
const TIMEOUT: Duration = Duration::from_mins(5);

fn main() -> anyhow::Result<()> {
    // `cargo bench` itself adds `--bench`.
    let given = std::env::args().skip(1).find(|it| !it.starts_with('-'));
    let bindings: usize = given.map_or(Ok(10_000), |it| it.parse()).context("not a number")?;
    tokio::runtime::Runtime::new()?.block_on(measure(bindings.div_ceil(POLICIES)))
}

async fn measure(few: usize) -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let store = Arc::new(Embedded::in_memory());
    let options = Options::new(store.clone(), jiff::Timestamp::now, dir.path().to_owned());
    let hub = Hub::start(options).await?;
    let client = kogge_client::from_service(hub.server().local(User::system("bench")));
    let all = few * POLICIES;
    create(&client, few).await?;
    let clusters = client.resource(CLUSTER_VERSION, "Cluster").await?;
    let cases = [("few", few, few), ("spare", all, few), ("all", all, all)];
    for (i, (label, decided, moved)) in cases.into_iter().enumerate() {
        let mut changes = hub.server().changes(Some(store.revision()))?;
        while let Ok(next) = tokio::time::timeout(REST, changes.next()).await {
            next.context("the bench fell behind the hub")?;
        }
        let start = Instant::now();
        let mut written = BTreeSet::new();
        let cluster = format!("c{i}");
        let patch = json!({"metadata": {"labels": {label: "set"}}});
        client.merge(&clusters, "", &cluster, None, &patch).await?;
        while written.len() < moved {
            let next = tokio::time::timeout(TIMEOUT, changes.next()).await?;
            written
                .extend(binding_without(&cluster, next.context("the bench fell behind the hub")?));
        }
        let took = start.elapsed();
        println!("{all} bindings, {decided} read the label, {moved} change: {took:.0?}");
    }
    Ok(())
}

/// Returns the name of a written binding that does not have this cluster.
fn binding_without(cluster: &str, change: Change) -> Option<Arc<str>> {
    #[derive(Deserialize)]
    struct Binding {
        spec: Value,
    }
    let Change::Object(change) = change else { return None };
    let bytes = change.object.filter(|_| change.resource.kind == "ResourceBinding")?;
    let Binding { spec } = serde_json::from_slice(&bytes).ok()?;
    spec["clusters"].as_array()?.iter().all(|it| it["name"] != cluster).then_some(change.name)
}

async fn create(client: &Client, each: usize) -> anyhow::Result<()> {
    let clusters = (0..10).map(|i| {
        json!({"apiVersion": CLUSTER_VERSION, "kind": "Cluster",
            "metadata": {"name": format!("c{i}")}, "spec": {"syncMode": "Pull"}})
    });
    let deployments = (0..each * POLICIES).map(|i| deployment(i, i / each));
    for it in clusters.chain((0..POLICIES).map(policy)).chain(deployments) {
        let resource = client.resource(text(&it, "/apiVersion"), text(&it, "/kind")).await?;
        client.create(&resource, &it).await?;
    }
    Ok(())
}

/// Only the last policy acts on `few` and `spare`, so its bindings are at the end of the queue. The
/// others have `spare` in a group that is not in use.
fn policy(team: usize) -> Value {
    let group = |name: &str, labels: &[&str]| {
        let absent = labels.iter().map(|it| json!({"key": it, "operator": "DoesNotExist"}));
        json!({"affinityName": name, "clusterNames": ["c0", "c1", "c2", "c3"],
            "labelSelector": {"matchExpressions": absent.collect::<Value>()}})
    };
    let labels: &[&str] = if team + 1 == POLICIES { &["all", "few", "spare"] } else { &["all"] };
    json!({"apiVersion": "policy.karmada.io/v1alpha1", "kind": "PropagationPolicy",
        "metadata": {"name": format!("team-{team}"), "namespace": "default"},
        "spec": {
            "resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment",
                "labelSelector": {"matchLabels": {"team": team.to_string()}}}],
            "placement": {"clusterTolerations": [{"operator": "Exists"}],
                "clusterAffinities": [group("own", labels), group("spare", &["spare"])]}}})
}

fn deployment(number: usize, team: usize) -> Value {
    let name = format!("app-{number:06}");
    let labels = json!({"app": name, "team": team.to_string()});
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": name, "namespace": "default", "labels": labels},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels},
            "spec": {"containers": [{"name": "app", "image": "nginx:1.29"}]}}}})
}
