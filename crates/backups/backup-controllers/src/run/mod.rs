//! Takes the queued Backups, a few at a time, and writes their files.
//!
//! A Backup that is `InProgress` at the start of the hub runs again, unless its location shows that
//! it is complete.

mod decide;
#[cfg(test)]
mod tests;

use std::{convert::Infallible, sync::Arc, time::Duration};

use kogge_api::velero::BACKUP;
use kogge_backup::{Backup, BackupPhase, BackupStatus, Source};
use kogge_bucket::{Error as BucketError, File, Keys};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, command, object, well_known::BACKUP_USER};
use kogge_transfer::{Progress, Take, Taken};
use serde_json::{Value, json};
use tokio::sync::watch;

use self::decide::{Observed, Step, after_failure, complete, decide};
use super::{Backups, effects::Target, objects, storage::Failure};
use crate::snapshot::Snapshot;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// The number of errors that a status quotes.
const QUOTED_ERRORS: usize = 3;

pub(crate) struct RunController(pub Arc<Backups>);

impl Controller for RunController {
    const NAME: &'static str = "backup-run";
    const CONCURRENCY: usize = 4;

    /// The controller's own writes affect nothing, so that a retry waits for its time.
    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let mut keys = objects::with_phase(change, BACKUP, is_due);
        let was_due = |it: Value| is_due(object::text(&it, "/status/phase"));
        keys.retain(|_| !change.previous.as_ref().is_some_and(|it| was_due(it.value())));
        keys
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Some(mut seen) = self.observe(key).await else { return Ok(None) };
        let mut step = decide(&seen);
        let _long_task = self.0.hub.long_tasks.begin().await;
        loop {
            match step {
                Step::Apply(plan) => return self.0.apply(plan).await,
                Step::GiveUp(plan) => {
                    self.remove_remains(&seen).await;
                    return self.0.apply(plan).await;
                }
                Step::Begin(plan) => {
                    self.0.apply(plan).await?;
                    seen.backup.status = BackupStatus {
                        phase: BackupPhase::InProgress,
                        start_timestamp: Some(seen.now),
                        expiration: seen.backup.status.expiration,
                        ..BackupStatus::default()
                    };
                    let result = self.attempt(&seen).await;
                    seen.now = self.0.now();
                    step = match result {
                        Ok(taken) => conclude(&seen, &taken),
                        Err(failure) => after_failure(&seen, failure),
                    };
                }
            }
        }
    }
}

fn is_due(phase: &str) -> bool {
    matches!(phase, "Queued" | "ReadyToStart" | "InProgress")
}

impl RunController {
    async fn observe(&self, key: &ObjectKey) -> Option<Observed> {
        let object = self.0.hub.cache.value(key)?;
        let backup = Backup::from_value(&object).ok();
        let backup = backup.filter(|_| is_due(object::text(&object, "/status/phase")))?;
        let outage = match backup.source() {
            Source::Cluster(name) => self.0.clusters.outage(&name).await,
            Source::Hub => None,
        };
        Some(Observed {
            attempts: object["status"]["attempts"].as_u64().unwrap_or(0),
            message: object::text(&object, "/status/message").to_owned(),
            marker: self.marker(&backup).await,
            outage,
            is_recovering: self.0.hub.recovery.is_active(),
            hub_started: self.0.started,
            now: self.0.now(),
            backup,
        })
    }

    async fn marker(&self, backup: &Backup) -> Result<Option<Value>, Failure> {
        let location = self.0.open(&backup.spec.storage_location).await?;
        location.validate().await?;
        match location.open(backup.name(), Keys::default()).await {
            Ok(stored) => Ok(Some(stored.marker().clone())),
            Err(BucketError::NotFound(_)) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// As in Velero, the deletion of the Backup does not end it.
    async fn attempt(&self, seen: &Observed) -> Result<Taken, Failure> {
        let (send, progress) = watch::channel(None);
        let mut take = Take::new(seen.backup.clone(), self.0.hub.now);
        take.progress = Arc::new(move |it| {
            send.send_replace(Some(it));
        });
        let target = seen.target();
        tokio::select! {
            result = Box::pin(self.take(take)) => result,
            never = self.report(&target, progress) => match never {},
        }
    }

    async fn take(&self, mut take: Take) -> Result<Taken, Failure> {
        let location = self.0.open(&take.backup.spec.storage_location).await?;
        let source = take.backup.source();
        let taken = match &source {
            Source::Cluster(name) => {
                let client = self.0.cluster_client(name, BACKUP_USER)?;
                kogge_transfer::take(&client, &location, take).await
            }
            Source::Hub => {
                let snapshot = Snapshot::take(&self.0.hub.server, &self.0.host).await;
                let snapshot = snapshot.map_err(|it| Failure::lasting(it.to_string()))?;
                take.backup.metadata.annotations.extend(snapshot.annotations.clone());
                if location.is_encrypted() && take.backup.spec.filters().is_empty() {
                    let identity = self.0.host.identity().map_err(|it| {
                        Failure::lasting(format!("could not read the hub's identity: {it}"))
                    })?;
                    take.extra_files.extend(identity.map(|it| (File::Identity, it)));
                }
                kogge_transfer::take(&snapshot.client, &location, take).await
            }
        };
        taken.map_err(|it| Failure::of_transfer(&it, &grant(&source)))
    }

    /// Writes the progress into the status.
    async fn report(
        &self,
        target: &Target,
        mut progress: watch::Receiver<Option<Progress>>,
    ) -> Infallible {
        loop {
            tokio::time::sleep(PROGRESS_INTERVAL).await;
            let is_new = progress.has_changed().unwrap_or(false);
            let newest = progress.borrow_and_update().as_ref().map(|it| (it.total, it.done));
            if let Some((total, done)) = newest.filter(|_| is_new) {
                let status = json!({"progress": {"totalItems": total, "itemsBackedUp": done}});
                // The next report, or the result, makes up for a failed write.
                let _ = self.0.apply(vec![target.status(status)]).await;
            }
        }
    }

    /// If this fails, the deletion of the Backup removes the files.
    async fn remove_remains(&self, seen: &Observed) {
        let backup = &seen.backup;
        if backup.status.start_timestamp.is_some()
            && let Ok(location) = self.0.open(&backup.spec.storage_location).await
        {
            let _ = location.remove_remains(backup.name()).await;
        }
    }
}

fn conclude(seen: &Observed, taken: &Taken) -> Step {
    let mut errors: Vec<String> = taken.errors.iter().take(QUOTED_ERRORS).cloned().collect();
    if taken.denied > 0 {
        errors.push(format!("run: {}", grant(&seen.backup.source())));
    }
    let errors = (!errors.is_empty()).then(|| errors.join("; "));
    Step::Apply(complete(&seen.target(), &taken.backup.to_value(), errors))
}

fn grant(source: &Source) -> String {
    command!("kogge backup grant --cluster {}", source.name()).to_string()
}
