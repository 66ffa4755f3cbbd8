//! Finds the objects of a deleted owner that have not ended yet.

use kogge_flux_core::destination::{Destination, Place};
use kogge_model::{ObjectKey, json::strings, object, text::list};
use kogge_owners::{
    lineage::{kustomization_of, release_of},
    owner::Owner,
};

use super::{dependents::SAME_COMMAND, since_deletion};

const MOST_NAMED: usize = 5;

/// Completes "the removal waits". `keys` are the owner's objects, and must be loaded.
///
/// An instance waits for all of them. An owner for the fleet goes at once, as in Flux, unless one of
/// its dependencies waits for it.
pub fn ending(to: &Destination, owner: &Owner, keys: &[ObjectKey]) -> Option<String> {
    match to.place {
        Place::Cluster(_) => keys.iter().find_map(|it| with_finalizer(to, owner, it)),
        Place::Hub if is_awaited(to, owner) => keys.iter().find_map(|it| on_clusters(to, it)),
        _ => None,
    }
}

fn is_awaited(to: &Destination, owner: &Owner) -> bool {
    let is_early = since_deletion(&to.hub, owner) < SAME_COMMAND;
    let mut all = owner.dependencies().into_iter().filter_map(|it| to.hub.cache.get(&it));
    all.any(|it| is_early || it.is_deleting())
}

fn with_finalizer(to: &Destination, owner: &Owner, key: &ObjectKey) -> Option<String> {
    let live = to.value(key).filter(object::is_deleting)?;
    [kustomization_of(&live), release_of(&live)].contains(&Some(owner.key.clone())).then(|| {
        let finalizers = strings(&live["metadata"]["finalizers"]);
        let cause = finalizers.first().map(|it| format!(", which has the finalizer {it}"));
        format!("for the end of {key}{}", cause.unwrap_or_default())
    })
}

/// A Namespace or a definition may stay for the content of others.
fn on_clusters(to: &Destination, key: &ObjectKey) -> Option<String> {
    let is_deleted = to.get(key).is_none_or(|it| it.is_deleting());
    let clusters = to.hub.fleet.running_on(key);
    (is_deleted && !key.is_namespace() && !key.is_definition() && !clusters.is_empty())
        .then(|| format!("for the end of {key} on {}", list(&clusters, MOST_NAMED)))
}
