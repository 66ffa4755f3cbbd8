//! The hooks and the options of an Application that count at its deletion.

use std::time::Duration;

use kogge_api::{
    flux::{Kustomization, SyncPart, SyncPhase, SyncStep},
    reason,
};
use kogge_argo::sync::{self, Options, run};
use kogge_client::Error;
use kogge_engine::runner::Requeue;
use kogge_flux_core::destination::Destination;
use kogge_flux_removal as removal;
use kogge_model::ObjectKey;
use kogge_sync::gate::Change;
use serde_json::Value;

use super::hooks::{Hooks, Progress};
use crate::{
    KustomizationController,
    apply::Refused,
    decide::{Attempt, Outcome},
    inventory,
};

/// The known options of the Application that a Kustomization runs. An unknown one must not hide a guard.
pub(crate) fn options_of(kustomization: &Kustomization) -> Option<Options> {
    Some(Options::known_of(&kustomization.spec.application().ok()??.spec))
}

/// Adds the hooks that may still exist to the inventory, so that they are deleted too.
pub(crate) fn with_hook_objects(kustomization: &Kustomization) -> Kustomization {
    let mut all = kustomization.clone();
    let hooks = kustomization.status.sync.as_ref().map_or(&[][..], |it| &it.hook_objects);
    if let Some(entries) = inventory::grown(kustomization, hooks) {
        all.status.inventory.get_or_insert_default().entries = entries;
    }
    all
}

fn end_of(part: SyncPart) -> SyncStep {
    SyncStep { part, wave: i64::from(i32::MAX) }
}

impl KustomizationController {
    /// Runs the hooks of `PreDelete` or `PostDelete`. Returns the time until the next check, unless they
    /// were complete before. With `skips`, no hook of a deletion runs any more.
    pub(crate) async fn run_delete_hooks(
        &self,
        to: &Destination,
        kustomization: &Kustomization,
        stored: &Value,
        part: SyncPart,
        skips: bool,
    ) -> Result<Requeue, Error> {
        let sync = kustomization.status.sync.clone().filter(|it| it.has_delete_hooks);
        let Some(sync) = sync.filter(|it| it.completed < Some(end_of(part))) else {
            return Ok(None);
        };
        let me = &ObjectKey::of(stored);
        let mut to = to.clone();
        to.version = Change::Removal;
        let mut hooks = Hooks::new(self.applier(me, kustomization, stored, to, ""), sync);
        let progress = if skips {
            hooks.sync.has_delete_hooks = false;
            let message = "no hook of the deletion runs, since another owner takes objects over";
            self.report(stored, "", vec![(false, reason::KEPT, message.to_owned())]);
            Ok(Progress::Done)
        } else {
            self.advance_part(&mut hooks, part).await
        };
        let attempt = match progress {
            Ok(Progress::Waits(why)) | Err(Refused::NotYet(why) | Refused::Recreates(why)) => {
                Attempt::of("", Outcome::Waiting(format!("the deletion waits for {part:?}: {why}")))
            }
            Ok(Progress::Failed(cause))
            | Err(Refused::Invalid(cause) | Refused::Conflict(cause))
                if !hooks.applier.owner.is_approved() =>
            {
                let wait = removal::wait(me, &format!("for {part:?}, which has failed: {cause}"));
                Attempt::blocked("", wait.reason(), wait.message())
            }
            Err(Refused::Waits(wait)) => Attempt::blocked("", wait.reason(), wait.message()),
            _ => {
                run::complete(&mut hooks.sync, end_of(part));
                Attempt::of("", Outcome::Waiting("the deletion goes on".to_owned()))
            }
        };
        let is_done = hooks.sync.completed == Some(end_of(part));
        let pause = removal::pause(&self.hub, &hooks.applier.owner);
        let attempt = Attempt { sync: Some(hooks.sync), ..attempt };
        self.report_attempt(me, kustomization, stored, &attempt, "").await?;
        Ok(Some(if is_done { Duration::ZERO } else { pause }))
    }

    async fn advance_part(
        &self,
        hooks: &mut Hooks<'_>,
        part: SyncPart,
    ) -> Result<Progress, Refused> {
        let kustomization = hooks.applier.kustomization;
        let Some(rendered) = self.rendered_by(hooks.applier.me).await else {
            return Err(Refused::Invalid("its hooks cannot be rendered any more".to_owned()));
        };
        let values: Vec<&Value> = rendered.iter().map(|it| &it.value).collect();
        hooks.applier.to = hooks.applier.to.clone().delivering(values.iter().copied());
        if let Some(breach) = hooks.applier.to.breach() {
            return Err(Refused::Invalid(breach.message().text));
        }
        let refusal =
            crate::project::refusal(&hooks.applier.to, kustomization, "", &rendered).await;
        if refusal.is_some() {
            return Err(Refused::Invalid("its project does not allow the render".to_owned()));
        }
        let options = options_of(kustomization).unwrap_or_default();
        let steps = sync::steps(&values, &options).map_err(Refused::Invalid)?;
        hooks.admit()?;
        hooks.observe().await?;
        forget_deleted_failures(hooks).await?;
        for step in steps.iter().filter(|it| it.at.part == part) {
            let progress = hooks.run(step, &rendered).await?;
            if progress != Progress::Done {
                return Ok(progress);
            }
        }
        hooks.sync.phase = Some(SyncPhase::Succeeded);
        hooks.clean_up().await.map(|()| Progress::Done)
    }
}

/// As in Argo CD, a failed hook of a deletion runs again after a person has deleted it.
async fn forget_deleted_failures(hooks: &mut Hooks<'_>) -> Result<(), Refused> {
    let to = &hooks.applier.to;
    let failed = hooks.sync.hooks.iter().filter(|it| it.phase == SyncPhase::Failed);
    let keys = failed.filter_map(|it| inventory::key(&it.object)).collect();
    to.load(keys).await.map_err(|it| Refused::NotYet(it.chain()))?;
    hooks.sync.hooks.retain(|hook| {
        hook.phase != SyncPhase::Failed
            || inventory::key(&hook.object).is_some_and(|key| to.get(&key).is_some())
    });
    Ok(())
}
