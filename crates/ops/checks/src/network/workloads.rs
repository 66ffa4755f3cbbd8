//! Groups the pods of a cluster that policies cannot tell apart by labels or ports.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use kogge_model::{
    Labels, ObjectKey,
    json::{items, text},
    labels_of,
};
use serde_json::Value;

use super::ports::Protocol;
use crate::{Cluster, Object, kinds};

/// Equal pods of one workload. A workload without pods is represented by its template.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pods {
    /// The topmost controller, or the pod itself.
    pub workload: ObjectKey,
    /// Only the labels that a policy reads.
    pub labels: Labels,
    /// The container ports that have a name.
    pub ports: Vec<(String, Protocol, u16)>,
    pub host_network: bool,
    pub uses_cluster_dns: bool,
    /// Empty for a template, and for pods that have not started.
    pub addresses: BTreeSet<IpAddr>,
    pub nodes: BTreeSet<String>,
    pub node_addresses: BTreeSet<IpAddr>,
}

pub fn read(cluster: &Cluster, label_keys: &BTreeSet<&str>) -> Vec<Pods> {
    let mut groups: BTreeMap<Pods, Pods> = BTreeMap::new();
    for replicas in cluster.replicas().filter(|it| !has_ended(&it[0])) {
        let key = Pods::of_template(workload_of(cluster, &replicas[0]), &replicas[0], label_keys);
        let group = groups.entry(key).or_insert_with_key(Pods::clone);
        for pod in replicas {
            group.locate(pod);
        }
    }
    let mut all: Vec<Pods> = groups.into_values().collect();
    let running: BTreeSet<ObjectKey> = all.iter().map(|it| it.workload.clone()).collect();
    for workload in kinds::WORKLOADS.into_iter().flat_map(|it| cluster.all(it)) {
        let is_idle = !running.contains(&workload.key());
        let is_run_of_cron_job = workload.controller().is_some_and(|it| it.kind == "CronJob");
        if let Some(template) = workload.pod_template().filter(|_| is_idle && !is_run_of_cron_job) {
            all.push(Pods::of_template(workload.key(), template, label_keys));
        }
    }
    all
}

impl Pods {
    /// One pod, with all its labels.
    pub fn of_pod(pod: &Object) -> Self {
        let mut pods = Self::of_template(pod.key(), pod, &BTreeSet::new());
        pods.labels = labels_of(&pod["metadata"]["labels"]);
        pods.locate(pod);
        pods
    }

    fn of_template(workload: ObjectKey, template: &Value, label_keys: &BTreeSet<&str>) -> Self {
        let spec = &template["spec"];
        let mut labels = labels_of(&template["metadata"]["labels"]);
        labels.retain(|key, _| label_keys.contains(key.as_str()));
        let sidecars =
            items(&spec["initContainers"]).iter().filter(|it| it["restartPolicy"] == "Always");
        let containers = items(&spec["containers"]).iter().chain(sidecars);
        let named = |port: &Value| {
            let protocol = port["protocol"].as_str().unwrap_or("TCP").parse().ok()?;
            let number = u16::try_from(port["containerPort"].as_u64()?).ok()?;
            Some((port["name"].as_str()?.to_owned(), protocol, number))
        };
        Self {
            workload,
            labels,
            ports: containers.flat_map(|it| items(&it["ports"])).filter_map(named).collect(),
            host_network: spec["hostNetwork"] == true,
            uses_cluster_dns: !matches!(text(&spec["dnsPolicy"]), "None" | "Default"),
            ..Self::default()
        }
    }

    fn locate(&mut self, pod: &Object) {
        self.addresses.extend(&pod.head.addresses);
        self.node_addresses.extend(&pod.head.node_addresses);
        self.nodes.extend(pod.head.node.clone());
    }
}

pub fn has_ended(pod: &Object) -> bool {
    matches!(text(&pod["status"]["phase"]), "Succeeded" | "Failed")
}

/// Follows a ReplicaSet to its Deployment, and a Job to its CronJob.
fn workload_of(cluster: &Cluster, object: &Object) -> ObjectKey {
    // The owner of a static pod is its node.
    let Some(owner) = object.controller().filter(|it| it.kind != "Node") else {
        return object.key();
    };
    let is_template_run = |it: &ObjectKey| matches!(it.kind.as_str(), "Deployment" | "CronJob");
    cluster.find(&owner).and_then(Object::controller).filter(is_template_run).unwrap_or(owner)
}
