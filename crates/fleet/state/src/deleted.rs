//! Notices deleted templates, and gives the works their pending deletions.

use kogge_engine::{bindings, cache::Object};
use kogge_model::{ObjectKey, object};

use crate::{
    context::Context, deletions, kinds::cluster_key, templates, works::deletions::Deletions,
};

/// Records a deletion that a change begins or ends. Call it before the cache has the change.
/// `is_listed`: the object comes from a list, so it may have replaced the cached one.
pub fn observe(hub: &Context, key: &ObjectKey, now: Option<&Object>, is_listed: bool) {
    if !bindings::may_be_placed(key) {
        return;
    }
    let before = || hub.cache.value(key);
    let last = match now {
        None => before(),
        Some(now) if now.is_deleting() => Some(now.value()),
        Some(now) if is_listed => {
            before().filter(|it| object::uid(it) != object::uid(&now.value()))
        }
        Some(_) => None,
    };
    if let Some(last) = last {
        hub.works.record_deletion(key, &last, || bound_clusters(hub, key));
    } else if let Some(now) = now.filter(|it| is_new(hub, key, it)) {
        hub.works.record_return(key, || {
            let template = Some(now.value()).filter(crate::rollouts::is_from_git_or_helm)?;
            Some(object::uid(&template).to_owned())
        });
    }
}

/// At the hub's start, the cache already has each object that it lists.
fn is_new(hub: &Context, key: &ObjectKey, now: &Object) -> bool {
    hub.cache.get(key).is_none_or(|cached| cached.revision == now.revision)
}

fn bound_clusters(hub: &Context, key: &ObjectKey) -> Vec<String> {
    let binding = hub.cache.binding(key).map(|it| it.spec);
    let binding = binding.filter(|it| it.preserve_resources_on_deletion != Some(true));
    binding.into_iter().flat_map(templates::clusters).collect()
}

/// Continues a stored deletion at the hub's start. A hub in recovery has an older store, whose
/// deletions may name objects that were created again since.
pub fn restore(hub: &Context) {
    let mut records = hub.cache.with_prefix(&deletions::prefix(), |_| !hub.recovery.is_active());
    records.retain(|it| !it.is_deleting());
    for (key, mut clusters) in
        records.iter().filter_map(|it| deletions::read::<Deletions>(&it.value()))
    {
        clusters.retain(|name, _| hub.cache.get(&cluster_key(name)).is_some());
        hub.works.restore_deletions(&key, clusters);
    }
}
