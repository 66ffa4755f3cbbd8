//! The objects that the simulator writes: groups, nodes, leases.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_model::well_known::{
    ARCH_LABEL, HOSTNAME_LABEL, INSTANCE_TYPE_LABEL, KUBE_NODE_LEASE, NODE_GROUP_LABEL, OS_LABEL,
};
use serde_json::{Value, json};

use super::{machines::NewNode, startup};
use crate::{
    config::GroupSpec,
    config::VERSION_LABEL,
    kinds::SIMULATED_LABEL,
    time::{micros, seconds},
};

/// The version that simulated kubelets report.
const KUBELET_VERSION: &str = "v1.37.0+kogge-sim";

pub(super) fn group(spec: &GroupSpec) -> Value {
    let mut group = json!({
        "apiVersion": "kogge.dev/v1alpha1", "kind": "NodeGroup", "metadata": {"name": spec.name},
        "spec": {
            "provider": super::PROVIDER, "minSize": spec.min, "maxSize": spec.max,
            "desiredSize": spec.initial,
            "template": {"labels": spec.labels, "capacity": spec.capacity},
        },
    });
    if let Some(price) = &spec.price {
        group["spec"]["price"] = price.clone().into();
    }
    group
}

/// Returns a node of `group` (a NodeGroup), as its kubelet registers it.
pub(super) fn node(new: &NewNode, address: &str, group: &Value, now: Timestamp) -> Value {
    let name = new.name.as_str();
    let group_name = kogge_model::object::name(group);
    let template = &group["spec"]["template"];
    let mut labels: BTreeMap<String, String> = [
        (NODE_GROUP_LABEL, group_name),
        (HOSTNAME_LABEL, name),
        (OS_LABEL, "linux"),
        (ARCH_LABEL, "amd64"),
        (INSTANCE_TYPE_LABEL, group_name),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
    .into();
    labels.extend(kogge_model::labels_of(&template["labels"]));
    kogge_model::add_aliases(&mut labels);
    let mut node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels},
        "spec": {"providerID": new.id}, "status": node_status(name, address, group, now),
    });
    let taints = startup::taints(group, new.start.has_startup_taint);
    if !taints.is_empty() {
        node["spec"]["taints"] = taints.into();
    }
    if !new.start.has_devices {
        startup::hide_devices(&mut node["status"], group);
    }
    node
}

/// Returns the status that a kubelet reports of its node.
pub(super) fn node_status(name: &str, address: &str, group: &Value, now: Timestamp) -> Value {
    let mut capacity = group["spec"]["template"]["capacity"].clone();
    if capacity["pods"].is_null() {
        capacity["pods"] = "110".into();
    }
    let version =
        group["spec"]["template"]["labels"][VERSION_LABEL].as_str().unwrap_or(KUBELET_VERSION);
    json!({
        "capacity": capacity, "allocatable": capacity, "conditions": conditions(now, now),
        "addresses": [{"type": "InternalIP", "address": address},
            {"type": "Hostname", "address": name}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
        "nodeInfo": {
            "architecture": "amd64", "operatingSystem": "linux", "osImage": "kogge simulator",
            "kernelVersion": "0", "containerRuntimeVersion": "kogge-sim://0",
            "kubeletVersion": version, "kubeProxyVersion": "",
            "machineID": name, "systemUUID": name, "bootID": name,
        },
    })
}

/// Adds the fields that lead a real API server to the kubelets at `port` to a node or its patch.
pub(super) fn add_endpoint(patch: &mut Value, address: &str, port: u16) {
    patch["metadata"]["labels"][SIMULATED_LABEL] = "true".into();
    patch["status"]["daemonEndpoints"] = json!({"kubeletEndpoint": {"Port": port}});
    // An API server prefers the host name. The InternalIP cannot be on loopback, since pods on the
    // host's network bring it into EndpointSlices.
    patch["status"]["addresses"] = json!([{"type": "InternalIP", "address": address},
        {"type": "Hostname", "address": "127.0.0.1"}]);
}

/// Returns the conditions of a healthy node: reported at `now`, unchanged since `since`.
pub(super) fn conditions(now: Timestamp, since: Timestamp) -> Value {
    let condition = |kind: &str, status: &str, reason: &str, message: &str| {
        json!({"type": kind, "status": status, "reason": reason, "message": message,
            "lastHeartbeatTime": seconds(now), "lastTransitionTime": seconds(since)})
    };
    json!([
        condition(
            "MemoryPressure",
            "False",
            "KubeletHasSufficientMemory",
            "kubelet has sufficient memory available"
        ),
        condition(
            "DiskPressure",
            "False",
            "KubeletHasNoDiskPressure",
            "kubelet has no disk pressure"
        ),
        condition(
            "PIDPressure",
            "False",
            "KubeletHasSufficientPID",
            "kubelet has sufficient PID available"
        ),
        condition("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
    ])
}

/// Returns the lease of a node. The node owns it, so that Kubernetes deletes both together.
pub(super) fn lease(name: &str, node_uid: &str, now: Timestamp) -> Value {
    json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": name, "namespace": KUBE_NODE_LEASE, "ownerReferences": [
            {"apiVersion": "v1", "kind": "Node", "name": name, "uid": node_uid}]},
        "spec": {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": micros(now)},
    })
}
