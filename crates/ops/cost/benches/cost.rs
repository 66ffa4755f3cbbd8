//! Measures the cost of 100,000 containers on 50 clusters, from parsed objects to the text.
#![expect(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a bench reads the clock and prints"
)]

use std::time::Instant;

use kogge_cost::{Bill, By, Cluster, Fleet, Sheet, View};
use serde_json::{Value, json};

/// Returns the objects of a cluster with 40 nodes, 200 Deployments and 1,000 pods.
fn objects() -> Vec<(&'static str, Value)> {
    let containers = |field: &str, amounts: Value| {
        ["app", "proxy"].map(|name| json!({"name": name, field: amounts}))
    };
    let requested = containers("resources", json!({"requests": {"cpu": "500m", "memory": "1Gi"}}));
    let mut all = Vec::new();
    for at in 0..40 {
        let status = json!({"capacity": {"cpu": "32", "memory": "128Gi"}});
        all.push(("Node", json!({"metadata": {"name": format!("n{at}")}, "status": status})));
    }
    for at in 0..1000 {
        let name = format!("app-{}", at / 5);
        let namespace = format!("team-{}", at / 50);
        if at % 5 == 0 {
            let metadata = json!({"name": name, "namespace": namespace});
            let spec = json!({"template": {"spec": {"containers": requested}}});
            all.push(("Deployment", json!({"metadata": metadata, "spec": spec})));
        }
        let owner = json!({"kind": "ReplicaSet", "name": format!("{name}-h"), "controller": true});
        let metadata = json!({"name": format!("{name}-h-{at}"), "namespace": namespace,
            "labels": {"pod-template-hash": "h"}, "ownerReferences": [owner]});
        let spec = json!({"nodeName": format!("n{}", at % 40), "containers": requested});
        let status = json!({"conditions": [{"type": "Ready", "status": "True"}]});
        all.push(("Pod", json!({"metadata": metadata, "spec": spec, "status": status})));
        let used = containers("usage", json!({"cpu": format!("{}m", at % 700), "memory": "300Mi"}));
        all.push(("PodMetrics", json!({"metadata": metadata, "containers": used})));
    }
    all
}

fn run(clusters: &[Vec<(&str, Value)>]) -> String {
    let mut fleet = Fleet::default();
    for (at, objects) in clusters.iter().enumerate() {
        let mut cluster = Cluster::default();
        for (kind, object) in objects {
            cluster.record(kind, object);
        }
        fleet.clusters.insert(format!("c{at}"), Ok(cluster));
    }
    let bill = Bill::of(&fleet, &Sheet::default()).expect("the defaults price everything");
    let report = bill.report(&View { by: By::Workload, ..View::default() });
    assert_eq!((report.rows.len(), report.savings.len()), (201, 20_000));
    report.text()
}

fn main() {
    let clusters = vec![objects(); 50];
    let measure = |_| {
        let start = Instant::now();
        std::hint::black_box(run(&clusters));
        start.elapsed()
    };
    let mut times: Vec<_> = (0..9).map(measure).collect();
    times.sort();
    println!("100,000 containers: median {:.0?}, slowest {:.0?} (aim: 1 s)", times[4], times[8]);
}
