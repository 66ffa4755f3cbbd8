//! The links between a parent, its instances, and the instances that these write.

use std::collections::BTreeMap;

use kogge_api::{
    condition,
    flux::{INSTANCE_OF, Instance},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_engine::cache::Cache;
use kogge_model::{
    ObjectKey, object,
    well_known::{
        HELM_RELEASE_NAME, HELM_RELEASE_NAMESPACE, KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE,
    },
};
use kogge_sync::inventory::Id;
use serde_json::Value;

/// The longest chain of instances that have written each other. It also ends a circle.
pub const MAX_DEPTH: usize = 10;

/// The Kustomization that an object's labels name. That of an instance is an instance too.
pub fn kustomization_of(object: &Value) -> Option<ObjectKey> {
    let name = object::label(object, KUSTOMIZATION_NAME)?;
    let namespace = object::label(object, KUSTOMIZATION_NAMESPACE)?;
    let name = Instance::of(object)
        .map_or_else(|| name.to_owned(), |it| Instance::name_on_hub(name, it.cluster));
    Some(KUSTOMIZATION.key(namespace, &name))
}

/// The HelmRelease that an object's labels name.
pub fn release_of(object: &Value) -> Option<ObjectKey> {
    let (namespace, name) = kogge_api::placing::origin(object)?;
    Some(HELM_RELEASE.key(namespace, name))
}

/// Whether the hub has found that an object has instances. It then never runs for the fleet.
pub fn has_instances(object: &Value) -> bool {
    object::is_true(object, condition::INSTANCES)
}

pub fn key_on(cluster: &str, plain: &ObjectKey) -> ObjectKey {
    ObjectKey { name: Instance::name_on_hub(&plain.name, cluster), ..plain.clone() }
}

/// The instances of a parent, without those in their results, and without field managers.
pub fn instances(cache: &Cache, parent: &ObjectKey) -> Vec<Value> {
    let all = cache.with_prefix(&key_on("", parent), |_| true).into_iter().map(|it| it.unmanaged());
    all.filter(|it| object::annotation(it, INSTANCE_OF) == Some(&parent.name)).collect()
}

/// The objects in the inventory of a Kustomization or a HelmRelease.
pub fn inventory(owner: &Value) -> impl Iterator<Item = ObjectKey> {
    let entries = object::items(owner, "/status/inventory/entries").iter();
    entries.filter_map(|it| Some(Id::parse(object::text(it, "/id"))?.key()))
}

/// The parent of an instance that a policy has made.
pub fn parent_of(instance: &Value) -> Option<ObjectKey> {
    let name = object::annotation(instance, INSTANCE_OF)?.to_owned();
    Some(ObjectKey { name, ..ObjectKey::of(instance) })
}

/// The instance that has written this one, then the one that has written that, and so on.
pub fn writers<'a>(
    cache: &'a Cache,
    instance: &Value,
) -> impl Iterator<Item = ObjectKey> + use<'a> {
    std::iter::successors(writer(instance), |it| writer(&cache.unmanaged(it)?)).take(MAX_DEPTH)
}

/// The instance whose result has this one.
pub fn writer(instance: &Value) -> Option<ObjectKey> {
    let cluster = Instance::of(instance)?.cluster;
    let label = |name| object::label(instance, name);
    if let Some(name) = label(KUSTOMIZATION_NAME) {
        let name = Instance::name_on_hub(name, cluster);
        return Some(KUSTOMIZATION.key(label(KUSTOMIZATION_NAMESPACE)?, &name));
    }
    Some(HELM_RELEASE.key(label(HELM_RELEASE_NAMESPACE)?, label(HELM_RELEASE_NAME)?))
}

/// The parent at the top of an instance's writers, if those are among `all`.
pub fn top_parent(instance: &Value, all: &BTreeMap<ObjectKey, Value>) -> Option<ObjectKey> {
    let upwards = std::iter::successors(Some(instance), |it| all.get(&writer(it)?));
    upwards.take(MAX_DEPTH).find_map(parent_of)
}

/// The instance that a policy has made: this one, or one of its writers.
pub fn made_by_policy(cache: &Cache, instance: &ObjectKey) -> Option<Value> {
    let upwards =
        std::iter::successors(cache.unmanaged(instance), |it| cache.unmanaged(&writer(it)?));
    upwards.take(MAX_DEPTH).find(|it| parent_of(it).is_some())
}

/// Whether an instance is deleted while its parent stays, as after a change of the policy.
pub fn is_given_up(cache: &Cache, instance: &Value) -> bool {
    let parent = parent_of(instance).and_then(|it| cache.get(&it));
    object::is_deleting(instance) && parent.is_some_and(|it| !it.is_deleting())
}
