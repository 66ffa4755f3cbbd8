//! Selects the backups to delete: by their age, by the rules of their Schedule, and on request.
//!
//! Only this controller sets the phase `Deleting`. The deletion of a Backup object never does, so
//! that neither a deleted namespace nor a prune from Git destroys data.

mod decide;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use kogge_api::velero::{BACKUP, DELETE_REQUEST, LOCATION, RESTORE, SCHEDULE};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, object};

use self::decide::{Observed, decide};
use super::{Backups, objects};

pub(crate) struct ExpiryController(pub Arc<Backups>);

impl Controller for ExpiryController {
    const NAME: &'static str = "backup-expiry";
    const PAUSED_IN_RECOVERY: bool = true;
    /// Each run reads all Backups.
    const DEBOUNCE: Duration = Duration::from_millis(500);

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let is = |kind| objects::is_own(&change.key, kind);
        let is_affected = if is(BACKUP) || is(RESTORE) {
            objects::changes_phase(change)
                || !objects::with_phase(change, BACKUP, |it| it == "Deleting").is_empty()
        } else {
            is(DELETE_REQUEST) || (is(SCHEDULE) || is(LOCATION)) && !change.is_status_only()
        };
        is_affected.then(|| objects::key(BACKUP, "")).into_iter().collect()
    }

    async fn reconcile(&self, _: &ObjectKey) -> Result<Requeue, Error> {
        let cache = &self.0.hub.cache;
        let deleting =
            objects::values(cache, BACKUP, "").filter(|it| it["status"]["phase"] == "Deleting");
        let obstacles = deleting.filter_map(|it| {
            Some((object::name(&it).to_owned(), it["status"]["message"].as_str()?.to_owned()))
        });
        let seen = Observed {
            obstacles: obstacles.collect(),
            backups: objects::backups(cache, ""),
            schedules: objects::schedules(cache),
            clusters: self.0.clusters.all(),
            locations: objects::locations(cache),
            restores: objects::restores(cache),
            requests: objects::values(cache, DELETE_REQUEST, "").collect(),
            now: self.0.now(),
        };
        self.0.apply(decide(&seen)).await
    }
}
