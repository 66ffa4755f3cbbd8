//! Checks each BackupStorageLocation, and keeps a Backup for each backup in it.

mod decide;
mod listing;
mod shared_key;
mod status;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_api::{
    reason,
    velero::{LOCATION, PREFIX_PER_CLUSTER},
};
use kogge_backup::Location;
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, locks, object, well_known::SYSTEM_NAMESPACE};
use serde_json::{Value, json};
use tokio::time::Instant;

use self::{
    decide::{Gaps, needs_test_write, periods, sync},
    status::{Visit, validated},
};
use super::{
    Backups,
    effects::Target,
    objects,
    storage::{Failure, secrets_of},
};

pub(crate) struct LocationController {
    backups: Arc<Backups>,
    timers: Mutex<BTreeMap<ObjectKey, Timers>>,
}

/// The times at which the check and the listing are due. `None` is never.
#[derive(Clone)]
struct Timers {
    /// The uid, the spec, the revisions of the Secrets, and whether clusters have the key. A change makes
    /// both steps due.
    inputs: Value,
    check: Option<Instant>,
    listing: Option<Instant>,
}

impl Controller for LocationController {
    const NAME: &'static str = "backup-location";

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if objects::is_own(key, LOCATION) {
            return vec![key.clone()];
        }
        let is_of_velero = shared_key::is_input(key) && !change.is_status_only();
        if !is_of_velero && (key.kind != "Secret" || key.namespace != SYSTEM_NAMESPACE) {
            return Vec::new();
        }
        let locations = objects::values(&self.backups.hub.cache, LOCATION, "");
        locations
            .filter(|it| is_of_velero || secrets_of(it).contains(key))
            .map(|it| ObjectKey::of(&it))
            .collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Some(object) = self.backups.hub.cache.value(key) else {
            locks::lock(&self.timers).remove(key);
            return Ok(None);
        };
        let target = Target::of(LOCATION, &object);
        let is_key_on_clusters = shared_key::is_on_clusters(&self.backups.hub.cache, &object);
        let mut timers = self.timers(key, &object, is_key_on_clusters);
        let periods = periods(Location::from_value(&object).ok().as_ref());
        let is_due = |time: Option<Instant>| time.is_some_and(|it| it <= Instant::now());
        let after = |period: Option<Duration>| Instant::now().checked_add(period?);
        let is_listing = is_due(timers.listing) && periods.listing.is_some();
        if is_due(timers.check) || is_listing {
            let result = self.visit(&target, &object, is_listing).await;
            timers.check = after(if result.is_ok() { periods.check } else { Some(periods.retry) });
            if is_due(timers.listing) {
                timers.listing = if result.is_ok() { after(periods.listing) } else { timers.check };
            }
            let visit = Visit { result, is_key_on_clusters };
            self.backups.apply(validated(&object, visit, self.backups.now())).await?;
        }
        let next = [timers.check, timers.listing].into_iter().flatten().min();
        locks::lock(&self.timers).insert(key.clone(), timers);
        Ok(next.map(|it| it.saturating_duration_since(Instant::now())))
    }
}

impl LocationController {
    pub fn new(backups: Arc<Backups>) -> Self {
        Self { backups, timers: Mutex::default() }
    }

    fn timers(&self, key: &ObjectKey, location: &Value, is_key_on_clusters: bool) -> Timers {
        let secrets =
            secrets_of(location).map(|it| Some(self.backups.hub.cache.get(&it)?.revision));
        let inputs =
            json!([location["metadata"]["uid"], location["spec"], secrets, is_key_on_clusters]);
        let known = locks::lock(&self.timers).get(key).filter(|it| it.inputs == inputs).cloned();
        let now = Some(Instant::now());
        known.unwrap_or(Timers { inputs, check: now, listing: now })
    }

    /// Checks a location. With `is_listing`, also creates and deletes its Backups, and returns the
    /// clusters of which it lacks some.
    async fn visit(
        &self,
        target: &Target,
        stored: &Value,
        is_listing: bool,
    ) -> Result<Option<Gaps>, Failure> {
        let hub = &self.backups.hub;
        let location = self.backups.open(&target.name).await?;
        let is_per_cluster = object::annotation(stored, PREFIX_PER_CLUSTER) == Some("true");
        if is_per_cluster {
            drop(listing::clusters(&location).await?);
        } else {
            location.validate().await?;
        }
        if needs_test_write(stored) {
            location.test_write().await?;
        }
        if !is_listing {
            return Ok(None);
        }
        let members = is_per_cluster.then(|| self.backups.clusters.names());
        let known = objects::backups(&hub.cache, "");
        let listing = listing::read(&location, &target.name, members, known).await?;
        for effect in sync(target, &listing, &hub.server.store().id().to_string()) {
            // One backup with invalid metadata must not hide the others.
            if let Err(error) = self.backups.apply(vec![effect]).await {
                self.backups.record(target, true, reason::UNREADABLE_BACKUP, error.chain());
            }
        }
        Ok(Some(listing.gaps))
    }
}
