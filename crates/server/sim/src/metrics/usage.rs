//! Invents the CPU and memory that pods and nodes use. Pure.
//!
//! A container uses 30 to 60 % of its request. Most of that share is fixed for the pod's life, and
//! the rest changes with each window. A node uses the sum of its pods, and a little for itself.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher as _},
};

use jiff::Timestamp;
use kogge_apiserver::resource_metrics::{GROUP, VERSION};
use kogge_model::{Quantity, object};
use serde_json::{Value, json};

use crate::time::seconds;

const WINDOW_SECONDS: i64 = 15;
/// Stands in for the request of a container that has neither request nor limit.
const DEFAULT_REQUEST: Usage = Usage { micro_cpu: 20_000, memory_kib: 64 << 10 };
const IDLE_NODE: Usage = Usage { micro_cpu: 50_000, memory_kib: 400 << 10 };

#[derive(Clone, Copy)]
struct Usage {
    micro_cpu: i64,
    memory_kib: i64,
}

impl Usage {
    /// Uses the units of metrics-server.
    fn to_value(self) -> Value {
        let nano_cpu = self.micro_cpu.saturating_mul(1000);
        json!({"cpu": format!("{nano_cpu}n"), "memory": format!("{}Ki", self.memory_kib)})
    }
}

pub(super) fn pod_metrics(pod: &Value, now: Timestamp) -> Value {
    let mut metrics = metrics_of(pod, "PodMetrics", now);
    metrics["containers"] = containers(pod, now)
        .map(|(name, usage)| json!({"name": name, "usage": usage.to_value()}))
        .collect();
    metrics
}

pub(super) fn node_metrics(nodes: &[Value], pods: &[Value], now: Timestamp) -> Vec<Value> {
    let mut sums = BTreeMap::new();
    for pod in pods {
        let sum = sums.entry(object::text(pod, "/spec/nodeName")).or_insert(IDLE_NODE);
        for (_, usage) in containers(pod, now) {
            sum.micro_cpu = sum.micro_cpu.saturating_add(usage.micro_cpu);
            sum.memory_kib = sum.memory_kib.saturating_add(usage.memory_kib);
        }
    }
    let of_node = |node: &Value| {
        let mut metrics = metrics_of(node, "NodeMetrics", now);
        metrics["usage"] = sums.get(object::name(node)).unwrap_or(&IDLE_NODE).to_value();
        metrics
    };
    nodes.iter().map(of_node).collect()
}

fn metrics_of(object: &Value, kind: &str, now: Timestamp) -> Value {
    let mut metadata = json!({"creationTimestamp": seconds(now)});
    for field in ["name", "namespace", "labels"] {
        if let Some(value) = object["metadata"].get(field) {
            metadata[field] = value.clone();
        }
    }
    json!({"apiVersion": format!("{GROUP}/{VERSION}"), "kind": kind, "metadata": metadata,
        "timestamp": seconds(now), "window": format!("{WINDOW_SECONDS}s")})
}

/// Returns the name and usage of each container, sidecars included.
fn containers(pod: &Value, now: Timestamp) -> impl Iterator<Item = (&str, Usage)> {
    let all = |field: &str| pod["spec"][field].as_array().into_iter().flatten();
    let sidecars = all("initContainers").filter(|it| it["restartPolicy"] == "Always");
    all("containers").chain(sidecars).map(move |container| {
        let name = object::text(container, "/name");
        let share = |resource: &str, amount: i64| {
            let seed = (object::uid(pod), name, resource);
            let window = now.as_second() / WINDOW_SECONDS;
            amount.saturating_mul(30 + up_to(25, seed) + up_to(5, (seed, window))) / 100
        };
        let cpu = request(container, "cpu").map(|it| it.milli().saturating_mul(1000));
        let memory = request(container, "memory").map(|it| it.units() >> 10);
        let micro_cpu = share("cpu", cpu.unwrap_or(DEFAULT_REQUEST.micro_cpu));
        let memory_kib = share("memory", memory.unwrap_or(DEFAULT_REQUEST.memory_kib));
        (name, Usage { micro_cpu, memory_kib })
    })
}

fn request(container: &Value, resource: &str) -> Option<Quantity> {
    let amount = |field: &str| container["resources"][field][resource].as_str()?.parse().ok();
    amount("requests").or_else(|| amount("limits"))
}

fn up_to(most: i64, seed: impl Hash) -> i64 {
    let mut hasher = DefaultHasher::new();
    seed.hash(&mut hasher);
    hasher.finish().cast_signed().rem_euclid(most + 1)
}
