//! Applies `targetNamespace` as kustomize's namespace transformer does. It sets the namespace of
//! all namespaced objects and the name of Namespaces, and updates references to objects of the same
//! rendering.

use std::collections::BTreeSet;

use kogge_model::well_known::{CERTIFICATES_GROUP, DEFINITION_GROUP, RBAC_GROUP};
use serde_json::Value;

use super::{RenderedObject, identity};

/// The kinds that kustomize knows to have no namespace, by group. It gives one to all other kinds,
/// and the hub removes it where the kind has none.
const CLUSTER_SCOPED: [(&str, &[&str]); 11] = [
    ("", &["ComponentStatus", "Namespace", "Node", "PersistentVolume"]),
    (
        "admissionregistration.k8s.io",
        &["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"],
    ),
    (DEFINITION_GROUP, &["CustomResourceDefinition"]),
    ("apiregistration.k8s.io", &["APIService"]),
    (CERTIFICATES_GROUP, &["CertificateSigningRequest"]),
    ("networking.k8s.io", &["IngressClass"]),
    ("node.k8s.io", &["RuntimeClass"]),
    ("policy", &["PodSecurityPolicy"]),
    (RBAC_GROUP, &["ClusterRole", "ClusterRoleBinding"]),
    ("scheduling.k8s.io", &["PriorityClass"]),
    ("storage.k8s.io", &["CSIDriver", "CSINode", "StorageClass", "VolumeAttachment"]),
];

/// The names and the original namespaces of the rendering's objects of one kind.
struct Moved(BTreeSet<(String, String)>);

impl Moved {
    fn of(objects: &[RenderedObject], wanted: &str) -> Self {
        let moved = |object: &RenderedObject| {
            let [group, kind, namespace, name] = identity(&object.value);
            let namespace = if namespace.is_empty() { "default".to_owned() } else { namespace };
            (group.is_empty() && kind == wanted).then_some((name, namespace))
        };
        Self(objects.iter().filter_map(moved).collect())
    }

    /// Whether a reference names one of the objects. Without a namespace, the name decides.
    fn has(&self, reference: &Value) -> bool {
        let wanted = reference["namespace"].as_str();
        self.0.iter().any(|(name, namespace)| {
            reference["name"] == *name && wanted.is_none_or(|it| it == namespace)
        })
    }
}

pub(super) fn set(objects: &mut [RenderedObject], namespace: &str) {
    let accounts = Moved::of(objects, "ServiceAccount");
    let services = Moved::of(objects, "Service");
    let update = |reference: Option<&mut Value>, follows: &dyn Fn(&Value) -> bool| {
        if let Some(reference) = reference.filter(|it| it.is_object() && follows(it)) {
            reference["namespace"] = namespace.into();
        }
    };
    for RenderedObject { value, .. } in objects {
        let [group, kind, ..] = identity(value);
        match (group.as_str(), kind.as_str()) {
            ("", "Namespace") => value["metadata"]["name"] = namespace.into(),
            ("apiregistration.k8s.io", "APIService") => {
                update(value.pointer_mut("/spec/service"), &|_| true);
            }
            (DEFINITION_GROUP, "CustomResourceDefinition") => {
                let service = value.pointer_mut("/spec/conversion/webhook/clientConfig/service");
                update(service, &|it| it.get("namespace").is_some());
            }
            ("admissionregistration.k8s.io", _) => {
                for webhook in list(value, "webhooks") {
                    update(webhook.pointer_mut("/clientConfig/service"), &|it| services.has(it));
                }
            }
            (RBAC_GROUP, "RoleBinding" | "ClusterRoleBinding") => {
                for subject in list(value, "subjects") {
                    update(Some(subject), &|it| it["name"] == "default" || accounts.has(it));
                }
            }
            _ => {}
        }
        if !is_cluster_scoped(&group, &kind) {
            value["metadata"]["namespace"] = namespace.into();
        }
    }
}

fn is_cluster_scoped(group: &str, kind: &str) -> bool {
    CLUSTER_SCOPED.iter().any(|(it, kinds)| *it == group && kinds.contains(&kind))
}

fn list<'a>(value: &'a mut Value, field: &str) -> impl Iterator<Item = &'a mut Value> {
    value.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten()
}
