//! A graph of all objects. It stores only their identity, owners and finalizers.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The key of an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StorageKey {
    /// The storage prefix of the kind, such as `/apps/deployments/`.
    pub kind: Arc<str>,
    /// Empty for cluster-wide kinds.
    pub namespace: Arc<str>,
    pub name: Arc<str>,
}

/// An `ownerReference`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnerRef {
    pub uid: String,
    pub api_version: String,
    pub kind: String,
    pub name: String,
    pub blocks: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    pub key: StorageKey,
    pub uid: String,
    pub deleting: bool,
    pub finalizers: Vec<String>,
    pub owners: Vec<OwnerRef>,
}

impl Item {
    pub fn read(key: StorageKey, object: &Value) -> Self {
        let meta = &object["metadata"];
        let text = |of: &Value, key: &str| of[key].as_str().unwrap_or_default().to_owned();
        let list = |key: &str| meta[key].as_array().into_iter().flatten();
        Self {
            key,
            uid: text(meta, "uid"),
            deleting: meta["deletionTimestamp"].is_string(),
            finalizers: list("finalizers").filter_map(Value::as_str).map(str::to_owned).collect(),
            owners: list("ownerReferences")
                .map(|reference| OwnerRef {
                    uid: text(reference, "uid"),
                    api_version: text(reference, "apiVersion"),
                    kind: text(reference, "kind"),
                    name: text(reference, "name"),
                    blocks: reference["blockOwnerDeletion"] == true,
                })
                .collect(),
        }
    }

    pub fn has_finalizer(&self, name: &str) -> bool {
        self.finalizers.iter().any(|it| it == name)
    }
}

/// Parses only the part of an object that [`Item::read`] needs.
pub fn head(object: &[u8]) -> Option<Value> {
    #[derive(Deserialize, Serialize)]
    struct Head {
        metadata: Metadata,
    }
    #[derive(Default, Deserialize, Serialize)]
    #[serde(default, rename_all = "camelCase")]
    struct Metadata {
        uid: Value,
        deletion_timestamp: Value,
        finalizers: Value,
        owner_references: Value,
    }
    serde_json::to_value(serde_json::from_slice::<Head>(object).ok()?).ok()
}

/// All items, indexed by key, uid, owner and namespace.
#[derive(Debug, Default)]
pub struct Graph {
    items: BTreeMap<StorageKey, Item>,
    keys: BTreeMap<String, StorageKey>,
    dependents: BTreeMap<String, BTreeSet<StorageKey>>,
    by_namespace: BTreeMap<Arc<str>, BTreeSet<StorageKey>>,
}

impl Graph {
    pub fn put(&mut self, item: Item) {
        self.remove(&item.key.clone());
        self.keys.insert(item.uid.clone(), item.key.clone());
        let key = &item.key;
        self.by_namespace.entry(key.namespace.clone()).or_default().insert(key.clone());
        for owner in &item.owners {
            self.dependents.entry(owner.uid.clone()).or_default().insert(key.clone());
        }
        self.items.insert(item.key.clone(), item);
    }

    pub fn remove(&mut self, key: &StorageKey) -> Option<Item> {
        let item = self.items.remove(key)?;
        self.keys.remove(&item.uid);
        remove_from(&mut self.by_namespace, &key.namespace, key);
        for owner in &item.owners {
            remove_from(&mut self.dependents, &owner.uid, key);
        }
        Some(item)
    }

    pub fn get(&self, key: &StorageKey) -> Option<&Item> {
        self.items.get(key)
    }

    pub fn by_uid(&self, uid: &str) -> Option<&Item> {
        self.items.get(self.keys.get(uid)?)
    }

    pub fn dependents(&self, uid: &str) -> impl Iterator<Item = &Item> {
        self.dependents.get(uid).into_iter().flatten().filter_map(|it| self.items.get(it))
    }

    #[cfg(test)]
    pub fn iter(&self) -> impl Iterator<Item = &Item> {
        self.items.values()
    }

    /// The items in one namespace, sorted by kind.
    pub fn in_namespace(&self, namespace: &str) -> impl Iterator<Item = &Item> {
        self.by_namespace.get(namespace).into_iter().flatten().filter_map(|it| self.items.get(it))
    }
}

fn remove_from<K: Ord + Clone>(
    index: &mut BTreeMap<K, BTreeSet<StorageKey>>,
    entry: &K,
    key: &StorageKey,
) {
    if let Some(keys) = index.get_mut(entry) {
        keys.remove(key);
        if keys.is_empty() {
            index.remove(entry);
        }
    }
}
