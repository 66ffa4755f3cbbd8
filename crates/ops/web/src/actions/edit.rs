//! Edits an object as YAML. As with `kubectl edit`, only the changed fields are written.

use kogge_model::{
    ObjectKey, command, object,
    well_known::CLUSTER_LABEL,
    yaml::{Reading, objects},
};
use kogge_sync::strip::strip;
use maud::Markup;
use serde_json::{Map, Value};

use super::plan::{Draft, Plan, Request, Write};
use crate::{rows::workload, ui::yaml};

/// The limit for the encoded text. A form has it twice, and may have 64 KiB.
const MAX_BYTES: usize = 24 << 10;

pub(super) fn plan(Request { key, object, form, .. }: &Request<'_>) -> Plan {
    let command = command!("kubectl edit {}", key).into();
    let nothing = |reason: &str| Plan::nothing(Markup::default(), reason);
    // Parameters arrive without their last newline.
    let posted =
        |name| Some(form.get(name)).filter(|it| !it.is_empty()).map(|it| format!("{it}\n"));
    let original = posted("original").unwrap_or_else(|| yaml::text(&strip(object.clone())));
    let as_posted = original.replace('\n', "\r\n");
    let bytes: usize = form_urlencoded::byte_serialize(as_posted.as_bytes()).map(str::len).sum();
    if bytes > MAX_BYTES {
        return Plan {
            command,
            ..nothing("The object is too large for this page. Use the command.")
        };
    }
    if object::label(object, CLUSTER_LABEL).is_some_and(|it| key.name.ends_with(&format!(".{it}")))
    {
        return Plan { command, ..nothing("The object belongs to a cluster. Edit its template.") };
    }
    // A patch replaces whole lists, and would store the text that hides their values.
    if kogge_model::secrets::is_marked(object) {
        return Plan {
            command,
            ..nothing("The object has secrets, which this page hides. Use the command.")
        };
    }
    let draft = Draft { text: posted("yaml").unwrap_or_else(|| original.clone()), original };
    let shown = yaml::redacted(strip(object.clone()));
    let mut plan = match patch(key, &draft, &shown) {
        Err(fault) => nothing(&format!("The text cannot be applied: {fault}")),
        Ok(None) => nothing("Change the text, and choose Preview."),
        Ok(Some(patch)) if replaces_hidden(&patch, object, &shown) => {
            nothing("You have changed a list with values that this page hides. Use the command.")
        }
        Ok(Some(patch)) => Plan {
            writes: vec![Write::merge(key, patch)],
            ..nothing("The hub has tried your changes.")
        },
    };
    plan.warnings.extend(workload::source(object).map(|source| {
        format!(
            "Kustomization {}/{} applies this object from Git, and reverts changes of its fields at its next sync.",
            source.namespace, source.name
        )
    }));
    Plan { draft: Some(draft), command, ..plan }
}

fn patch(key: &ObjectKey, draft: &Draft, live: &Value) -> Result<Option<Value>, String> {
    let read = |text: &str| match &objects(text, Reading::Kubectl).map_err(|it| it.to_string())?[..]
    {
        [only] if ObjectKey::of(&only.value) == *key => Ok(only.value.clone()),
        _ => Err(format!("it must have only {key}")),
    };
    let original = read(&draft.original)?;
    let patch = changes(&original, &read(&draft.text)?);
    match patch
        .as_ref()
        .zip(changes(&original, live))
        .and_then(|(own, others)| overlap(own, &others))
    {
        Some(field) => Err(format!(
            "somebody has changed {field} meanwhile; copy your changes, and open the page again"
        )),
        None => Ok(patch),
    }
}

/// Whether a merge patch has a list in which the page has hidden something. It would store the placeholders.
fn replaces_hidden(patch: &Value, stored: &Value, shown: &Value) -> bool {
    match patch {
        Value::Object(fields) => {
            fields.iter().any(|(name, it)| replaces_hidden(it, &stored[name], &shown[name]))
        }
        Value::Array(_) => shown.is_array() && stored != shown,
        _ => false,
    }
}

/// The first field that two merge patches set to different values, such as `.spec.replicas`.
fn overlap(one: &Value, other: &Value) -> Option<String> {
    let (Some(one), Some(other)) = (one.as_object(), other.as_object()) else {
        return (one != other).then(String::new);
    };
    one.iter().find_map(|(name, it)| Some(format!(".{name}{}", overlap(it, other.get(name)?)?)))
}

/// Returns the merge patch from `old` to `new`, if they differ.
fn changes(old: &Value, new: &Value) -> Option<Value> {
    let (Some(old), Some(new)) = (old.as_object(), new.as_object()) else {
        return (old != new).then(|| new.clone());
    };
    let change = |name: &String| {
        let before = old.get(name).unwrap_or(&Value::Null);
        let after = new.get(name);
        // The text leaves some annotations out, which must stay.
        let is_metadata = matches!(name.as_str(), "labels" | "annotations") && after.is_none();
        let none = if is_metadata { Map::new().into() } else { Value::Null };
        Some((name.clone(), changes(before, after.unwrap_or(&none))?))
    };
    let all: Map<_, _> = old.keys().chain(new.keys()).filter_map(change).collect();
    (!all.is_empty()).then_some(all.into())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn edited(from: &str, to: &str) -> Result<Option<Value>, String> {
        let original = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, labels: {x: z}}\ndata: {b: c, d: e}\n";
        let draft = Draft { text: original.replace(from, to), original: original.to_owned() };
        patch(
            &ObjectKey::new("", "ConfigMap", "", "a"),
            &draft,
            &json!({"metadata": {"name": "a", "labels": {"x": "z"}}, "data": {"b": "c", "d": "newer"}}),
        )
    }

    #[test]
    fn list_with_hidden_values_cannot_be_replaced() {
        let source = json!({"helm": {"parameters": [{"name": "a", "value": "hunter2"}]}});
        let stored = json!({"apiVersion": "argoproj.io/v1alpha1", "spec": {"sources": [source]}});
        let shown = yaml::redacted(stored.clone());
        assert!(replaces_hidden(&json!({"spec": {"sources": []}}), &stored, &shown));
        assert!(!replaces_hidden(&json!({"spec": {"info": []}}), &stored, &shown));
    }

    #[test]
    fn patch_has_only_the_changed_fields() {
        assert_eq!(edited("\n", " # note\r\n"), Ok(None));
        assert_eq!(edited("b: c", "f: g"), Ok(Some(json!({"data": {"b": null, "f": "g"}}))));
        assert_eq!(
            edited(", labels: {x: z}", ""),
            Ok(Some(json!({"metadata": {"labels": {"x": null}}})))
        );
        assert!(edited("d: e", "d: f").unwrap_err().contains("has changed .data.d meanwhile"));
        assert_eq!(edited("name: a", "name: b"), Err("it must have only configmap/a".to_owned()));
    }
}
