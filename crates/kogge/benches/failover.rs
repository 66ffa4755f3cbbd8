//! Measures the time from the death of a cluster until its workloads run elsewhere.
//!
//! `cargo xtask bench failover [TEMPLATES]` starts `kogge up` with four simulated members and
//! enough nodes. All Deployments run on one member. The bench cuts the connection to it. Watches
//! record the time when each binding leaves the member, and when each Deployment is available
//! elsewhere.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

use std::{
    collections::BTreeMap,
    fs,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use futures::{Stream, StreamExt as _, TryStreamExt as _, stream};
use kogge_client::{
    Client, DeleteOptions,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{Resource, object};
use kogge_testkit::{Api, Fleet, Wire};
use serde_json::{Value, json};

const TEMPLATES: usize = 2_000;
const MEMBERS: [&str; 4] = ["member1", "member2", "member3", "member4"];
const DEAD: &str = MEMBERS[0];
/// A node runs 110 pods, and some of them are the sample's.
const PODS_OF_A_NODE: usize = 100;
/// The number of requests at the same time while the Deployments are created.
const CONCURRENCY: usize = 24;
/// The pause between the last change and the death.
const REST: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_mins(5);

fn main() -> anyhow::Result<()> {
    // `cargo bench` itself adds `--bench`.
    let given = std::env::args().skip(1).find(|it| !it.starts_with('-'));
    let templates = given.map_or(Ok(TEMPLATES), |it| it.parse()).context("not a number")?;
    let running = Fleet::start(&[&format!("--members={}", MEMBERS.len())]);
    let wire = running.wire(DEAD);
    tokio::runtime::Runtime::new()?.block_on(measure(&running, &wire, templates))
}

async fn client(api: &Api) -> anyhow::Result<Client> {
    Ok(kogge_client::from_kubeconfig(&fs::read_to_string(&api.kubeconfig)?, None).await?)
}

async fn measure(running: &Fleet, wire: &Wire, templates: usize) -> anyhow::Result<()> {
    let mut members = Vec::new();
    for name in MEMBERS {
        members.push(client(&running.member(name)).await?);
    }
    let fleet = Clients { hub: client(&running.hub).await?, members };
    fleet.grow(templates).await?;
    let quick = json!({"metadata": {"annotations": {"kogge.dev/dead-after": "2s"}}});
    fleet.hub.merge(&kogge_api::kind::CLUSTER.resource(), "", DEAD, None, &quick).await?;
    fleet.fill(templates).await?;
    tokio::time::sleep(REST).await;

    let bindings = fleet.hub.resource("work.karmada.io/v1alpha2", "ResourceBinding").await?;
    let departed = count(watched(&fleet.hub, bindings), templates, has_left);
    let elsewhere = || fleet.members[1..].iter().map(|it| watched(it, deployments()).boxed());
    let there = count(stream::select_all(elsewhere()), templates, |_| true);
    let running = count(stream::select_all(elsewhere()), templates, is_available);
    let watching = tokio::spawn(async { tokio::try_join!(departed, there, running) });
    let cut = Instant::now();
    wire.cut();
    fleet.until(&format!("{DEAD} is dead"), async || fleet.is(DEAD, "Dead").await).await?;
    let dead = Instant::now();
    println!("{templates} Deployments; the wire cut -> dead: {} ms", (dead - cut).as_millis());
    let (departed, there, running) = watching.await??;
    print("dead -> decided to run elsewhere", dead, &departed);
    print("dead -> applied elsewhere", dead, &there);
    print("dead -> available elsewhere", dead, &running);
    fleet.events(templates, dead).await
}

fn deployments() -> Resource {
    Resource::deployments()
}

struct Clients {
    hub: Client,
    members: Vec<Client>,
}

impl Clients {
    /// Gives each member nodes for all Deployments, and deletes the autoscaler, which would remove
    /// them.
    async fn grow(&self, templates: usize) -> anyhow::Result<()> {
        let scalers = self.hub.resource("autoscaling/v1beta2", "ClusterAutoscaler").await?;
        let options = DeleteOptions::default();
        self.hub.delete(&scalers, "", "kubernetes-autoscaler", &options).await?;
        let size = templates.div_ceil(PODS_OF_A_NODE) + 1;
        let nodes = Resource::nodes();
        let ready = |it: &Value| has_condition(it, "Ready");
        for member in &self.members {
            let groups = member.resource("kogge.dev/v1alpha1", "NodeGroup").await?;
            let wanted = json!({"spec": {"maxSize": size, "desiredSize": size}});
            member.merge(&groups, "", "default", None, &wanted).await?;
            self.until("nodes are ready", async || {
                Ok(member.list(&nodes, "", "").await?.iter().filter(|it| ready(it)).count() == size)
            })
            .await?;
        }
        Ok(())
    }

    /// Creates all Deployments on the failing cluster, then allows them on every cluster.
    async fn fill(&self, templates: usize) -> anyhow::Result<()> {
        self.create(
            &json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}),
        )
        .await?;
        let placement = json!({"clusterAffinity": {"clusterNames": [DEAD]},
            "spreadConstraints": [{"spreadByField": "cluster", "minGroups": 1, "maxGroups": 1}]});
        let selectors = json!([{"apiVersion": "apps/v1", "kind": "Deployment"}]);
        self.create(&json!({"apiVersion": "policy.karmada.io/v1alpha1",
            "kind": "PropagationPolicy", "metadata": {"name": "one", "namespace": "shop"},
            "spec": {"resourceSelectors": selectors, "placement": placement}}))
            .await?;
        let numbers = stream::iter((0..templates).map(anyhow::Ok));
        numbers
            .try_for_each_concurrent(CONCURRENCY, async |number| {
                let labels = json!({"app": format!("web-{number}")});
                let pod = json!({"metadata": {"labels": labels},
                    "spec": {"containers": [{"name": "web", "image": "nginx"}]}});
                self.create(&json!({"apiVersion": "apps/v1", "kind": "Deployment",
                    "metadata": {"name": format!("web-{number}"), "namespace": "shop"},
                    "spec": {"replicas": 1, "selector": {"matchLabels": labels}, "template": pod}}))
                    .await
            })
            .await?;
        // The status on the hub is written last, so the hub has finished all work for the
        // Deployments.
        self.until("all run", async || {
            let all = self.hub.list(&deployments(), "shop", "").await?;
            Ok(all.iter().filter(|it| is_available(it)).count() == templates)
        })
        .await?;
        let policies = self.hub.resource("policy.karmada.io/v1alpha1", "PropagationPolicy").await?;
        let wider = json!({"spec": {"placement": {"clusterAffinity": {"clusterNames": MEMBERS}}}});
        self.hub.merge(&policies, "shop", "one", None, &wider).await?;
        Ok(())
    }

    /// Waits until each move has an event for its template, and counts in that of the cluster.
    async fn events(&self, templates: usize, since: Instant) -> anyhow::Result<()> {
        let events = Resource::events();
        for (what, namespace) in [("templates", "shop"), ("cluster", "default")] {
            let count = async || {
                let all = self.hub.list(&events, namespace, "").await?;
                let moves = all.iter().filter(|it| it["reason"] == "FailedOver");
                Ok::<_, anyhow::Error>(usize::try_from(
                    moves.map(|it| object::count(it, "/count")).sum::<i64>(),
                )?)
            };
            let all =
                self.until("each move has an event", async || Ok(count().await? == templates));
            let complete = all.await.is_ok();
            let took = since.elapsed().as_millis();
            let count = count().await?;
            println!(
                "events of the {what}: {count} of {templates}, complete {complete}, {took} ms"
            );
        }
        Ok(())
    }

    async fn create(&self, object: &Value) -> anyhow::Result<()> {
        let text = |path: &str| object::text(object, path).to_owned();
        let resource = self.hub.resource(&text("/apiVersion"), &text("/kind")).await?;
        self.hub.create(&resource, object).await?;
        Ok(())
    }

    async fn is(&self, cluster: &str, condition: &str) -> anyhow::Result<bool> {
        let clusters = self.hub.resource("cluster.karmada.io/v1alpha1", "Cluster").await?;
        Ok(has_condition(&self.hub.get(&clusters, "", cluster).await?, condition))
    }

    async fn until(
        &self,
        what: &str,
        is_so: impl AsyncFn() -> anyhow::Result<bool>,
    ) -> anyhow::Result<()> {
        let began = Instant::now();
        while !is_so().await? {
            anyhow::ensure!(began.elapsed() < TIMEOUT, "timed out waiting until {what}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    }
}

fn has_condition(object: &Value, kind: &str) -> bool {
    let conditions = object.pointer("/status/conditions").and_then(Value::as_array);
    conditions.into_iter().flatten().any(|it| it["type"] == kind && it["status"] == "True")
}

fn is_available(deployment: &Value) -> bool {
    deployment["status"]["availableReplicas"] == 1
}

fn has_left(binding: &Value) -> bool {
    let clusters = binding.pointer("/spec/clusters").and_then(Value::as_array);
    clusters.is_some_and(|it| !it.is_empty() && it.iter().all(|cluster| cluster["name"] != DEAD))
}

fn watched(client: &Client, resource: Resource) -> impl Stream<Item = WatchEvent> + Send + use<> {
    let scope = Scope { namespace: "shop".to_owned(), ..Scope::default() };
    watch(client.clone(), resource, scope)
}

/// Returns the times when each of `wanted` objects first met a condition.
async fn count(
    seen: impl Stream<Item = WatchEvent>,
    wanted: usize,
    is_so: fn(&Value) -> bool,
) -> anyhow::Result<Vec<Instant>> {
    let mut seen = std::pin::pin!(seen);
    let mut times: BTreeMap<String, Instant> = BTreeMap::new();
    while times.len() < wanted {
        let next = tokio::time::timeout(TIMEOUT, seen.next()).await;
        let items = match next
            .context("not all objects met the condition in time")?
            .context("the watch has ended")?
        {
            WatchEvent::Reset { items, .. } => items,
            WatchEvent::Applied(item) => vec![item],
            _ => continue,
        };
        for item in items.iter().filter(|it| is_so(it)) {
            times.entry(object::name(item).to_owned()).or_insert_with(Instant::now);
        }
    }
    Ok(times.into_values().collect())
}

fn print(what: &str, since: Instant, times: &[Instant]) {
    let mut waits: Vec<Duration> = times.iter().map(|it| it.duration_since(since)).collect();
    waits.sort();
    let at = |part: usize| waits[((waits.len() - 1) * part) / 100].as_millis();
    println!("{what}: first {} ms, half {} ms, all {} ms", at(0), at(50), at(100));
}
