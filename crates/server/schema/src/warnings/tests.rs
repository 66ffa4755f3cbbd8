use serde_json::{Value, json};

use super::*;

#[track_caller]
fn check(api_version: &str, kind: &str, object: &Value, want: &[&str]) {
    let kind = Kind { api_version, kind, custom: false };
    assert_eq!(of(kind, object), want);
}

fn deployment(spec: &Value) -> Value {
    json!({"metadata": {"name": "x"}, "spec": {"template": {"spec": spec}}})
}

#[test]
fn repeated_variables_and_ports_cause_warnings() {
    let env = json!([
        {"name": "A", "value": "1"}, {"name": "A", "value": "2"},
        {"name": "PATH", "value": "/bin"}, {"name": "PATH", "value": "$(PATH):/x"},
    ]);
    let ports = json!([
        {"name": "http", "containerPort": 80, "protocol": "TCP"},
        {"name": "admin", "containerPort": 80, "protocol": "TCP"},
        {"name": "dns", "containerPort": 80, "protocol": "UDP"},
    ]);
    check(
        "apps/v1",
        "Deployment",
        &deployment(&json!({"containers": [{"env": env, "ports": ports}]})),
        &[
            "spec.template.spec.containers[0].env[1]: hides previous definition of \"A\", which \
             may be dropped when using apply",
            "spec.template.spec.containers[0].ports[1]: duplicate port definition with \
             spec.template.spec.containers[0].ports[0]",
        ],
    );
}

#[test]
fn deprecations_name_the_replacement() {
    let spec = json!({"nodeSelector": {"beta.kubernetes.io/os": "linux"},
        "volumes": [{"name": "v", "gitRepo": {"repository": "x"}}]});
    check(
        "v1",
        "Pod",
        &json!({"metadata": {"name": "a.b"}, "spec": spec}),
        &[
            "metadata.name: this is used in the Pod's hostname, which can result in surprising \
             behavior; a DNS label is recommended: [must not contain dots]",
            "spec.nodeSelector[beta.kubernetes.io/os]: deprecated since v1.14; use \
             \"kubernetes.io/os\" instead",
            "spec.volumes[0].gitRepo: deprecated in v1.11, and disabled by default in v1.33+",
        ],
    );
    let ingress = json!({"metadata": {"annotations": {INGRESS_CLASS: "nginx"}}, "spec": {}});
    check(
        "networking.k8s.io/v1",
        "Ingress",
        &ingress,
        &["annotation \"kubernetes.io/ingress.class\" is deprecated, please use \
           'spec.ingressClassName' instead"],
    );
}

#[test]
fn overlapping_volume_paths_cause_warnings() {
    let items = json!([{"key": "a", "path": "x"}, {"key": "b", "path": "x/y"}]);
    let volumes = json!([{"name": "v", "configMap": {"name": "c", "items": items}}]);
    let warning = "volume \"v\" (ConfigMap \"c\"): overlapping paths: \"x/y\" with \"x\"";
    check("apps/v1", "Deployment", &deployment(&json!({ "volumes": volumes })), &[warning]);
}
