//! Applies the overriders of one rule. Errors name paths and never values, since the object may be
//! a Secret.

use kogge_model::yaml::{self, Reading};
use serde_json::{Value, json};

use super::{
    draft::Draft,
    image,
    spec::{
        FieldOverrider, ImageOverrider, ListOverrider, MapOverrider, Overriders,
        PatchOperator::{Add, Remove, Replace},
    },
};

/// Applies the overriders in Karmada's order.
pub(super) fn apply(draft: &mut Draft, all: &Overriders) -> Result<(), String> {
    each("imageOverrider", &all.image_overrider, |it| images(draft, it))?;
    each("commandOverrider", &all.command_overrider, |it| list(draft, "command", it))?;
    each("argsOverrider", &all.args_overrider, |it| list(draft, "args", it))?;
    each("labelsOverrider", &all.labels_overrider, |it| map(draft, "labels", it))?;
    each("annotationsOverrider", &all.annotations_overrider, |it| map(draft, "annotations", it))?;
    each("fieldOverrider", &all.field_overrider, |it| document(draft, it))?;
    each("plaintext", &all.plaintext, |it| draft.patch(it.operator, &it.path, &it.value))
}

fn each<T>(
    field: &str,
    overriders: &[T],
    mut apply: impl FnMut(&T) -> Result<(), String>,
) -> Result<(), String> {
    let mut numbered = overriders.iter().enumerate();
    numbered.try_for_each(|(i, it)| apply(it).map_err(|why| format!("{field}[{i}]: {why}")))
}

/// The path of a kind's containers. As in Karmada, CronJobs and init containers do not count.
pub(super) fn containers_path(kind: &str) -> Option<&'static str> {
    match kind {
        "Pod" => Some("/spec/containers"),
        "DaemonSet" | "Deployment" | "Job" | "ReplicaSet" | "StatefulSet" => {
            Some("/spec/template/spec/containers")
        }
        _ => None,
    }
}

/// Returns each container with its path.
fn containers(object: &Value) -> Vec<(String, &Value)> {
    let Some(path) = object["kind"].as_str().and_then(containers_path) else { return Vec::new() };
    let all = object.pointer(path).and_then(Value::as_array).into_iter().flatten();
    all.enumerate().map(|(i, it)| (format!("{path}/{i}"), it)).collect()
}

fn images(draft: &mut Draft, overrider: &ImageOverrider) -> Result<(), String> {
    let paths = match &overrider.predicate {
        Some(predicate) => vec![predicate.path.clone()],
        None => containers(&draft.defaulted).into_iter().map(|(path, _)| path + "/image").collect(),
    };
    for path in paths {
        let changed = image::change(draft.text(&path)?, overrider);
        let changed = changed.ok_or_else(|| format!("{path} would not be a valid image"))?;
        draft.patch(Replace, &path, &changed.into())?;
    }
    Ok(())
}

fn list(draft: &mut Draft, field: &str, overrider: &ListOverrider) -> Result<(), String> {
    let named = containers(&draft.defaulted)
        .into_iter()
        .find(|(_, container)| container["name"] == overrider.container_name);
    let Some((path, container)) = named else { return Ok(()) };
    let mut items = container[field].as_array().cloned().unwrap_or_default();
    if overrider.operator == Remove {
        items.retain(|item| !overrider.value.iter().any(|it| item == it));
    } else {
        items.extend(overrider.value.iter().map(|it| json!(it)));
    }
    let is_empty = items.is_empty();
    draft.patch(Add, &format!("{path}/{field}"), &items.into())?;
    // An API server does not store an empty list. A later overrider can still append to it.
    if is_empty && let Some(Value::Object(sent)) = draft.sent.pointer_mut(&path) {
        sent.remove(field);
    }
    Ok(())
}

/// `replace` and `remove` skip keys that the object lacks.
fn map(draft: &mut Draft, field: &str, overrider: &MapOverrider) -> Result<(), String> {
    let parent = format!("/metadata/{field}");
    if !draft.defaulted["metadata"][field].is_object() {
        draft.patch(Add, &parent, &json!({}))?;
    }
    for (key, value) in &overrider.value {
        let path = format!("{parent}/{}", key.replace('/', "~1"));
        if overrider.operator == Add || draft.defaulted.pointer(&path).is_some() {
            draft.patch(overrider.operator, &path, &json!(value))?;
        }
    }
    Ok(())
}

fn document(draft: &mut Draft, overrider: &FieldOverrider) -> Result<(), String> {
    let path = &overrider.field_path;
    let is_json = overrider.yaml.is_empty();
    let text = draft.text(path)?;
    let (format, operations, parsed) = if is_json {
        ("json", &overrider.json, serde_json::from_str::<Value>(text).ok())
    } else {
        let all = yaml::documents(text, Reading::Kubectl).ok().filter(|it| it.len() == 1);
        ("yaml", &overrider.yaml, all.and_then(|mut it| it.pop()).map(|it| it.value))
    };
    let parsed = parsed.ok_or_else(|| format!("{path} is not a single {format} document"))?;
    let mut inner = Draft { sent: parsed.clone(), defaulted: parsed };
    each(format, operations, |it| inner.patch(it.operator, &it.path, &it.value))?;
    let text = if is_json { inner.sent.to_string() } else { yaml::to_string(&inner.sent) };
    draft.patch(Replace, path, &text.into())
}
