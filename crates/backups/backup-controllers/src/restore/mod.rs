//! Runs Restores, a few at a time.
//!
//! A run saves its checkpoint in the status. After a stop of the hub, or the loss of the cluster or
//! the bucket, the next run continues from there.

mod decide;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use futures::FutureExt as _;
use kogge_api::velero::RESTORE;
use kogge_apiserver::User;
use kogge_backup::{Modifiers, Restore, RestorePhase, Source};
use kogge_client::{Client, Error};
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{
    ObjectKey, command, object,
    well_known::{RESTORE_USER, SYSTEM_NAMESPACE},
};
use kogge_transfer::{Checkpoint, Contents, Restored, Restoring};
use serde_json::{Value, json};

use self::decide::{Observed, POLL, after_failure, complete, decide, recorded_target};
use super::{
    Backups,
    effects::{Plan, Target},
    faults::Faults,
    objects,
    storage::Failure,
};

/// The user of a restore into the hub. Unlike the hub's own user, it passes all of admission.
pub const ON_HUB: &str = "system:kogge:restore";

/// The number of errors that a status quotes.
const QUOTED_ERRORS: usize = 3;

pub(crate) struct RestoreController(pub Arc<Backups>);

impl Controller for RestoreController {
    const NAME: &'static str = "restore";
    const CONCURRENCY: usize = 4;

    /// The controller's own writes affect nothing, so that a retry waits for its time.
    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let is_found = change.previous.is_none();
        objects::with_phase(change, RESTORE, |it| is_found || objects::is_new(it))
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Some(object) = self.0.hub.cache.value(key) else { return Ok(None) };
        let this = Target::of(RESTORE, &object);
        let is_new = objects::is_new(object::text(&object, "/status/phase"));
        let faults = if is_new { Faults::of(RESTORE, &object).messages() } else { Vec::new() };
        let plan = match Restore::from_value(&object) {
            _ if !faults.is_empty() => this.refuse(&faults).into(),
            Ok(restore) if is_new => decide(&self.observe(restore)),
            Ok(restore) if restore.status.phase == RestorePhase::InProgress => {
                tokio::select! {
                    plan = Box::pin(self.proceed(&this, restore, &object)) => plan,
                    () = self.deleted(&this) => Plan::default(),
                }
            }
            _ => Plan::default(),
        };
        self.0.apply(plan).await
    }
}

impl RestoreController {
    fn observe(&self, restore: Restore) -> Observed {
        let cache = &self.0.hub.cache;
        let spec = &restore.spec;
        let prefix =
            if spec.schedule_name.is_empty() { &spec.backup_name } else { &spec.schedule_name };
        Observed {
            backups: objects::backups(cache, prefix),
            awaits_listing: objects::locations(cache).iter().any(|it| it.status.phase.is_none()),
            clusters: self.0.clusters.all(),
            now: self.0.now(),
            restore,
        }
    }

    async fn deleted(&self, this: &Target) {
        while self.0.exists(this) {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    async fn proceed(&self, this: &Target, restore: Restore, object: &Value) -> Plan {
        // A wait is shown again after a checkpoint has removed its message.
        let failed = |failure| after_failure(this, &self.message(this), failure, self.0.now());
        let target = match recorded_target(&restore, &self.0.clusters.all()) {
            Ok(target) => target,
            Err(fault) => return failed(Failure::lasting(fault)),
        };
        if let Some(cluster) = target.cluster()
            && let Some(outage) = self.0.clusters.outage(cluster).await
        {
            return this.wait(&restore.status.message, format!("waiting: {outage}"), POLL);
        }
        let mut options = Restoring::new(restore, self.0.hub.now);
        // The objects that exist are skipped, so a restore can also start again without it.
        options.resume = serde_json::from_str(object::text(object, "/status/checkpoint")).ok();
        let backups = self.0.clone();
        let about = this.clone();
        options.save = Arc::new(move |it| save(backups.clone(), about.clone(), it).boxed());
        match self.run(options, &target).await {
            Ok((restored, unsaved)) => {
                let mut status = json!(restored.status);
                status["counts"] = json!(restored.report.counts);
                complete(
                    this,
                    status,
                    &[notes(&restored, &target), Vec::from_iter(unsaved)].concat(),
                )
            }
            Err(failure) => failed(failure),
        }
    }

    /// Restores the objects. The text is the reason why the restore's results could not be written
    /// to the location.
    async fn run(
        &self,
        mut options: Restoring,
        target: &Source,
    ) -> Result<(Restored, Option<String>), Failure> {
        let name = options.restore.spec.backup_name.clone();
        let backup = objects::backup(&self.0.hub.cache, &name)
            .ok_or_else(|| Failure::lasting(format!("the Backup {name} was deleted")))?;
        let failure = |it| Failure::of_transfer(&it, &grant(target));
        options.modifiers = self.modifiers(&options.restore)?;
        let location = self.0.open(&backup.spec.storage_location).await?;
        let stored = location.open(&name, self.0.keys(&backup.spec.storage_location)?).await?;
        let contents = Contents::open(&stored, &kogge_bucket::Limits::default()).await;
        let contents = contents.map_err(failure)?;
        let client = self.client(target)?;
        let restored =
            kogge_transfer::restore(&client, &contents, &options).await.map_err(failure)?;
        let stored = if location.is_read_only() { Ok(()) } else { restored.store(&location).await };
        Ok((restored, stored.err().map(|it| format!("could not store the results: {it}"))))
    }

    fn client(&self, target: &Source) -> Result<Client, Failure> {
        let server = &self.0.hub.server;
        match target {
            Source::Cluster(name) => self.0.cluster_client(name, RESTORE_USER),
            Source::Hub => Ok(kogge_client::from_service(server.local(User::system(ON_HUB)))),
        }
    }

    fn modifiers(&self, restore: &Restore) -> Result<Option<Modifiers>, Failure> {
        let Some(reference) = &restore.spec.resource_modifier else { return Ok(None) };
        let fault = |why: String| Failure::lasting(format!("spec.resourceModifier: {why}"));
        let key = ObjectKey::new("", "ConfigMap", SYSTEM_NAMESPACE, &reference.name);
        let found =
            self.0.hub.cache.value(&key).ok_or_else(|| fault(format!("{key} not found")))?;
        Modifiers::from_config_map(&found).map(Some).map_err(|it| fault(it.to_string()))
    }

    fn message(&self, this: &Target) -> String {
        let object = self.0.hub.cache.value(&objects::key(RESTORE, &this.name));
        object::text(&object.unwrap_or_default(), "/status/message").to_owned()
    }
}

async fn save(backups: Arc<Backups>, this: Target, checkpoint: Checkpoint) -> Result<(), String> {
    if !backups.exists(&this) {
        return Err("the Restore was deleted".to_owned());
    }
    let progress = checkpoint.progress();
    let status = json!({
        "checkpoint": json!(checkpoint).to_string(), "message": null,
        "progress": {"totalItems": progress.total, "itemsRestored": progress.done},
    });
    backups.apply(vec![this.status(status)]).await.map(drop).map_err(|it| it.chain())
}

/// The first errors, and the command that gives missing rights.
fn notes(restored: &Restored, target: &Source) -> Vec<String> {
    let errors = restored.report.results().errors;
    let advice = target.cluster().filter(|_| restored.denied > 0);
    errors
        .iter()
        .take(QUOTED_ERRORS)
        .cloned()
        .chain(advice.map(|_| format!("run: {}", grant(target))))
        .collect()
}

fn grant(target: &Source) -> String {
    command!("kogge backup grant --restore --cluster {}", target.name()).to_string()
}
