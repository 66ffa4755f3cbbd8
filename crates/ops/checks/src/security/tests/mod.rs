//! Tests of the security rules on small snapshots.

mod hardening;
mod pod_security;
mod secrets;

use serde_json::Value;

use super::RULES;
use crate::{Finding, Fix, Rule, Snapshot, fixture};

fn rule(id: &str) -> &'static Rule {
    RULES.iter().find(|it| it.id == id).unwrap()
}

fn findings(id: &str, snapshot: &Snapshot) -> Vec<Finding> {
    fixture::findings(rule(id), snapshot)
}

fn messages(id: &str, snapshot: &Snapshot) -> String {
    fixture::messages(rule(id), snapshot).join("\n")
}

/// The names of the objects with a finding.
fn names(id: &str, snapshot: &Snapshot) -> Vec<String> {
    findings(id, snapshot).into_iter().map(|it| it.object.name).collect()
}

#[track_caller]
fn patch(finding: &Finding) -> &Value {
    let Fix::Patch(patch) = &finding.fix else { panic!("no patch: {finding:?}") };
    patch
}

/// A document in flow style. `metadata` continues after the name.
fn object(kind: &str, metadata: &str, rest: &str) -> String {
    let api_version = match kind {
        "Deployment" | "ReplicaSet" | "StatefulSet" | "DaemonSet" => "apps/v1",
        "Job" | "CronJob" => "batch/v1",
        "Ingress" => "networking.k8s.io/v1",
        "Gateway" => "gateway.networking.k8s.io/v1",
        "StorageClass" => "storage.k8s.io/v1",
        "Role" => "rbac.authorization.k8s.io/v1",
        _ => "v1",
    };
    format!(
        "---\n{{apiVersion: {api_version}, kind: {kind}, metadata: {{name: {metadata}}}, {rest}}}\n"
    )
}

/// A Deployment in the namespace `shop`, with these fields in its pod's `spec`.
fn deployment(name: &str, spec: &str) -> String {
    object("Deployment", &format!("{name}, namespace: shop"), &template(spec))
}

fn template(spec: &str) -> String {
    format!("spec: {{template: {{spec: {{{spec}}}}}}}")
}

/// The metadata of an object in `shop` that another one controls.
fn owned(name: &str, api_version: &str, kind: &str, owner: &str) -> String {
    let owner =
        format!("{{apiVersion: {api_version}, kind: {kind}, name: {owner}, controller: true}}");
    format!("{name}, namespace: shop, ownerReferences: [{owner}]")
}

#[test]
fn parts_outside_the_api_never_pass() {
    for id in ["etcd-encryption", "audit-log", "kubelet-access", "image-vulnerabilities"] {
        let found = findings(id, &fixture::cluster(""));
        assert!(found.len() == 1 && found[0].not_assessable, "{id}");
    }
}

#[test]
fn fields_of_the_wrong_type_do_not_stop_the_rules() {
    let odd = [
        deployment("a", "containers: 3, volumes: [1, null], securityContext: []"),
        deployment(
            "b",
            "containers: [7, {name: [], env: [1], ports: [2, {hostPort: 1}], securityContext: x}]",
        ),
        object("Deployment", "c", "spec: {template: 5}"),
        object("Secret", "d", "data: [1], stringData: {tls.crt: {}}"),
        object("ConfigMap", "e", "data: 4"),
    ];
    let mut snapshot = fixture::manifests(&odd.concat());
    snapshot.set_input(super::Settings { level: Some(super::Level::Restricted), version: None });
    let found = RULES.iter().flat_map(|it| fixture::findings(it, &snapshot));
    let names: std::collections::BTreeSet<_> = found.map(|it| it.object.name).collect();
    assert_eq!(Vec::from_iter(names), ["a", "b"]);
}
