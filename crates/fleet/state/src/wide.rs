//! Turns for the work on a template with many clusters.
//!
//! Such a step takes up to a second. Many of them at once would keep the hub from sending heartbeats,
//! and all agents would connect again.

use kogge_engine::cache::Cache;
use kogge_model::ObjectKey;
use tokio::sync::{Mutex, MutexGuard};

/// The bytes of a binding with about a hundred clusters and their statuses.
const WIDE: usize = 32 << 10;

#[derive(Default)]
pub struct WideTurn(Mutex<()>);

impl WideTurn {
    /// Returns at once for other templates.
    pub async fn take(&self, cache: &Cache, template: &ObjectKey) -> Option<MutexGuard<'_, ()>> {
        cache.stored_binding(template).filter(|it| it.bytes.len() > WIDE)?;
        let turn = self.0.lock().await;
        tokio::task::yield_now().await;
        Some(turn)
    }
}
