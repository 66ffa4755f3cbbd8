//! Compares the hub's API with kube-apiserver over etcd, with one client and in one run.
//!
//! `cargo xtask bench api`. Both wait for the disk. Each step uses ConfigMaps of 1 KiB, for ten
//! seconds. Then two replicas of a hub use that same etcd. `KOGGE_BINARY` selects another build of the hub.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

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
use kogge_testkit::{
    Hub, SOON,
    kube::{self, Cluster, Options},
};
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
    let runtime = Runtime::new()?;
    let mut hub = Hub::start(&[]);
    let own = runtime.block_on(measure(&hub.api.kubeconfig))?;
    hub.process.kill()?;
    let binary = kube::or_skip().context("cargo xtask kube builds kube-apiserver")?;
    let options = Options { fsync: true, runs_controllers: false, ..Options::default() };
    let mut cluster = Cluster::start(&binary, &options)?;
    let theirs = runtime.block_on(measure(cluster.kubeconfig()))?;
    println!(
        "kube-apiserver: {} creates/s, {} gets/s, {} events/s",
        theirs[0], theirs[1], theirs[2]
    );
    print("the embedded store", own, theirs);
    // The API server would otherwise share the cores, with its own upkeep.
    cluster.processes()[1].kill()?;
    let keys = hub.data().join("hub/encryption.yaml");
    let flags = [
        format!("--etcd-servers={}", cluster.etcd_url()),
        format!("--encryption-provider-config={}", keys.display()),
    ];
    let replica = || Hub::start(&[&flags[0], &flags[1]]);
    let mut leader = replica();
    leader.process.wait_log("the leader serves", SOON);
    let follower = replica();
    print("over etcd, at the leader", runtime.block_on(measure(&leader.api.kubeconfig))?, theirs);
    print("over etcd, at a follower", runtime.block_on(measure(&follower.api.kubeconfig))?, theirs);
    Ok(())
}

fn print(setting: &str, own: [u32; 3], theirs: [u32; 3]) {
    println!("kogge, {setting}:");
    for ((step, own), theirs) in ["creates", "gets", "events"].into_iter().zip(own).zip(theirs) {
        println!("    {own} {step}/s, {:.1} times as many", f64::from(own) / f64::from(theirs));
    }
}

/// Returns the creates, the gets and the delivered watch events of one second.
async fn measure(kubeconfig: &Path) -> anyhow::Result<[u32; 3]> {
    let client = kogge_client::from_kubeconfig(&fs::read_to_string(kubeconfig)?, None).await?;
    let created = Counter::default();
    let read = Counter::default();
    let events = Counter::default();
    let first = uuid::Uuid::new_v4().to_string();
    let creates = rate(&created, writers(&client, &first, &created)).await?;
    let mut readers = Tasks::new();
    for reader in 0..CLIENTS {
        let client = client.clone();
        let read = read.clone();
        let path = format!("{PATH}/{first}-{reader}-0");
        readers.spawn(async move {
            loop {
                client.raw(&path).await?;
                read.fetch_add(1, Relaxed);
            }
        });
    }
    let gets = rate(&read, readers).await?;
    let mut tasks = writers(&client, &uuid::Uuid::new_v4().to_string(), &created);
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

fn writers(client: &Client, prefix: &str, created: &Counter) -> Tasks {
    let mut writers = Tasks::new();
    for writer in 0..CLIENTS {
        let client = client.clone();
        let created = created.clone();
        let data = "x".repeat(1_024);
        let prefix = prefix.to_owned();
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
