//! The objects of a cluster, reduced to the fields that determine costs.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kogge_model::{
    Labels, PodSpec, Quantity, add_aliases, json::items, labels_of, object::is_ready,
    shell::Command,
};
use serde_json::{Value, json};

use crate::{
    fields::{Amounts, amounts, amounts_of, key, shown},
    usage::Usage,
    workload::{Controller, Workload},
};

/// The input of a [`Bill`](crate::Bill).
#[derive(Clone, Debug, Default)]
pub struct Fleet {
    /// Each cluster, or sentences on why its nodes or pods could not be read.
    pub clusters: BTreeMap<String, Result<Cluster, String>>,
    /// The fleet may have further clusters, which the user has not selected.
    pub is_selection: bool,
    /// The time from the first sample of use to the last.
    pub sampled: Duration,
}

#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// The inputs that could not be read, with the reason.
    pub gaps: BTreeMap<Gap, String>,
    /// kubectl's flags for the user's own context, if the cluster was read without a hub.
    pub own_context: Option<Command>,
    pub(crate) usage: Usage,
    pub(crate) nodes: BTreeMap<String, Node>,
    /// By namespace and name.
    pub(crate) pods: BTreeMap<(String, String), Pod>,
    pub(crate) volumes: Vec<Volume>,
    pub(crate) load_balancers: Vec<Workload>,
    pub(crate) controllers: BTreeMap<Workload, Controller>,
}

/// An input without which the rest of a cluster still has a cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Gap {
    Volumes,
    LoadBalancers,
    Metrics,
    /// Some of several samples of the metrics.
    Samples,
    /// Deployments, StatefulSets or DaemonSets.
    Controllers,
}

#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub name: String,
    pub labels: Labels,
    pub capacity: Amounts,
    /// With time slicing, a node offers more GPUs than it has cards.
    pub gpu_cards: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Pod {
    pub workload: Workload,
    pub node: String,
    /// The amounts that the scheduler reserves, with init containers and overhead.
    pub requests: Amounts,
    /// The amounts that the pod would reserve if its containers requested nothing.
    pub init_requests: Amounts,
    pub containers: Vec<Container>,
    pub claims: BTreeSet<String>,
    /// The pod is ready, and its containers' requests determine the pod's request.
    pub is_measurable: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Container {
    pub name: String,
    pub requests: Amounts,
    pub ran_out_of_memory: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Volume {
    pub name: String,
    pub class: String,
    pub bytes: u64,
    /// The namespace and the name of the bound claim.
    pub claim: Option<(String, String)>,
}

impl Cluster {
    pub(crate) fn all_gaps(&self) -> BTreeMap<Gap, String> {
        let mut gaps = self.gaps.clone();
        if self.usage.is_empty() && self.pods.values().any(|it| it.is_measurable) {
            gaps.entry(Gap::Metrics).or_insert_with(|| "The metrics API lists no pods.".to_owned());
        }
        gaps
    }

    /// Replaces the objects with those of a later reading. The samples of use stay.
    pub fn update(&mut self, mut later: Self) {
        let of_use = self.gaps.iter().filter(|(gap, _)| matches!(gap, Gap::Metrics | Gap::Samples));
        later.gaps.extend(of_use.map(|(gap, reason)| (*gap, reason.clone())));
        *self = Self { usage: std::mem::take(&mut self.usage), ..later };
    }

    /// Records an object with the names that it has on its cluster. Each PodMetrics object is one
    /// more sample. Kinds without a cost are skipped.
    pub fn record(&mut self, kind: &str, object: &Value) {
        let (namespace, name) = key(object);
        match kind {
            "Node" => drop(self.nodes.insert(name.clone(), node(name, object))),
            "Pod" if holds_resources(object) => {
                self.pods.insert((namespace, name), pod(object));
            }
            "PodMetrics" => self.usage.record(object),
            "PersistentVolume" => self.volumes.push(volume(name, object)),
            "Service" if has_load_balancer(object) => {
                self.load_balancers.push(Workload { namespace, kind: kind.into(), name });
            }
            "Deployment" | "StatefulSet" | "DaemonSet" => {
                let workload = Workload { namespace, kind: kind.into(), name };
                self.controllers.insert(workload, Controller::of(object));
            }
            _ => {}
        }
    }
}

fn node(name: String, object: &Value) -> Node {
    let mut labels = labels_of(&object["metadata"]["labels"]);
    add_aliases(&mut labels);
    let capacity = amounts(&object["status"]["capacity"]);
    let number = |label: &str| labels.get(label)?.parse::<u32>().ok().map(u64::from);
    let slices = number("cloud.google.com/gke-max-shared-clients-per-gpu").unwrap_or(1).max(1);
    let gpu_cards = number("nvidia.com/gpu.count").unwrap_or(capacity[2].div_ceil(slices));
    Node { name, labels, capacity, gpu_cards }
}

fn holds_resources(pod: &Value) -> bool {
    pod["spec"]["nodeName"].as_str().is_some_and(|it| !it.is_empty())
        && !matches!(pod["status"]["phase"].as_str(), Some("Succeeded" | "Failed"))
}

fn pod(object: &Value) -> Pod {
    let spec = &object["spec"];
    let status = &object["status"];
    let sidecars =
        items(&spec["initContainers"]).iter().filter(|it| it["restartPolicy"] == "Always");
    let container = |container: &Value| Container {
        name: shown(&container["name"]),
        requests: amounts(&container["resources"]["requests"]),
        ran_out_of_memory: items(&status["containerStatuses"]).iter().any(|state| {
            state["name"] == container["name"]
                && state["lastState"]["terminated"]["reason"] == "OOMKilled"
        }),
    };
    let claim = |volume: &Value| match volume["persistentVolumeClaim"].get("claimName") {
        Some(name) => Some(shown(name)),
        None => volume.get("ephemeral").map(|_| {
            let (_, pod) = key(object);
            format!("{pod}-{}", shown(&volume["name"]))
        }),
    };
    let [requests, init_requests] = reservations(spec);
    Pod {
        workload: Workload::of_pod(object),
        node: shown(&spec["nodeName"]),
        requests,
        init_requests,
        containers: items(&spec["containers"]).iter().chain(sidecars).map(container).collect(),
        claims: items(&spec["volumes"]).iter().filter_map(claim).collect(),
        is_measurable: is_ready(object) && spec["resources"]["requests"].is_null(),
    }
}

/// Returns the scheduler's reservation for a pod, with and without its containers.
fn reservations(spec: &Value) -> [Amounts; 2] {
    // `PodSpec` refuses unknown affinities and tolerations, so its input has neither field.
    let reduced =
        |it: &Value| json!({"resources": it["resources"], "restartPolicy": it["restartPolicy"]});
    let [containers, init] = ["containers", "initContainers"]
        .map(|list| items(&spec[list]).iter().map(reduced).collect::<Value>());
    let reserved = |it: &Value| amounts_of(&PodSpec::from_value(it).unwrap_or_default().requests);
    let mut parts = json!({"resources": spec["resources"], "overhead": spec["overhead"]});
    parts["initContainers"] = init;
    let without = reserved(&parts);
    parts["containers"] = containers;
    [reserved(&parts), without]
}

fn volume(name: String, object: &Value) -> Volume {
    let spec = &object["spec"];
    let claim = &object["spec"]["claimRef"];
    let size = spec["capacity"]["storage"].as_str().and_then(|it| it.parse::<Quantity>().ok());
    let is_bound = object["status"]["phase"] == "Bound";
    Volume {
        name,
        class: shown(&spec["storageClassName"]),
        bytes: size.and_then(|it| it.units().try_into().ok()).unwrap_or(0),
        claim: is_bound.then(|| (shown(&claim["namespace"]), shown(&claim["name"]))),
    }
}

fn has_load_balancer(service: &Value) -> bool {
    service["spec"]["type"] == "LoadBalancer"
        && items(&service["status"]["loadBalancer"]["ingress"]).iter().next().is_some()
}
