//! Validates a new Backup, creates the parts of a fleet backup, and queues it.

mod decide;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use kogge_api::velero::BACKUP;
use kogge_backup::Backup;
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, object};

use self::decide::{Observed, decide};
use super::{Backups, effects::Target, faults::Faults, objects};

pub(crate) struct BackupController(pub Arc<Backups>);

impl Controller for BackupController {
    const NAME: &'static str = "backup";

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        objects::with_phase(change, BACKUP, objects::is_new)
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let hub = &self.0.hub;
        let object = hub.cache.value(key);
        let Some(object) = object.filter(|it| objects::is_new(object::text(it, "/status/phase")))
        else {
            return Ok(None);
        };
        let faults = Faults::of(BACKUP, &object).messages();
        let Ok(backup) = Backup::from_value(&object) else {
            return self.0.apply(Target::of(BACKUP, &object).refuse(&faults)).await;
        };
        let seen = Observed {
            backup,
            faults,
            owners: object["metadata"]["ownerReferences"].clone(),
            locations: objects::locations(&hub.cache),
            clusters: self.0.clusters.all(),
            parts: objects::backups(&hub.cache, &format!("{}.", key.name)),
            hub_id: hub.server.store().id().to_string(),
            now: self.0.now(),
        };
        self.0.apply(decide(&seen)).await
    }
}
