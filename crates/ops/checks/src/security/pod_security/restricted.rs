//! The controls that the restricted level adds to the baseline.

use kogge_model::json::{entries, items};
use serde_json::{Value, json};

use super::baseline::{added_capabilities, forbidden_volume, has_user_namespace, unconfined};
use super::breach::Breach;
use crate::security::policy::Version;
use crate::security::template::{Part, Template};

const VOLUME_TYPES: &[&str] = &[
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "image",
    "persistentVolumeClaim",
    "projected",
    "secret",
];

/// From v1.25, the controls of Linux features exempt Windows pods.
fn is_exempt_windows(pod: Template<'_>, version: Version) -> bool {
    version >= Version(25) && pod.is_windows()
}

/// A volume without a type passes, since the API server makes it an `emptyDir`.
pub fn volumes(pod: Template<'_>, _: Version) -> Vec<Breach> {
    let forbidden = |volume| {
        let mut sources = entries(volume).filter(|(key, value)| *key != "name" && !value.is_null());
        let (source, _) = sources.find(|(key, _)| !VOLUME_TYPES.contains(&key.as_str()))?;
        Some(forbidden_volume(volume, source))
    };
    items(&pod.spec["volumes"]).iter().filter_map(forbidden).collect()
}

pub fn privilege_escalation(pod: Template<'_>, version: Version) -> Vec<Breach> {
    const FIELD: &str = "securityContext.allowPrivilegeEscalation";
    if is_exempt_windows(pod, version) {
        return Vec::new();
    }
    let allowed = pod.container_parts().filter(|it| it.get(FIELD) != false);
    allowed.map(|it| Breach::lacks(it, FIELD, false.into())).collect()
}

/// Reports containers that lack a setting if the pod lacks it too. The patch sets it on the pod.
fn unset_on_both(pod: Template<'_>, field: &str, required: &Value) -> Vec<Breach> {
    if !pod.pod().get(field).is_null() {
        return Vec::new();
    }
    let breach = |container: Part<'_>| Breach {
        fault: format!("the field {field} must be {required} in the pod, or"),
        place: container.to_string(),
        patch: pod.pod().set(field, required.clone()),
    };
    pod.container_parts().filter(|it| it.get(field).is_null()).map(breach).collect()
}

pub fn non_root(pod: Template<'_>, version: Version) -> Vec<Breach> {
    const FIELD: &str = "securityContext.runAsNonRoot";
    if has_user_namespace(pod, version) {
        return Vec::new();
    }
    let root = pod.parts().filter(|it| !it.get(FIELD).is_null() && it.get(FIELD) != true);
    let root = root.map(|it| Breach::sets(it, FIELD, true.into()));
    root.chain(unset_on_both(pod, FIELD, &true.into())).collect()
}

pub fn root_user(pod: Template<'_>, version: Version) -> Vec<Breach> {
    const FIELD: &str = "securityContext.runAsUser";
    if has_user_namespace(pod, version) {
        return Vec::new();
    }
    pod.parts()
        .filter(|it| it.get(FIELD) == 0)
        .map(|it| Breach::sets(it, FIELD, Value::Null))
        .collect()
}

pub fn seccomp(pod: Template<'_>, version: Version) -> Vec<Breach> {
    if is_exempt_windows(pod, version) {
        return Vec::new();
    }
    let mut found = unconfined(pod, "securityContext.seccompProfile");
    found.extend(unset_on_both(
        pod,
        "securityContext.seccompProfile.type",
        &"RuntimeDefault".into(),
    ));
    found
}

pub fn capabilities(pod: Template<'_>, version: Version) -> Vec<Breach> {
    const FIELD: &str = "securityContext.capabilities.drop";
    if is_exempt_windows(pod, version) {
        return Vec::new();
    }
    let mut found = Vec::new();
    for container in pod.container_parts() {
        if !items(container.get(FIELD)).iter().any(|it| it == "ALL") {
            found.push(Breach::lacks(container, FIELD, json!(["ALL"])));
        }
        found.extend(added_capabilities(container, &["NET_BIND_SERVICE"]));
    }
    found
}
