//! Builders of objects for the tests of this crate.

mod allocation;
mod output;
mod properties;
mod savings;

use serde_json::{Value, json};

use crate::{Bill, By, Cluster, Fleet, Report, Sheet, View};

/// A core costs 10 a month, and a GiB costs 1.
const PRICES: &str = "{currency: EUR, cpu: 10/month, memory: 1/month, gpu: 100/month, \
    storage: 0.1/month, loadBalancer: 18/month}";

pub(crate) fn node(name: &str, cpu: &str, memory: &str) -> Value {
    json!({"kind": "Node", "metadata": {"name": name},
        "status": {"capacity": {"cpu": cpu, "memory": memory}}})
}

/// Returns a ready pod on the node `n`. `shop/web-1` belongs to the Deployment `web` in `shop`.
fn pod(path: &str, cpu: &str, memory: &str) -> Value {
    let (namespace, name) = path.split_once('/').unwrap();
    let set = format!("{}-h", name.split('-').next().unwrap());
    let requests = json!({"cpu": cpu, "memory": memory});
    json!({"kind": "Pod",
        "metadata": {"namespace": namespace, "name": name, "labels": {"pod-template-hash": "h"},
            "ownerReferences": [{"kind": "ReplicaSet", "name": set, "controller": true}]},
        "spec": {"nodeName": "n",
            "containers": [{"name": "app", "resources": {"requests": requests}}]},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]}})
}

fn used(path: &str, cpu: &str, memory: &str) -> Value {
    let (namespace, name) = path.split_once('/').unwrap();
    json!({"kind": "PodMetrics", "metadata": {"namespace": namespace, "name": name},
        "containers": [{"name": "app", "usage": {"cpu": cpu, "memory": memory}}]})
}

/// Returns the Deployment `shop/web`.
fn deployment(labels: &Value) -> Value {
    json!({"kind": "Deployment", "metadata": {"namespace": "shop", "name": "web", "labels": labels},
        "spec": {"template": {"spec": {"containers": [{"name": "app"}]}}}})
}

/// Returns a volume with a claim of the same name in `shop`.
pub(crate) fn volume(name: &str, size: &str, phase: &str) -> Value {
    json!({"kind": "PersistentVolume", "metadata": {"name": name}, "status": {"phase": phase},
        "spec": {"capacity": {"storage": size}, "storageClassName": "fast",
            "claimRef": {"namespace": "shop", "name": name}}})
}

pub(crate) fn load_balancer(name: &str) -> Value {
    json!({"kind": "Service", "metadata": {"namespace": "shop", "name": name},
        "spec": {"type": "LoadBalancer"}, "status": {"loadBalancer": {"ingress": [{}]}}})
}

/// Sets the field at a path such as `spec.containers.0.name`.
pub(crate) fn with(mut object: Value, path: &str, value: Value) -> Value {
    *path.split('.').fold(&mut object, |at, name| match name.parse::<usize>() {
        Ok(index) => &mut at[index],
        Err(_) => &mut at[name],
    }) = value;
    object
}

pub(crate) fn fleet(clusters: &[(&str, &[Value])]) -> Fleet {
    let mut fleet = Fleet::default();
    for (name, objects) in clusters {
        let mut cluster = Cluster::default();
        for it in *objects {
            cluster.record(it["kind"].as_str().unwrap(), it);
        }
        fleet.clusters.insert((*name).to_owned(), Ok(cluster));
    }
    fleet
}

fn bill(fleet: &Fleet, prices: &str) -> Bill {
    Bill::of(fleet, &Sheet::read(prices.as_bytes(), "prices.yaml").unwrap()).unwrap()
}

fn by_workload(clusters: &[(&str, &[Value])]) -> Report {
    bill(&fleet(clusters), PRICES).report(&View { by: By::Workload, ..View::default() })
}
