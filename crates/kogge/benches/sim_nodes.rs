//! Measures `kogge sim nodes` on a real control plane: the start time of pods, and the cost of
//! fifty idle nodes.
//!
//! Run with `cargo xtask bench sim_nodes`. Every pod is created with a node name, as if a scheduler had
//! bound it. One watch records both times.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use kogge_client::{
    Client,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{Resource, object};
use kogge_testkit::{
    Process,
    kube::{self, Cluster, Options},
    process::Leash,
    usage::{cpu_ms, memory_mib},
};
use serde_json::{Value, json};

const NODES: usize = 50;
const ONE_BY_ONE: usize = 200;
const ALL_AT_ONCE: usize = 1000;
const WARM: Duration = Duration::from_secs(15);
const IDLE: Duration = Duration::from_mins(1);
const TIMEOUT: Duration = Duration::from_mins(2);

fn main() -> anyhow::Result<()> {
    let Some(binary) = kube::or_skip() else { return Ok(()) };
    tokio::runtime::Runtime::new()?.block_on(measure(&binary))
}

async fn measure(binary: &Path) -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let cluster = Cluster::start(binary, &Options::named("bench").with_scheduler())?;
    let client =
        kogge_client::from_kubeconfig(&fs::read_to_string(cluster.kubeconfig())?, None).await?;
    let mut command = kogge_testkit::kogge();
    command.args(["sim", "nodes", "--nodes", &NODES.to_string(), "--max", &NODES.to_string()]);
    command.arg("--kubeconfig").arg(cluster.kubeconfig());
    let started = Instant::now();
    let mut process =
        Process::spawn("sim nodes", command, &dir.path().join("nodes.log"), Leash::Watchdog)?;
    while ready_nodes(&client).await? < NODES {
        anyhow::ensure!(started.elapsed() < TIMEOUT, "the nodes were not ready in time");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    println!("{NODES} nodes Ready: {} ms", started.elapsed().as_millis());

    tokio::time::sleep(WARM).await;
    let before = cpu_ms(process.pid())?;
    tokio::time::sleep(IDLE).await;
    let used = 100.0 * (cpu_ms(process.pid())? - before) / (IDLE.as_secs_f64() * 1000.0);
    let (now, most) = memory_mib(process.pid())?;
    println!("idle with {NODES} nodes: {used:.2} % of one core, {now} MiB ({most} at most)");

    one_by_one(&client).await?;
    all_at_once(&client).await?;
    let (now, most) = memory_mib(process.pid())?;
    println!("with {} pods: {now} MiB ({most} at most)", ONE_BY_ONE + ALL_AT_ONCE);
    process.kill()?;
    Ok(())
}

async fn ready_nodes(client: &Client) -> anyhow::Result<usize> {
    let nodes = Resource::nodes();
    let ready = |node: &Value| {
        let conditions = node["status"]["conditions"].as_array();
        conditions.into_iter().flatten().any(|it| it["type"] == "Ready" && it["status"] == "True")
    };
    Ok(client.list(&nodes, "", "").await?.iter().filter(|it| ready(it)).count())
}

fn pods() -> Resource {
    Resource::pods()
}

fn pod(name: &str, node: usize) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"},
        "spec": {"nodeName": format!("sim-{}", node % NODES + 1),
            "containers": [{"name": "c", "image": "nginx"}]}})
}

/// The times when the watch first showed each pod bound and running.
#[derive(Default)]
struct Moments {
    bound: BTreeMap<String, Instant>,
    running: BTreeMap<String, Instant>,
}

impl Moments {
    async fn until_running(
        &mut self,
        seen: &mut (impl Stream<Item = WatchEvent> + Unpin),
        wanted: usize,
    ) -> anyhow::Result<()> {
        while self.running.len() < wanted {
            let next = tokio::time::timeout(TIMEOUT, seen.next()).await;
            let WatchEvent::Applied(pod) =
                next.context("the pods did not run in time")?.context("the watch has ended")?
            else {
                continue;
            };
            let name = object::name(&pod).to_owned();
            let now = Instant::now();
            self.bound.entry(name.clone()).or_insert(now);
            if pod["status"]["phase"] == "Running" {
                self.running.entry(name).or_insert(now);
            }
        }
        Ok(())
    }

    fn print(&self, what: &str) {
        let waits = self.running.iter().map(|(name, at)| *at - self.bound[name]);
        let mut waits: Vec<Duration> = waits.collect();
        waits.sort();
        let at = |part: usize| {
            waits[(waits.len() * part / 100).min(waits.len() - 1)].as_secs_f64() * 1000.0
        };
        println!("{what}: median {:.1} ms, p99 {:.1} ms, n {}", at(50), at(99), waits.len());
    }
}

async fn one_by_one(client: &Client) -> anyhow::Result<()> {
    let mut seen = Box::pin(watch(client.clone(), pods(), Scope::default()));
    seen.next().await;
    let mut moments = Moments::default();
    for number in 0..ONE_BY_ONE {
        client.create(&pods(), &pod(&format!("one-{number}"), number)).await?;
        moments.until_running(&mut seen, number + 1).await?;
    }
    moments.print("bound -> Running, one by one");
    Ok(())
}

async fn all_at_once(client: &Client) -> anyhow::Result<()> {
    let mut seen = Box::pin(watch(client.clone(), pods(), Scope::default()));
    seen.next().await;
    let started = Instant::now();
    let creator = client.clone();
    let creating = tokio::spawn(async move {
        let all = futures::stream::iter((0..ALL_AT_ONCE).map(Ok::<_, kogge_client::Error>));
        let create = |number: usize| {
            let client = creator.clone();
            async move {
                let pod = pod(&format!("many-{number}"), number);
                client.create(&pods(), &pod).await.map(drop)
            }
        };
        all.try_for_each_concurrent(16, create).await.map(|()| started.elapsed())
    });
    let mut moments = Moments::default();
    moments.until_running(&mut seen, ALL_AT_ONCE).await?;
    let all = started.elapsed().as_millis();
    let created = creating.await??.as_millis();
    println!("{ALL_AT_ONCE} bound pods created in {created} ms, all Running after {all} ms");
    moments.print("bound -> Running, all at once");
    Ok(())
}
