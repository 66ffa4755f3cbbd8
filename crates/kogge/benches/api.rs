//! Compares the hub's API with kube-apiserver over etcd, with one client and in one run.
//!
//! `cargo xtask bench api`. Both wait for the disk. Each step uses ConfigMaps of 1 KiB, for ten
//! seconds. `KOGGE_BINARY` selects another build of the hub.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

#[path = "../tests/support/common/mod.rs"]
mod common;
#[path = "../tests/support/pulled/mod.rs"]
mod pulled;

use std::{
    fs,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::Context as _;
use futures::StreamExt as _;
use kogge_client::Client;
use kogge_model::object::resource_version;
use kogge_testkit::kube::{self, Cluster, Options};
use tokio::{runtime::Runtime, task::JoinSet, time::sleep};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const CLIENTS: usize = 64;
const WATCHES: usize = 50;
const SECONDS: u32 = 10;
const PATH: &str = "/api/v1/namespaces/default/configmaps";

type Counter = Arc<AtomicU32>;
type Tasks = JoinSet<anyhow::Result<()>>;

fn main() -> anyhow::Result<()> {
    let (dir, runtime) = (tempfile::tempdir()?, Runtime::new()?);
    let hub = pulled::Hub::or_skip(dir.path(), "24h").context("kubectl is missing")?;
    let own = runtime.block_on(measure(&hub.kubectl.kubeconfig))?;
    drop(hub);
    println!("kogge: {} creates/s, {} gets/s, {} events/s", own[0], own[1], own[2]);
    let Some(binary) = kube::or_skip() else { return Ok(()) };
    let options = Options { fsync: true, runs_controllers: false, ..Options::default() };
    let cluster = Cluster::start(&binary, &options)?;
    let theirs = runtime.block_on(measure(cluster.kubeconfig()))?;
    for ((step, own), theirs) in ["creates", "gets", "events"].into_iter().zip(own).zip(theirs) {
        let factor = f64::from(own) / f64::from(theirs);
        println!("kube-apiserver: {theirs} {step}/s; kogge has {factor:.1} times as many");
    }
    Ok(())
}

/// Returns the creates, the gets and the delivered watch events of one second.
async fn measure(kubeconfig: &Path) -> anyhow::Result<[u32; 3]> {
    let client = kogge_client::from_kubeconfig(&fs::read_to_string(kubeconfig)?, None).await?;
    let (created, read, events) = (Counter::default(), Counter::default(), Counter::default());
    let creates = rate(&created, writers(&client, "first", &created)).await?;
    let mut readers = Tasks::new();
    for reader in 0..CLIENTS {
        let (client, read) = (client.clone(), read.clone());
        readers.spawn(async move {
            loop {
                client.raw(&format!("{PATH}/first-{reader}-0")).await?;
                read.fetch_add(1, Relaxed);
            }
        });
    }
    let gets = rate(&read, readers).await?;
    let mut tasks = writers(&client, "second", &created);
    for _ in 0..WATCHES {
        tasks.spawn(count_events(client.clone(), events.clone()));
    }
    Ok([creates, gets, rate(&events, tasks).await?])
}

/// A server ends a watch that falls behind. The next one starts at the present.
async fn count_events(client: Client, events: Counter) -> anyhow::Result<()> {
    loop {
        let page = serde_json::from_str(&client.raw(&format!("{PATH}?limit=1")).await?)?;
        // With this order of the parameters, each watch has a connection of its own.
        let path = format!("{PATH}?resourceVersion={}&watch=true", resource_version(&page));
        let mut lines = client.lines(&path).await?.boxed();
        while lines.next().await.transpose()?.is_some() {
            events.fetch_add(1, Relaxed);
        }
    }
}

fn writers(client: &Client, prefix: &'static str, created: &Counter) -> Tasks {
    let mut writers = Tasks::new();
    for writer in 0..CLIENTS {
        let (client, created, data) = (client.clone(), created.clone(), "x".repeat(1_024));
        writers.spawn(async move {
            for number in 0.. {
                let metadata = format!(r#""metadata":{{"name":"{prefix}-{writer}-{number}"}}"#);
                let body = format!(
                    r#"{{"apiVersion":"v1","kind":"ConfigMap",{metadata},"data":{{"a":"{data}"}}}}"#
                );
                client.post_bytes(PATH, body.into_bytes()).await?;
                created.fetch_add(1, Relaxed);
            }
            Ok(())
        });
    }
    writers
}

/// Returns the growth of a counter in a second. The first two seconds do not count.
async fn rate(counter: &Counter, mut tasks: Tasks) -> anyhow::Result<u32> {
    sleep(Duration::from_secs(2)).await;
    let before = counter.load(Relaxed);
    sleep(Duration::from_secs(SECONDS.into())).await;
    let grown = counter.load(Relaxed) - before;
    if let Some(ended) = tasks.try_join_next() {
        ended??;
    }
    Ok(grown / SECONDS)
}
