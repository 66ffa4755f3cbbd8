//! The one definition of a secret, for everything that kogge shows or logs.
//!
//! [`holds_secrets`] finds the objects whose values are all secret, and [`FIELDS`] has the single
//! fields of other objects. `messages` shortens the errors about such objects, `urls` removes
//! credentials from addresses, and `inline` has the values in the applications of Argo CD and Flux.

mod inline;
mod messages;
mod urls;

use serde_json::Value;

pub use self::{
    inline::InlineValues,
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
    /// The fields of an Application of Argo CD, with URLs and inline values at any depth.
    Application,
}

const ARGO: &str = "argoproj.io";
const NOTIFICATIONS: &str = "notification.toolkit.fluxcd.io";
const KUSTOMIZATIONS: &str = "kustomize.toolkit.fluxcd.io";
const RELEASES: &str = "helm.toolkit.fluxcd.io";

/// A group, a field of the spec of its kinds, and the content of that field. An empty name stands
/// for the whole object.
const FIELDS: [(&str, &str, Content); 12] = [
    (ARGO, "", Content::Application),
    (KUSTOMIZATIONS, "application", Content::Application),
    (KUSTOMIZATIONS, "applicationSet", Content::Application),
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
    let is_secret = |(field, content)| match content {
        Content::Application => {
            (path == "spec" || str::is_empty(field) || within(field)) && has_inline(object, path)
        }
        _ => path == "spec" || within(field),
    };
    holds_secrets(object) && path != "type" || fields_of(object::group(object)).any(is_secret)
}

fn fields_of(group: &str) -> impl Iterator<Item = (&'static str, Content)> {
    let own = FIELDS.into_iter().filter(move |(own, ..)| *own == group);
    own.map(|(_, field, content)| (field, content))
}

fn pointer(field: &str) -> String {
    if field.is_empty() { String::new() } else { format!("/spec/{field}") }
}

/// Whether the value at a path has inline values or credentials. A name may have dots, so the last
/// part of the path that exists decides.
fn has_inline(object: &Value, path: &str) -> bool {
    let mut hidden = object.clone();
    inline::hide("", &mut hidden, "");
    let mut found = String::new();
    for name in path.split(['.', '[', ']']).filter(|it| !it.is_empty()) {
        let deeper = format!("{found}/{name}");
        if object.pointer(&deeper).is_none() {
            break;
        }
        found = deeper;
    }
    object.pointer(&found) != hidden.pointer(&found)
}

/// Replaces the secrets in an object with a text. The names of fields stay.
pub fn hide(object: &mut Value, text: &str) {
    let group = object::group(object).to_owned();
    hide_of_group(&group, object, text);
}

/// Like [`hide`], for a patch of an object of this group. A patch need not name its kind, and its
/// annotation of kubectl has all fields of the object.
pub fn hide_in_patch(group: &str, patch: &mut Value, text: &str) {
    let hidden = || fields_of(group).filter(|(_, content)| *content != Content::Doubtful);
    if hidden().next().is_none() {
        return;
    }
    if let Value::Array(operations) = patch {
        for operation in operations {
            let path = object::text(operation, "/path");
            let may_set = |(field, content)| {
                let own = pointer(field);
                content != Content::Application || path.starts_with(&own) || own.starts_with(path)
            };
            if hidden().any(may_set)
                && let Some(value) = operation.get_mut("value")
            {
                hide_values(value, text);
            }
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
    for (field, content) in fields_of(group).filter(|(_, it)| *it != Content::Doubtful) {
        let Some(value) = object.pointer_mut(&pointer(field)) else { continue };
        let stored = value.clone();
        match (content, &stored) {
            (Content::Secret, Value::String(_)) => *value = text.into(),
            (Content::Url, Value::String(url)) => *value = redacted(url).into(),
            (Content::Application, _) => inline::hide(field, value, text),
            _ => {}
        }
        has_any |= *value != stored;
        if content == Content::Application
            && let Some(status) = object.get_mut("status")
        {
            inline::hide_in_messages(status, &InlineValues::of(&stored));
        }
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

    fn source() -> Value {
        let helm = json!({"values": "a: hunter2", "valuesObject": {"a.b": "hunter2"},
            "parameters": [{"name": "password", "value": "hunter2"}]});
        json!({"repoURL": "https://a:hunter2@b/c", "targetRevision": "main", "helm": helm})
    }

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
            (flux(ARGO, json!({"source": {"repoURL": "https://a:hunter2@b/c"}})), "spec.source"),
            (flux(ARGO, json!({"sources": [source()]})), "spec.sources[0].helm.valuesObject.a.b"),
            (
                flux(KUSTOMIZATIONS, json!({"application": {"source": source()}})),
                "spec.application.source.helm.parameters[0].value",
            ),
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
    fn application_loses_its_values_in_the_status_too() {
        let mut application = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application",
            "spec": {"source": source()},
            "status": {"history": [{"source": source()}], "conditions": [{"message": "bad hunter2"}]}});
        assert!(!is_secret_field(&application, "spec.source.targetRevision"));
        hide(&mut application, "hidden");
        let shown = application.to_string();
        assert!(!shown.contains("hunter2"), "{shown}");
        assert!(["password", "https://b/c", "main"].iter().all(|it| shown.contains(it)), "{shown}");
    }

    #[test]
    fn patch_of_a_kustomization_loses_only_the_application() {
        let mut patch = json!([{"path": "/spec/path", "value": "prod"},
            {"path": "/spec/application/source", "value": "hunter2"}]);
        hide_in_patch(KUSTOMIZATIONS, &mut patch, "hidden");
        assert_eq!([&patch[0]["value"], &patch[1]["value"]], ["prod", "hidden"]);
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
