//! Deletes the files of a Backup with the phase `Deleting`, then its Restores, and then the Backup.

use std::{sync::Arc, time::Duration};

use kogge_api::velero::{BACKUP, RESTORE};
use kogge_backup::{Backup, BackupPhase, Restore};
use kogge_bucket::{Error as BucketError, Keys};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::ObjectKey;
use serde_json::json;

use super::{
    Backups,
    effects::{Effect, Plan, Target},
    objects,
    storage::Failure,
};

const DELETED: &str = "Deleted";
const DELETION_FAILED: &str = "DeletionFailed";

const RETRY: Duration = Duration::from_secs(30);

pub(crate) struct EraseController(pub Arc<Backups>);

impl Controller for EraseController {
    const NAME: &'static str = "backup-erase";
    const CONCURRENCY: usize = 4;
    const PAUSED_IN_RECOVERY: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let mut keys = objects::with_phase(change, BACKUP, |it| it == "Deleting");
        keys.retain(|_| objects::changes_phase(change));
        keys
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let cache = &self.0.hub.cache;
        let backup = objects::backup(cache, &key.name);
        let Some(backup) = backup.filter(|it| it.status.phase == BackupPhase::Deleting) else {
            return Ok(None);
        };
        let mut restores = objects::restores(cache);
        restores.retain(|it| it.spec.backup_name == key.name);
        let result = self.delete_files(&backup, &restores).await;
        self.0.apply(decide(&backup, &restores, result)).await
    }
}

impl EraseController {
    async fn delete_files(&self, backup: &Backup, restores: &[Restore]) -> Result<(), Failure> {
        // A backup that has never begun has no files, and may have no location.
        if backup.status.start_timestamp.is_none() {
            return Ok(());
        }
        let location = self.0.open(&backup.spec.storage_location).await?;
        let is_another = match location.open(backup.name(), Keys::default()).await {
            Ok(stored) => !objects::describes(stored.marker(), backup),
            Err(BucketError::NotFound(_) | BucketError::Damaged { .. }) => false,
            Err(error) => return Err(error.into()),
        };
        if !is_another {
            location.delete_backup(backup.name()).await?;
        }
        for restore in restores {
            location.delete_restore(restore.name()).await?;
        }
        Ok(())
    }
}

fn decide(backup: &Backup, restores: &[Restore], deleted: Result<(), Failure>) -> Plan {
    let target = Target::new(BACKUP, &backup.metadata);
    if let Err(failure) = deleted {
        let message = format!("could not delete the files: {}", failure.message);
        let effects =
            vec![target.status(json!({"message": message})), target.warn(DELETION_FAILED, message)];
        return Plan { effects, requeue: Some(RETRY) };
    }
    let restores = restores.iter().map(|it| Effect::Delete(Target::new(RESTORE, &it.metadata)));
    let last = [Effect::Delete(target.clone()), target.note(DELETED, "deleted a backup".into())];
    restores.chain(last).collect::<Vec<_>>().into()
}
