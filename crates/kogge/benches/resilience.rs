//! Measures `kogge check resilience` and `kogge plan --lose` on the fleet of `kogge up`.
//!
//! `cargo xtask bench resilience [CLUSTERS WORKLOADS]`. A third of the workloads is divided among all
//! clusters by free capacity, a third runs on any two, and a third on any one.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

use std::{
    env, fs,
    path::Path,
    process::{Command, Output},
    time::{Duration, Instant},
};

use anyhow::ensure;
use kogge_testkit::{Process, process::Leash, wait_until};
use serde_json::{Value, json};

const PATIENCE: Duration = Duration::from_mins(10);

fn main() -> anyhow::Result<()> {
    // `cargo bench` itself adds `--bench`.
    let mut given =
        env::args().skip(1).filter(|it| !it.starts_with('-')).map(|it| it.parse::<usize>());
    let (clusters, workloads) =
        (given.next().unwrap_or(Ok(100))?, given.next().unwrap_or(Ok(2000))?);
    let dir = tempfile::tempdir()?;
    let mut up = kogge();
    up.args(["up", "--port=0", &format!("--members={clusters}"), "--data-dir"]).arg(dir.path());
    let mut fleet = Process::spawn("up", up, &dir.path().join("up.log"), Leash::Watchdog)?;
    fleet.wait_log("The fleet is ready", PATIENCE);
    let (file, objects) = (
        dir.path().join("objects.json"),
        policies().into_iter().chain((0..workloads).map(deployment)),
    );
    fs::write(
        &file,
        json!({"apiVersion": "v1", "kind": "List", "items": objects.collect::<Value>()})
            .to_string(),
    )?;
    let applied = run(dir.path(), &format!("apply -f {}", file.display()))?;
    ensure!(applied.status.success(), "{}", String::from_utf8_lossy(&applied.stderr));
    wait_until(PATIENCE, "all workloads run", || {
        let list: Value = serde_json::from_slice(
            &run(dir.path(), "get deployments -n default -o json").ok()?.stdout,
        )
        .ok()?;
        let runs =
            |it: &&Value| it["spec"]["replicas"].as_u64() <= it["status"]["readyReplicas"].as_u64();
        (workloads <= list["items"].as_array()?.iter().filter(runs).count()).then_some(())
    });
    for line in ["check resilience", "plan --lose region=eu", "plan --lose member1"] {
        let (start, output) = (Instant::now(), run(dir.path(), line)?);
        let text = String::from_utf8_lossy(&output.stdout);
        ensure!(!text.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
        println!("{line}: {:.1?}\n  {}", start.elapsed(), text.lines().last().unwrap_or_default());
    }
    Ok(())
}

fn kogge() -> Command {
    Command::new(env::var_os("KOGGE_BINARY").unwrap_or(env!("CARGO_BIN_EXE_kogge").into()))
}

fn run(dir: &Path, line: &str) -> std::io::Result<Output> {
    kogge().args(line.split(' ')).arg("--kubeconfig").arg(dir.join("kubeconfig")).output()
}

fn policies() -> Vec<Value> {
    let spread = |groups: usize| json!({"spreadConstraints": [{"spreadByField": "cluster", "minGroups": groups, "maxGroups": groups}]});
    let divided = json!({"replicaScheduling": {"replicaDivisionPreference": "Weighted", "weightPreference": {"dynamicWeight": "AvailableReplicas"}}});
    let policy = |(number, placement): (usize, Value)| {
        json!({"apiVersion": "policy.karmada.io/v1alpha1", "kind": "PropagationPolicy",
            "metadata": {"name": format!("rule-{number}"), "namespace": "default"},
            "spec": {"placement": placement, "resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment",
                "labelSelector": {"matchLabels": {"rule": number.to_string()}}}]}})
    };
    [divided, spread(2), spread(1)].into_iter().enumerate().map(policy).collect()
}

fn deployment(number: usize) -> Value {
    let name = format!("app-{number:05}");
    let labels = json!({"app": name, "rule": (number % 3).to_string()});
    let container =
        json!({"name": "app", "image": "nginx:1.29", "resources": {"requests": {"cpu": "50m"}}});
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": name, "namespace": "default", "labels": labels},
        "spec": {"replicas": if number.is_multiple_of(3) { 3 } else { 1 }, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}}}})
}
