//! Measures the time and memory until the pods of 50 simulated members with four nodes each run.
//!
//! `cargo xtask bench sim [PODS]`: the pods of each member, by default 20. Nothing else runs in the
//! process, so its memory is that of the members.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use futures::future::try_join_all;
use kogge_apiserver::Authorization;
use kogge_client::Client;
use kogge_model::Resource;
use kogge_sim::{Faults, SimMember, SimOptions, default_group};
use kogge_store::Embedded;
use kogge_testkit::usage::{cpu_ms, memory_mib};
use serde_json::{Value, json};

const MEMBERS: usize = 50;
const NODES: u32 = 4;
const PODS: u64 = 20;
const DEPLOYMENTS: u64 = 4;
const TIMEOUT: Duration = Duration::from_mins(5);

fn main() -> anyhow::Result<()> {
    let pods = std::env::args().skip(1).find_map(|it| it.parse().ok());
    tokio::runtime::Runtime::new()?.block_on(measure(pods.unwrap_or(PODS)))
}

async fn measure(pods: u64) -> anyhow::Result<()> {
    let started = Instant::now();
    let members = try_join_all((0..MEMBERS).map(start)).await?;
    println!("{MEMBERS} members started: {} ms, {}", started.elapsed().as_millis(), memory()?);
    let each = pods / DEPLOYMENTS;
    for client in members.iter().map(SimMember::client) {
        for number in 0..DEPLOYMENTS {
            client.create(&deployments(), &deployment(number, each)).await?;
        }
    }
    for member in &members {
        while !all_available(&member.client(), each).await? {
            anyhow::ensure!(started.elapsed() < TIMEOUT, "{}: pods do not run", member.name());
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
    let took = started.elapsed().as_millis();
    println!(
        "{MEMBERS} members with {NODES} nodes, {pods} pods each, run: {took} ms, {}",
        memory()?
    );

    let before = cpu_ms(std::process::id())?;
    let idle = Duration::from_secs(10);
    tokio::time::sleep(idle).await;
    let used = cpu_ms(std::process::id())? - before;
    println!("idle: {:.1} % of one core", 100.0 * used / (idle.as_secs_f64() * 1000.0));
    Ok(())
}

async fn start(number: usize) -> anyhow::Result<SimMember> {
    let mut group = default_group();
    group.initial = NODES;
    let options = SimOptions {
        name: format!("member{number}"),
        store: Arc::new(Embedded::in_memory()),
        groups: vec![group],
        faults: Faults::default(),
        start_delay: Duration::ZERO,
        now: jiff::Timestamp::now,
        authorization: Authorization::Rbac,
    };
    Ok(SimMember::start(options).await?)
}

fn deployments() -> Resource {
    Resource::deployments()
}

fn deployment(number: u64, replicas: u64) -> Value {
    let name = format!("web-{number}");
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": {
            "metadata": {"labels": {"app": name}},
            "spec": {"containers": [{"name": "c", "image": "nginx"}]}}},
    })
}

async fn all_available(client: &Client, replicas: u64) -> anyhow::Result<bool> {
    let all = client.list(&deployments(), "default", "").await?;
    Ok(all.iter().all(|it| it["status"]["availableReplicas"] == replicas))
}

fn memory() -> anyhow::Result<String> {
    let (now, most) = memory_mib(std::process::id())?;
    Ok(format!("{now} MiB resident, {most} MiB at most"))
}
