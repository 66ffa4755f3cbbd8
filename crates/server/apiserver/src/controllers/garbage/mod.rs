//! Deletes objects without remaining owners, according to the propagation policy of the owner's
//! deletion.
//!
//! `decide` has the rules. This file observes one object and applies the effects. The graph alone
//! does not prove that an owner is absent, so the store is checked by key and uid.

pub(super) mod decide;
#[cfg(test)]
mod tests;

use kogge_model::object::group_of;
use serde_json::{Value, json};

use self::decide::{Effect, FOREGROUND, Observed, OwnerState, Propagation};
use super::{
    caller::{Caller, ResponseError, ignore_missing},
    graph::{Graph, Item, OwnerRef, StorageKey},
    watch::Kinds,
};
use crate::{object, registry::Registry, server::ApiServer};

pub(super) const USER: &str = "system:serviceaccount:kube-system:generic-garbage-collector";

pub(super) fn observe(graph: &Graph, item: &Item, server: &ApiServer) -> Observed {
    let registry = server.registry();
    let owners = item.owners.iter();
    Observed {
        owners: owners.map(|it| (it.clone(), state(graph, item, it, &registry, server))).collect(),
        dependents: graph.dependents(&item.uid).cloned().collect(),
        item: item.clone(),
    }
}

fn state(
    graph: &Graph,
    item: &Item,
    owner: &OwnerRef,
    registry: &Registry,
    server: &ApiServer,
) -> OwnerState {
    let group = group_of(&owner.api_version);
    let kind = registry.stored().find(|it| it.group == group && it.kind == owner.kind);
    let Some(kind) = kind.filter(|it| !it.is_namespaced() || !item.key.namespace.is_empty()) else {
        return OwnerState::Unknown;
    };
    let namespace = if kind.is_namespaced() { item.key.namespace.clone() } else { "".into() };
    let key = StorageKey {
        kind: kind.prefix.as_str().into(),
        namespace,
        name: owner.name.as_str().into(),
    };
    match graph.get(&key) {
        Some(found)
            if found.uid == owner.uid && found.deleting && found.has_finalizer(FOREGROUND) =>
        {
            OwnerState::WaitsForDependents
        }
        Some(found) if found.uid == owner.uid => OwnerState::Present,
        _ => {
            let key = kind.key(Some(&key.namespace), &owner.name);
            let entry = server.store().get(&key);
            let stored: Value =
                entry.and_then(|it| serde_json::from_slice(&it.value).ok()).unwrap_or_default();
            if object::meta(&stored, "uid") == owner.uid {
                OwnerState::Present
            } else {
                OwnerState::Absent
            }
        }
    }
}

/// Applies an effect. After an error, the object is observed again.
pub(super) async fn apply(
    caller: &Caller,
    kinds: &Kinds,
    item: &Item,
    effect: &Effect,
) -> Result<(), ResponseError> {
    match effect {
        Effect::DropOwners { from, uid, owners } => {
            edit(caller, kinds, from, uid, |meta| {
                let keep = |it: &&Value| !owners.iter().any(|uid| it["uid"] == uid.as_str());
                json!({"ownerReferences": list(&meta["ownerReferences"], keep)})
            })
            .await
        }
        Effect::Unblock { key, uid } => {
            edit(caller, kinds, key, uid, |meta| {
                let mut owners = list(&meta["ownerReferences"], |_| true);
                for owner in &mut owners {
                    owner["blockOwnerDeletion"] = false.into();
                }
                json!({ "ownerReferences": owners })
            })
            .await
        }
        Effect::RemoveFinalizer { key, uid, finalizer } => {
            edit(
                caller,
                kinds,
                key,
                uid,
                |meta| json!({"finalizers": list(&meta["finalizers"], |it| *it != finalizer)}),
            )
            .await
        }
        Effect::Delete { key, uid, propagation } => {
            let Some(resource) = kinds.get(&key.kind) else { return Ok(()) };
            let path = resource.path(Some(&key.namespace), &key.name);
            let Some(live) = live(caller, &path, uid).await? else { return Ok(()) };
            // The graph may be outdated. If the owners have changed, the object is decided again.
            if Item::read(key.clone(), &live).is_none_or(|it| it.owners != item.owners) {
                return Err(ResponseError { code: 409, message: "its owners changed".into() });
            }
            let policy = match propagation {
                Propagation::Background => "Background",
                Propagation::Foreground => "Foreground",
                Propagation::Orphan => "Orphan",
            };
            let version = &live["metadata"]["resourceVersion"];
            let options = json!({
                "apiVersion": "v1", "kind": "DeleteOptions", "propagationPolicy": policy,
                "preconditions": {"uid": uid, "resourceVersion": version},
            });
            caller.delete(&path, &options).await
        }
    }
}

/// Patches the metadata of the object with that uid, if it has not changed since it was read.
async fn edit(
    caller: &Caller,
    kinds: &Kinds,
    key: &StorageKey,
    uid: &str,
    change: impl FnOnce(&Value) -> Value,
) -> Result<(), ResponseError> {
    let Some(resource) = kinds.get(&key.kind) else { return Ok(()) };
    let path = resource.path(Some(&key.namespace), &key.name);
    let Some(live) = live(caller, &path, uid).await? else { return Ok(()) };
    let mut meta = change(&live["metadata"]);
    meta["resourceVersion"] = live["metadata"]["resourceVersion"].clone();
    ignore_missing(caller.patch(&path, &json!({ "metadata": meta })).await)
}

async fn live(caller: &Caller, path: &str, uid: &str) -> Result<Option<Value>, ResponseError> {
    match caller.get(path).await {
        Ok(live) => Ok(Some(live).filter(|it| object::meta(it, "uid") == uid)),
        Err(ResponseError { code: 404, .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

fn list(items: &Value, keep: impl FnMut(&&Value) -> bool) -> Vec<Value> {
    items.as_array().into_iter().flatten().filter(keep).cloned().collect()
}
