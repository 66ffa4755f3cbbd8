//! The revision up to which controllers have received the store's changes.

use kogge_model::object;
use serde_json::Value;
use tokio::sync::watch;

/// The newest revision that is cached and that every controller has received.
#[derive(Clone, Default)]
pub struct Revisions(watch::Sender<u64>);

impl Revisions {
    pub fn advance(&self, revision: u64) {
        self.0.send_replace(revision);
    }

    pub fn newest(&self) -> u64 {
        *self.0.borrow()
    }

    /// Returns when all controllers have received an object as it was written.
    pub async fn reached(&self, written: &Value) {
        self.reached_revision(object::resource_version(written).parse().unwrap_or(0)).await;
    }

    pub async fn reached_revision(&self, revision: u64) {
        // The sender lives as long as `self`.
        let _ = self.0.subscribe().wait_for(|it| revision <= *it).await;
    }
}
