//! Caches all stored objects. The API server's change stream keeps it up to date.
//!
//! An object is kept as the bytes that the API server returns for it. Each reader parses them, or
//! shares one result with the others.

mod object;
mod placed;
mod relevant_fields;
mod shelves;

use std::sync::{Arc, OnceLock, RwLock, RwLockReadGuard};

use kogge_api::{Kind, work::ResourceBinding};
use kogge_apiserver::ObjectChange;
use kogge_model::{ObjectKey, locks, well_known::DEPLOYMENT_REVISION};
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use self::object::{Object, parsed_bytes, parses};
use self::{
    placed::{Placed, Placement},
    shelves::Shelves,
};
use crate::bindings::is_binding;

/// Kinds that no controller reads, and that change too often to be cached.
const NOT_CACHED: [&str; 2] = ["Event", "Lease"];

/// Returns the key and the new object of a change, unless the cache leaves its kind out.
pub fn cached(change: ObjectChange) -> Option<(ObjectKey, Option<Object>)> {
    let ObjectChange { resource, namespace, name, revision, object, .. } = change;
    let key =
        ObjectKey::new(&resource.group, &resource.kind, &namespace.unwrap_or_default(), &name);
    let is_cached = !NOT_CACHED.contains(&key.kind.as_str());
    is_cached.then(|| (key, object.map(|bytes| Object::new(bytes, revision))))
}

/// Group and kind.
pub type GroupKind = (String, String);

/// A change of an object, with its previous state: the new one may lack references that the change
/// affects.
#[derive(Clone, Debug)]
pub struct Changed {
    pub key: ObjectKey,
    /// `None` if the object was deleted.
    pub object: Option<Object>,
    pub previous: Option<Object>,
    /// Computed once for all controllers.
    templates: OnceLock<Vec<ObjectKey>>,
    status_only: OnceLock<bool>,
    more_than_status: OnceLock<bool>,
    value: OnceLock<Value>,
    previous_value: OnceLock<Value>,
}

impl Changed {
    pub fn new(key: ObjectKey, object: Option<Object>, previous: Option<Object>) -> Self {
        Self {
            key,
            object,
            previous,
            templates: OnceLock::new(),
            status_only: OnceLock::new(),
            more_than_status: OnceLock::new(),
            value: OnceLock::new(),
            previous_value: OnceLock::new(),
        }
    }

    /// The new object without its field managers. It is parsed once for all controllers.
    pub fn value(&self) -> Option<&Value> {
        self.object.as_ref().map(|it| self.value.get_or_init(|| it.unmanaged()))
    }

    /// Like [`Changed::value`], for the previous object.
    pub fn previous_value(&self) -> Option<&Value> {
        self.previous.as_ref().map(|it| self.previous_value.get_or_init(|| it.unmanaged()))
    }

    /// Like [`Changed::value`], but the previous object after a deletion.
    pub fn last_value(&self) -> Option<&Value> {
        self.value().or_else(|| self.previous_value())
    }

    /// The templates of a binding before and after the change. They differ only if a user changed
    /// `spec.resource`.
    pub fn templates(&self) -> &[ObjectKey] {
        self.templates.get_or_init(|| {
            let objects = [self.object.as_ref(), self.previous.as_ref()].into_iter().flatten();
            let mut keys: Vec<ObjectKey> =
                objects.filter_map(|it| Some(Placement::of(it)?.template.clone())).collect();
            keys.dedup();
            keys
        })
    }

    /// Whether only the status was written, which does not affect placement and rendering. The
    /// number of a Deployment's revision counts as status.
    ///
    /// Most changes are of this kind. So the answer is computed once, without parsing both objects.
    pub fn is_status_only(&self) -> bool {
        *self.status_only.get_or_init(|| {
            let (Some(now), Some(before)) = (&self.object, &self.previous) else { return false };
            let now = relevant_fields::of(&now.bytes);
            now.is_some() && now == relevant_fields::of(&before.bytes)
        })
    }

    /// Whether anything but the status and server-side metadata changed. True for a new or a
    /// deleted object.
    pub fn changes_more_than_status(&self) -> bool {
        if self.object.is_none() || self.previous.is_none() {
            return true;
        }
        *self.more_than_status.get_or_init(|| {
            let content = |version: Option<&Value>| version.cloned().map(without_status);
            !self.is_status_only() && content(self.value()) != content(self.previous_value())
        })
    }
}

/// Removes the status, the number of a Deployment's revision, and the metadata that the API server
/// changes with each write.
pub fn without_status(mut object: Value) -> Value {
    if let Some(fields) = object.as_object_mut() {
        fields.remove("status");
    }
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        for field in ["resourceVersion", "managedFields", "generation"] {
            metadata.remove(field);
        }
        if let Some(Value::Object(annotations)) = metadata.get_mut("annotations")
            && annotations.remove(DEPLOYMENT_REVISION).is_some()
            && annotations.is_empty()
        {
            metadata.remove("annotations");
        }
    }
    object
}

#[derive(Clone, Default)]
pub struct Cache {
    objects: Arc<RwLock<Shelves>>,
    placed: Arc<RwLock<Placed>>,
}

impl Cache {
    /// Inserts an object, or removes it if it is `None`. Returns the previous one.
    pub fn update(&self, key: &ObjectKey, object: Option<Object>) -> Option<Object> {
        // The owner changes with its binding, so that no reader finds the binding of another template.
        let _placed = is_binding(key).then(|| {
            let now = object.as_ref().and_then(Placement::of);
            let mut placed = locks::write(&self.placed);
            placed.update(key, now);
            placed
        });
        let mut objects = locks::write(&self.objects);
        match object {
            Some(object) => objects.insert(key.clone(), object),
            None => objects.remove(key),
        }
    }

    pub fn get(&self, key: &ObjectKey) -> Option<Object> {
        self.lock().get(key).cloned()
    }

    pub fn value(&self, key: &ObjectKey) -> Option<Value> {
        self.get(key).map(|it| it.value())
    }

    /// See [`Object::unmanaged`].
    pub fn unmanaged(&self, key: &ObjectKey) -> Option<Value> {
        self.get(key).map(|it| it.unmanaged())
    }

    /// See [`Object::read`].
    pub fn read<T: DeserializeOwned>(&self, key: &ObjectKey) -> Option<T> {
        self.get(key)?.read()
    }

    /// Like [`Cache::read`], for all objects of a kind.
    pub fn read_all<T: DeserializeOwned>(&self, kind: Kind) -> Vec<T> {
        self.all(kind.group, kind.name).iter().filter_map(|(_, stored)| stored.read()).collect()
    }

    /// See [`Object::shared`].
    pub fn shared<T: DeserializeOwned + Send + Sync + 'static>(
        &self,
        key: &ObjectKey,
    ) -> Option<Arc<T>> {
        self.get(key)?.shared()
    }

    /// Like [`Cache::shared`], for all objects of a kind.
    pub fn shared_all<T: DeserializeOwned + Send + Sync + 'static>(
        &self,
        kind: Kind,
    ) -> Vec<Arc<T>> {
        let all: Vec<Object> =
            self.lock().of_kind(kind.group, kind.name).map(|(_, _, it)| it.clone()).collect();
        all.iter().filter_map(Object::shared).collect()
    }

    /// The templates with a binding that names a cluster.
    pub fn templates_on(&self, cluster: &str) -> Vec<ObjectKey> {
        locks::read(&self.placed).templates_on(cluster)
    }

    /// The binding of a template.
    pub fn binding(&self, template: &ObjectKey) -> Option<ResourceBinding> {
        self.stored_binding(template)?.read()
    }

    /// Like [`Cache::binding`], but unparsed.
    pub fn stored_binding(&self, template: &ObjectKey) -> Option<Object> {
        let placed = locks::read(&self.placed);
        self.get(&placed.binding(template))
    }

    /// The key of a template's binding, or the key for a new one.
    pub fn binding_key(&self, template: &ObjectKey) -> ObjectKey {
        locks::read(&self.placed).binding(template)
    }

    /// All objects of a kind, sorted by key.
    pub fn all(&self, group: &str, kind: &str) -> Vec<(ObjectKey, Object)> {
        self.select(group, kind, |_, _| true)
    }

    /// The objects of a kind with a `wanted` namespace and name, sorted by key.
    pub fn select(
        &self,
        group: &str,
        kind: &str,
        wanted: impl Fn(&str, &str) -> bool,
    ) -> Vec<(ObjectKey, Object)> {
        self.lock()
            .of_kind(group, kind)
            .filter(|(namespace, name, _)| wanted(namespace, name))
            .map(|(namespace, name, it)| (ObjectKey::new(group, kind, namespace, name), it.clone()))
            .collect()
    }

    /// The objects of `prefix`'s kind and namespace with a `wanted` name that starts with its name.
    pub fn with_prefix(&self, prefix: &ObjectKey, wanted: impl Fn(&str) -> bool) -> Vec<Object> {
        self.lock()
            .with_prefix(prefix)
            .filter(|(name, _)| wanted(name))
            .map(|(_, it)| it.clone())
            .collect()
    }

    pub fn in_namespace(&self, namespace: &str) -> Vec<(ObjectKey, Object)> {
        let objects = self.lock();
        let mut all = Vec::new();
        for (group, kind) in objects.kinds() {
            let key = |name: &str| ObjectKey::new(group, kind, namespace, name);
            all.extend(objects.with_prefix(&key("")).map(|(name, it)| (key(name), it.clone())));
        }
        all
    }

    pub fn values(&self, group: &str, kind: &str) -> Vec<Value> {
        self.all(group, kind).into_iter().map(|(_, object)| object.value()).collect()
    }

    /// The keys of all objects of the `wanted` kinds.
    pub fn keys(&self, wanted: impl Fn(&GroupKind) -> bool) -> Vec<ObjectKey> {
        let objects = self.lock();
        let kinds = objects.kinds().filter(|&(group, kind)| wanted(&(group.clone(), kind.clone())));
        let keys = kinds.flat_map(|(group, kind)| {
            objects
                .of_kind(group, kind)
                .map(|(namespace, name, _)| ObjectKey::new(group, kind, namespace, name))
        });
        keys.collect()
    }

    /// The keys with this namespace and name, of the `wanted` kinds. An empty text stands for any.
    pub fn keys_named(
        &self,
        wanted: impl Fn(&str, &str) -> bool,
        namespace: &str,
        name: &str,
    ) -> Vec<ObjectKey> {
        let objects = self.lock();
        let kinds = objects.kinds().filter(|(group, kind)| wanted(group, kind));
        kinds
            .flat_map(|(group, kind)| objects.find(&ObjectKey::new(group, kind, namespace, name)))
            .collect()
    }

    /// The kinds that have had objects.
    pub fn kinds(&self) -> Vec<GroupKind> {
        self.lock().kinds().map(|(group, kind)| (group.clone(), kind.clone())).collect()
    }

    fn lock(&self) -> RwLockReadGuard<'_, Shelves> {
        locks::read(&self.objects)
    }
}
