//! Finds the hooks that the sync of an Application would run. They are no objects that a plan compares.

use std::collections::BTreeSet;

use kogge_api::{
    flux::{InstanceStage, Kustomization, SyncPart},
    read,
};
use kogge_argo::sync::{Options, Role};
use kogge_model::{ObjectKey, object};
use serde_json::Value;

use super::{Origin, side::Expanded};

/// Takes the hooks of an Application out of both versions, and returns those that would run.
pub(super) fn take(both: &mut [Expanded; 2], key: &ObjectKey, origin: &Origin) -> Vec<ObjectKey> {
    let [old, new] = both.each_ref().map(|side| side.owners.get(key).map(|it| &it.manifest));
    let application =
        new.or(old).and_then(|it| read::<Kustomization>(it).ok()?.spec.application().ok()?);
    let Some(options) = application.map(|it| Options::known_of(&it.spec)) else {
        return Vec::new();
    };
    let is_undo =
        old.is_some() && new.and_then(InstanceStage::of).is_some_and(|it| it.has_gone_back);
    let is_deleted = new.is_none();
    let is_own = |other: &Origin| other.owner == origin.owner;
    let [before, after] = both.each_ref().map(|side| {
        let own = side.objects.values().filter(|(other, _)| is_own(other));
        own.map(|(_, manifest)| manifest).collect::<Vec<&Value>>()
    });
    let (rendered, parts): (_, BTreeSet<_>) = if is_deleted {
        (&before, [SyncPart::PreDelete, SyncPart::PostDelete].into())
    } else {
        (&after, [SyncPart::PreSync, SyncPart::Sync, SyncPart::PostSync].into())
    };
    let runs = |hook: &&&Value| matches!(Role::of(hook, &options), Role::Hook(own) if !own.is_disjoint(&parts));
    let hooks = rendered.iter().filter(runs).filter(|_| before != after && !is_undo);
    let hooks = hooks.map(|hook| named(hook)).collect();
    for side in both {
        side.objects
            .retain(|_, (other, it)| !is_own(other) || Role::of(it, &options) == Role::Object);
    }
    hooks
}

fn named(hook: &Value) -> ObjectKey {
    let mut key = ObjectKey::of(hook);
    if key.name.is_empty() {
        object::text(hook, "/metadata/generateName").clone_into(&mut key.name);
    }
    key
}
