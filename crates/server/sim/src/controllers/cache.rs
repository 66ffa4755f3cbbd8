//! The observed objects of the cluster, and the keys that a change of an object affects.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::object;
use serde_json::Value;

use super::kind::{Key, Kind};

#[derive(Debug, Default)]
pub(super) struct Cache {
    objects: BTreeMap<Key, Value>,
    /// Controlled objects, by the uid of their controller.
    owned: BTreeMap<String, BTreeSet<Key>>,
    /// Objects without a controller.
    orphans: BTreeSet<Key>,
    /// Kinds whose first list has arrived.
    listed: BTreeSet<Kind>,
    /// Uids of objects that the controllers deleted, until the watch reports that they are gone.
    deleted: BTreeSet<String>,
}

impl Cache {
    pub fn is_complete(&self) -> bool {
        self.listed.len() == Kind::COUNT
    }

    /// Replaces all objects of a kind. Returns the affected keys.
    pub fn reset(&mut self, kind: Kind, items: Vec<Value>) -> Vec<Key> {
        self.listed.insert(kind);
        let present: BTreeSet<Key> = items.iter().map(|it| Key::of(kind, it)).collect();
        let gone: Vec<Value> = self
            .objects
            .iter()
            .filter(|(key, _)| key.kind == kind && !present.contains(*key))
            .map(|(_, it)| it.clone())
            .collect();
        let mut affected: Vec<Key> = gone.iter().flat_map(|it| self.remove(kind, it)).collect();
        for item in items {
            affected.extend(self.upsert(kind, item));
        }
        affected
    }

    /// Stores an object, unless the cache has a newer version of it. Returns the affected keys.
    pub fn upsert(&mut self, kind: Kind, mut stored: Value) -> Vec<Key> {
        let key = Key::of(kind, &stored);
        let known = self.objects.get(&key);
        let same = known.is_some_and(|known| object::uid(known) == object::uid(&stored));
        if same && known.map_or(0, version) >= version(&stored) {
            return Vec::new();
        }
        let before = if same { known.cloned() } else { None };
        // No controller needs it, and it is the larger half of many objects.
        if let Some(metadata) = stored["metadata"].as_object_mut() {
            metadata.remove("managedFields");
        }
        if self.deleted.contains(object::uid(&stored)) && !object::is_deleting(&stored) {
            stored["metadata"]["deletionTimestamp"] = LONG_AGO.into();
        }
        let mut affected = self.affected_keys(kind, &stored);
        // The change may take the object from its previous controller.
        affected.extend(before.iter().flat_map(|it| self.affected_keys(kind, it)));
        self.unlink(&key);
        if let Some(by) = controller_of(&stored) {
            self.owned.entry(object::text(by, "/uid").to_owned()).or_default().insert(key.clone());
        } else {
            self.orphans.insert(key.clone());
        }
        self.objects.insert(key, stored);
        affected
    }

    pub fn remove(&mut self, kind: Kind, stored: &Value) -> Vec<Key> {
        let key = Key::of(kind, stored);
        self.deleted.remove(object::uid(stored));
        // A new object of the same name may have replaced it.
        if self.objects.get(&key).is_some_and(|known| object::uid(known) == object::uid(stored)) {
            self.unlink(&key);
            self.objects.remove(&key);
        }
        self.affected_keys(kind, stored)
    }

    fn unlink(&mut self, key: &Key) {
        self.orphans.remove(key);
        let Some(by) = self.objects.get(key).and_then(controller_of) else { return };
        let uid = object::text(by, "/uid").to_owned();
        if let Some(keys) = self.owned.get_mut(&uid) {
            keys.remove(key);
            if keys.is_empty() {
                self.owned.remove(&uid);
            }
        }
    }

    /// Marks an object as being deleted until the watch reports that it is gone. Older versions
    /// that arrive in between do not undo this.
    pub fn mark_deleted(&mut self, key: &Key) {
        if let Some(it) = self.objects.get_mut(key) {
            self.deleted.insert(object::uid(it).to_owned());
            if !object::is_deleting(it) {
                it["metadata"]["deletionTimestamp"] = LONG_AGO.into();
            }
        }
    }

    pub fn get(&self, key: &Key) -> Option<&Value> {
        self.objects.get(key)
    }

    pub fn all(&self, kind: Kind) -> impl Iterator<Item = &Value> {
        let from = Key::new(kind, "", "");
        self.objects.range(from..).take_while(move |(key, _)| key.kind == kind).map(|(_, it)| it)
    }

    pub fn in_namespace<'a>(
        &'a self,
        kind: Kind,
        namespace: &'a str,
    ) -> impl Iterator<Item = &'a Value> {
        let from = Key::new(kind, namespace, "");
        self.objects
            .range(from..)
            .take_while(move |(key, _)| key.kind == kind && key.namespace == namespace)
            .map(|(_, it)| it)
    }

    /// Returns the objects without a controller, sorted by name.
    pub fn orphans<'a>(
        &'a self,
        kind: Kind,
        namespace: &'a str,
    ) -> impl Iterator<Item = &'a Value> {
        let keys = self.orphans.range(Key::new(kind, namespace, "")..);
        keys.take_while(move |key| key.kind == kind && key.namespace == namespace)
            .filter_map(|key| self.objects.get(key))
    }

    /// Returns the objects of a kind that `owner` controls, sorted by name.
    pub fn owned<'a>(&'a self, kind: Kind, owner: &'a Value) -> impl Iterator<Item = &'a Value> {
        let keys = self.owned.get(object::uid(owner)).into_iter().flatten();
        keys.filter(move |key| key.kind == kind && key.namespace == object::namespace(owner))
            .filter_map(|key| self.objects.get(key))
    }

    /// Returns the keys of the object, its controller, and all objects that select or count it.
    fn affected_keys(&self, kind: Kind, stored: &Value) -> Vec<Key> {
        let mut keys = vec![Key::of(kind, stored)];
        let namespace = object::namespace(stored);
        match controller_of(stored) {
            Some(by) => {
                if let Some(kind) = by["kind"].as_str().and_then(Kind::named) {
                    keys.push(Key::new(kind, namespace, object::text(by, "/name")));
                }
            }
            None => keys.extend(self.adopters(kind, namespace)),
        }
        match kind {
            Kind::Pod => {
                keys.extend(self.keys(Kind::Service, namespace));
                keys.extend(self.keys(Kind::PodDisruptionBudget, namespace));
                keys.extend(self.keys(Kind::ResourceQuota, namespace));
                let claims = claims_of(stored)
                    .map(|name| Key::new(Kind::PersistentVolumeClaim, namespace, &name));
                keys.extend(claims);
                let node = Key::new(Kind::Node, "", object::text(stored, "/spec/nodeName"));
                if !node.name.is_empty() && !self.objects.contains_key(&node) {
                    keys.push(node);
                }
            }
            Kind::Node => {
                keys.extend(self.all(Kind::DaemonSet).map(|it| Key::of(Kind::DaemonSet, it)));
                keys.extend(self.unbound_claims());
            }
            Kind::ServiceAccount => keys.push(Key::new(Kind::Namespace, "", namespace)),
            // The Service of these Endpoints may be gone.
            Kind::Endpoints => keys.push(Key::new(Kind::Service, namespace, object::name(stored))),
            Kind::PersistentVolumeClaim => {
                keys.extend(self.keys(Kind::StatefulSet, namespace));
                let volume = object::text(stored, "/spec/volumeName");
                if !volume.is_empty() {
                    keys.push(Key::new(Kind::PersistentVolume, "", volume));
                }
            }
            Kind::StorageClass | Kind::PersistentVolume => keys.extend(self.unbound_claims()),
            Kind::Deployment
            | Kind::ReplicaSet
            | Kind::ReplicationController
            | Kind::StatefulSet => {
                keys.extend(self.keys(Kind::HorizontalPodAutoscaler, namespace));
                keys.extend(self.keys(Kind::PodDisruptionBudget, namespace));
            }
            _ => {}
        }
        keys
    }

    fn unbound_claims(&self) -> impl Iterator<Item = Key> {
        let claims = self.all(Kind::PersistentVolumeClaim);
        let unbound = claims.filter(|it| it["status"]["phase"] != "Bound");
        unbound.map(|it| Key::of(Kind::PersistentVolumeClaim, it))
    }

    /// Returns the keys of controllers that may adopt an object without a controller.
    fn adopters(&self, kind: Kind, namespace: &str) -> Vec<Key> {
        let kinds: &[Kind] = match kind {
            Kind::Pod => {
                &[Kind::ReplicaSet, Kind::ReplicationController, Kind::StatefulSet, Kind::DaemonSet]
            }
            Kind::ReplicaSet => &[Kind::Deployment],
            Kind::ControllerRevision => &[Kind::StatefulSet, Kind::DaemonSet],
            _ => &[],
        };
        kinds.iter().flat_map(|kind| self.keys(*kind, namespace)).collect()
    }

    fn keys(&self, kind: Kind, namespace: &str) -> Vec<Key> {
        self.in_namespace(kind, namespace).map(|it| Key::of(kind, it)).collect()
    }
}

/// Returns the names of the claims that a pod mounts, including those of its ephemeral volumes.
pub(super) fn claims_of(pod: &Value) -> impl Iterator<Item = String> {
    let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    volumes.filter_map(|volume| {
        let named = object::text(volume, "/persistentVolumeClaim/claimName");
        match named {
            "" if volume["ephemeral"].is_object() => {
                Some(format!("{}-{}", object::name(pod), object::text(volume, "/name")))
            }
            "" => None,
            named => Some(named.to_owned()),
        }
    })
}

const LONG_AGO: &str = "1970-01-01T00:00:00Z";

/// Returns the owner reference of the object's controller.
pub(super) fn controller_of(owned: &Value) -> Option<&Value> {
    owned["metadata"]["ownerReferences"].as_array()?.iter().find(|it| it["controller"] == true)
}

fn version(stored: &Value) -> u64 {
    object::resource_version(stored).parse().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(version: u64, owner: &str) -> Value {
        json!({"metadata": {"name": "p", "namespace": "shop", "uid": "p", "managedFields": [],
            "resourceVersion": version.to_string(), "ownerReferences": [
                {"kind": "ReplicaSet", "name": owner, "uid": owner, "controller": true}]}})
    }

    fn owner(uid: &str) -> Value {
        json!({"metadata": {"namespace": "shop", "uid": uid}})
    }

    #[test]
    fn a_change_of_controller_affects_both_controllers() {
        let mut cache = Cache::default();
        cache.upsert(Kind::Pod, pod(1, "a"));
        let affected = cache.upsert(Kind::Pod, pod(2, "b"));
        for name in ["a", "b"] {
            assert!(affected.contains(&Key::new(Kind::ReplicaSet, "shop", name)), "{affected:?}");
        }
        assert_eq!(cache.owned(Kind::Pod, &owner("a")).count(), 0);
        assert_eq!(cache.owned(Kind::Pod, &owner("b")).count(), 1);
        assert_eq!(cache.orphans(Kind::Pod, "shop").count(), 0);
        let mut released = pod(3, "b");
        released["metadata"]["ownerReferences"] = Value::Null;
        cache.upsert(Kind::Pod, released);
        assert_eq!(cache.orphans(Kind::Pod, "shop").count(), 1);
        assert_eq!(cache.orphans(Kind::Pod, "other").count(), 0);
        cache.upsert(Kind::Pod, pod(4, "b"));
        assert_eq!(cache.orphans(Kind::Pod, "shop").count(), 0);
        cache.remove(Kind::Pod, &pod(4, "b"));
        assert_eq!(cache.owned(Kind::Pod, &owner("b")).count(), 0);
    }

    #[test]
    fn a_deleted_object_stays_deleted_when_older_versions_arrive() {
        let mut cache = Cache::default();
        let key = Key::new(Kind::Pod, "shop", "p");
        cache.upsert(Kind::Pod, pod(1, "a"));
        cache.mark_deleted(&key);
        cache.upsert(Kind::Pod, pod(2, "a"));
        assert!(cache.get(&key).is_some_and(object::is_deleting));
        assert!(cache.upsert(Kind::Pod, pod(1, "a")).is_empty(), "an old version affects nothing");
    }
}
