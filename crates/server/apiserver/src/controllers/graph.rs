//! A graph of all objects. It stores only their identity, owners and finalizers.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// The key of an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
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
    /// Parses only the fields that an item has. Stored metadata always has these types.
    pub fn read<'de>(key: StorageKey, object: impl Deserializer<'de>) -> Option<Self> {
        #[derive(Deserialize)]
        struct Head {
            metadata: Metadata,
        }
        #[derive(Default, Deserialize)]
        #[serde(default, rename_all = "camelCase")]
        struct Metadata {
            uid: String,
            deletion_timestamp: Option<String>,
            finalizers: Option<Vec<String>>,
            owner_references: Option<Vec<Value>>,
        }
        let Head { metadata } = Head::deserialize(object).ok()?;
        let text = |of: &Value, key: &str| of[key].as_str().unwrap_or_default().to_owned();
        let owners = metadata.owner_references.iter().flatten().map(|reference| OwnerRef {
            uid: text(reference, "uid"),
            api_version: text(reference, "apiVersion"),
            kind: text(reference, "kind"),
            name: text(reference, "name"),
            blocks: reference["blockOwnerDeletion"] == true,
        });
        Some(Self {
            key,
            owners: owners.collect(),
            uid: metadata.uid,
            deleting: metadata.deletion_timestamp.is_some(),
            finalizers: metadata.finalizers.unwrap_or_default(),
        })
    }

    pub fn has_finalizer(&self, name: &str) -> bool {
        self.finalizers.iter().any(|it| it == name)
    }
}

/// All items, indexed by key, uid, owner and namespace.
#[derive(Debug, Default)]
pub struct Graph {
    items: HashMap<StorageKey, Box<Item>>,
    keys: HashMap<String, StorageKey>,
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
        self.items.insert(item.key.clone(), Box::new(item));
    }

    pub fn remove(&mut self, key: &StorageKey) -> Option<Item> {
        let item = self.items.remove(key)?;
        self.keys.remove(&item.uid);
        remove_from(&mut self.by_namespace, &key.namespace, key);
        for owner in &item.owners {
            remove_from(&mut self.dependents, &owner.uid, key);
        }
        Some(*item)
    }

    pub fn get(&self, key: &StorageKey) -> Option<&Item> {
        self.items.get(key).map(Box::as_ref)
    }

    pub fn by_uid(&self, uid: &str) -> Option<&Item> {
        self.get(self.keys.get(uid)?)
    }

    pub fn dependents(&self, uid: &str) -> impl Iterator<Item = &Item> {
        self.dependents.get(uid).into_iter().flatten().filter_map(|it| self.get(it))
    }

    #[cfg(test)]
    pub fn iter(&self) -> impl Iterator<Item = &Item> {
        self.by_namespace.keys().flat_map(|it| self.in_namespace(it))
    }

    /// The items in one namespace, sorted by kind.
    pub fn in_namespace(&self, namespace: &str) -> impl Iterator<Item = &Item> {
        self.by_namespace.get(namespace).into_iter().flatten().filter_map(|it| self.get(it))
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
