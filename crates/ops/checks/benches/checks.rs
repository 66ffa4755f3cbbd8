//! Measures the time and the memory of all rules, the folding and the text, on all cores.
//!
//! `cargo xtask bench checks [CLUSTERS]`. It has 100,000 pods, first in 100 clusters and then in 10. One
//! workload in ten crashes, and none is hardened. Each cluster has a Secret that nothing uses.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::hint::black_box;

use kogge_checks::{Cluster, Exceptions, Packed, Rule, Snapshot, Target, kinds, output, trim};
use kogge_model::{
    json::text,
    yaml::{Reading, documents},
};
use serde_json::{Value, json};

/// The allocator of the binary.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const PODS: usize = 100_000;
const REPLICAS: usize = 5;
const PODS_PER_NODE: usize = 50;
const PAGE: usize = 500;

fn pod(template: &str, index: usize) -> Value {
    let workload = index / REPLICAS;
    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(index);
    let json = template
        .replace("APP", &format!("app-{workload}"))
        .replace("TEAM", &format!("team-{}", workload % 20))
        .replace("NODE", &format!("node-{}", index / PODS_PER_NODE))
        .replace("SUFFIX", &format!("{index:05}"))
        .replace("UID", &format!("{hash:x}{:x}", hash.reverse_bits()));
    let mut pod: Value = serde_json::from_str(&json).expect("it is JSON");
    if workload.is_multiple_of(10) {
        pod["status"]["conditions"][0]["status"] = "False".into();
        let app = &mut pod["status"]["containerStatuses"][0];
        app["state"] = json!({"waiting": {"reason": "CrashLoopBackOff"}});
        app["ready"] = false.into();
        app["restartCount"] = 9.into();
    }
    pod
}

/// Returns the Deployment, the ReplicaSet or the Service of a pod.
fn companion(kind: &str, pod: &Value) -> Value {
    let labels = &pod["metadata"]["labels"];
    let namespace = &pod["metadata"]["namespace"];
    let template = json!({"metadata": {"labels": labels}, "spec": pod["spec"]});
    let mut object = json!({"apiVersion": "apps/v1", "kind": kind,
        "metadata": {"name": labels["app"], "namespace": namespace},
        "spec": {"replicas": REPLICAS, "selector": {"matchLabels": labels}, "template": template}});
    if kind == "ReplicaSet" {
        let name = &pod["metadata"]["ownerReferences"][0]["name"];
        let app = text(&labels["app"]);
        let owner =
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": app, "controller": true});
        object["metadata"] =
            json!({"name": name, "namespace": namespace, "ownerReferences": [owner]});
    } else if kind == "Service" {
        object["apiVersion"] = "v1".into();
        object["spec"] = json!({"selector": labels, "ports": [{"port": 8080}]});
    }
    object
}

fn node(index: usize) -> Value {
    json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": format!("node-{index}")},
        "status": {"conditions": [{"type": "Ready", "status": "True"}],
            "nodeInfo": {"kubeletVersion": "v1.37.0"}}})
}

fn pages(count: usize, object: impl Fn(usize) -> Value) -> Vec<Packed> {
    let page = |start: usize| {
        let mut objects: Vec<Value> = (start..count.min(start + PAGE)).map(&object).collect();
        objects.iter_mut().for_each(trim);
        Packed::of(&objects)
    };
    (0..count).step_by(PAGE).map(page).collect()
}

fn cluster(index: usize, pods: usize, template: &str) -> Cluster {
    let mut cluster = Cluster::new(&format!("cluster-{index:03}"), Target::Cluster);
    cluster.version = Some("v1.37.0".to_owned());
    cluster.set_pages(kinds::POD, pages(pods, |it| pod(template, it)));
    cluster.set_pages(kinds::NODE, pages(pods / PODS_PER_NODE, node));
    let metadata = json!({"name": "old-password", "namespace": "team-0"});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata});
    cluster.set_pages(kinds::SECRET, pages(1, |_| secret.clone()));
    for kind in [kinds::DEPLOYMENT, kinds::REPLICA_SET, kinds::SERVICE] {
        let object = |it| companion(kind.name, &pod(template, it * REPLICAS));
        cluster.set_pages(kind, pages(pods / REPLICAS, object));
    }
    cluster
}

fn peak_mib() -> Option<usize> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let kib = status.split_once("VmHWM:")?.1.split_whitespace().next()?;
    Some(kib.parse::<usize>().ok()? / 1024)
}

#[expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a benchmark's clock and result"
)]
fn main() {
    let now = "2026-06-01T00:00:00Z".parse().expect("it is a time");
    let pod = documents(include_str!("pod.yaml"), Reading::Kubectl).expect("it is YAML");
    let template = pod[0].value.to_string();
    let rules: Vec<&Rule> = kogge_checks::rules().collect();
    let given = std::env::args().nth(1).and_then(|it| it.parse().ok());
    for count in given.map_or(vec![100, 10], |it| vec![it]) {
        let clusters = (0..count).map(|it| cluster(it, PODS / count, &template)).collect();
        let snapshot = Snapshot { now, clusters, ..Snapshot::default() };
        let start = std::time::Instant::now();
        let report = kogge_checks::report(&snapshot, &rules, &Exceptions::default());
        black_box(output::text(&report, Some(20)));
        let took = start.elapsed();
        let findings: usize = report.problems.iter().map(kogge_checks::Problem::findings).sum();
        let problems = report.problems.len();
        let peak = peak_mib().unwrap_or(0);
        println!(
            "{PODS} pods in {count} clusters: {findings} findings in {problems} problems, \
             {took:.2?}, peak {peak} MiB"
        );
    }
}
