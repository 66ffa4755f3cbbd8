//! The order in which a deleted instance removes its objects from its cluster.
//!
//! The instance first waits for the owners that may take its objects over (`successors`), and then
//! for the instances that depend on it and are deleted too (`dependents`).

mod dependents;
mod successors;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use jiff::Timestamp;
use kogge_api::{
    flux::{INSTANCE_PRESERVED, Instance},
    reason,
};
use kogge_model::{ObjectKey, object, well_known::APPROVE_DELETIONS};
use kogge_sync::gate::Wait;
use serde_json::Value;

use crate::{
    context::Context,
    instances::{approval, leaving},
    place::Place,
};

/// Whether a deleted Kustomization or HelmRelease leaves its objects running.
pub(crate) fn keeps_objects(hub: &Context, owner: &Value) -> bool {
    // A policy preserves the objects only at the deletion of the parent.
    let has_parent = || {
        let parent = leaving::parent_of(owner).and_then(|it| hub.cache.value(&it));
        let created = |it: &Value| time(it, "/metadata/creationTimestamp");
        parent.is_some_and(|it| !object::is_deleting(&it) && created(&it) <= created(owner))
    };
    owner["spec"]["suspend"] == true
        || object::annotation(owner, INSTANCE_PRESERVED) == Some("true") && !has_parent()
}

/// Returns the wait of a deleted owner before it removes anything. Only instances have one.
pub(crate) fn check(hub: &Context, owner: &Value) -> Result<(), Wait> {
    let Some(instance) = Instance::of(owner) else { return Ok(()) };
    if is_approved(owner) {
        return Ok(());
    }
    let mut neighbours = leaving::owners_at(hub, &Place::Cluster(instance.cluster.to_owned()));
    neighbours.retain(|it| object::uid(it) != object::uid(owner));
    let why = successors::awaited(hub, owner, &neighbours)
        .or_else(|| dependents::awaited(hub, owner, &neighbours));
    why.map_or(Ok(()), |why| Err(wait(owner, &why)))
}

pub(crate) fn is_approved(owner: &Value) -> bool {
    object::annotation(owner, APPROVE_DELETIONS) == Some("true")
}

/// A wait that an approval ends. `why` completes "the removal waits".
pub(crate) fn wait(owner: &Value, why: &str) -> Wait {
    let command = approval(&ObjectKey::of(owner));
    let message = format!("the removal waits {why}; to go on without that, run: {command}");
    Wait { reason: reason::REMOVAL_WAITS, message }
}

/// The time until a waiting removal is checked again. Most waits end within seconds.
pub(crate) fn pause(hub: &Context, owner: &Value) -> Duration {
    (since_deletion(hub, owner) / 8).clamp(Duration::from_secs(1), Duration::from_secs(10))
}

/// The time for which this process of the hub has known of a deletion.
fn since_deletion(hub: &Context, owner: &Value) -> Duration {
    let age = (hub.now)().duration_since(time(owner, "/metadata/deletionTimestamp"));
    Duration::try_from(age).unwrap_or_default().min(hub.clients.started.elapsed())
}

fn time(stored: &Value, path: &str) -> Timestamp {
    object::text(stored, path).parse().unwrap_or_default()
}

/// The objects that `spec.dependsOn` names.
pub(crate) fn dependencies(owner: &Value) -> Vec<ObjectKey> {
    let own = ObjectKey::of(owner);
    let key = |reference: &Value| {
        let namespace = reference["namespace"].as_str().filter(|it| !it.is_empty());
        let name = object::text(reference, "/name");
        ObjectKey::new(&own.group, &own.kind, namespace.unwrap_or(&own.namespace), name)
    };
    object::items(owner, "/spec/dependsOn").iter().map(key).collect()
}

/// The direct and the indirect dependencies of an object. `edges` has the direct ones of each.
pub(crate) fn reachable<'a>(
    start: &ObjectKey,
    edges: &'a BTreeMap<ObjectKey, Vec<ObjectKey>>,
) -> BTreeSet<&'a ObjectKey> {
    let mut found = BTreeSet::new();
    let mut open: Vec<&ObjectKey> = edges.get(start).into_iter().flatten().collect();
    while let Some(key) = open.pop() {
        if found.insert(key) {
            open.extend(edges.get(key).into_iter().flatten());
        }
    }
    found
}
