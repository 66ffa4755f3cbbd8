//! Objects of Cluster API with only the fields that the provider reads. A uid is the kind and the name.

use serde_json::{Value, json};

pub const GROUP: &str = "cluster.x-k8s.io";
pub const INFRASTRUCTURE: &str = "infrastructure.cluster.x-k8s.io";
pub const MARK: &str = "cluster.x-k8s.io/delete-machine";
pub const MIN: &str = "cluster.x-k8s.io/cluster-api-autoscaler-node-group-min-size";
pub const MAX: &str = "cluster.x-k8s.io/cluster-api-autoscaler-node-group-max-size";
pub const TRUST: &str = "kogge.dev/honours-delete-machine";
pub const CLUSTER_LABEL: &str = "cluster.x-k8s.io/cluster-name";
pub const POOL_LABEL: &str = "cluster.x-k8s.io/pool-name";

/// The id of the group of [`workers`].
pub const WORKERS: &str = "MachineDeployment/default/workers";

fn metadata(kind: &str, name: &str) -> Value {
    json!({"namespace": "default", "name": name, "uid": format!("{kind}/{name}"),
        "resourceVersion": "1", "labels": {CLUSTER_LABEL: "eu"}})
}

pub fn group(kind: &str, name: &str, replicas: u32) -> Value {
    let mut group = json!({"kind": kind, "metadata": metadata(kind, name),
        "spec": {"clusterName": "eu", "replicas": replicas}});
    group["metadata"]["annotations"] = json!({MIN: "1", MAX: "10"});
    group
}

fn owned(mut object: Value, kind: &str, name: &str) -> Value {
    let owner = json!({"kind": kind, "uid": format!("{kind}/{name}"), "controller": true});
    object["metadata"]["ownerReferences"] = json!([owner]);
    object
}

pub fn set(deployment: &str, name: &str, replicas: u32) -> Value {
    owned(group("MachineSet", name, replicas), "MachineDeployment", deployment)
}

/// Returns a Machine whose provider id is `test://NAME`.
pub fn machine(kind: &str, owner: &str, name: &str) -> Value {
    let mut machine = json!({"kind": "Machine", "metadata": metadata("Machine", name),
        "spec": {"providerID": format!("test://{name}")}});
    if kind == "MachinePool" {
        machine["metadata"]["labels"][POOL_LABEL] = owner.into();
    }
    owned(machine, kind, owner)
}

/// Returns a MachineDeployment, its MachineSet, and the Machines a, b and c.
pub fn workers() -> Vec<Value> {
    let mut all = vec![group("MachineDeployment", "workers", 3), set("workers", "workers-1", 3)];
    all.extend(["a", "b", "c"].map(|name| machine("MachineSet", "workers-1", name)));
    all
}

pub fn annotate(object: &mut Value, key: &str, value: &str) {
    object["metadata"]["annotations"][key] = value.into();
}

pub fn reference(kind: &str, name: &str) -> Value {
    json!({"apiGroup": INFRASTRUCTURE, "kind": kind, "name": name})
}
