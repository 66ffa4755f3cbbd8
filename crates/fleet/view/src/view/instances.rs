//! Finds the instances that have applied objects to clusters, from the hub's cache.
//!
//! Their workloads, ConfigMaps, PVCs, Services, Ingresses and Gateways are read through as `NAME.CLUSTER`.

use std::collections::BTreeSet;

use kogge_api::{
    Kind,
    flux::{
        INSTANCE_HOME, Instance, LIVE_HEALTH, LIVE_MESSAGE, LIVE_OWNER, LIVE_REVISION, LiveHealth,
        running_revision,
    },
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_apiserver::RequestInfo;
use kogge_engine::cache::{Cache, Object};
use kogge_model::{ObjectKey, object};
pub(super) use kogge_sync::live::is_read_through;
use kogge_sync::{
    inventory::Id,
    live::{READ_THROUGH, owner_labels},
    ownership,
};
use serde_json::Value;

/// The kind of a user's request, if objects of instances may answer it.
pub(super) fn kind_of(info: &RequestInfo) -> Option<&'static str> {
    let found = READ_THROUGH
        .iter()
        .find(|(group, resource, _)| (*group, *resource) == (&info.group, &info.resource));
    found.filter(|_| !info.is_local).map(|(_, _, kind)| *kind)
}

/// The instances whose status has a text, each with its cluster. An id is in the inventory, or in
/// `status.workloads` during a first install.
fn mentioning(cache: &Cache, text: &str) -> Vec<(String, ObjectKey)> {
    let all = [HELM_RELEASE, KUSTOMIZATION].into_iter().flat_map(|it| cache.all(it.group, it.name));
    let with_cluster = |(key, stored): (ObjectKey, Object)| {
        let cluster = key.name.rsplit_once('.').map(|(_, cluster)| cluster.to_owned())?;
        (stored.mentions(text) && stored.mentions(INSTANCE_HOME)).then_some((cluster, key))
    };
    all.filter_map(with_cluster).collect()
}

/// The clusters on which instances have objects of a kind.
pub(super) fn clusters_with_kind(cache: &Cache, group: &str, kind: &str) -> BTreeSet<String> {
    mentioning(cache, &format!("_{group}_{kind}\""))
        .into_iter()
        .map(|(cluster, _)| cluster)
        .collect()
}

/// The clusters on which releases may have objects of a kind that no status names: hooks, and the
/// objects of a first install or of a running upgrade. Only their labels tell.
pub(super) fn clusters_with_unlisted(
    cache: &Cache,
    kind: &str,
    namespace: Option<&str>,
) -> BTreeSet<String> {
    let namespace = namespace.map(|it| format!("\"{it}\""));
    let may_have = |(_, stored): &(ObjectKey, Object)| {
        stored.mentions(INSTANCE_HOME)
            && namespace.as_ref().is_none_or(|it| stored.mentions(it))
            && (kind == "Job"
                || stored.mentions(r#""awaits":"Helm""#)
                || !stored.mentions(r#""inventory":"#))
    };
    // Most clusters lack the kind Gateway, and would only cause warnings.
    if kind == "Gateway" {
        return BTreeSet::new();
    }
    let releases = cache.all(HELM_RELEASE.group, HELM_RELEASE.name).into_iter().filter(may_have);
    releases
        .filter_map(|(key, _)| key.name.rsplit_once('.').map(|(_, cluster)| cluster.to_owned()))
        .collect()
}

/// The clusters on which instances have objects in a namespace.
pub(super) fn clusters_with_namespace(cache: &Cache, namespace: &str) -> BTreeSet<String> {
    mentioning(cache, &format!("\"id\":\"{namespace}_"))
        .into_iter()
        .map(|(cluster, _)| cluster)
        .collect()
}

/// The instances that have an object, each with its cluster.
pub(super) fn owners(cache: &Cache, key: &ObjectKey) -> Vec<(String, ObjectKey)> {
    mentioning(cache, &format!("\"id\":\"{}\"", Id::of_key(key)))
}

/// The instance that the labels of a cluster's object name. The copy of a template has none.
pub(super) fn owner_by_labels(cache: &Cache, live: &Value, cluster: &str) -> Option<ObjectKey> {
    let by = |kind: Kind| {
        let [name, namespace] = owner_labels(kind.name);
        let name = Instance::name_on_hub(object::label(live, name)?, cluster);
        let key = kind.key(object::label(live, namespace)?, &name);
        cache.get(&key).is_some_and(|it| it.mentions(INSTANCE_HOME)).then_some(key)
    };
    [HELM_RELEASE, KUSTOMIZATION].into_iter().find_map(by).filter(|_| !ownership::is_applied(live))
}

/// `Kustomization flux-system/apps.prod`
pub(super) fn title(owner: &ObjectKey) -> String {
    format!("{} {}/{}", owner.kind, owner.namespace, owner.name)
}

/// Adds the owner, its revision and the object's health, for users who may not read the instance.
/// `key` has the name on the cluster.
pub(super) fn annotate(object: &mut Value, key: &ObjectKey, instance: &Value) {
    let found = kogge_why::instances::health_of(instance, &Id::of_key(key).to_string());
    let (health, message) = found.map(|it| (it.health, it.message)).unzip();
    let marks = [
        (LIVE_OWNER, title(&ObjectKey::of(instance))),
        (LIVE_REVISION, running_revision(instance).to_owned()),
        (LIVE_HEALTH, health.map(LiveHealth::name).unwrap_or_default()),
        (LIVE_MESSAGE, message.unwrap_or_default()),
    ];
    let annotations = &mut object["metadata"]["annotations"];
    let mut all = annotations.as_object().cloned().unwrap_or_default();
    for (name, value) in marks {
        all.remove(name);
        all.extend((!value.is_empty()).then(|| (name.to_owned(), value.into())));
    }
    *annotations = all.into();
}
