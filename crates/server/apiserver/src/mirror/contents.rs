//! The objects of a mirror, by origin. A stored object hides an origin's object with the same key.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use futures::FutureExt as _;
use kogge_model::{
    budget::{Usage, record_cut},
    well_known::CLUSTER_LABEL,
};
use kogge_store::{Change, Entry, Expect, Key, Op, Page, RangeQuery, Revision, Store};

pub(super) struct Contents {
    /// The store's revision up to which `stored` is complete.
    pub stored_revision: Option<Revision>,
    /// The revision of each stored object.
    stored: BTreeMap<Key, Revision>,
    /// The stored objects that may have the label of an origin.
    labelled: BTreeSet<Key>,
    origins: BTreeMap<String, Origin>,
    merged: Arc<dyn Store>,
    /// The bytes that the namespaces of one origin share.
    pub limit: usize,
}

#[derive(Default)]
struct Origin {
    objects: BTreeMap<Key, Mirrored>,
    usage: Usage,
    /// The namespaces that lack objects or changes since the last list, as they were over their share.
    cut: BTreeSet<String>,
}

impl Origin {
    /// Returns whether the object may take this size. If not, its last version stays.
    fn admits(&mut self, key: &str, size: usize, limit: usize) -> bool {
        let known = self.objects.get_mut(key);
        let grows = known.as_ref().is_none_or(|it| it.size() < size);
        if !grows || self.usage.admits(namespace_of(key), limit) {
            return true;
        }
        if let Some(known) = known {
            known.is_stale = false;
        }
        record_cut(&mut self.cut, namespace_of(key));
        false
    }
}

/// For a kind without namespaces it is the kind's name, so that all objects have one share.
fn namespace_of(key: &str) -> &str {
    key.rsplit('/').nth(1).unwrap_or_default()
}

struct Mirrored {
    /// The resourceVersion at the origin.
    version: Box<str>,
    bytes: Bytes,
    is_stale: bool,
}

impl Mirrored {
    fn size(&self) -> usize {
        self.version.len() + self.bytes.len()
    }
}

impl Contents {
    pub fn new(merged: Arc<dyn Store>) -> Self {
        Self {
            stored_revision: None,
            stored: BTreeMap::new(),
            labelled: BTreeSet::new(),
            origins: BTreeMap::new(),
            merged,
            limit: usize::MAX,
        }
    }

    pub fn upsert(&mut self, origin: &str, key: &str, version: &str, bytes: Bytes) -> usize {
        let known = self.origins.entry(origin.to_owned()).or_default();
        if !known.admits(key, version.len() + bytes.len(), self.limit) {
            return known.usage.total();
        }
        let (key, bytes) = match self.merged.get(key) {
            // An unchanged object keeps sharing its memory with the merged store.
            Some(known) if known.value == bytes => (known.key, known.value),
            Some(known) => (known.key, bytes),
            None => (key.into(), bytes),
        };
        if !self.stored.contains_key(&key) {
            self.publish(&key, Some(bytes.clone()));
        }
        let origin = self.origins.entry(origin.to_owned()).or_default();
        let object = Mirrored { version: version.into(), bytes, is_stale: false };
        origin.usage.add(namespace_of(&key), object.size());
        let before = origin.objects.insert(key.clone(), object);
        origin.usage.subtract(namespace_of(&key), before.map_or(0, |it| it.size()));
        origin.usage.total()
    }

    pub fn cut(&self, origin: &str) -> BTreeSet<String> {
        self.origins.get(origin).map(|it| it.cut.clone()).unwrap_or_default()
    }

    pub fn has_space_again(&self, origin: &str) -> bool {
        self.origins
            .get(origin)
            .is_some_and(|it| !it.cut.is_empty() && it.usage.has_space(self.limit))
    }

    pub fn remove(&mut self, origin: &str, key: &str) {
        let Some(origin) = self.origins.get_mut(origin) else { return };
        let Some((key, object)) = origin.objects.remove_entry(key) else { return };
        origin.usage.subtract(namespace_of(&key), object.size());
        if !self.stored.contains_key(&key) {
            self.publish(&key, None);
        }
    }

    pub fn mark_stale(&mut self, origin: &str) {
        let Some(origin) = self.origins.get_mut(origin) else { return };
        origin.cut.clear();
        origin.objects.values_mut().for_each(|it| it.is_stale = true);
    }

    pub fn remove_stale(&mut self, origin: &str) {
        let objects = self.origins.get(origin).into_iter().flat_map(|it| &it.objects);
        let stale: Vec<Key> =
            objects.filter(|(_, object)| object.is_stale).map(|(key, _)| key.clone()).collect();
        for key in stale {
            self.remove(origin, &key);
        }
        self.origins.retain(|_, it| !it.objects.is_empty());
    }

    /// Records a stored object, or its deletion.
    pub fn set_stored(&mut self, key: &Key, entry: Option<Entry>) {
        self.labelled.remove(key);
        if let Some(entry) = entry {
            if String::from_utf8_lossy(&entry.value).contains(CLUSTER_LABEL) {
                self.labelled.insert(entry.key.clone());
            }
            self.stored.insert(entry.key, entry.modified);
            self.publish(key, Some(entry.value));
        } else if self.stored.remove(key).is_some() {
            self.publish(key, None);
            self.publish(key, self.mirrored(key).map(|it| it.bytes.clone()));
        }
    }

    pub fn replace_stored(&mut self, entries: Vec<Entry>) {
        let mut deleted: BTreeSet<Key> = self.stored.keys().cloned().collect();
        for entry in entries {
            deleted.remove(&entry.key);
            self.set_stored(&entry.key.clone(), Some(entry));
        }
        for key in deleted {
            self.set_stored(&key, None);
        }
    }

    pub fn origin_version(&self, key: &str, version: Revision) -> Option<String> {
        self.merged.get(key).filter(|it| it.modified == version)?;
        let stored = self.stored.get(key).map(ToString::to_string);
        stored.or_else(|| Some(self.mirrored(key)?.version.to_string()))
    }

    /// Reads a page like the merged store, but may leave out objects without the label of one of these
    /// origins. `None` if the store does not have the revision.
    pub fn range_of(&self, origins: &[String], query: &RangeQuery) -> Option<Page> {
        let revision = query.at.unwrap_or_else(|| self.merged.revision());
        // The first change of a key after that revision has its state at that revision.
        let mut changes = self.merged.watch(&query.prefix, revision).ok()?;
        let mut earlier = BTreeMap::new();
        while let Some(event) = changes.next().now_or_never() {
            let event = event?;
            earlier.entry(event.key).or_insert(event.previous);
        }
        let of_origins = origins.iter().filter_map(|it| self.origins.get(it));
        let keys =
            of_origins.flat_map(|it| it.objects.keys()).chain(&self.labelled).chain(earlier.keys());
        let is_wanted =
            |key: &&Key| key.starts_with(&query.prefix) && query.after.as_ref() < Some(*key);
        let keys: BTreeSet<&Key> = keys.filter(is_wanted).collect();
        let read = |key: &Key| earlier.get(key).cloned().unwrap_or_else(|| self.merged.get(key));
        let mut found = keys.into_iter().filter_map(read);
        let limit = if query.limit == 0 { usize::MAX } else { query.limit };
        let entries = found.by_ref().take(limit).collect();
        Some(Page { entries, revision, remaining: found.count() })
    }

    fn mirrored(&self, key: &str) -> Option<&Mirrored> {
        self.origins.values().find_map(|it| it.objects.get(key))
    }

    /// Writes to the merged store, unless that has this value already.
    fn publish(&self, key: &Key, value: Option<Bytes>) {
        if self.merged.get(key).map(|it| it.value) != value {
            let change = value.map_or(Change::Delete, Change::Put);
            // A store in memory commits during the call, and cannot fail without a condition.
            drop(self.merged.txn(vec![Op { key: key.clone(), expect: Expect::Anything, change }]));
        }
    }
}
