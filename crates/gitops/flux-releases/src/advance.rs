//! The step of a release on which no Helm runs: it observes, decides, and starts the next action.

use kogge_api::condition;
use kogge_engine::runner::Requeue;
use kogge_flux_core::{caveats, destination::untouched::with_jitter, stages};
use kogge_flux_removal::{self as removal};
use kogge_release::{Action, Carried, Stored};

use super::{
    ReleaseController, Stop, Subject, WHILE_BLOCKED, capabilities, children, delivery, holds,
    hooks, leftovers, objects, recording::record_applied, staged_hooks, state_error, status,
    succession,
};

impl ReleaseController {
    pub(super) async fn advance(&self, subject: &mut Subject) -> Result<Requeue, Stop> {
        self.hold(subject).await?;
        let mut inputs = self.inputs(subject).await?;
        let mut storage = self.storage(subject).await?;
        self.keep_release(subject, &mut inputs, &storage).await?;
        if let Some(stored) = &storage.latest {
            succession::check_maker(subject, stored)?;
        }
        let carried = storage.latest.as_ref().map(Carried::of).unwrap_or_default();
        let carried = Some(carried).filter(|it| self.renders.has_rendered(subject, it));
        if let Some(stored) = storage.latest.as_mut().filter(|_| carried.is_none()) {
            // No inputs are equal to these, so an upgrade renders the objects again.
            stored.inputs = Some(String::new());
        }
        let mut plan = self.decide(subject, Some(&inputs), &storage, &[]);
        let mut is_untouched = false;
        if let Some(stored) = storage.latest.as_ref().filter(|_| plan.is_settled()) {
            let drift = self.check_objects(subject, stored, &inputs.ignored).await;
            let drift = drift.map_err(|why| state_error(&why))?;
            is_untouched = drift.is_none();
            if let Some(drift) = drift.filter(|it| !it.is_empty()) {
                plan = self.decide(subject, Some(&inputs), &storage, &drift);
            }
        }
        self.check_placeable(subject, &mut plan.status, status::entries(&subject.it.status));
        if let Some(stored) =
            storage.latest.as_ref().filter(|_| plan.is_settled() && !subject.to.is_remote())
        {
            let missed = self.missed_hooks(subject, stored).await?;
            self.set_finding(subject, &mut plan.status, hooks::HOOKS_RAN, missed);
            let early = staged_hooks::warning(subject, stored);
            self.set_finding(subject, &mut plan.status, condition::HOOKS_STAGED, early);
            let lost = capabilities::warning(subject, stored, &inputs.origin).await;
            self.set_finding(subject, &mut plan.status, condition::CAPABILITIES_KEPT, lost);
        }
        let undelivered = delivery::still_undelivered(subject);
        let awaits_clusters = undelivered.is_some() || inputs.awaits_values;
        self.set_finding(subject, &mut plan.status, condition::DELIVERED, undelivered);
        let held = self.why_held(subject, plan.action, &inputs, storage.latest.as_ref()).await;
        let is_own =
            |it: &&Stored| plan.status.history.first().is_some_and(|own| own.version == it.version);
        if let Some(stored) = storage.latest.as_ref().filter(is_own)
            && stored.status == "deployed"
            && (plan.action.is_none() || held.is_some())
        {
            if !is_untouched {
                objects::publish(subject, stored, &inputs.ignored).await?;
            }
            if let Some(carried) = carried.filter(|_| held.is_none()) {
                children::write(subject, &carried, &mut plan.status).await?;
            }
        }
        held.map_or(Ok(()), Err)?;
        if matches!(plan.action, Some(Action::Install | Action::Upgrade)) && !subject.to.is_remote()
        {
            inputs.origin.files().unwrap_or_default().clone_into(&mut plan.status.chart_files);
        }
        if plan.action.is_none() {
            self.hub.restored.record_run(&subject.key, None);
        }
        if plan.is_settled() {
            leftovers::sweep(subject, &mut plan.status).await?;
            if let Some(stored) = &storage.latest {
                record_applied(subject, stored, &inputs.revision, &mut plan.status).await;
            }
        }
        let found = Box::pin(self.provide_sources(subject, &storage, &mut plan.status)).await;
        let has_leftovers = plan.status.leftovers.is_some();
        holds::remove_approval(subject).await?;
        let conditions = &mut plan.status.conditions;
        let now = (self.hub.now)();
        plan.status.stage = stages::report(conditions, &subject.it.metadata, &inputs.revision, now);
        let is_interval = plan.is_settled() && subject.to.is_remote();
        let again = Box::pin(self.apply(subject, plan, Some(inputs), &storage)).await?;
        let again = again.map(|it| if is_interval { with_jitter(&subject.key, it) } else { it });
        let again = again.map(|it| caveats::next_run(&found, it));
        let pause = has_leftovers.then(|| {
            let is_waiting = self.hub.removals.is_waiting(&subject.key);
            if is_waiting { removal::pause(&self.hub, &subject.owner()) } else { WHILE_BLOCKED }
        });
        let pause = pause.into_iter().chain(awaits_clusters.then_some(WHILE_BLOCKED)).min();
        Ok(again.map(|it| pause.map_or(it, |pause| it.min(pause))))
    }
}
