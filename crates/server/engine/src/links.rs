//! References between objects, which can be looked up from both ends.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::ObjectKey;

#[derive(Default)]
pub struct Links {
    targets: BTreeMap<ObjectKey, Vec<ObjectKey>>,
    referrers: BTreeMap<ObjectKey, BTreeSet<ObjectKey>>,
}

impl Links {
    /// Replaces the references of an object.
    pub fn set(&mut self, from: &ObjectKey, targets: Vec<ObjectKey>) {
        for key in self.targets.remove(from).unwrap_or_default() {
            if let Some(referrers) = self.referrers.get_mut(&key) {
                referrers.remove(from);
                if referrers.is_empty() {
                    self.referrers.remove(&key);
                }
            }
        }
        for key in &targets {
            self.referrers.entry(key.clone()).or_default().insert(from.clone());
        }
        if !targets.is_empty() {
            self.targets.insert(from.clone(), targets);
        }
    }

    /// The objects to which this one refers.
    pub fn targets(&self, from: &ObjectKey) -> &[ObjectKey] {
        self.targets.get(from).map_or(&[], Vec::as_slice)
    }

    /// The objects that refer to this one.
    pub fn referrers(&self, key: &ObjectKey) -> impl Iterator<Item = &ObjectKey> {
        self.referrers.get(key).into_iter().flatten()
    }
}
