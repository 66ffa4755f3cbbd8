//! The one definition of a secret, for everything that kogge shows or logs.
//!
//! [`holds_secrets`] finds the objects whose values are all secret, and [`FIELDS`] has the single
//! fields of other objects. `messages` shortens the errors about such objects, and `urls` removes
//! credentials from addresses.

mod messages;
mod urls;

use serde_json::Value;

pub use self::{
    messages::{without_values, without_values_of},
    urls::redacted,
};
use crate::{
    ObjectKey, object,
    well_known::{HAS_SECRETS, HELM_REVISION_PREFIX, LAST_APPLIED},
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Content {
    /// The address of a chat's webhook is its only secret.
    Secret,
    /// A URL that may have credentials.
    Url,
    /// Users put secrets there. A page shows the field to those who may read its object. A plan or
    /// a report does not, since others read them later.
    Doubtful,
}

const NOTIFICATIONS: &str = "notification.toolkit.fluxcd.io";
const KUSTOMIZATIONS: &str = "kustomize.toolkit.fluxcd.io";
const RELEASES: &str = "helm.toolkit.fluxcd.io";

/// A group, a field of the spec of its kinds, and the content of that field.
const FIELDS: [(&str, &str, Content); 9] = [
    (NOTIFICATIONS, "address", Content::Secret),
    (NOTIFICATIONS, "proxy", Content::Secret),
    ("source.toolkit.fluxcd.io", "url", Content::Url),
    (KUSTOMIZATIONS, "patches", Content::Doubtful),
    (KUSTOMIZATIONS, "postBuild", Content::Doubtful),
    (RELEASES, "values", Content::Doubtful),
    (RELEASES, "postRenderers", Content::Doubtful),
    ("policy.karmada.io", "overriders", Content::Doubtful),
    ("policy.karmada.io", "overrideRules", Content::Doubtful),
];

/// The fields at the top of an object with secrets that have none.
const PUBLIC: [&str; 5] = ["apiVersion", "kind", "metadata", "status", "type"];

/// Whether the key is that of a Secret, or of a ConfigMap in which Helm stores a release.
pub fn is_secret(key: &ObjectKey) -> bool {
    let is_release = key.kind == "ConfigMap" && key.name.starts_with(HELM_REVISION_PREFIX);
    key.group.is_empty() && (key.kind == "Secret" || is_release)
}

/// Whether a Kustomization has put a decrypted value or a variable of a Secret into the object.
pub fn is_marked(object: &Value) -> bool {
    object["metadata"]["annotations"][HAS_SECRETS] == "true"
}

/// Whether any value of an object may be a secret.
pub fn holds_secrets(object: &Value) -> bool {
    is_secret(&ObjectKey::of(object))
        || is_marked(object)
        || object["kind"] == "ConfigMap" && object::label(object, "owner") == Some("helm")
}

/// Whether a plan or a report must leave out the value at a path such as `spec.values.password`.
pub fn is_secret_field(object: &Value, path: &str) -> bool {
    let within = |field: &str| {
        let rest = path.strip_prefix("spec.").and_then(|it| it.strip_prefix(field));
        rest.is_some_and(|it| it.is_empty() || it.starts_with(['.', '[']))
    };
    let group = object::group(object);
    holds_secrets(object) && path != "type"
        || FIELDS.iter().any(|(own, field, _)| *own == group && (path == "spec" || within(field)))
}

/// Replaces the secrets in an object with a text. The names of fields stay.
pub fn hide(object: &mut Value, text: &str) {
    let group = object::group(object).to_owned();
    hide_of_group(&group, object, text);
}

/// Like [`hide`], for a patch of an object of this group. A patch need not name its kind, and its
/// annotation of kubectl has all fields of the object.
pub fn hide_in_patch(group: &str, patch: &mut Value, text: &str) {
    if !FIELDS.iter().any(|(own, _, content)| *own == group && *content != Content::Doubtful) {
        return;
    }
    if let Value::Array(operations) = patch {
        for value in operations.iter_mut().filter_map(|it| it.get_mut("value")) {
            hide_values(value, text);
        }
        return;
    }
    hide_of_group(group, patch, text);
    let annotations = patch.pointer_mut("/metadata/annotations");
    if let Some(whole) = annotations.and_then(|it| it.get_mut(LAST_APPLIED)) {
        *whole = text.into();
    }
}

fn hide_of_group(group: &str, object: &mut Value, text: &str) {
    let has_only_secrets = holds_secrets(object);
    let mut has_any = has_only_secrets;
    for (_, field, content) in FIELDS.iter().filter(|(own, ..)| *own == group) {
        let Some(Value::String(value)) = object.pointer_mut(&format!("/spec/{field}")) else {
            continue;
        };
        let shown = match content {
            Content::Secret => text.to_owned(),
            Content::Url => redacted(value),
            Content::Doubtful => continue,
        };
        has_any |= shown != *value;
        *value = shown;
    }
    // Some tools copy the whole object into an annotation.
    let annotations = object.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut);
    for (name, value) in annotations.into_iter().flatten() {
        let is_mark = name
            .split('/')
            .next()
            .is_some_and(|domain| domain == "kogge.dev" || domain.ends_with("karmada.io"));
        if has_only_secrets && !is_mark || has_any && name == LAST_APPLIED {
            *value = text.into();
        }
    }
    let fields = object.as_object_mut().filter(|_| has_only_secrets).into_iter().flatten();
    for (_, value) in fields.filter(|(name, _)| !PUBLIC.contains(&name.as_str())) {
        hide_values(value, text);
    }
}

/// Replaces each text and number at any depth.
pub fn hide_values(value: &mut Value, text: &str) {
    match value {
        Value::Null | Value::Bool(_) => {}
        Value::Object(fields) => fields.values_mut().for_each(|it| hide_values(it, text)),
        Value::Array(items) => items.iter_mut().for_each(|it| hide_values(it, text)),
        other => *other = text.into(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Each object has the secret at its path.
    fn samples() -> Vec<(Value, &'static str)> {
        let of = |api_version: &str, kind: &str, metadata: Value, field: &str, value: Value| json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, field: value});
        let data = || json!({"a": "hunter2"});
        let flux = |group: &str, spec| of(&format!("{group}/v1"), "Any", json!({}), "spec", spec);
        let release = json!({"name": "sh.helm.release.v1.a.v1"});
        let marked = json!({"annotations": {HAS_SECRETS: "true"}});
        vec![
            (
                of("v1", "Secret", json!({"annotations": data()}), "stringData", data()),
                "stringData.a",
            ),
            (of("v1", "ConfigMap", release, "data", data()), "data.a"),
            (
                of("apps/v1", "Deployment", marked, "spec", json!({"env": [data()]})),
                "spec.env[0].a",
            ),
            (flux(NOTIFICATIONS, json!({"address": "https://a/hunter2"})), "spec.address"),
            (flux("source.toolkit.fluxcd.io", json!({"url": "https://a:hunter2@b/c"})), "spec.url"),
        ]
    }

    #[test]
    fn pages_and_reports_hide_the_same_secrets() {
        for (mut object, path) in samples() {
            assert!(is_secret_field(&object, path), "{object}");
            object["metadata"]["annotations"][LAST_APPLIED] = object.to_string().into();
            hide(&mut object, "hidden");
            assert!(!object.to_string().contains("hunter2"), "{object}");
        }
    }

    #[test]
    fn other_fields_stay() {
        let release = json!({"apiVersion": format!("{RELEASES}/v2"), "kind": "HelmRelease",
            "spec": {"values": {"a": "b"}}});
        assert!(is_secret_field(&release, "spec.values.a"));
        assert!(!is_secret_field(&release, "spec.valuesFrom[0].name"));
        let mut shown = release.clone();
        hide(&mut shown, "hidden");
        assert_eq!(shown, release);
    }
}
