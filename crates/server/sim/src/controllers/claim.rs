//! Finds the objects of an owner: those that it controls and selects.
//!
//! As in Kubernetes, an owner adopts objects without a controller that its selector matches, and
//! releases its objects that the selector no longer matches.

use kogge_model::{Selector, labels_of, object};
use serde_json::{Value, json};

use super::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
    pods::controller_ref,
};

pub(super) struct Claimed<'a> {
    pub objects: Vec<&'a Value>,
    /// Adoptions and releases.
    pub effects: Vec<Effect>,
}

/// `can_adopt` is a further condition for adoptions, besides the selector.
pub(super) fn claim<'a>(
    cache: &'a Cache,
    kind: Kind,
    owner: &'a Value,
    can_adopt: impl Fn(&Value) -> bool,
) -> Claimed<'a> {
    let selector = selector(owner);
    let selects = |it: &Value| {
        selector.as_ref().is_some_and(|by| by.matches(&labels_of(&it["metadata"]["labels"])))
    };
    let mut claimed = Claimed { objects: Vec::new(), effects: Vec::new() };
    for it in cache.owned(kind, owner) {
        if selects(it) {
            claimed.objects.push(it);
        } else if !object::is_deleting(owner) && !object::is_deleting(it) {
            claimed.effects.push(with_owners(kind, it, other_owners(it, owner)));
        }
    }
    if object::is_deleting(owner) {
        return claimed;
    }
    let namespace = object::namespace(owner);
    let mut adoptions = Vec::new();
    for it in cache.orphans(kind, namespace).filter(|it| !object::is_deleting(it)) {
        if selects(it) && can_adopt(it) {
            let mut owners = other_owners(it, owner);
            owners.push(controller_ref(owner));
            adoptions.push(with_owners(kind, it, owners));
        }
    }
    if !adoptions.is_empty() {
        claimed.effects.push(Effect::ConfirmOwner);
    }
    claimed.effects.extend(adoptions);
    claimed
}

fn selector(owner: &Value) -> Option<Selector> {
    let selector = &owner["spec"]["selector"];
    // The selector of a ReplicationController is a map of labels.
    if owner["kind"] == "ReplicationController" {
        return Selector::from_value(&json!({ "matchLabels": selector })).ok();
    }
    Selector::from_value(selector).ok()
}

fn other_owners(owned: &Value, owner: &Value) -> Vec<Value> {
    let owners = owned["metadata"]["ownerReferences"].as_array().into_iter().flatten();
    owners.filter(|it| it["uid"] != owner["metadata"]["uid"]).cloned().collect()
}

/// Sets the object's owners. With the uid, the patch cannot reach a newer object of the same name.
fn with_owners(kind: Kind, owned: &Value, owners: Vec<Value>) -> Effect {
    let owners = if owners.is_empty() { Value::Null } else { owners.into() };
    Effect::Patch {
        key: Key::of(kind, owned),
        subresource: None,
        patch: json!({"metadata": {"uid": object::uid(owned), "ownerReferences": owners}}),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(name: &str, app: &str, owners: &Value) -> Value {
        json!({"metadata": {"name": name, "namespace": "shop", "uid": name,
            "labels": {"app": app}, "ownerReferences": owners}})
    }

    #[test]
    fn selected_orphans_are_adopted_and_unselected_objects_released() {
        let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet",
            "metadata": {"name": "web", "namespace": "shop", "uid": "web"},
            "spec": {"selector": {"matchLabels": {"app": "web"}}}});
        let mine = json!([{"kind": "ReplicaSet", "name": "web", "uid": "web", "controller": true}]);
        let other = json!([{"kind": "ReplicaSet", "name": "db", "uid": "db", "controller": true}]);
        let mut cache = Cache::default();
        cache.upsert(Kind::Pod, pod("orphan", "web", &Value::Null));
        cache.upsert(Kind::Pod, pod("unselected", "db", &Value::Null));
        cache.upsert(Kind::Pod, pod("mine", "web", &mine));
        cache.upsert(Kind::Pod, pod("stray", "debug", &mine));
        cache.upsert(Kind::Pod, pod("another's", "web", &other));
        let claimed = claim(&cache, Kind::Pod, &owner, |_| true);
        let names: Vec<&str> = claimed.objects.iter().map(|it| object::name(it)).collect();
        assert_eq!(names, ["mine"]);
        let patched = |name: &str, owners: Value| Effect::Patch {
            key: Key::new(Kind::Pod, "shop", name),
            subresource: None,
            patch: json!({"metadata": {"uid": name, "ownerReferences": owners}}),
        };
        let wanted = [
            patched("stray", Value::Null),
            Effect::ConfirmOwner,
            patched("orphan", json!([controller_ref(&owner)])),
        ];
        assert_eq!(claimed.effects, wanted);
    }
}
