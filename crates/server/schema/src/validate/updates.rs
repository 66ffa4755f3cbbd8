//! Immutable fields.

use kogge_model::well_known::{DEFINITION_GROUP, RBAC_GROUP};
use serde_json::Value;

use super::causes::{Causes, has};
use crate::path::Path;

const IMMUTABLE: &str = "field is immutable";

pub fn validate(group: &str, kind: &str, object: &Value, old: &Value, causes: &mut Causes) {
    let spec = Path::Root.field("spec");
    match (group, kind) {
        ("apps", "Deployment" | "ReplicaSet" | "DaemonSet") => {
            fixed(object, old, &spec, &["selector"], causes);
        }
        ("apps", "StatefulSet") => stateful_set(object, old, &spec, causes),
        ("batch", "Job") => job(object, old, &spec, causes),
        ("", "Service") if [object, old].iter().all(|it| it["spec"]["type"] == "LoadBalancer") => {
            fixed(object, old, &spec, &["loadBalancerClass"], causes);
        }
        ("networking.k8s.io", "IngressClass") => fixed(object, old, &spec, &["controller"], causes),
        ("storage.k8s.io", "CSIDriver") => {
            fixed(object, old, &spec, &["attachRequired", "volumeLifecycleModes"], causes);
        }
        ("scheduling.k8s.io", "PriorityClass") => {
            fixed_in(object, old, &Path::Root, &["value", "preemptionPolicy"], causes);
        }
        ("node.k8s.io", "RuntimeClass") => fixed_in(object, old, &Path::Root, &["handler"], causes),
        ("discovery.k8s.io", "EndpointSlice") => {
            fixed_in(object, old, &Path::Root, &["addressType"], causes);
        }
        ("", "ConfigMap" | "Secret") => data(kind, object, old, causes),
        ("", "PersistentVolumeClaim") => claim(object, old, &spec, causes),
        ("", "PersistentVolume") => volume(object, old, &spec, causes),
        ("", "ResourceQuota") => fixed(object, old, &spec, &["scopes"], causes),
        ("", "Pod") => pod(object, old, &spec, causes),
        (RBAC_GROUP, "RoleBinding" | "ClusterRoleBinding")
            if object["roleRef"] != old["roleRef"] =>
        {
            let path = Path::Root.field("roleRef");
            causes.invalid(&path, &object["roleRef"], "cannot change roleRef");
        }
        ("storage.k8s.io", "StorageClass") => {
            for field in ["provisioner", "parameters", "reclaimPolicy", "volumeBindingMode"] {
                if object[field] != old[field] {
                    let why = format!("updates to {field} are forbidden.");
                    causes.forbidden(&Path::Root.field(field), &why);
                }
            }
        }
        (DEFINITION_GROUP, "CustomResourceDefinition") => {
            fixed(object, old, &spec, &["group", "scope"], causes);
            let [new, was] = [object, old].map(|it| &it["spec"]["names"]);
            fixed_in(new, was, &spec.field("names"), &["kind", "plural"], causes);
        }
        _ => {}
    }
}

fn fixed(object: &Value, old: &Value, spec: &Path, fields: &[&str], causes: &mut Causes) {
    fixed_in(&object["spec"], &old["spec"], spec, fields, causes);
}

fn fixed_in(new: &Value, old: &Value, path: &Path, fields: &[&str], causes: &mut Causes) {
    for field in fields {
        causes.refuse(new[field] != old[field], new, path, field, IMMUTABLE);
    }
}

fn job(object: &Value, old: &Value, spec: &Path, causes: &mut Causes) {
    const FIXED: [&str; 6] = [
        "backoffLimitPerIndex",
        "completionMode",
        "managedBy",
        "podFailurePolicy",
        "selector",
        "successPolicy",
    ];
    fixed(object, old, spec, &FIXED, causes);
    let new = &object["spec"];
    if new["completionMode"] != "Indexed" || new["completions"] != new["parallelism"] {
        fixed(object, old, spec, &["completions"], causes);
    }
    if old["spec"]["suspend"] != true {
        return fixed(object, old, spec, &["template"], causes);
    }
    // The place and the size of the pods may change until they run.
    let shape = |job: &Value| {
        let template = &job["spec"]["template"];
        let mut pod =
            without(template, &["affinity", "nodeSelector", "schedulingGates", "tolerations"]);
        remove_from_containers(&mut pod, &["resources"]);
        (pod, ["podAffinity", "podAntiAffinity"].map(|it| template["spec"]["affinity"][it].clone()))
    };
    causes.refuse(
        shape(object) != shape(old),
        &new["template"],
        &spec.field("template"),
        "spec",
        IMMUTABLE,
    );
}

fn remove_from_containers(pod: &mut Value, fields: &[&str]) {
    for list in ["containers", "initContainers"] {
        let containers = pod.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten();
        for container in containers.filter_map(Value::as_object_mut) {
            container.retain(|key, _| !fields.contains(&key.as_str()));
        }
    }
}

/// `spec` without these fields.
fn without(object: &Value, fields: &[&str]) -> Value {
    let mut spec = object["spec"].clone();
    if let Some(map) = spec.as_object_mut() {
        map.retain(|key, _| !fields.contains(&key.as_str()));
    }
    spec
}

fn stateful_set(object: &Value, old: &Value, spec: &Path, causes: &mut Causes) {
    const MUTABLE: [&str; 7] = [
        "replicas",
        "ordinals",
        "template",
        "updateStrategy",
        "revisionHistoryLimit",
        "persistentVolumeClaimRetentionPolicy",
        "minReadySeconds",
    ];
    if without(object, &MUTABLE) != without(old, &MUTABLE) {
        let why = "updates to statefulset spec for fields other than 'replicas', 'ordinals', \
                   'template', 'updateStrategy', 'revisionHistoryLimit', \
                   'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are forbidden";
        causes.forbidden(spec, why);
    }
}

fn data(kind: &str, object: &Value, old: &Value, causes: &mut Causes) {
    if old["immutable"] == true {
        let why = "field is immutable when `immutable` is set";
        for field in ["data", "binaryData"] {
            if object[field] != old[field] {
                causes.forbidden(&Path::Root.field(field), why);
            }
        }
        if object["immutable"] != true {
            causes.forbidden(&Path::Root.field("immutable"), why);
        }
    }
    if kind == "Secret" && object["type"] != old["type"] {
        causes.invalid(&Path::Root.field("type"), &object["type"], IMMUTABLE);
    }
}

fn claim(object: &Value, old: &Value, spec: &Path, causes: &mut Causes) {
    // Kubernetes sets the volume's name and class until the claim is bound.
    const MUTABLE: [&str; 4] =
        ["resources", "volumeAttributesClassName", "volumeName", "storageClassName"];
    let renamed = has(&old["spec"], "volumeName")
        && object["spec"]["volumeName"] != old["spec"]["volumeName"];
    if renamed || without(object, &MUTABLE) != without(old, &MUTABLE) {
        let why = "spec is immutable after creation except resources.requests and \
                   volumeAttributesClassName for bound claims";
        causes.forbidden(spec, why);
    }
}

/// The source of a volume is immutable, except that references to Secrets may be added to a CSI
/// volume.
fn volume(object: &Value, old: &Value, spec: &Path, causes: &mut Causes) {
    const MUTABLE: [&str; 9] = [
        "accessModes",
        "capacity",
        "claimRef",
        "csi",
        "mountOptions",
        "nodeAffinity",
        "persistentVolumeReclaimPolicy",
        "storageClassName",
        "volumeAttributesClassName",
    ];
    let csi = |it: &Value, field: &str| it["spec"]["csi"][field].clone();
    let moves = ["driver", "volumeHandle"].iter().any(|it| csi(object, it) != csi(old, it));
    if moves || without(object, &MUTABLE) != without(old, &MUTABLE) {
        let why = "spec.persistentvolumesource is immutable after creation";
        causes.forbidden(&spec.field("persistentvolumesource"), why);
    }
}

fn pod(object: &Value, old: &Value, spec: &Path, causes: &mut Causes) {
    const MUTABLE: [&str; 8] = [
        "activeDeadlineSeconds",
        "tolerations",
        "terminationGracePeriodSeconds",
        "nodeName",
        "schedulingGates",
        "nodeSelector",
        "affinity",
        "ephemeralContainers",
    ];
    let shape = |object: &Value| {
        let mut spec = without(object, &MUTABLE);
        remove_from_containers(&mut spec, &["image", "resources"]);
        spec
    };
    if shape(object) != shape(old) {
        let why = "pod updates may not change fields other than `spec.containers[*].image`,\
                   `spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,\
                   `spec.tolerations` (only additions to existing tolerations),\
                   `spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was \
                   previously negative)";
        causes.forbidden(spec, why);
    }
}
