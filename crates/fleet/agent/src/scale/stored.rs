//! The ConfigMap with the autoscaler's timers, so that they survive a restart and a new leader.
//!
//! On a read-only cluster the timers are only in memory.

use std::time::Duration;

use kogge_autoscale::Memory;
use kogge_client::{Apply, Client, DeleteOptions};
use kogge_model::{
    Resource, object,
    well_known::{AUTOSCALER_STATE, SYSTEM_NAMESPACE},
};
use serde_json::json;
use tokio::time::timeout;

use crate::FIELD_MANAGER;

/// The time limit of a write. It is short, because new nodes wait for it.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct Stored {
    /// `None` until it is loaded.
    memory: Option<Memory>,
    /// The ConfigMap is behind `memory`.
    is_behind: bool,
    is_refused: bool,
}

impl Stored {
    /// Returns the memory, or `None` if the first read has to be repeated.
    pub async fn load(&mut self, client: &Client, cluster: &str) -> Option<Memory> {
        if client.is_read_only() {
            self.memory.get_or_insert_default();
        }
        if self.memory.is_none() {
            let found =
                client.get(&Resource::config_maps(), SYSTEM_NAMESPACE, AUTOSCALER_STATE).await;
            self.memory = Some(match found {
                Ok(found) => serde_json::from_str(object::text(&found, "/data/state")).unwrap_or_else(|error| {
                    tracing::warn!(cluster, %error, "the timers of the node autoscaler start again");
                    Memory::default()
                }),
                Err(error) if error.is_not_found() || error.is_forbidden() => Memory::default(),
                Err(_) => return None,
            });
        }
        self.memory.clone()
    }

    /// Keeps the memory, and writes it if it has changed. A failure does not stop the scaling.
    pub async fn save(&mut self, client: &Client, cluster: &str, memory: Memory) {
        let is_new = self.memory.as_ref() != Some(&memory);
        if (is_new || self.is_behind) && !client.is_read_only() {
            let object = json!({"apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {"name": AUTOSCALER_STATE, "namespace": SYSTEM_NAMESPACE},
                "data": {"state": json!(memory).to_string()}});
            let options = Apply { manager: FIELD_MANAGER, force: true, dry_run: false };
            let written =
                timeout(WRITE_TIMEOUT, client.apply(&Resource::config_maps(), &object, options))
                    .await;
            let is_first_failure = !self.is_behind;
            self.is_behind = !matches!(written, Ok(Ok(_)));
            self.is_refused = matches!(&written, Ok(Err(error)) if error.is_forbidden());
            if let Ok(Err(error)) = written
                && is_first_failure
                && !error.is_not_found()
            {
                tracing::warn!(
                    cluster,
                    error = error.chain(),
                    "could not store the timers of the node autoscaler"
                );
            }
        }
        self.memory = Some(memory);
    }

    /// Changes the memory. The next round writes it.
    pub fn change(&mut self, change: impl FnOnce(&mut Memory)) {
        change(self.memory.get_or_insert_default());
        self.is_behind = true;
    }

    /// Returns the right that is missing.
    pub fn refused(&self) -> Option<String> {
        self.is_refused
            .then(|| format!("write the ConfigMap {SYSTEM_NAMESPACE}/{AUTOSCALER_STATE}"))
    }

    /// Deletes the ConfigMap. If that fails, it holds no timer any more.
    pub async fn delete(&self, client: &Client) {
        if client.is_read_only() {
            return;
        }
        let maps = Resource::config_maps();
        let options = DeleteOptions::default();
        let _ = client.delete(&maps, SYSTEM_NAMESPACE, AUTOSCALER_STATE, &options).await;
    }
}
