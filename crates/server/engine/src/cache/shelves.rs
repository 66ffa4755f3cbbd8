//! The cached objects by group, kind, namespace and name. A lookup compares each part once.

use std::{collections::BTreeMap, ops::Bound};

use kogge_model::ObjectKey;

use super::Object;

type ByName = BTreeMap<String, Object>;
type ByNamespace = BTreeMap<String, ByName>;

/// A kind stays after its last object.
#[derive(Default)]
pub(super) struct Shelves(BTreeMap<String, BTreeMap<String, ByNamespace>>);

impl Shelves {
    pub fn insert(&mut self, key: ObjectKey, object: Object) -> Option<Object> {
        let namespaces = self.0.entry(key.group).or_default().entry(key.kind).or_default();
        namespaces.entry(key.namespace).or_default().insert(key.name, object)
    }

    pub fn remove(&mut self, key: &ObjectKey) -> Option<Object> {
        let namespaces = self.0.get_mut(&key.group)?.get_mut(&key.kind)?;
        let objects = namespaces.get_mut(&key.namespace)?;
        let removed = objects.remove(&key.name);
        if objects.is_empty() {
            namespaces.remove(&key.namespace);
        }
        removed
    }

    pub fn get(&self, key: &ObjectKey) -> Option<&Object> {
        self.namespaces(&key.group, &key.kind)?.get(&key.namespace)?.get(&key.name)
    }

    /// The groups and kinds, in order.
    pub fn kinds(&self) -> impl Iterator<Item = (&String, &String)> {
        self.0.iter().flat_map(|(group, kinds)| kinds.keys().map(move |kind| (group, kind)))
    }

    /// The objects of a kind with their namespaces and names, in order.
    pub fn of_kind(
        &self,
        group: &str,
        kind: &str,
    ) -> impl Iterator<Item = (&String, &String, &Object)> {
        self.namespaces(group, kind).into_iter().flatten().flat_map(|(namespace, objects)| {
            objects.iter().map(move |(name, object)| (namespace, name, object))
        })
    }

    /// The keys of a kind with this namespace and name. An empty one stands for any.
    pub fn find(&self, like: &ObjectKey) -> Vec<ObjectKey> {
        let Some(namespaces) = self.namespaces(&like.group, &like.kind) else { return Vec::new() };
        let mut found = Vec::new();
        for (namespace, objects) in all_or_only(namespaces, &like.namespace) {
            let key =
                |(name, _): (&String, _)| ObjectKey::new(&like.group, &like.kind, namespace, name);
            found.extend(all_or_only(objects, &like.name).map(key));
        }
        found
    }

    /// The names and objects of `prefix`'s kind and namespace that start with its name.
    pub fn with_prefix(&self, prefix: &ObjectKey) -> impl Iterator<Item = (&String, &Object)> {
        let objects =
            self.namespaces(&prefix.group, &prefix.kind).and_then(|it| it.get(&prefix.namespace));
        let from = (Bound::Included(prefix.name.as_str()), Bound::Unbounded);
        let later = objects.into_iter().flat_map(move |it| it.range::<str, _>(from));
        later.take_while(|(name, _)| name.starts_with(&prefix.name))
    }

    fn namespaces(&self, group: &str, kind: &str) -> Option<&ByNamespace> {
        self.0.get(group)?.get(kind)
    }
}

fn all_or_only<'a, T>(
    map: &'a BTreeMap<String, T>,
    key: &str,
) -> impl Iterator<Item = (&'a String, &'a T)> + use<'a, T> {
    let bound = if key.is_empty() { Bound::Unbounded } else { Bound::Included(key) };
    map.range::<str, _>((bound, bound))
}
