//! The objects that a HelmRelease has, by Helm's own record.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{flux::HelmRelease, kind::HELM_RELEASE};
use kogge_engine::cache::Object;
use kogge_model::{ObjectKey, object};
use kogge_release::{Storage, Stored, Target};
use kogge_sync::inventory::Id;
use serde_json::Value;

use super::ownership::inventory_of;
use crate::{context::Context, destination::Destination};

/// The ids of the objects in the latest revision. A running upgrade has given the others up, so the
/// last of several owners that drop an object deletes it. After a failure the inventory counts too.
/// For a release on a cluster only the inventory counts.
pub fn ids(to: &Destination, key: &ObjectKey) -> BTreeSet<String> {
    let hub = &to.hub;
    if to.is_remote() {
        return hub.cache.value(key).iter().flat_map(inventory_of).collect();
    }
    let Some(stored) = latest(hub, key) else { return BTreeSet::new() };
    let id = |it: &Value| Id::of(it).to_string();
    let mut ids: BTreeSet<_> = manifests(hub, &stored).values().map(id).collect();
    if stored.status == "failed" {
        ids.extend(hub.cache.value(key).iter().flat_map(inventory_of));
    }
    ids
}

/// The HelmReleases with one of these ids in their inventory. It is cheap to read, but lags behind
/// an upgrade.
pub fn listing_any(to: &Destination, ids: &BTreeSet<String>) -> Vec<ObjectKey> {
    let all = to.owners(HELM_RELEASE).into_iter();
    let lists_any = |it: &Object| inventory_of(&it.unmanaged()).iter().any(|id| ids.contains(id));
    all.filter(|(_, release)| lists_any(release)).map(|(key, _)| key).collect()
}

/// The manifests in the latest revision. `None` if the HelmRelease is deleted.
pub fn released_by(hub: &Context, key: &ObjectKey) -> Option<BTreeMap<ObjectKey, Value>> {
    latest(hub, key).map(|it| manifests(hub, &it))
}

fn manifests(hub: &Context, stored: &Stored) -> BTreeMap<ObjectKey, Value> {
    located(hub, stored.objects(), &stored.namespace)
}

fn latest(hub: &Context, key: &ObjectKey) -> Option<Stored> {
    let release = hub.cache.value(key).filter(|it| !object::is_deleting(it))?;
    let target = Target::present(&serde_json::from_value::<HelmRelease>(release).ok()?);
    let prefix = target.revision_prefix();
    let is_revision = |name: &str| name[prefix.len()..].bytes().all(|it| it.is_ascii_digit());
    let secrets = ObjectKey::new("", "Secret", &target.storage, &prefix);
    let secrets: Vec<Value> =
        hub.cache.with_prefix(&secrets, is_revision).iter().map(Object::value).collect();
    Storage::of(&secrets).ok()?.latest.filter(|it| it.status != "uninstalled")
}

/// Sets the namespace that each object's kind needs. Leaves out kinds that the hub does not serve.
fn located(hub: &Context, manifests: Vec<Value>, namespace: &str) -> BTreeMap<ObjectKey, Value> {
    let registry = hub.server.registry();
    let locate = |mut manifest: Value| {
        let key = ObjectKey::of(&manifest);
        let version = object::text(&manifest, "/apiVersion").rsplit('/').next()?;
        let is_namespaced = registry.find_kind(&key.group, version, &key.kind)?.is_namespaced();
        let metadata = manifest.get_mut("metadata")?.as_object_mut()?;
        if !is_namespaced {
            metadata.remove("namespace");
        } else if key.namespace.is_empty() {
            metadata.insert("namespace".to_owned(), namespace.into());
        }
        Some((ObjectKey::of(&manifest), manifest))
    };
    manifests.into_iter().filter_map(locate).collect()
}
