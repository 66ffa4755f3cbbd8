//! Short forms of the objects that the tests use. A real API server accepts them.

use serde_json::{Value, json};

pub const ZONE: &str = "topology.kubernetes.io/zone";
pub const HOST: &str = "kubernetes.io/hostname";
pub const GPU: &str = "nvidia.com/gpu";

/// Returns `base` with a JSON merge patch.
pub fn with(mut base: Value, patch: &Value) -> Value {
    let Some(fields) = patch.as_object() else { return patch.clone() };
    if !base.is_object() {
        base = json!({});
    }
    for (key, value) in fields {
        base[key] = with(base[key].take(), value);
    }
    base
}

/// Returns a group with `size` nodes in zone `a`, and 4 GiB for each CPU.
pub fn group(name: &str, cpu: u64, price: &str, size: u64) -> Value {
    let capacity =
        json!({"cpu": cpu.to_string(), "memory": format!("{}Gi", 4 * cpu), "pods": "110"});
    json!({"apiVersion": "kogge.dev/v1alpha1", "kind": "NodeGroup", "metadata": {"name": name},
        "spec": {"provider": "simulator", "maxSize": 30, "desiredSize": size, "price": price,
            "template": {"labels": {ZONE: "a"}, "capacity": capacity}}})
}

pub fn in_zone(group: Value, zone: &str) -> Value {
    with(group, &json!({"spec": {"template": {"labels": {ZONE: zone}}}}))
}

/// Returns a pod of the ReplicaSet `app`. `spec` is merged into its spec.
pub fn pod(app: &str, milli_cpu: u64, spec: &Value) -> Value {
    let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": app, "uid": app, "controller": true});
    let requests = json!({"cpu": format!("{milli_cpu}m"), "memory": "64Mi"});
    let containers =
        json!([{"name": "main", "image": "none", "resources": {"requests": requests}}]);
    json!({"apiVersion": "v1", "kind": "Pod", "spec": with(json!({"containers": containers}), spec),
        "metadata": {"name": app, "namespace": "shop", "labels": {"app": app}, "ownerReferences": [owner]}})
}

pub fn plain(app: &str, milli_cpu: u64) -> Value {
    pod(app, milli_cpu, &json!({}))
}

pub fn annotated(pod: Value, key: &str, value: &str) -> Value {
    with(pod, &json!({"metadata": {"annotations": {key: value}}}))
}

/// Returns the part of a spec with a required `podAffinity` or `podAntiAffinity` to the pods of `app`.
pub fn affinity(kind: &str, key: &str, app: &str, more: &Value) -> Value {
    let term =
        with(json!({"topologyKey": key, "labelSelector": {"matchLabels": {"app": app}}}), more);
    json!({"affinity": {kind: {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}})
}

pub fn spread(key: &str, app: &str, more: &Value) -> Value {
    let rule = json!({"topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": app}}});
    json!({"topologySpreadConstraints": [with(rule, more)]})
}

pub fn daemon_set(name: &str, milli_cpu: u64) -> Value {
    let spec =
        pod(name, milli_cpu, &json!({"tolerations": [{"operator": "Exists"}]}))["spec"].take();
    json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": name, "namespace": "shop", "uid": name},
        "spec": {"selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": spec}}})
}

/// Returns a bound claim and its volume, which names its zone by the label `key`.
pub fn disk(name: &str, key: &str, zone: &str) -> [Value; 2] {
    let terms = json!([{"matchExpressions": [{"key": key, "operator": "In", "values": [zone]}]}]);
    let modes = json!(["ReadWriteOnce"]);
    let size = json!({"storage": "1Gi"});
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
        "spec": {"accessModes": modes, "capacity": size, "csi": {"driver": "disk.example.com", "volumeHandle": name},
            "nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}});
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "namespace": "shop", "annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
        "spec": {"accessModes": modes, "resources": {"requests": size}, "volumeName": name}});
    [volume, claim]
}

pub fn uses(claim: &str) -> Value {
    json!({"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]})
}
