//! Stores the deletions that clusters have not carried out, so that they survive a restart.
//!
//! Most end within moments, and are never written. If the hub stops before a write, the agent
//! treats the object as moved: it keeps data, and holds a mass deletion for approval. Only orphaned
//! pods would be lost, so their owner stays on the hub until [`is_stored`].

use std::{collections::BTreeSet, sync::Mutex, time::Duration};

use kogge_agent::link::Propagation;
use kogge_client::{Apply, Error};
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, Resource, locks};
use kogge_state::{
    context::{Context, Shared},
    deletions,
    signals::{Signal, Wakes},
    works::deletions::Deletions,
};
use kogge_sync::{data::is_data, strip::INTERNAL_MANAGER};
use serde_json::{Value, json};

/// The time that connected agents get before a deletion is written.
const GRACE: Duration = Duration::from_secs(1);

pub struct DeletionsController {
    hub: Shared,
    /// Deleted objects whose write may wait for [`GRACE`].
    patient: Mutex<BTreeSet<ObjectKey>>,
}

impl DeletionsController {
    pub fn new(hub: Shared) -> Self {
        Self { hub, patient: Mutex::default() }
    }
}

/// Whether the store has the present deletion of an object, or no cluster waits for one.
pub fn is_stored(hub: &Context, key: &ObjectKey) -> bool {
    let pending = hub.works.deletions(key);
    let stored = stored(hub, key).unwrap_or_default();
    pending.iter().all(|(cluster, it)| stored.get(cluster) == Some(it))
}

fn stored(hub: &Context, key: &ObjectKey) -> Option<Deletions> {
    let record = hub.cache.value(&deletions::record_key(key))?;
    Some(deletions::read(&record).map(|(_, stored)| stored).unwrap_or_default())
}

impl Wakes for DeletionsController {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            Signal::DeletionConfirmed(key) => vec![key.clone()],
            Signal::DeletionsDropped => {
                let records = self.hub.cache.with_prefix(&deletions::prefix(), |_| true);
                records
                    .iter()
                    .filter_map(|it| deletions::read::<Value>(&it.value()))
                    .map(|(key, _)| key)
                    .collect()
            }
            _ => Vec::new(),
        }
    }
}

impl Controller for DeletionsController {
    const NAME: &'static str = "deletions";

    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        let Some(last) = change.object.as_ref().or(change.previous.as_ref()) else {
            return Vec::new();
        };
        if deletions::is_record(key) {
            return Vec::from_iter(deletions::read::<Value>(&last.value()).map(|(owner, _)| owner));
        }
        // Without its previous state, a listed object may have replaced another one.
        let may_be_deleted =
            change.object.is_none() || change.previous.is_none() || last.is_deleting();
        if !may_be_deleted {
            return Vec::new();
        }
        if self.hub.works.deletions(key).is_empty() {
            // The return of an object to Git has cancelled its deletion.
            let is_stored = self.hub.cache.get(&deletions::record_key(key)).is_some();
            return Vec::from_iter(is_stored.then(|| key.clone()));
        }
        if !is_data(&last.value()) {
            locks::lock(&self.patient).insert(key.clone());
        }
        vec![key.clone()]
    }

    fn affected_keys(&self, _: &Changed) -> Vec<ObjectKey> {
        Vec::new()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let hub = &self.hub;
        let resource = Resource::config_maps();
        let is_patient = locks::lock(&self.patient).remove(key);
        let pending = hub.works.deletions(key);
        let stored = stored(hub, key);
        let orphans = pending.values().any(|it| it.propagation == Propagation::Orphan);
        if is_patient && stored.is_none() && !orphans && hub.works.are_listening(pending.keys()) {
            return Ok(Some(GRACE));
        }
        let (finished, pending) = hub.works.begin_record(key);
        if pending.is_empty() && (stored.is_some() || !finished.is_empty()) {
            let ObjectKey { namespace, name, .. } = deletions::record_key(key);
            hub.delete(&resource, &namespace, &name).await?;
        } else if !pending.is_empty() && stored.as_ref() != Some(&pending) {
            let options = Apply { manager: INTERNAL_MANAGER, force: true, dry_run: false };
            let record = deletions::record(key, &json!(pending));
            let written = hub.client.apply(&resource, &record, options).await?;
            hub.revisions.reached(&written).await;
        }
        hub.works.end_deletions(key, &finished);
        Ok(None)
    }
}
