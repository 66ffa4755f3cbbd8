//! Defaults of built-in kinds, as kube-apiserver sets them when it decodes.
//!
//! Each family of kinds has a file. `pod` serves every kind with a pod template. Values from
//! admission or allocators (addresses, tolerations, tokens) are not set here; in a fleet the
//! clusters set them. The tests compare the results with those of a real server (`testkit::golden`).

mod admission;
mod apps;
mod autoscaling;
mod batch;
mod core;
mod devices;
mod flow_control;
mod networking;
mod pod;
mod rbac;
mod service;
mod storage;
#[cfg(test)]
mod tests;
mod volumes;

use kogge_model::{
    object::{group_of, text},
    well_known::{DEFINITION_GROUP, RBAC_GROUP},
};
use serde_json::{Value, json};

/// Sets the defaults of `kind`. Idempotent.
pub fn apply(api_version: &str, kind: &str, object: &mut Value) {
    let group = group_of(api_version);
    match (group, kind) {
        ("", _) => core::apply(kind, object),
        ("apps", _) => apps::apply(kind, object),
        ("batch", _) => batch::apply(kind, object),
        ("autoscaling", _) => autoscaling::apply(api_version, kind, object),
        ("networking.k8s.io" | "discovery.k8s.io", _) => networking::apply(kind, object),
        (RBAC_GROUP, _) => rbac::apply(kind, object),
        ("storage.k8s.io", _) => storage::apply(kind, object),
        ("admissionregistration.k8s.io" | "apiregistration.k8s.io" | DEFINITION_GROUP, _) => {
            admission::apply(kind, object);
        }
        ("resource.k8s.io", _) => devices::apply(kind, object),
        ("flowcontrol.apiserver.k8s.io", _) => flow_control::apply(kind, object),
        ("scheduling.k8s.io", "PriorityClass") => {
            set(object, "preemptionPolicy", "PreemptLowerPriority");
        }
        _ => {}
    }
}

/// The sources of a volume that are set.
pub(crate) fn volume_sources(volume: &Value) -> Vec<&'static str> {
    volumes::sources(volume)
}

/// Sets a field that is missing or null.
fn set(object: &mut Value, field: &str, value: impl Into<Value>) {
    let Some(map) = object.as_object_mut() else { return };
    let known = map.entry(field).or_insert(Value::Null);
    if known.is_null() {
        *known = value.into();
    }
}

/// Sets a field that is missing, null or empty.
fn set_text(object: &mut Value, field: &str, value: &str) {
    if text(object, field).is_empty() {
        let Some(map) = object.as_object_mut() else { return };
        map.insert(field.to_owned(), value.into());
    }
}

fn has(object: &Value, field: &str) -> bool {
    object.get(field).is_some_and(|it| !it.is_null())
}

/// The object at `path`, if it exists.
fn inner<'a>(object: &'a mut Value, path: &[&str]) -> Option<&'a mut Value> {
    let found = path.iter().try_fold(object, |at, step| at.get_mut(step))?;
    found.is_object().then_some(found)
}

/// The items of a list. None if it is missing.
fn items<'a>(object: &'a mut Value, field: &str) -> impl Iterator<Item = &'a mut Value> {
    object.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten()
}

fn empty() -> Value {
    json!({})
}
