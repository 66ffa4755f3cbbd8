//! Creates the Backups of a Schedule.

mod decide;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use kogge_api::velero::{BACKUP, SCHEDULE};
use kogge_backup::Schedule;
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, object};

use self::decide::{Observed, decide, refuse};
use super::{Backups, faults::Faults, objects};

pub(crate) struct ScheduleController(pub Arc<Backups>);

impl Controller for ScheduleController {
    const NAME: &'static str = "backup-schedule";
    const PAUSED_IN_RECOVERY: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        if objects::is_own(&change.key, SCHEDULE) {
            return vec![change.key.clone()];
        }
        if !objects::is_own(&change.key, BACKUP) || !objects::changes_phase(change) {
            return Vec::new();
        }
        // The label has only the start of a long name.
        let keys =
            self.0.hub.cache.keys(|(group, kind)| *group == change.key.group && kind == SCHEDULE);
        let is_author =
            |it: &ObjectKey| objects::is_own(it, SCHEDULE) && change.key.name.starts_with(&it.name);
        keys.into_iter().filter(is_author).collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let cache = &self.0.hub.cache;
        let Some(object) = cache.value(key).filter(|it| !object::is_deleting(it)) else {
            return Ok(None);
        };
        let faults = Faults::of(SCHEDULE, &object).messages();
        let Some(schedule) = Schedule::from_value(&object).ok().filter(|_| faults.is_empty())
        else {
            return self.0.apply(refuse(&object, &faults)).await;
        };
        let seen = Observed {
            schedule,
            status: object["status"].clone(),
            backups: objects::backups(cache, &format!("{}-", key.name)),
            now: (self.0.hub.now)(),
        };
        self.0.apply(decide(&seen)).await
    }
}
