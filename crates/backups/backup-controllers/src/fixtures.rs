//! Objects and summaries of plans for the tests of these controllers.

use jiff::Timestamp;
use kogge_backup::{Backup, Location};
use kogge_model::object;
use serde_json::{Value, json};

use super::effects::Effect;

/// A time of one day, such as `03:00:00`.
pub(super) fn at(time: &str) -> Timestamp {
    format!("2026-07-01T{time}Z").parse().unwrap()
}

/// An object that was created at midnight, with the fields of a merge patch.
pub(super) fn object(name: &str, fields: &Value) -> Value {
    let mut object = json!({"metadata": {"name": name, "uid": format!("uid-{name}"),
        "creationTimestamp": at("00:00:00")}});
    merge(&mut object, fields);
    object
}

pub(super) fn merge(object: &mut Value, patch: &Value) {
    match patch {
        Value::Object(fields) => fields.iter().for_each(|(key, it)| merge(&mut object[key], it)),
        other => *object = other.clone(),
    }
}

/// A Backup in the location `s3` that began at 01:00.
pub(super) fn backup(name: &str, phase: &str, annotations: &Value) -> Backup {
    let fields = json!({"metadata": {"annotations": annotations}, "spec": {"storageLocation": "s3"},
        "status": {"phase": phase, "startTimestamp": at("01:00:00")}});
    Backup::from_value(&object(name, &fields)).unwrap()
}

pub(super) fn location(name: &str, spec: &Value) -> Location {
    Location::from_value(&object(name, &json!({"spec": spec}))).unwrap()
}

/// A line for each write, with the phase that it sets, and for each warning.
pub(super) fn summary(effects: &[Effect]) -> Vec<String> {
    let line = |effect: &Effect| match effect {
        Effect::Create(it) => Some(format!("create {}", object::name(it))),
        Effect::Delete(it) => Some(format!("delete {}", it.name)),
        Effect::Patch(it, patch) => {
            let status = &patch["status"];
            let name = &it.name;
            let errors = status["errors"][0].as_str().map(|it| format!(": {it}"));
            Some(format!("{name} {}{}", status["phase"].as_str()?, errors.unwrap_or_default()))
        }
        Effect::Record { is_warning, message, .. } => is_warning.then(|| message.clone()),
    };
    effects.iter().filter_map(line).collect()
}

/// The patches of a plan, as one.
pub(super) fn patches(effects: &[Effect]) -> Value {
    let mut all = json!({});
    for effect in effects {
        if let Effect::Patch(_, patch) = effect {
            merge(&mut all, patch);
        }
    }
    all
}
