//! Warnings of kube-apiserver about valid objects that are probably mistakes.
//!
//! `pods` has the warnings about pods and pod templates, `volumes` those about volumes, and this
//! file the others.

mod pods;
#[cfg(test)]
mod tests;
mod volumes;

use kogge_model::{Quantity, object::group_of};
use serde_json::Value;

use super::{intake::Kind, path::Path};
use crate::names::NameRule;

const ENDPOINTS: &str =
    "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice";
const INGRESS_CLASS: &str = "kubernetes.io/ingress.class";
const CLASS_ANNOTATION: &str = "volume.beta.kubernetes.io/storage-class";
const MOUNTS_ANNOTATION: &str = "volume.beta.kubernetes.io/mount-options";

/// Warnings about a new object, or about one with changed content.
pub fn of(kind: Kind, object: &Value) -> Vec<String> {
    let mut found = Vec::new();
    if kind.custom {
        return found;
    }
    let group = group_of(kind.api_version);
    match (group, kind.kind) {
        ("", "Pod") => {
            host_name(object, "the Pod's hostname", &mut found);
            pods::warn(object, &Path::Root, &mut found);
        }
        ("", "PodTemplate") => template(object, &["template"], &mut found),
        ("apps", "DaemonSet") => template(object, &["spec", "template"], &mut found),
        ("apps", "StatefulSet") => stateful_set(object, &mut found),
        ("", "ReplicationController")
        | ("apps", "Deployment" | "ReplicaSet")
        | ("batch", "Job") => {
            host_name(object, "Pod names and hostnames", &mut found);
            template(object, &["spec", "template"], &mut found);
        }
        ("batch", "CronJob") => {
            host_name(object, "Pod names and hostnames", &mut found);
            template(object, &["spec", "jobTemplate", "spec", "template"], &mut found);
        }
        ("", "Service") => service(object, &mut found),
        ("", "Endpoints") => found.push(ENDPOINTS.into()),
        ("", "PersistentVolumeClaim") => claim(object, &mut found),
        ("", "PersistentVolume") => volume(object, &mut found),
        ("networking.k8s.io", "Ingress") => {
            let by_annotation = !object["metadata"]["annotations"][INGRESS_CLASS].is_null();
            if by_annotation && object["spec"]["ingressClassName"].is_null() {
                found.push(format!(
                    "annotation {INGRESS_CLASS:?} is deprecated, please use \
                     'spec.ingressClassName' instead"
                ));
            }
        }
        _ => {}
    }
    found
}

fn host_name(object: &Value, use_: &str, found: &mut Vec<String>) {
    let name = object["metadata"]["name"].as_str().unwrap_or_default();
    if let Some(why) = NameRule::Label.check(name) {
        found.push(format!(
            "metadata.name: this is used in {use_}, which can result in surprising behavior; a DNS \
             label is recommended: [{why}]"
        ));
    }
}

/// Warnings about the pod template at the path `steps`.
fn template(object: &Value, steps: &[&str], found: &mut Vec<String>) {
    fn descend(at: &Value, path: &Path, steps: &[&str], found: &mut Vec<String>) {
        match steps {
            [] => pods::warn(at, path, found),
            [step, rest @ ..] => descend(&at[*step], &path.field(step), rest, found),
        }
    }
    descend(object, &Path::Root, steps, found);
}

fn stateful_set(object: &Value, found: &mut Vec<String>) {
    template(object, &["spec", "template"], found);
    let spec = Path::Root.field("spec");
    let path = spec.field("volumeClaimTemplates");
    let claims = object["spec"]["volumeClaimTemplates"].as_array().into_iter().flatten();
    for (index, claim) in claims.enumerate() {
        claim_spec(&claim["spec"], &path.index(index).field("spec"), found);
    }
    if object["spec"]["revisionHistoryLimit"].as_i64().is_some_and(|it| it < 0) {
        let why = "spec.revisionHistoryLimit: a negative value retains all historical revisions; a \
                   value >= 0 is recommended";
        found.push(why.into());
    }
}

fn service(object: &Value, found: &mut Vec<String>) {
    let spec = &object["spec"];
    let has = |field: &str| spec[field].as_str().is_some_and(|it| !it.is_empty());
    let by_name = spec["type"] == "ExternalName";
    let headless = spec["type"] == "ClusterIP" && spec["clusterIP"] == "None";
    let external = spec["externalIPs"].as_array().is_some_and(|it| !it.is_empty());
    let rows = [
        (headless && has("loadBalancerIP"), "spec.loadBalancerIP is ignored for headless services"),
        (headless && external, "spec.externalIPs is ignored for headless services"),
        (
            headless && spec["sessionAffinity"] == "ClientIP",
            "spec.SessionAffinity is ignored for headless services",
        ),
        (
            external && !headless && !by_name,
            "spec.externalIPs is deprecated and may no longer be implemented in some clusters",
        ),
        (external && by_name, "spec.externalIPs is ignored when spec.type is \"ExternalName\""),
        (
            has("externalName") && !by_name,
            "spec.externalName is ignored when spec.type is not \"ExternalName\"",
        ),
        (
            spec["trafficDistribution"] == "PreferClose",
            "spec.trafficDistribution: \"PreferClose\" is deprecated; use \"PreferSameZone\"",
        ),
    ];
    found.extend(
        rows.into_iter().filter(|(applies, _)| *applies).map(|(_, warning)| warning.to_owned()),
    );
}

fn deprecated_annotation(
    object: &Value,
    key: &str,
    since: &str,
    new: &str,
    found: &mut Vec<String>,
) {
    if !object["metadata"]["annotations"][key].is_null() {
        found.push(format!(
            "metadata.annotations[{key}]: deprecated since {since}; use {new:?} attribute instead"
        ));
    }
}

fn claim(object: &Value, found: &mut Vec<String>) {
    deprecated_annotation(object, CLASS_ANNOTATION, "v1.8", "storageClassName", found);
    claim_spec(&object["spec"], &Path::Root.field("spec"), found);
}

fn claim_spec(spec: &Value, path: &Path, found: &mut Vec<String>) {
    let path = path.field("resources");
    for kind in ["requests", "limits"] {
        let amount = &spec["resources"][kind]["storage"];
        fraction(amount, &path.field(kind).key("storage"), found);
    }
}

/// Warns about a fraction of a byte.
fn fraction(amount: &Value, path: &Path, found: &mut Vec<String>) {
    let Some(text) = amount.as_str() else { return };
    if text.parse::<Quantity>().is_ok_and(|it| it.milli() % 1000 != 0) {
        found
            .push(format!("{path}: fractional byte value {text:?} is invalid, must be an integer"));
    }
}

fn volume(object: &Value, found: &mut Vec<String>) {
    deprecated_annotation(object, CLASS_ANNOTATION, "v1.8", "storageClassName", found);
    deprecated_annotation(object, MOUNTS_ANNOTATION, "v1.31", "mountOptions", found);
    if object["spec"]["persistentVolumeReclaimPolicy"] == "Recycle" {
        let why = "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. \
                   Instead, the recommended approach is to use dynamic provisioning.";
        found.push(why.into());
    }
    volumes::deprecated_drivers(&object["spec"], &Path::Root.field("spec"), found);
}
