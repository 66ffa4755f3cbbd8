//! Starts, observes and deletes hooks.
//!
//! The status is stored before each write of a hook. So a restarted hub finds a hook that it has created by
//! its token, and still has the result of a hook that it has deleted.

use std::{collections::BTreeSet, time::Duration};

use jiff::Timestamp;
use kogge_api::flux::{
    HookRun, Inventory, InventoryEntry, Kustomization, SyncPart, SyncPhase, SyncStatus,
};
use kogge_argo::sync::{self, DeletePolicy, HOOK_RUN, Step, run};
use kogge_client::{DeleteOptions, Error};
use kogge_flux_core::{destination::Admitted, live};
use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, duration, object, text::cut};
use serde_json::{Value, json};

use super::step::health_of_object;
use crate::{
    apply::{Applier, Refused, Scope},
    health::Health,
    inventory::{self, entries, entry},
    owner,
};

/// The longest wait for a wave or a hook, unless `spec.timeout` is set.
const LIMIT: Duration = Duration::from_hours(1);
const MAX_HOOK_OBJECTS: usize = 200;
/// A generated name ends with a token, and the name of a Job has at most 63 characters.
const MAX_PREFIX: usize = 50;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Done,
    Waits(String),
    Failed(String),
}

/// The status that an attempt has reached, with the means to store it.
pub(super) struct Hooks<'a> {
    pub applier: Applier<'a>,
    pub sync: SyncStatus,
    pub inventory: Vec<InventoryEntry>,
    stored: Option<SyncStatus>,
}

pub(super) fn limit(kustomization: &Kustomization) -> Duration {
    kustomization.spec.timeout.as_deref().and_then(duration::parse_go).unwrap_or(LIMIT)
}

fn key_of(hook: &HookRun) -> ObjectKey {
    inventory::key(&hook.object).unwrap_or_default()
}

#[expect(clippy::needless_pass_by_value, reason = "the shape of map_err")]
fn not_yet(error: Error) -> Refused {
    Refused::NotYet(error.chain())
}

impl<'a> Hooks<'a> {
    pub fn new(applier: Applier<'a>, sync: SyncStatus) -> Self {
        let inventory = entries(applier.kustomization).to_vec();
        Self { stored: applier.kustomization.status.sync.clone(), applier, sync, inventory }
    }

    pub fn now(&self) -> Timestamp {
        (self.applier.hub.now)()
    }

    pub fn elapsed(&self, since: Timestamp) -> Duration {
        Duration::try_from(self.now().duration_since(since)).unwrap_or_default()
    }

    /// The time until the cluster is read again. It grows with the wait.
    pub fn pause(&self, since: Timestamp) -> Duration {
        (self.elapsed(since) / 8).clamp(Duration::from_secs(1), Duration::from_secs(10))
    }

    pub fn admit(&self) -> Result<Admitted, Refused> {
        self.applier.to.admit(self.applier.to.version).map_err(Refused::Waits)
    }

    /// Adds objects to the inventory.
    pub fn own(&mut self, new: Vec<InventoryEntry>) {
        let ids: BTreeSet<&str> = new.iter().map(|it| it.id.as_str()).collect();
        self.inventory.retain(|it| !ids.contains(it.id.as_str()));
        self.inventory.extend(new);
        self.inventory.sort();
    }

    pub async fn store(&mut self) -> Result<(), Refused> {
        if self.stored.as_ref() == Some(&self.sync) {
            return Ok(());
        }
        let Applier { hub, me, kustomization, .. } = self.applier;
        let mut status = kustomization.status.clone();
        status.sync = Some(self.sync.clone());
        if !self.inventory.is_empty() {
            status.inventory = Some(Inventory { entries: self.inventory.clone() });
        }
        live::write_status(hub, me, json!(status)).await.map_err(not_yet)?;
        self.stored = status.sync;
        Ok(())
    }

    /// Reads the hooks that have no result yet.
    pub async fn observe(&mut self) -> Result<(), Refused> {
        let now = self.now();
        let to = &self.applier.to;
        for hook in self.sync.hooks.iter_mut().filter(|it| it.phase == SyncPhase::Running) {
            let key = key_of(hook);
            to.load(vec![key.clone()]).await.map_err(not_yet)?;
            let is_own = |live: &Value| {
                object::annotation(live, HOOK_RUN) == Some(&hook.token)
                    && (hook.uid.is_empty() || hook.uid == object::uid(live))
            };
            let (phase, message) = match to.value(&key).filter(is_own) {
                Some(live) => {
                    object::uid(&live).clone_into(&mut hook.uid);
                    if sync::runs_to_end(&key) {
                        sync::task_result(&live)
                    } else {
                        result_of(health_of_object(to, &key))
                    }
                }
                None if hook.uid.is_empty() => continue,
                None => (SyncPhase::Failed, "it was deleted before its end".to_owned()),
            };
            self.sync.is_final |= run::record_result(hook, phase, &message, now);
        }
        Ok(())
    }

    /// Starts the hooks of a step that have not run yet.
    pub async fn run(&mut self, step: &Step, all: &[RenderedObject]) -> Result<Progress, Refused> {
        let mut places = Vec::new();
        for (position, at) in step.hooks.iter().enumerate() {
            places.push(self.enter(step, position, &all[*at]).await?);
        }
        // After a restore of the hub, the cluster may have the hooks of this very sync.
        self.observe().await?;
        let mut obstacle = None;
        for (place, at) in places.iter().zip(&step.hooks) {
            let hook = &self.sync.hooks[*place];
            if hook.phase == SyncPhase::Failed && step.at.part != SyncPart::SyncFail {
                break;
            }
            if hook.phase != SyncPhase::Running || !hook.uid.is_empty() {
                continue;
            }
            match self.start(*place, &all[*at]).await {
                Ok(()) => self.observe().await?,
                Err(Refused::Invalid(why) | Refused::Conflict(why)) => {
                    let now = self.now();
                    run::record_result(&mut self.sync.hooks[*place], SyncPhase::Failed, &why, now);
                    if step.at.part != SyncPart::SyncFail {
                        break;
                    }
                }
                Err(other) => {
                    obstacle = Some(other);
                    break;
                }
            }
        }
        let hooks = || places.iter().map(|it| &self.sync.hooks[*it]);
        if let Some(hook) = hooks().find(|it| run::is_running(it)) {
            return Ok(Progress::Waits(format!("hook {} runs", key_of(hook))));
        }
        if let Some(hook) = hooks().find(|it| it.phase == SyncPhase::Failed) {
            let cause = format!("hook {}: {}", key_of(hook), hook.message);
            return Ok(Progress::Failed(cause));
        }
        match (obstacle, hooks().find(|it| it.phase == SyncPhase::Running)) {
            (Some(refused), _) => Err(refused),
            (None, Some(hook)) => {
                Ok(Progress::Waits(format!("hook {} is not created", key_of(hook))))
            }
            (None, None) => Ok(Progress::Done),
        }
    }

    /// Finds or adds the record of a hook, and returns its place in the status.
    async fn enter(
        &mut self,
        step: &Step,
        position: usize,
        hook: &RenderedObject,
    ) -> Result<usize, Refused> {
        let prefix = run::hook_prefix(&self.sync, step.at, position);
        if let Some(place) = self.sync.hooks.iter().position(|it| it.token.starts_with(&prefix)) {
            return Ok(place);
        }
        let token = format!("{prefix}-{}", self.sync.retry_count);
        let (mut items, _) = self.applier.resolve(std::slice::from_ref(hook)).await?;
        let Some(mut item) = items.pop().filter(|it| !self.applier.to.is_on_hub(&it.key)) else {
            let key = ObjectKey::of(&hook.value);
            return Err(Refused::Invalid(format!("{key} cannot be a hook, since the hub runs it")));
        };
        if item.key.name.is_empty() {
            let start = cut(object::text(&item.value, "/metadata/generateName"), MAX_PREFIX, "");
            item.value["metadata"]["name"] = format!("{start}{token}").into();
        }
        let object = entry(&item.value);
        let known = &mut self.sync.hook_objects;
        // The deletion of the objects is repeated while these hooks run.
        if step.at.part != SyncPart::PostDelete {
            known.retain(|it| it.id != object.id);
            known.push(object.clone());
            known.drain(..known.len().saturating_sub(MAX_HOOK_OBJECTS));
        }
        let policy = DeletePolicy::of(&item.value);
        let is_last = step.at.part >= SyncPart::PreDelete;
        self.sync.hooks.push(HookRun {
            object,
            step: step.at,
            token,
            deadline: self.deadline(&item.value),
            delete_on_success: policy.on_success || is_last && policy.before_creation,
            delete_on_failure: policy.on_failure,
            ttl_seconds: object::number(&item.value, "/spec/ttlSecondsAfterFinished")
                .filter(|_| item.key.kind == "Job"),
            ..HookRun::default()
        });
        Ok(self.sync.hooks.len() - 1)
    }

    /// A hook with a longer deadline of its own gets that time, and a minute to report its end.
    fn deadline(&self, hook: &Value) -> Timestamp {
        let own = u64::try_from(object::count(hook, "/spec/activeDeadlineSeconds")).unwrap_or(0);
        let own = Duration::from_secs(if own > 0 { own.saturating_add(60) } else { 0 });
        self.now().checked_add(own.max(limit(self.applier.kustomization))).unwrap_or(Timestamp::MAX)
    }

    async fn start(&mut self, place: usize, hook: &RenderedObject) -> Result<(), Refused> {
        self.store().await?;
        self.sync.hooks[place].deadline = self.deadline(&hook.value);
        let record = &self.sync.hooks[place];
        let key = key_of(record);
        self.delete_earlier(&key, &hook.value).await?;
        let mut hook = hook.clone();
        hook.value["metadata"]["name"] = key.name.as_str().into();
        hook.value["metadata"]["annotations"][HOOK_RUN] = record.token.as_str().into();
        if record.ttl_seconds.is_some() {
            // The Job must not vanish before the hub has read its result.
            hook.value["spec"].as_object_mut().map(|it| it.remove("ttlSecondsAfterFinished"));
        }
        self.applier.scope = Scope::Hook;
        let applied = self.applier.apply(&[hook]).await;
        self.applier.memory.forget(self.applier.me, &key);
        applied.map_err(|(refused, _)| refused)?;
        let live = self.applier.to.value(&key).unwrap_or_default();
        object::uid(&live).clone_into(&mut self.sync.hooks[place].uid);
        Ok(())
    }

    /// Deletes the object of an earlier run, which may also be one of Argo CD or Helm.
    async fn delete_earlier(&self, key: &ObjectKey, hook: &Value) -> Result<(), Refused> {
        let Applier { to, me, .. } = &self.applier;
        to.load(vec![key.clone()]).await.map_err(not_yet)?;
        let Some(live) = to.value(key) else { return Ok(()) };
        if !object::is_deleting(&live) {
            if !DeletePolicy::of(hook).before_creation {
                return Ok(());
            }
            let is_hook = sync::is_marked(&live) || owner(&live).as_ref() == Some(*me);
            if !is_hook || to.is_copy(&live) || self.applier.other_owner(key).is_some() {
                return Err(Refused::Conflict(
                    "an object with its name exists, and is no hook of this Application".to_owned(),
                ));
            }
            self.delete(&self.admit()?, key, object::uid(&live)).await.map_err(not_yet)?;
            to.load(vec![key.clone()]).await.map_err(not_yet)?;
        }
        let waits =
            || Refused::Recreates(format!("hook {key} of an earlier sync is being deleted"));
        to.get(key).map_or(Ok(()), |_| Err(waits()))
    }

    async fn delete(&self, admitted: &Admitted, key: &ObjectKey, uid: &str) -> Result<(), Error> {
        let Some(resource) = self.applier.to.resource_of(key).await? else { return Ok(()) };
        let options = DeleteOptions { uid: Some(uid.to_owned()), ..DeleteOptions::default() };
        let client = admitted.client_to_remove(key);
        client.delete(&resource, &key.namespace, &key.name, &options).await
    }

    /// Carries out the delete policies after a try, and lets Jobs expire. It waits for an open gate.
    pub async fn clean_up(&mut self) -> Result<(), Refused> {
        let Ok(admitted) = self.admit() else { return Ok(()) };
        for place in 0..self.sync.hooks.len() {
            let hook = self.sync.hooks[place].clone();
            let is_due = run::is_due(&self.sync, &hook);
            let expires = hook.ttl_seconds.is_some() && hook.phase != SyncPhase::Running;
            if !is_due && !expires {
                continue;
            }
            self.store().await?;
            let key = key_of(&hook);
            self.applier.to.load(vec![key.clone()]).await.map_err(not_yet)?;
            let live = self.applier.to.value(&key);
            if live.as_ref().is_some_and(|it| object::uid(it) == hook.uid) {
                let done = if is_due {
                    self.delete(&admitted, &key, &hook.uid).await
                } else {
                    self.let_expire(&admitted, &hook).await
                };
                done.or_else(|it| if it.is_not_found() { Ok(()) } else { Err(not_yet(it)) })?;
                self.sync.hook_objects.retain(|it| !is_due || *it != hook.object);
            }
            let hook = &mut self.sync.hooks[place];
            hook.ttl_seconds = None;
            hook.delete_on_success &= !is_due;
            hook.delete_on_failure &= !is_due;
        }
        Ok(())
    }

    async fn let_expire(&self, admitted: &Admitted, hook: &HookRun) -> Result<(), Error> {
        let key = key_of(hook);
        let resource = self.applier.to.resource("batch/v1", "Job").await?;
        let patch = json!({"spec": {"ttlSecondsAfterFinished": hook.ttl_seconds}});
        admitted.client().merge(&resource, &key.namespace, &key.name, None, &patch).await.map(drop)
    }
}

fn result_of(health: Health) -> (SyncPhase, String) {
    match health {
        Health::Healthy | Health::NotChecked => (SyncPhase::Succeeded, String::new()),
        Health::InProgress(_) => (SyncPhase::Running, String::new()),
        Health::Failed(why) => (SyncPhase::Failed, why),
    }
}
