//! Special steps for some built-in kinds when they are written, as in Kubernetes.
//!
//! These functions select kinds by group and plural. All other code treats kinds alike.

use kogge_model::well_known::{
    CERTIFICATES_GROUP, DEFINITION_GROUP, KUBE_PUBLIC, KUBE_SYSTEM, NAMESPACE_NAME_LABEL,
};
use serde_json::{Value, json};

use super::{qos, services};
use crate::{
    crd,
    object::{self, remove_meta, set_meta},
    registry::Resource,
    schema::normalize,
    status::Failure,
    user::User,
};

const REQUESTS: &str = "certificatesigningrequests";

/// Sets the initial status, the generation and the fields of some kinds.
pub(super) fn on_create(resource: &Resource, object: &mut Value) {
    // A kubelet registers its node together with the status.
    let keeps_status = resource.is("", "nodes") && object["status"].is_object();
    if resource.status && !keeps_status {
        // Go writes the complete struct, and clients rely on it.
        let built_in = resource.ty().filter(|_| !resource.custom);
        match built_in.and_then(|it| normalize::empty(it.field("status")?)) {
            Some(status) => object["status"] = status,
            None => remove(object, "status"),
        }
    }
    if has_generation(resource) {
        set_meta(object, "generation", 1);
    }
    match (resource.group.as_str(), resource.plural.as_str()) {
        ("", "namespaces") => {
            object["status"] = json!({"phase": "Active"});
            object["spec"]["finalizers"] = json!(["kubernetes"]);
        }
        ("", "pods") => {
            let class = qos::class_of(&object["spec"]);
            if object["spec"]["terminationGracePeriodSeconds"].as_i64().is_some_and(|it| it < 0) {
                object["spec"]["terminationGracePeriodSeconds"] = 1.into();
            }
            object["status"]["phase"] = "Pending".into();
            object["status"]["qosClass"] = class.into();
            mark_gated(object);
        }
        (DEFINITION_GROUP, "customresourcedefinitions") => {
            let versions = object["spec"]["versions"].as_array();
            let stored = versions.into_iter().flatten().filter(|it| it["storage"] == true);
            let stored: Value = stored.map(|it| it["name"].clone()).collect();
            object["status"]["storedVersions"] = stored;
        }
        ("", "persistentvolumeclaims" | "persistentvolumes") => {
            object["status"]["phase"] = "Pending".into();
        }
        _ => {}
    }
    on_every_write(resource, object);
}

/// Gives a new pod with scheduling gates its condition. The scheduler does not see such a pod.
fn mark_gated(pod: &mut Value) {
    if pod["spec"]["schedulingGates"].as_array().is_none_or(Vec::is_empty) {
        return;
    }
    pod["status"]["conditions"] = json!([{
        "type": "PodScheduled", "status": "False", "reason": "SchedulingGated",
        "message": "Scheduling is blocked due to non-empty scheduling gates",
        "lastTransitionTime": object::meta(pod, "creationTimestamp"),
    }]);
}

/// Sets the requester of a CertificateSigningRequest to the authenticated user.
pub(super) fn set_requester(resource: &Resource, object: &mut Value, user: &User) {
    if !resource.is(CERTIFICATES_GROUP, REQUESTS) {
        return;
    }
    let requester = [
        ("username", json!(user.name)),
        ("groups", json!(user.groups)),
        ("uid", json!(user.uid)),
        ("extra", json!(user.extra)),
    ];
    for (field, value) in requester {
        object["spec"][field] = value;
    }
}

/// Sets fields on every write: the name label of namespaces, and defaults of
/// CustomResourceDefinitions.
fn on_every_write(resource: &Resource, object: &mut Value) {
    label_with_name(resource, object);
    if crd::is_definition(resource) {
        crd::set_defaults(object);
    }
}

pub(super) fn label_with_name(resource: &Resource, object: &mut Value) {
    if resource.is("", "namespaces") {
        let name = object::meta(object, "name").to_owned();
        object["metadata"]["labels"][NAMESPACE_NAME_LABEL] = name.into();
    }
}

/// Handles an update of the main resource. The status is kept, and a change outside of metadata and
/// status increases the generation.
pub(super) fn on_update(resource: &Resource, object: &mut Value, live: &Value) {
    if resource.status {
        match live.get("status") {
            Some(status) => object["status"] = status.clone(),
            None => remove(object, "status"),
        }
    }
    // Only the finalize subresource can remove a namespace's finalizers. The spec of a
    // CertificateSigningRequest is immutable.
    if resource.is("", "namespaces") || resource.is(CERTIFICATES_GROUP, REQUESTS) {
        object["spec"] = live["spec"].clone();
    }
    if resource.is("", "services") {
        services::on_update(object, live);
    }
    on_every_write(resource, object);
    if !has_generation(resource) {
        match live["metadata"].get("generation") {
            Some(generation) => set_meta(object, "generation", generation.clone()),
            None => drop(remove_meta(object, "generation")),
        }
        return;
    }
    let generation = live["metadata"]["generation"].as_i64().unwrap_or(1);
    let changed = content(object, resource.status) != content(live, resource.status);
    set_meta(object, "generation", generation + i64::from(changed));
}

/// The fields that count for the generation.
fn content(object: &Value, status_apart: bool) -> Vec<(&String, &Value)> {
    let fields = object.as_object().into_iter().flatten();
    fields
        .filter(|(key, _)| match key.as_str() {
            "metadata" | "apiVersion" | "kind" => false,
            "status" => !status_apart,
            _ => true,
        })
        .collect()
}

/// Whether the kind has a generation: all custom kinds and some built-in ones.
pub(super) fn has_generation(resource: &Resource) -> bool {
    match resource.group.as_str() {
        "" => {
            matches!(resource.plural.as_str(), "pods" | "replicationcontrollers" | "podtemplates")
        }
        "apps" => resource.plural != "controllerrevisions",
        "resource.k8s.io" => !resource.plural.starts_with("resourceclaim"),
        "networking.k8s.io" => !matches!(resource.plural.as_str(), "ipaddresses" | "servicecidrs"),
        "batch"
        | "policy"
        | "discovery.k8s.io"
        | DEFINITION_GROUP
        | "admissionregistration.k8s.io"
        | "autoscaling"
        | "scheduling.k8s.io"
        | "flowcontrol.apiserver.k8s.io" => true,
        _ => resource.custom,
    }
}

/// The grace period of a deletion in seconds. Only pods on a node have one, for the kubelet to stop
/// them.
pub(super) fn grace_seconds(resource: &Resource, object: &Value, asked: Option<i64>) -> i64 {
    let finished = matches!(object["status"]["phase"].as_str(), Some("Succeeded" | "Failed"));
    let runs = object["spec"]["nodeName"].as_str().is_some_and(|it| !it.is_empty());
    if !resource.is("", "pods") || !runs || finished {
        return 0;
    }
    asked.or_else(|| object["spec"]["terminationGracePeriodSeconds"].as_i64()).unwrap_or(30).max(0)
}

/// The error 403 for namespaces that every cluster needs.
pub(super) fn may_be_deleted(resource: &Resource, name: &str) -> Result<(), Failure> {
    let kept =
        resource.is("", "namespaces") && matches!(name, "default" | KUBE_SYSTEM | KUBE_PUBLIC);
    if !kept {
        return Ok(());
    }
    let message = format!("namespaces {name:?} is forbidden: this namespace may not be deleted");
    Err(Failure::forbidden(message))
}

/// Whether a deletion returns the object instead of a Status.
pub(super) fn returns_deleted(resource: &Resource) -> bool {
    resource.group.is_empty()
        && matches!(
            resource.plural.as_str(),
            "pods"
                | "services"
                | "serviceaccounts"
                | "persistentvolumes"
                | "persistentvolumeclaims"
                | "podtemplates"
                | "resourcequotas"
        )
}

fn remove(object: &mut Value, field: &str) {
    if let Some(fields) = object.as_object_mut() {
        fields.remove(field);
    }
}
