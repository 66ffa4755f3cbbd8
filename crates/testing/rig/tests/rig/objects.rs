//! The objects of a history.

use kogge_api::kind::CLUSTER;
use kogge_model::{ObjectKey, object};
use serde_json::{Value, json};

pub const CLUSTERS: [&str; 3] = ["asia", "eu", "us"];
pub const NAMESPACE: &str = "shop";
pub const DATABASE: &str = "Database";
const POLICY: &str = "policy.karmada.io/v1alpha1";

/// The annotation that counts how often a template was created. Operators copy it.
pub const LIFE: &str = "example.com/life";

/// The templates: a Deployment, a StatefulSet, a custom resource, a Secret, and the Deployment's claim.
pub const TEMPLATES: [&str; 5] = ["web", "set", "pg", "key", "files"];

pub fn plain(version: &str, kind: &str, namespace: &str, name: &str) -> Value {
    let mut it = json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}});
    if !namespace.is_empty() {
        it["metadata"]["namespace"] = namespace.into();
    }
    it
}

pub fn with_spec(mut object: Value, spec: Value) -> Value {
    object["spec"] = spec;
    object
}

pub fn namespace() -> Value {
    plain("v1", "Namespace", "", NAMESPACE)
}

pub fn claim(name: &str) -> Value {
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    with_spec(plain("v1", "PersistentVolumeClaim", NAMESPACE, name), spec)
}

pub fn pods(version: usize) -> Value {
    json!({"selector": {"matchLabels": {"app": "a"}}, "template": {"metadata": {"labels": {"app": "a"}},
        "spec": {"containers": [{"name": "a", "image": format!("a:{version}")}]}}})
}

pub fn template(name: &str, life: usize, version: usize, replicas: usize) -> Value {
    let mut spec = pods(version);
    spec["replicas"] = replicas.into();
    let mut it = match name {
        "web" => {
            spec["template"]["spec"]["volumes"] =
                json!([{"name": "files", "persistentVolumeClaim": {"claimName": "files"}}]);
            with_spec(plain("apps/v1", "Deployment", NAMESPACE, name), spec)
        }
        "set" => {
            spec["volumeClaimTemplates"] =
                json!([{"metadata": {"name": "a"}, "spec": claim("a")["spec"]}]);
            spec["persistentVolumeClaimRetentionPolicy"] = json!({"whenDeleted": "Delete"});
            with_spec(plain("apps/v1", "StatefulSet", NAMESPACE, name), spec)
        }
        "pg" => {
            with_spec(plain("example.com/v1", DATABASE, NAMESPACE, name), json!({"v": version}))
        }
        "key" => plain("v1", "Secret", NAMESPACE, name),
        _ => claim(name),
    };
    it["metadata"]["annotations"] = json!({LIFE: life.to_string()});
    it
}

pub fn key(name: &str) -> ObjectKey {
    ObjectKey::of(&template(name, 0, 0, 0))
}

pub fn life(object: &Value) -> usize {
    object::annotation(object, LIFE).map_or(0, |it| it.parse().unwrap())
}

pub fn definition() -> Value {
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let spec = json!({"group": "example.com", "scope": "Namespaced",
        "names": {"kind": DATABASE, "plural": "databases"},
        "versions": [{"name": "v1", "served": true, "storage": true,
            "subresources": {"status": {}}, "schema": {"openAPIV3Schema": schema}}]});
    let kind = "CustomResourceDefinition";
    with_spec(plain("apiextensions.k8s.io/v1", kind, "", "databases.example.com"), spec)
}

pub fn cluster_key(name: &str) -> ObjectKey {
    CLUSTER.key("", name)
}

pub fn cluster(name: &str, tier: &str, is_tainted: bool) -> Value {
    let taints =
        Vec::from_iter(is_tainted.then(|| json!({"key": "outage", "effect": "NoExecute"})));
    let spec = json!({"syncMode": "Pull", "taints": taints});
    let mut it = with_spec(plain("cluster.karmada.io/v1alpha1", "Cluster", "", name), spec);
    it["metadata"]["labels"] = json!({"tier": tier});
    it
}

/// Selects every object in the namespace by `*`.
pub fn catch_all() -> Value {
    let spec =
        json!({"resourceSelectors": [{"apiVersion": "*", "kind": "*", "namespace": NAMESPACE}]});
    with_spec(plain(POLICY, "ClusterPropagationPolicy", "", "everywhere"), spec)
}

pub fn definition_policy(clusters: &[&str]) -> Value {
    let selector =
        json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"});
    let spec = json!({"resourceSelectors": [selector],
        "placement": {"clusterAffinity": {"clusterNames": clusters}}});
    with_spec(plain(POLICY, "ClusterPropagationPolicy", "", "kinds"), spec)
}

/// Places all templates but the claim on those of `clusters` that have the tier gold.
pub fn policy(clusters: &[&str], is_divided: bool, purge_mode: Option<&str>) -> Value {
    let selector = |name: &&str| {
        let it = template(name, 0, 0, 0);
        json!({"apiVersion": it["apiVersion"], "kind": it["kind"]})
    };
    let selectors: Vec<Value> = TEMPLATES[..4].iter().map(selector).collect();
    let affinity =
        json!({"clusterNames": clusters, "labelSelector": {"matchLabels": {"tier": "gold"}}});
    let mut spec = json!({"resourceSelectors": selectors, "propagateDeps": true,
        "placement": {"clusterAffinity": affinity}});
    if is_divided {
        spec["placement"]["replicaScheduling"] =
            json!({"replicaSchedulingType": "Divided", "replicaDivisionPreference": "Weighted"});
    }
    if let Some(mode) = purge_mode {
        spec["failover"] = json!({"cluster": {"purgeMode": mode}});
    }
    with_spec(plain(POLICY, "PropagationPolicy", NAMESPACE, "app"), spec)
}

pub fn velero(kind: &str, name: &str, spec: Value) -> Value {
    with_spec(plain("velero.io/v1", kind, "kogge-system", name), spec)
}
