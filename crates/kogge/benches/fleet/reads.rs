//! The time that a user waits for lists, metrics, checks and pages in a large fleet.

use std::{path::Path, process::Command, sync::Arc, time::Instant};

use anyhow::{Context as _, ensure};
use kogge_apiserver::{Authorization, User};
use kogge_model::Resource;
use kogge_sim::{Faults, SimMember, SimOptions};
use kogge_store::Embedded;
use kogge_testkit::{Process, SOON, kogge, process::Leash};
use serde_json::json;
use tokio::task::block_in_place;

use crate::{
    pulled::now,
    rig::{self, NAMESPACE, Rig},
};

const PODS: usize = 10;
const KUBECTL: [&str; 6] = [
    "get clusters",
    "get deployments -A",
    "get resourcebindings -A",
    "get pods -A",
    "get nodes",
    "get --raw /metrics",
];
const KOGGE: [&str; 2] = ["why deployment/late-0 -n shop", "check"];
const PAGES: [&str; 5] = ["", "workloads", "clusters/cluster-0000", "nodes", "search?q=web-77"];

/// Opens the tunnels of all agents to one simulated cluster, and then runs each command twice.
pub async fn measure(rig: &mut Rig, dir: &Path) -> anyhow::Result<()> {
    let sim = SimMember::start(SimOptions {
        name: "shared".to_owned(),
        store: Arc::new(Embedded::in_memory()),
        groups: vec![kogge_sim::default_group()],
        faults: Faults::default(),
        start_delay: std::time::Duration::ZERO,
        now,
        authorization: Authorization::AllowAll,
    });
    let sim = sim.await?;
    let cluster = kogge_client::from_service(sim.server().local(User::system("bench")));
    let namespace =
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}});
    cluster.create(&Resource::namespaces(), &namespace).await?;
    cluster.create(&Resource::deployments(), &rig::deployment("late-0", "late", PODS)).await?;
    let before = rig.mark().await?;
    rig.agents.open_tunnels(&cluster);
    rig.settle().await?;
    rig.print("all agents open their tunnels", &before).await?;
    let before = rig.mark().await?;
    block_in_place(|| commands(rig, dir))?;
    rig.print("all these reads", &before).await
}

fn commands(rig: &Rig, dir: &Path) -> anyhow::Result<()> {
    let api = &rig.hub.api;
    let to_hub = |mut command: Command, line: &str| {
        command.args(line.split(' ')).arg("--kubeconfig").arg(&api.kubeconfig);
        command
    };
    for line in KUBECTL {
        twice(&format!("kubectl {line}"), to_hub(Command::new(&api.kubectl_binary), line))?;
    }
    let console = to_hub(kogge(), "console --port 0 --no-browser");
    let mut console =
        Process::spawn("console", console, &dir.join("console.log"), Leash::Watchdog)?;
    console.wait_log("?key=", SOON);
    let log = console.log();
    let jar = dir.join("cookies");
    let link = log.split_whitespace().find(|it| it.contains("?key=")).context("no link")?;
    ensure!(Command::new("curl").args(["-s", link, "-c"]).arg(&jar).output()?.status.success());
    let origin = link.split("?key=").next().unwrap_or_default();
    for page in PAGES {
        let mut curl = Command::new("curl");
        curl.args(["-sf", &format!("{origin}ui/{page}"), "-b"]).arg(&jar);
        twice(&format!("page /ui/{page}"), curl)?;
    }
    KOGGE.iter().try_for_each(|line| twice(&format!("kogge {line}"), to_hub(kogge(), line)))
}

/// The first run fills the caches.
fn twice(name: &str, mut command: Command) -> anyhow::Result<()> {
    let mut results = Vec::new();
    for _ in 0..2 {
        let start = Instant::now();
        let output = command.output()?;
        let took = start.elapsed();
        let kilobytes = output.stdout.len() / 1_000;
        let warnings =
            String::from_utf8_lossy(&output.stderr).chars().take(200).collect::<String>();
        results.push(format!("{took:.2?}, {kilobytes} kB, {} {}", output.status, warnings.trim()));
    }
    println!("{name}: {}", results.join("; again "));
    Ok(())
}
