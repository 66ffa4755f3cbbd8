//! The rule that no Kustomization or HelmRelease takes an object that another one still renders with
//! other content, or for other clusters.
//!
//! Two owners of one kind share a field manager, so their manifests must be equal: [`fingerprint`].
//! A Kustomization and a release may add fields to each other's objects, but change none.
//! [`reserve`] covers objects that have no owner yet, and `sharers` all that involve a release.

use std::collections::BTreeSet;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::kind::HELM_RELEASE;
use kogge_engine::cache::Cache;
use kogge_model::{
    ObjectKey, object,
    well_known::{
        HAS_SECRETS, HELM_RELEASE_NAME, HELM_RELEASE_NAMESPACE, KUSTOMIZATION_NAME,
        KUSTOMIZATION_NAMESPACE,
    },
};
use kogge_owners::lineage::{kustomization_of, release_of};
use kogge_sync::{canonical, fields::entries, inventory::Id, ownership::KUSTOMIZATION_MANAGER};
use serde_json::{Value, json};

use crate::{context::Fleet, destination::Destination, leaving::yields};

/// Labels and annotations that name the owner of an object, or that its tool adds.
const MARKS: [&str; 9] = [
    KUSTOMIZATION_NAME,
    KUSTOMIZATION_NAMESPACE,
    HAS_SECRETS,
    HELM_RELEASE_NAME,
    HELM_RELEASE_NAMESPACE,
    "app.kubernetes.io/managed-by",
    "meta.helm.sh/release-name",
    "meta.helm.sh/release-namespace",
    // Only the input of a post-renderer has it, and no stored release.
    "postrenderer.helm.sh/postrender-filename",
];

/// A hash of a manifest without its owner's marks, and of its placement. Policies often select by
/// these marks, so another owner may mean other clusters. A Namespace follows its objects anyway.
pub fn fingerprint(manifest: &Value, fleet: Option<&dyn Fleet>) -> String {
    let placement =
        fleet.filter(|_| manifest["kind"] != "Namespace").and_then(|it| it.placement(manifest));
    let all = json!([content(manifest), placement]);
    canonical::hash(&canonical::bytes(&all))
}

fn content(manifest: &Value) -> Value {
    let mut content = manifest.clone();
    for field in ["labels", "annotations"] {
        let mut all = manifest["metadata"][field].as_object().cloned().unwrap_or_default();
        all.retain(|key, _| !MARKS.contains(&key.as_str()));
        content["metadata"][field] = all.into();
    }
    content
}

/// The ids of the objects of a Kustomization or a HelmRelease. None if it is being deleted.
pub fn inventory_of(owner: &Value) -> Vec<String> {
    let entries = object::items(owner, "/status/inventory/entries").iter();
    let entries = entries.filter(|_| !object::is_deleting(owner));
    entries.map(|it| object::text(it, "/id").to_owned()).collect()
}

/// Whether `owner` has a live object in its inventory, and the manifest would change its fields.
pub fn overwrites(cache: &Cache, owner: &ObjectKey, manifest: &Value, live: &Value) -> bool {
    let id = Id::of(live).to_string();
    cache.value(owner).is_some_and(|it| inventory_of(&it).contains(&id))
        && contradicts(manifest, live)
}

/// Whether a manifest has another value than `live` in a field that both have.
pub(super) fn contradicts(manifest: &Value, live: &Value) -> bool {
    differs(&as_stored(manifest), live)
}

/// Whether a manifest would change a field that a Kustomization has applied.
pub(super) fn changes_applied(manifest: &Value, live: &Value) -> bool {
    let manifest = as_stored(manifest);
    let mut all = entries(live);
    all.any(|it| it.manager == KUSTOMIZATION_MANAGER && differs_in(it.fields, &manifest, live))
}

/// The content of a manifest, with the values of a Secret as the hub stores them.
fn as_stored(manifest: &Value) -> Value {
    let mut content = content(manifest);
    content["apiVersion"] = Value::Null;
    content["status"] = Value::Null;
    let plain = manifest["stringData"].as_object().into_iter().flatten();
    let mut data = manifest["data"].as_object().cloned().unwrap_or_default();
    data.extend(
        plain.filter_map(|(key, value)| {
            Some((key.clone(), STANDARD.encode(value.as_str()?).into()))
        }),
    );
    if !data.is_empty() {
        content["data"] = data.into();
    }
    content
}

/// Like [`differs`], but only in the fields of an entry of managedFields.
fn differs_in(fields: &Value, a: &Value, b: &Value) -> bool {
    let Some(fields) = fields.as_object().filter(|it| !it.is_empty()) else { return differs(a, b) };
    fields.iter().any(|(name, inner)| match name.split_once(':') {
        Some(("f", "stringData")) => differs_in(inner, &a["data"], &b["data"]),
        Some(("f", name)) => differs_in(inner, &a[name], &b[name]),
        Some(("k", key)) => {
            let key = serde_json::from_str(key).unwrap_or_default();
            let [a, b] = [a, b].map(|list| list.as_array()?.iter().find(|it| !differs(&key, it)));
            a.zip(b).is_some_and(|(a, b)| differs_in(inner, a, b))
        }
        _ => false,
    })
}

/// Whether a field that both sides have has two values.
fn differs(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Null, _) | (_, Value::Null) => false,
        (Value::Object(a), Value::Object(b)) => {
            a.iter().any(|(key, a)| b.get(key).is_some_and(|b| differs(a, b)))
        }
        (Value::Array(a), Value::Array(b)) => {
            a.len() != b.len() || a.iter().zip(b).any(|(a, b)| differs(a, b))
        }
        _ => a != b,
    }
}

/// The message about an object that two owners render in different ways.
pub fn conflict(to: &Destination, object: &ObjectKey, [me, other]: [&ObjectKey; 2]) -> String {
    if to.is_remote() {
        return format!(
            "{} and {} both have {object} on {}, with other content; remove it from one of them",
            named(me),
            named(other),
            to.place
        );
    }
    format!(
        "{} and {} both have {object}, with other content or for other clusters. The hub stores one \
         object of each name. Remove it from one of them, or give it another name or namespace. \
         For differences between clusters, use an OverridePolicy",
        named(me),
        named(other)
    )
}

/// Returns the first conflict of manifests with the objects on a cluster, which must be loaded. An
/// object there has one owner. Others may have it too while they change none of its fields.
///
/// After a conflict, the present owners do not delete these objects, since they may be
/// moving here.
pub fn check_on_cluster<'a>(
    to: &Destination,
    me: &ObjectKey,
    manifests: impl Iterator<Item = &'a Value> + Clone,
) -> Result<(), String> {
    let checked = find_conflict(to, me, manifests.clone());
    let awaited = manifests.filter(|_| checked.is_err()).map(|it| (ObjectKey::of(it), it.clone()));
    to.hub.creations.hold(me, awaited.collect(), |it| to.hub.cache.get(it).is_some());
    checked
}

fn find_conflict<'a>(
    to: &Destination,
    me: &ObjectKey,
    manifests: impl Iterator<Item = &'a Value>,
) -> Result<(), String> {
    for manifest in manifests {
        let key = ObjectKey::of(manifest);
        let Some(live) = to.value(&key).filter(|_| !key.is_namespace()) else { continue };
        if to.is_copy(&live) {
            return Err(format!(
                "{} has {key}, which a policy has placed on {} from the hub's template of that \
                 name; remove it from the chart or the directory, or delete that template",
                named(me),
                to.place
            ));
        }
        // Kustomizations compare their renders instead. Users apply newer definitions than a chart has.
        let counts = |other: &ObjectKey| {
            if other.kind == me.kind { HELM_RELEASE.matches(me) } else { !key.is_definition() }
        };
        let owners = release_of(&live).into_iter().chain(kustomization_of(&live));
        let mut rivals = owners.filter(|it| it != me && counts(it) && to.has_owner(it));
        let objects = |other: &ObjectKey| {
            overwrites(&to.hub.cache, other, manifest, &live) && !yields(&to.hub, other, me)
        };
        if let Some(other) = rivals.find(objects) {
            return Err(conflict(to, &key, [me, &other]));
        }
    }
    Ok(())
}

/// The leaving instances from which `me` takes some of these loaded objects. Their agent must stop
/// its repair, or it would revert the new owner's changes.
pub fn predecessors(
    to: &Destination,
    me: &ObjectKey,
    keys: impl Iterator<Item = ObjectKey>,
) -> BTreeSet<ObjectKey> {
    let all = keys.filter(|it| !to.is_on_hub(it) && !it.is_namespace());
    let owners =
        all.filter_map(|it| to.value(&it)).flat_map(|it| [release_of(&it), kustomization_of(&it)]);
    let mut owners: BTreeSet<ObjectKey> = owners.flatten().collect();
    owners.retain(|it| it != me && to.has_owner(it) && yields(&to.hub, it, me));
    owners
}

/// `Kustomization infra/app`
pub fn named(key: &ObjectKey) -> String {
    format!("{} {}/{}", key.kind, key.namespace, key.name)
}

/// Reserves the objects that the server lacks or that have no owner, or returns the conflict with
/// another reservation. The caller checks the existing objects afterwards, so it misses none.
pub fn reserve<'a>(
    to: &Destination,
    me: &ObjectKey,
    manifests: impl Iterator<Item = &'a Value>,
) -> Result<(), String> {
    let all = manifests.map(|it| (ObjectKey::of(it), it));
    let has_owner = |live: Value| {
        let mut owners = release_of(&live).into_iter().chain(kustomization_of(&live));
        owners.any(|it| to.hub.cache.get(&it).is_some())
    };
    let free = all.filter(|(key, _)| !to.value(key).is_some_and(has_owner));
    let own = free.map(|(key, it)| (key, fingerprint(it, to.fleet())));
    let reserved = to.hub.creations.reserve(me, own, |it| to.has_owner(it));
    reserved.map_err(|clash| {
        let (key, other) = &*clash;
        conflict(to, key, [me, other])
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(owner: &str, data: &Value) -> Value {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "data": data,
            "metadata": {"name": "a", "namespace": "shop", "labels": {KUSTOMIZATION_NAME: owner}}})
    }

    #[test]
    fn only_applied_fields_count_as_changed() {
        let pod = |image: &str, port: u32| json!({"spec": {"containers": [{"name": "b"}, {"name": "a", "image": image, "port": port}]}});
        let item = json!({r#"k:{"name":"a"}"#: {".": {}, "f:name": {}, "f:image": {}}});
        let mut live = pod("1", 1);
        live["metadata"] = json!({"managedFields": [
            {"manager": KUSTOMIZATION_MANAGER, "fieldsV1": {"f:spec": {"f:containers": item}}}]});
        assert!(changes_applied(&pod("2", 1), &live) && !changes_applied(&pod("1", 2), &live));
    }

    #[test]
    fn a_further_field_contradicts_nothing() {
        let live = map("one", &json!({"a": "MQ=="}));
        assert!(!contradicts(&map("two", &json!({"a": "MQ==", "b": "2"})), &live));
        assert!(contradicts(&map("two", &json!({"a": "2"})), &live));
        for (text, want) in [("1", false), ("2", true)] {
            assert_eq!(contradicts(&json!({"stringData": {"a": text}}), &live), want);
        }
    }
}
