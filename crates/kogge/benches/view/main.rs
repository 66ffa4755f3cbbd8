//! Measures the fleet view.
//!
//! `cargo xtask bench view` runs both parts. `real` has two real control planes, and measures the
//! delay of changes and the throughput of logs. `large` has 50 clusters with copies of a real pod.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

mod large;
#[path = "../../tests/support/pulled/mod.rs"]
mod pulled;
mod real;

use std::{
    fs,
    path::Path,
    process::Stdio,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use futures::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream::BoxStream};
use kogge_client::{Client, Error};
use kogge_model::{Resource, object};
use kogge_testkit::{Api, kube};
use serde_json::json;

const PODS: &str = "/api/v1/pods";

/// The pause between two changes of a pod.
const BETWEEN: Duration = Duration::from_millis(20);

type Watch = BoxStream<'static, Result<String, Error>>;

fn main() -> anyhow::Result<()> {
    let Some(binary) = kube::or_skip() else { return Ok(()) };
    let runtime = tokio::runtime::Runtime::new()?;
    let pod = runtime.block_on(real::measure(&binary))?;
    runtime.block_on(large::measure(&pod))
}

async fn client(kubeconfig: &Path) -> anyhow::Result<Client> {
    Ok(kogge_client::from_kubeconfig(&fs::read_to_string(kubeconfig)?, None).await?)
}

/// Watches all pods from now on.
async fn watch(server: &Client) -> anyhow::Result<Watch> {
    let list = serde_json::from_str(&server.raw(&format!("{PODS}?limit=1")).await?)?;
    let path = format!("{PODS}?watch=1&resourceVersion={}", object::resource_version(&list));
    Ok(server.lines(&path).await?.boxed())
}

/// Changes a pod many times. Returns the times from each request until all watches have its event.
async fn delays(
    cluster: &Client,
    pod: &str,
    watches: &mut [Watch],
    count: usize,
) -> anyhow::Result<Vec<Duration>> {
    let pods = Resource::pods();
    let mut times = Vec::new();
    for _ in 0..count {
        tokio::time::sleep(BETWEEN).await;
        let mark = uuid::Uuid::new_v4().to_string();
        let patch = json!({"metadata": {"annotations": {"mark": mark}}});
        let started = Instant::now();
        let arrivals = try_join_all(watches.iter_mut().map(|watch| async {
            while !watch.try_next().await?.context("a watch has ended")?.contains(&mark) {}
            anyhow::Ok(started.elapsed())
        }));
        let (written, arrivals) =
            tokio::join!(cluster.merge(&pods, "default", pod, None, &patch), arrivals);
        written?;
        times.extend(arrivals?.into_iter().max());
    }
    Ok(times)
}

/// Runs kubectl five times, and discards its output.
fn time_kubectl(it: &Api, line: &str) -> anyhow::Result<Vec<Duration>> {
    let run = |_| {
        let mut command = it.kubectl_command();
        let started = Instant::now();
        let status = command.args(line.split(' ')).stdout(Stdio::null()).status()?;
        ensure!(status.success(), "kubectl {line} has failed");
        Ok(started.elapsed())
    };
    (0..5).map(run).collect()
}

fn print(what: &str, mut times: Vec<Duration>) {
    times.sort();
    let at = |percent: usize| times[times.len() * percent / 100];
    println!("{what}: p50 {:.1?}, p99 {:.1?}, n {}", at(50), at(99), times.len());
}
