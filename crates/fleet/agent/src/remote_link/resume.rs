//! Spares an agent that connects again the works that it already has.
//!
//! The agent sends a digest of its works. If the hub's works have the same digest, the hub sends
//! [`HubMessage::Unchanged`](super::HubMessage::Unchanged) in their place. The link then repeats the
//! works itself, so its reader always receives a whole set.

use std::{collections::BTreeMap, sync::Arc};

use kogge_model::ObjectKey;
use kogge_sync::canonical;

use crate::link::{Desired, Work};

/// The works in a series of messages.
#[derive(Default)]
pub(super) struct KnownWorks(BTreeMap<ObjectKey, Arc<Work>>);

impl KnownWorks {
    pub fn record(&mut self, desired: &Desired) {
        match desired {
            Desired::Begin { .. } => self.0.clear(),
            Desired::Put(work) => drop(self.0.insert(work.key.clone(), work.clone())),
            Desired::Remove { key, .. } | Desired::Release { key, .. } => drop(self.0.remove(key)),
            _ => {}
        }
    }

    pub fn works(&self) -> Vec<Arc<Work>> {
        self.0.values().cloned().collect()
    }
}

/// Returns the SHA-256 of works that are sorted by key, in hex. A work's hash stands for its manifest.
pub fn digest<'a>(works: impl Iterator<Item = &'a Arc<Work>>) -> String {
    let parts: Vec<_> =
        works.map(|it| (&it.key, &it.api_version, &it.hash, it.mode, &it.handling)).collect();
    canonical::hash(&serde_json::to_vec(&parts).expect("works are JSON"))
}
