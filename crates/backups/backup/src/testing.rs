//! Fixtures of the tests.

use jiff::Timestamp;
use kogge_model::yaml::{Reading, documents};
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::{ApiResource, FieldError};

pub fn yaml(text: &str) -> Value {
    documents(text, Reading::Kubectl).unwrap().remove(0).value
}

pub fn time(text: &str) -> Timestamp {
    text.parse().unwrap()
}

pub fn lines(errors: &[FieldError]) -> String {
    errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

/// Returns the resources of a small cluster.
pub fn discovery() -> Vec<ApiResource> {
    let resource = |(id, kind, short, namespaced): (&str, &str, &str, bool)| {
        let (plural, group) = id.split_once('.').unwrap_or((id, ""));
        ApiResource {
            group: group.into(),
            version: "v1".into(),
            kind: kind.into(),
            plural: plural.into(),
            singular: kind.to_lowercase(),
            short_names: vec![short.into()],
            namespaced,
        }
    };
    [
        ("deployments.apps", "Deployment", "deploy", true),
        ("events.events.k8s.io", "Event", "ev", true),
        ("configmaps", "ConfigMap", "cm", true),
        ("events", "Event", "ev", true),
        ("namespaces", "Namespace", "ns", false),
        ("persistentvolumes", "PersistentVolume", "pv", false),
        ("persistentvolumeclaims", "PersistentVolumeClaim", "pvc", true),
        ("pods", "Pod", "po", true),
        ("serviceaccounts", "ServiceAccount", "sa", true),
        ("clusterrolebindings.rbac.authorization.k8s.io", "ClusterRoleBinding", "", false),
        ("clusterroles.rbac.authorization.k8s.io", "ClusterRole", "", false),
        (
            "customresourcedefinitions.apiextensions.k8s.io",
            "CustomResourceDefinition",
            "crd",
            false,
        ),
        ("priorityclasses.scheduling.k8s.io", "PriorityClass", "pc", false),
        ("widgets.example.com", "Widget", "wd", true),
    ]
    .map(resource)
    .to_vec()
}

/// Returns an object. `place` is `NAME` or `NAMESPACE/NAME`, and `rest` has further fields as YAML.
pub fn object(kind: &str, place: &str, rest: &str) -> Value {
    let mut object = match place.split_once('/') {
        Some((namespace, name)) => json!({"metadata": {"namespace": namespace, "name": name}}),
        None => json!({"metadata": {"name": place}}),
    };
    json_patch::merge(&mut object, &json!({"apiVersion": "v1", "kind": kind}));
    json_patch::merge(&mut object, &yaml(&format!("{{{rest}}}")));
    object
}

/// Returns the objects of [`discovery`]'s cluster, with their resources.
pub fn cluster() -> Vec<(String, Value)> {
    let pod = "metadata: {labels: {app: web}}, \
               spec: {priorityClassName: high, volumes: [{persistentVolumeClaim: {claimName: data}}]}";
    let binding = "roleRef: {name: reader}, \
                   subjects: [{kind: ServiceAccount, namespace: shop, name: web}]";
    let excluded = "metadata: {labels: {velero.io/exclude-from-backup: 'true'}}";
    let definition =
        "spec: {group: example.com, names: {plural: widgets, kind: Widget, shortNames: [wd]}}";
    let objects = [
        ("Namespace", "shop", ""),
        ("Namespace", "blog", ""),
        ("Namespace", "private", excluded),
        ("Pod", "shop/web", pod),
        ("PersistentVolumeClaim", "shop/data", "spec: {volumeName: disk}, status: {phase: Bound}"),
        ("PersistentVolume", "disk", "spec: {persistentVolumeReclaimPolicy: Retain}"),
        ("PersistentVolume", "spare", ""),
        ("ConfigMap", "blog/posts", "metadata: {labels: {app: blog}}"),
        ("ConfigMap", "blog/cache", excluded),
        ("ConfigMap", "blog/old", "metadata: {deletionTimestamp: '2026-01-01T00:00:00Z'}"),
        ("ConfigMap", "private/notes", ""),
        ("ServiceAccount", "shop/web", ""),
        ("ClusterRoleBinding", "web-reads", binding),
        ("ClusterRole", "reader", ""),
        ("CustomResourceDefinition", "widgets.example.com", definition),
        ("PriorityClass", "high", ""),
        ("Widget", "shop/gear", ""),
    ];
    let known = discovery();
    let id = |kind: &str| known.iter().find(|it| it.kind == kind).unwrap().id();
    objects.map(|(kind, place, rest)| (id(kind), object(kind, place, rest))).to_vec()
}

/// Generates JSON of any shape with the keys that the rules read.
pub fn any_json() -> impl Strategy<Value = Value> {
    let keys = prop::sample::select(vec![
        "metadata",
        "labels",
        "annotations",
        "name",
        "namespace",
        "spec",
        "status",
        "data",
        "ports",
        "volumes",
        "containers",
        "subjects",
        "secrets",
        "webhooks",
        "versions",
        "a",
        "b",
    ]);
    let leaves =
        prop::sample::select(vec![json!(1), json!(true), json!("a"), json!("é"), json!("")]);
    leaves.prop_recursive(4, 32, 4, move |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..3).prop_map(Value::from),
            prop::collection::vec((keys.clone(), inner), 0..4).prop_map(Value::from_iter),
        ]
    })
}
