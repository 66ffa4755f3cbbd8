//! The memory of `destination::untouched`.

use std::{collections::BTreeMap, sync::Mutex};

use kogge_model::{ObjectKey, locks};
use kogge_sync::live::Fingerprint;
use tokio::time::Instant;

/// The last full check of each instance that has found nothing to do.
#[derive(Default)]
pub struct Checks(pub(crate) Mutex<BTreeMap<ObjectKey, Check>>);

pub(crate) struct Check {
    pub inputs: String,
    pub fingerprint: Fingerprint,
    pub time: Instant,
    /// The last time at which the agent had the objects to repair.
    pub published_at: Instant,
}

impl Checks {
    pub fn forget(&self, owner: &ObjectKey) {
        locks::lock(&self.0).remove(owner);
    }
}
