//! Chooses the objects that the hub gets as copies. Pure.

use std::collections::BTreeSet;

use kogge_api::argo::{APPLICATION, APPLICATION_SET, PROJECT};
use kogge_argo::{
    convert::{SKIP_RECONCILE, is_argos},
    project,
};
use kogge_model::{ObjectKey, object, well_known::ADOPTED_FROM};
use kogge_sync::fields::entries;
use serde_json::{Value, json};

use super::installation::{Installation, SETTINGS};
use crate::adopt::{copy::Item, requests::MANAGER};

const BUILD_OPTIONS: &str = "kustomize.buildOptions";

/// The Applications and sets that no other one brings, or else those in `only`.
pub fn of(
    found: &Installation,
    namespace: &str,
    only: &[String],
) -> Result<Vec<ObjectKey>, String> {
    if only.is_empty() {
        let is_root = |key: &&ObjectKey| !PROJECT.matches(key) && is_at_top(found, key);
        let staying = found.objects.iter().filter(|(_, it)| !object::is_deleting(it));
        return Ok(staying.map(|(key, _)| key).filter(is_root).cloned().collect());
    }
    let chosen: Vec<_> = only.iter().map(|name| APPLICATION.key(namespace, name)).collect();
    if let Some(key) = chosen.iter().find(|it| !found.objects.contains_key(it)) {
        return Err(format!("Argo CD has no {key}"));
    }
    // A chosen parent brings its child.
    let is_root = |key: &&ObjectKey| ancestors(found, key).all(|it| !chosen.contains(&it));
    Ok(chosen.iter().filter(is_root).cloned().collect())
}

/// A set may come from one of its own Applications. Somebody has applied it by hand at first.
fn is_at_top(found: &Installation, key: &ObjectKey) -> bool {
    found.writer(key).is_none()
        || APPLICATION_SET.matches(key) && ancestors(found, key).any(|it| it == *key)
}

fn ancestors(found: &Installation, key: &ObjectKey) -> impl Iterator<Item = ObjectKey> {
    let writer = |key: &ObjectKey| found.writer(key).map(ObjectKey::of);
    std::iter::successors(writer(key), writer).take(found.objects.len())
}

/// Whether a project must be on the hub before the roots. A copy of any other would stay after it has
/// left Git.
pub fn needs_copy(
    found: &Installation,
    project: &ObjectKey,
    roots: &[ObjectKey],
    taken: &BTreeSet<&ObjectKey>,
) -> bool {
    let uses = |key: &ObjectKey| {
        let spec = found.objects.get(key).map_or(&Value::Null, |it| &it["spec"]);
        let name = object::text(spec.pointer("/template/spec").unwrap_or(spec), "/project");
        project::named(name) == project.name || name.contains("{{")
    };
    let comes = found.writer(project).is_some_and(|it| taken.contains(&ObjectKey::of(it)));
    !comes || roots.iter().any(uses)
}

/// The copy of one of Argo CD's objects for the hub.
pub fn copy(stored: &Value) -> Item {
    let mut item = Item::new(stored, None);
    let copy = &mut item.object;
    copy.as_object_mut().map(|it| it.remove("operation"));
    if is_locked_by_takeover(stored) {
        let annotations = copy.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut);
        annotations.map(|it| it.remove(SKIP_RECONCILE));
    }
    copy["metadata"]["labels"][ADOPTED_FROM] = "argocd".into();
    if APPLICATION.matches(&item.key) {
        let all = object::items(stored, "/metadata/finalizers").iter();
        copy["metadata"]["finalizers"] =
            all.filter(|it| it.as_str().is_some_and(is_argos)).cloned().collect();
    }
    if item.key.kind == "ConfigMap" && item.key.name == SETTINGS {
        copy["data"] =
            json!({BUILD_OPTIONS: object::text(&stored["data"], "/kustomize.buildOptions")});
        copy["metadata"]["annotations"] = json!({});
    }
    item
}

/// An annotation that a user has set suspends the Application on the hub too.
pub fn is_locked_by_takeover(application: &Value) -> bool {
    let field = format!("f:{SKIP_RECONCILE}");
    entries(application).any(|it| {
        it.manager == MANAGER && !it.fields["f:metadata"]["f:annotations"][&field].is_null()
    })
}
