//! Measures `kogge check resilience` and `kogge plan --lose` on the fleet of `kogge up`.
//!
//! `cargo xtask bench resilience [CLUSTERS WORKLOADS]`. A third of the workloads is divided among all
//! clusters by free capacity, a third runs on any two, and a third on any one.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

use std::{
    env,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use kogge_testkit::{Setup, wait_until};
use serde_json::{Value, json};

const PATIENCE: Duration = Duration::from_mins(10);

fn main() -> anyhow::Result<()> {
    // `cargo bench` itself adds `--bench`.
    let mut given =
        env::args().skip(1).filter(|it| !it.starts_with('-')).map(|it| it.parse::<usize>());
    let clusters = given.next().unwrap_or(Ok(100))?;
    let workloads = given.next().unwrap_or(Ok(2000))?;
    let mut setup = Setup::new(&[&format!("--members={clusters}")]);
    setup.patience = PATIENCE;
    let fleet = setup.fleet();
    let objects: Value = policies().into_iter().chain((0..workloads).map(deployment)).collect();
    fleet.hub.apply(json!({"apiVersion": "v1", "kind": "List", "items": objects}));
    wait_until(PATIENCE, "all workloads run", || {
        let list = fleet.hub.try_get("deployments -n default -o json").ok()?;
        let list: Value = serde_json::from_str(&list).ok()?;
        let runs =
            |it: &&Value| it["spec"]["replicas"].as_u64() <= it["status"]["readyReplicas"].as_u64();
        (workloads <= list["items"].as_array()?.iter().filter(runs).count()).then_some(())
    });
    for line in ["check resilience", "plan --lose region=eu", "plan --lose member1"] {
        let start = Instant::now();
        let printed = fleet.hub.kogge(line);
        let summary = printed.out.lines().last().with_context(|| printed.err.clone())?;
        println!("{line}: {:.1?}\n  {summary}", start.elapsed());
    }
    Ok(())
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
