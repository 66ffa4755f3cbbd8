//! Finds the objects that a template needs on its clusters: the ConfigMaps, Secrets, volume claims
//! and the `ServiceAccount` of its pods, and the TLS secrets of an Ingress.

use std::collections::BTreeSet;

use kogge_model::{
    ObjectKey,
    object::{items, namespace, pod_template, pod_template_path},
    well_known::ROOT_CA,
};
use serde_json::Value;

/// The fields of a volume that name an object, with the object's kind.
const VOLUMES: &[(&str, &str)] = &[
    ("/configMap/name", "ConfigMap"),
    ("/secret/secretName", "Secret"),
    ("/persistentVolumeClaim/claimName", "PersistentVolumeClaim"),
    ("/azureFile/secretName", "Secret"),
    ("/cephfs/secretRef/name", "Secret"),
    ("/csi/nodePublishSecretRef/name", "Secret"),
    ("/flexVolume/secretRef/name", "Secret"),
    ("/iscsi/secretRef/name", "Secret"),
    ("/rbd/secretRef/name", "Secret"),
    ("/scaleIO/secretRef/name", "Secret"),
    ("/storageos/secretRef/name", "Secret"),
];

/// Returns the dependencies of a template, sorted and without repetition.
///
/// The default `ServiceAccount` and the CA bundle of each namespace are omitted, since every
/// cluster has its own.
pub fn of(template: &Value) -> Vec<ObjectKey> {
    let kind = template["kind"].as_str().unwrap_or("");
    let mut named = BTreeSet::new();
    // The group does not count, so that the StatefulSets of other projects keep their dependencies.
    if ["", "apps", "batch"].iter().any(|group| pod_template_path(group, kind).is_some()) {
        add_pod(&pod_template(template)["spec"], &mut named);
    }
    if kind == "StatefulSet" {
        remove_own_claims(template, &mut named);
    }
    if kind == "Ingress" {
        for tls in items(template, "/spec/tls") {
            add_name(tls, "/secretName", "Secret", &mut named);
        }
    }
    named
        .into_iter()
        .map(|(kind, name)| ObjectKey::new("", kind, namespace(template), name))
        .collect()
}

type Named<'a> = BTreeSet<(&'static str, &'a str)>;

fn add_name<'a>(value: &'a Value, pointer: &str, kind: &'static str, named: &mut Named<'a>) {
    let found = value.pointer(pointer).and_then(Value::as_str);
    let is_on_every_cluster = |object_name: &&str| match kind {
        "ConfigMap" => *object_name == ROOT_CA,
        "ServiceAccount" => *object_name == "default",
        _ => false,
    };
    if let Some(found) = found.filter(|it| !it.is_empty() && !is_on_every_cluster(it)) {
        named.insert((kind, found));
    }
}

fn add_pod<'a>(spec: &'a Value, named: &mut Named<'a>) {
    add_name(spec, "/serviceAccountName", "ServiceAccount", named);
    for secret in items(spec, "/imagePullSecrets") {
        add_name(secret, "/name", "Secret", named);
    }
    for containers in ["/initContainers", "/containers", "/ephemeralContainers"] {
        for container in items(spec, containers) {
            add_environment(container, named);
        }
    }
    for volume in items(spec, "/volumes") {
        for (pointer, kind) in VOLUMES {
            add_name(volume, pointer, kind, named);
        }
        for source in items(volume, "/projected/sources") {
            add_name(source, "/configMap/name", "ConfigMap", named);
            add_name(source, "/secret/name", "Secret", named);
        }
    }
}

fn add_environment<'a>(container: &'a Value, named: &mut Named<'a>) {
    for variable in items(container, "/env") {
        add_name(variable, "/valueFrom/configMapKeyRef/name", "ConfigMap", named);
        add_name(variable, "/valueFrom/secretKeyRef/name", "Secret", named);
    }
    for source in items(container, "/envFrom") {
        add_name(source, "/configMapRef/name", "ConfigMap", named);
        add_name(source, "/secretRef/name", "Secret", named);
    }
}

/// Removes the claims that a `StatefulSet` creates itself.
fn remove_own_claims<'a>(template: &'a Value, named: &mut Named<'a>) {
    for claim in items(template, "/spec/volumeClaimTemplates") {
        let created = claim.pointer("/metadata/name").and_then(Value::as_str);
        named.retain(|(kind, name)| *kind != "PersistentVolumeClaim" || Some(*name) != created);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(template: &Value, want: &str) {
        let got: Vec<String> =
            of(template).iter().map(|it| format!("{}/{}", it.kind, it.name)).collect();
        assert_eq!(got.join(" "), want);
    }

    fn pod() -> Value {
        json!({
            "serviceAccountName": "runner",
            "imagePullSecrets": [{"name": "registry"}],
            "initContainers": [{"envFrom": [{"configMapRef": {"name": "cm-from"}}, {"secretRef": {"name": "s-from"}}]}],
            "containers": [{"env": [
                {"name": "A", "value": "plain"},
                {"name": "B", "valueFrom": {"configMapKeyRef": {"name": "cm-key", "key": "k"}}},
                {"name": "C", "valueFrom": {"secretKeyRef": {"name": "s-key", "key": "k"}}}]}],
            "volumes": [
                {"configMap": {"name": "cm-vol"}}, {"configMap": {"name": "kube-root-ca.crt"}},
                {"secret": {"secretName": "s-vol"}}, {"emptyDir": {}},
                {"persistentVolumeClaim": {"claimName": "data"}},
                {"projected": {"sources": [{"configMap": {"name": "cm-proj"}}, {"secret": {"name": "s-proj"}}]}}]})
    }

    #[test]
    fn pods_need_the_objects_that_they_name() {
        let want = "ConfigMap/cm-from ConfigMap/cm-key ConfigMap/cm-proj ConfigMap/cm-vol \
            PersistentVolumeClaim/data Secret/registry Secret/s-from Secret/s-key Secret/s-proj \
            Secret/s-vol ServiceAccount/runner";
        check(&json!({"kind": "Pod", "spec": pod()}), want);
        check(&json!({"kind": "Deployment", "spec": {"template": {"spec": pod()}}}), want);
        check(
            &json!({"kind": "CronJob", "spec": {"jobTemplate": {"spec": {"template": {"spec": pod()}}}}}),
            want,
        );
        check(&json!({"kind": "ConfigMap", "spec": pod()}), "");
        check(&json!({"kind": "Pod", "spec": {"serviceAccountName": "default"}}), "");
    }

    #[test]
    fn ingress_needs_its_tls_secrets() {
        check(
            &json!({"kind": "Ingress", "spec": {"tls": [{"secretName": "cert"}, {}]}}),
            "Secret/cert",
        );
        let got = of(
            &json!({"kind": "Ingress", "metadata": {"namespace": "shop"}, "spec": {"tls": [{"secretName": "c"}]}}),
        );
        assert_eq!(got[0].namespace, "shop");
    }

    #[test]
    fn stateful_set_creates_its_own_claims() {
        check(
            &json!({"kind": "StatefulSet", "spec": {
            "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
            "template": {"spec": {"volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]}}}}),
            "",
        );
    }
}
