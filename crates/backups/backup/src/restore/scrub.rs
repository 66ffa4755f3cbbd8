//! Removes the fields that the source's API server and controllers have set.

use kogge_model::{
    json::{items, text},
    object::{annotation, name},
    well_known::{
        ACCOUNT_TOKEN_TYPE, ACCOUNT_UID, BIND_COMPLETED, JOB_UID_LABEL, LAST_APPLIED,
        SELECTED_NODE, STORAGE_PROVISIONER,
    },
};
use serde_json::Value;

use crate::{
    json::{items_mut, remove, retain, set},
    resources::{
        CLAIMS, DEFINITIONS, JOBS, MUTATING_WEBHOOKS, PODS, SERVICE_ACCOUNTS, VALIDATING_WEBHOOKS,
        VOLUMES,
    },
};

const KEPT_METADATA: [&str; 6] =
    ["name", "namespace", "labels", "annotations", "finalizers", "managedFields"];

pub(super) const JOB_LABELS: [&str; 2] = ["controller-uid", JOB_UID_LABEL];

/// The annotations that record how a claim and its volume were bound.
pub(super) const BINDING_ANNOTATIONS: [&str; 7] = [
    BIND_COMPLETED,
    "pv.kubernetes.io/bound-by-controller",
    STORAGE_PROVISIONER,
    "volume.beta.kubernetes.io/storage-provisioner",
    SELECTED_NODE,
    "velero.io/volume-snapshot-name",
    "velero.io/data-upload-name",
];

/// Reduces the metadata, and returns the status that it removes.
pub(super) fn scrub_metadata(object: &mut Value) -> Option<Value> {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.retain(|key, _| KEPT_METADATA.contains(&key.as_str()));
    }
    object.as_object_mut()?.remove("status")
}

/// Applies the rules of the object's kind. Call it while the object has its status.
pub(super) fn scrub_kind(resource: &str, object: &mut Value, keeps_node_ports: bool) {
    match resource {
        "services" => service(object, keeps_node_ports),
        "secrets" if object["type"] == ACCOUNT_TOKEN_TYPE => {
            remove(object, "/metadata/annotations", &[ACCOUNT_UID]);
            remove(object, "/data", &["token", "ca.crt", "namespace"]);
        }
        SERVICE_ACCOUNTS => {
            let prefix = format!("{}-token-", name(object));
            retain(object, "/secrets", |it| !text(&it["name"]).starts_with(&prefix));
        }
        PODS => pod(object),
        JOBS => job(object),
        CLAIMS => claim(object),
        VOLUMES => {
            remove(object, "/metadata/annotations", &BINDING_ANNOTATIONS);
            remove(object, "/spec/claimRef", &["uid", "resourceVersion"]);
        }
        DEFINITIONS => definition(object),
        MUTATING_WEBHOOKS | VALIDATING_WEBHOOKS => webhooks(object),
        _ => {}
    }
}

fn service(service: &mut Value, keeps_node_ports: bool) {
    if service["spec"]["clusterIP"] != "None" {
        remove(service, "/spec", &["clusterIP", "clusterIPs"]);
    }
    if keeps_node_ports {
        return;
    }
    // A port stays if a user chose it, which the last apply or a field manager shows.
    let applied = annotation(service, LAST_APPLIED).and_then(|it| serde_json::from_str(it).ok());
    let applied: Value = applied.unwrap_or_default();
    let managers = items(&service["metadata"]["managedFields"]).iter();
    let owned: Vec<Value> = managers.map(|it| it["fieldsV1"]["f:spec"].clone()).collect();
    if applied["spec"]["healthCheckNodePort"].as_u64().unwrap_or(0) == 0
        && owned.iter().all(|it| it["f:healthCheckNodePort"].is_null())
    {
        remove(service, "/spec", &["healthCheckNodePort"]);
    }
    for port in items_mut(service, "/spec/ports") {
        let protocol = port["protocol"].as_str().unwrap_or("TCP");
        let key = format!(r#"k:{{"port":{},"protocol":"{protocol}"}}"#, port["port"]);
        let is_owned = owned.iter().any(|it| it["f:ports"][&key]["f:nodePort"].is_object());
        let mut applied = items(&applied["spec"]["ports"]).iter();
        if !is_owned && !applied.any(|it| it["nodePort"] == port["nodePort"]) {
            remove(port, "", &["nodePort"]);
        }
    }
}

fn pod(pod: &mut Value) {
    // Kubernetes refuses a new pod that has ephemeral containers.
    remove(pod, "/spec", &["nodeName", "priority", "ephemeralContainers"]);
    let prefix = format!("{}-token-", text(&pod["spec"]["serviceAccountName"]));
    let is_no_token = |it: &Value| !text(&it["name"]).starts_with(&prefix);
    retain(pod, "/spec/volumes", is_no_token);
    for list in ["/spec/containers", "/spec/initContainers"] {
        for container in items_mut(pod, list) {
            retain(container, "/volumeMounts", is_no_token);
        }
    }
}

fn job(job: &mut Value) {
    if job["spec"]["manualSelector"] != true {
        remove(job, "/spec", &["selector"]);
        remove(job, "/spec/template/metadata/labels", &JOB_LABELS);
        remove(job, "/metadata/labels", &JOB_LABELS);
    }
}

fn claim(claim: &mut Value) {
    remove(claim, "/metadata/annotations", &BINDING_ANNOTATIONS);
    if claim["status"]["phase"] == "Bound" {
        // The source of the data may be gone, and a provisioner refuses a claim with a selector.
        remove(claim, "/spec", &["dataSource", "dataSourceRef"]);
        if claim["spec"]["storageClassName"] != "" {
            remove(claim, "/spec", &["selector"]);
        }
    }
}

/// Version v1 refuses `preserveUnknownFields`, which definitions from v1beta1 still have.
fn definition(definition: &mut Value) {
    if definition["apiVersion"] == "apiextensions.k8s.io/v1"
        && definition["spec"]["preserveUnknownFields"] == true
    {
        remove(definition, "/spec", &["preserveUnknownFields"]);
        for version in items_mut(definition, "/spec/versions") {
            set(
                version,
                &["schema", "openAPIV3Schema", "x-kubernetes-preserve-unknown-fields"],
                true,
            );
        }
    }
}

/// Version v1 refuses the side effects `Unknown` and `Some` of v1beta1.
fn webhooks(configuration: &mut Value) {
    if configuration["apiVersion"] == "admissionregistration.k8s.io/v1" {
        for webhook in items_mut(configuration, "/webhooks") {
            if webhook["sideEffects"] != "NoneOnDryRun" {
                set(webhook, &["sideEffects"], "None");
            }
        }
    }
}
