//! Counts events by their kinds.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

/// The numbers of some events, by their kinds.
pub type Counts = BTreeMap<String, u64>;

/// Counts in several tasks. All clones share their counts.
#[derive(Clone, Default)]
pub struct Counter(Arc<Mutex<Counts>>);

impl Counter {
    pub fn add(&self, kind: &str, count: u64) {
        *self.0.lock().unwrap().entry(kind.to_owned()).or_default() += count;
    }

    pub fn counts(&self) -> Counts {
        self.0.lock().unwrap().clone()
    }
}
