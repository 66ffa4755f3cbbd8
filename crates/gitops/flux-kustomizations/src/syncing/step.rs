//! Makes one step of a sync: applies a wave or prunes, and waits for the health and the hooks.

use std::{mem, time::Duration};

use jiff::Timestamp;
use kogge_api::{
    condition,
    flux::{Instance, Kustomization, LiveHealth, SyncPart},
    kind::KUSTOMIZATION,
    read,
};
use kogge_argo::sync::{self, Step, run, step_name};
use kogge_flux_core::{context::Shared, destination::Destination, stages};
use kogge_model::{ObjectKey, duration, object};
use kogge_owners::owner::Owner;
use serde_json::Value;

use super::{
    Run, Stop,
    hooks::{Progress, limit},
};
use crate::{
    apply::{Applier, Refused, Scope},
    decide::{Attempt, Outcome},
    health::{self, Health},
    inventory,
};

/// As in Argo CD, controllers get this time to report on a wave.
const BETWEEN_WAVES: Duration = Duration::from_secs(2);

impl Run<'_> {
    /// Returns once the step is complete or has failed.
    pub(super) async fn make(&mut self, step: &Step) -> Result<(), Stop> {
        // The clock runs only while the gate is open.
        let since = self.hooks.sync.step_started_at.take();
        self.hooks.admit()?;
        let is_new = since.is_none();
        let since = since.unwrap_or(self.hooks.now());
        self.hooks.sync.step_started_at = Some(since);
        let limit = limit(self.applier().kustomization);
        let is_late = self.hooks.elapsed(since) >= limit;
        let progress = match self.progress(step, since, is_new).await {
            Err(Stop::Refused(Refused::Invalid(cause) | Refused::Conflict(cause))) => {
                Progress::Failed(cause)
            }
            Err(Stop::Refused(Refused::NotYet(why) | Refused::Recreates(why))) => {
                Progress::Waits(why)
            }
            Err(other) => {
                self.hooks.sync.step_started_at = None;
                return Err(other);
            }
            Ok(progress) => progress,
        };
        let name = step_name(step.at);
        // Each hook has its own limit, and no failure may start the next try beside it.
        let has_running_hooks = self.hooks.sync.hooks.iter().any(run::is_running);
        let sync = &mut self.hooks.sync;
        match progress {
            Progress::Done => run::complete(sync, step.at),
            Progress::Failed(cause) if !has_running_hooks => {
                run::fail(sync, step.at, &format!("{name} has failed: {cause}"), false);
            }
            Progress::Waits(why) if is_late && !has_running_hooks => {
                let limit = duration::format_go(limit);
                run::fail(sync, step.at, &format!("{name} took more than {limit}: {why}"), true);
            }
            Progress::Waits(why) | Progress::Failed(why) => {
                sync.message = format!("the sync waits for {name}: {why}");
                return Err(self.waiting(self.hooks.sync.message.clone(), since).into());
            }
        }
        Ok(())
    }

    async fn progress(
        &mut self,
        step: &Step,
        since: Timestamp,
        is_new: bool,
    ) -> Result<Progress, Stop> {
        let is_first = is_new && self.hooks.sync.completed.is_none();
        if is_first && let Err(refused) = self.prepare().await {
            self.hooks.sync.step_started_at = None;
            return Err(refused.into());
        }
        let keys = match step.at.part {
            SyncPart::Prune => self.prune().await?,
            _ => self.apply_wave(step, if is_new { Scope::Wave } else { Scope::WaveAgain }).await?,
        };
        if self.hooks.sync.is_undo {
            // An undo must end in one attempt, since only that one passes a freeze.
            return Ok(Progress::Done);
        }
        let hooks = self.hooks.run(step, self.all).await?;
        if hooks != Progress::Done
            || !sync::awaits_health(self.steps, step, self.prunes_last().await)
        {
            return Ok(hooks);
        }
        Ok(match self.assess(keys).await? {
            Health::Failed(cause) => Progress::Failed(cause),
            Health::InProgress(why) => Progress::Waits(why),
            Health::Healthy if self.hooks.elapsed(since) < BETWEEN_WAVES => {
                Progress::Waits("it has just been applied".to_owned())
            }
            Health::Healthy | Health::NotChecked => Progress::Done,
        })
    }

    async fn prepare(&self) -> Result<(), Refused> {
        let applier = self.applier();
        applier.check_all(self.version.rendered).await?;
        applier.create_namespace(self.version.rendered, applier.to.version).await
    }

    /// Returns the objects whose health counts.
    async fn apply_wave(&mut self, step: &Step, scope: Scope) -> Result<Vec<ObjectKey>, Refused> {
        if step.objects.is_empty() {
            return Ok(Vec::new());
        }
        // After a restart, the hub must know that the cluster no longer has the last render.
        self.hooks.store().await?;
        let objects: Vec<_> = step.objects.iter().map(|at| self.all[*at].clone()).collect();
        self.hooks.applier.scope = scope;
        let (refused, mut done) = match self.applier().apply(&objects).await {
            Ok(done) => (None, done),
            Err((refused, done)) => (Some(refused), done),
        };
        let Applier { controller, hub, .. } = self.applier();
        controller.report(self.stored, self.version.revision, mem::take(&mut done.events));
        hub.revisions.reached_revision(done.written).await;
        self.hooks.own(done.entries);
        refused.map_or(Ok(done.keys), Err)
    }

    /// Returns the objects of the last wave. The earlier ones have been healthy.
    async fn prune(&mut self) -> Result<Vec<ObjectKey>, Stop> {
        let attempt = self.settle(Scope::Recorded).await?;
        match &attempt.outcome {
            Outcome::Applied { .. } => self.settled = Some(attempt),
            Outcome::Failed { reason, message } if *reason != condition::PRUNE_HELD => {
                return Err(Refused::Invalid(message.text.clone()).into());
            }
            _ => return Err(attempt.into()),
        }
        let last = self.steps.iter().rfind(|it| it.at.part == SyncPart::Sync);
        let objects = last.iter().flat_map(|it| &it.objects).map(|at| self.all[*at].value.clone());
        let to = &self.applier().to;
        let located = to.locate(objects.collect(), "default").await.into_iter().flatten();
        let keys = located.map(|(_, manifest)| ObjectKey::of(&manifest));
        // A Job may have expired.
        Ok(keys.filter(|key| to.get(key).is_some()).collect())
    }

    /// Whether an object that the sync prunes has `PruneLast`.
    async fn prunes_last(&self) -> bool {
        let Applier { departed, to, .. } = self.applier();
        let departed: Vec<ObjectKey> = departed.get().into_iter().flatten().cloned().collect();
        let options = &self.rules.policy.options;
        let has_option = |live: Value| options.of_object(&live).is_on("PruneLast");
        to.load(departed.clone()).await.is_err()
            || departed.iter().filter_map(|key| to.value(key)).any(has_option)
    }

    async fn assess(&self, keys: Vec<ObjectKey>) -> Result<Health, Refused> {
        let Applier { to, kustomization, .. } = self.applier();
        let to = to.clone();
        let me = Instance::plain_name(&kustomization.metadata).to_owned();
        let me = KUSTOMIZATION.key(&kustomization.metadata.namespace, &me);
        let rules = move || health::combine(keys.iter().map(|key| health_of(&to, &me, key)));
        crate::waiting::blocking(rules).await.map_err(|it| Refused::NotYet(it.chain()))
    }

    /// The attempt of a sync that goes on in a moment.
    pub(super) fn waiting(&self, message: String, since: Timestamp) -> Attempt {
        let outcome = Outcome::Waiting(message);
        let recheck = Some(self.hooks.pause(since));
        Attempt { recheck, ..Attempt::of(self.version.revision, outcome) }
    }

    /// The ids of the objects that have left Git and still exist, unless their annotation hides them.
    pub(super) fn extraneous(&self) -> Vec<String> {
        let rendered = super::Ids::of(self.version.rendered);
        let is_hidden = |entry| {
            let live = inventory::key(entry).and_then(|key| self.applier().to.value(&key));
            live.is_some_and(|live| sync::is_ignored_extra(&live))
        };
        let left = self.hooks.inventory.iter().filter(|it| !rendered.has(it) && !is_hidden(it));
        left.map(|it| it.id.clone()).collect()
    }
}

/// The health of a loaded object, by the fleet's rule for its kind or else by the built-in ones.
pub(super) fn health_of_object(to: &Destination, key: &ObjectKey) -> Health {
    let now = (to.hub.now)();
    let live = to.value(key);
    match live.as_ref().and_then(|it| to.hub.fleet.health_rules().judge(it, now)) {
        Some(found) => health::by_rule(key, Some(found)),
        None => health::of(key, live.as_ref(), now),
    }
}

/// `me` has the plain name, since an Application that contains itself does not wait for itself.
fn health_of(to: &Destination, me: &ObjectKey, key: &ObjectKey) -> Health {
    if !to.is_on_hub(key) {
        return health_of_object(to, key);
    }
    let Some(stored) = to.value(key).filter(|_| KUSTOMIZATION.matches(key)) else {
        // The readers of a source report its faults.
        return Health::Healthy;
    };
    let child = read::<Kustomization>(&stored).unwrap_or_default();
    let is_me = key.namespace == me.namespace && Instance::plain_name(&child.metadata) == me.name;
    match child.spec.application() {
        Ok(Some(it)) if is_me || !sync::is_automated(&it.spec) => Health::Healthy,
        Ok(Some(_)) => health_of_child(&to.hub, key, &stored),
        _ => health_of_object(to, key),
    }
}

/// An Application is healthy once it has synced its present revision, and its objects are healthy.
fn health_of_child(hub: &Shared, key: &ObjectKey, stored: &Value) -> Health {
    let child = Owner::of(stored.clone());
    let waits = |why: &str| Health::InProgress(format!("{key}: {why}"));
    let is_current = child.status.observed_generation == child.metadata.generation
        && stages::is_handled(stored)
        && !stages::has_new_revision(&hub.cache, &child);
    match (child.condition(condition::READY), LiveHealth::of(stored)) {
        (Some(ready), _) if !object::is_ready(stored) => {
            waits(&kogge_model::text::shorten(&ready.message, health::MAX_QUOTED))
        }
        (Some(_), Some((live, why))) if is_current && live > LiveHealth::NotReported => waits(why),
        (Some(_), _) if is_current => Health::Healthy,
        _ => waits("it has not synced this revision yet"),
    }
}
