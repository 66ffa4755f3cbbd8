//! Applies the objects that a path in Git renders to, and keeps them as they are in Git.
//!
//! Reading order: this file follows an attempt from source to status. `spec`, `dependencies`,
//! `health`, `prune` and `decide` hold the rules of a Kustomization; `marks`, `memory` and
//! `takeover` those of an object. `build` reads Git, `apply` writes to the hub. `changes` and
//! `history` record the effect of each revision.

mod apply;
mod build;
mod changes;
mod decide;
mod dependencies;
mod health;
mod history;
mod inventory;
mod item;
mod marks;
mod memory;
mod prune;
mod rehearse;
mod removal;
mod resolve;
mod rights;
mod spec;
mod takeover;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
    time::Duration,
};

use kogge_api::{Condition, find_condition, flux::Kustomization};
use kogge_client::{Error, ObjectKey, object};
use kogge_model::locks;
use serde_json::{Value, json};
use tokio::time::Instant;

pub(crate) use self::rehearse::Obstacle;
use self::{
    apply::{Applier, Refused},
    changes::PendingChanges,
    decide::{
        ACCESS_DENIED, Attempt, HEALTH_CHECK_FAILED, Outcome, PRUNE_FAILED, decide, requeue_after,
        timeout,
    },
    health::{Health, assess, checked},
    history::Details,
    inventory::{entries, grown},
    memory::Memory,
    prune::deletes_objects,
};
use super::source;
use crate::{
    engine::{
        context::Shared,
        events::Event,
        git::Git,
        runner::{Controller, Requeue},
        sources::artifact_changed,
    },
    reports::Reports,
    state::cache::{Changed, Object},
    tenancy::{self, Identity},
};

pub(crate) const GROUP: &str = "kustomize.toolkit.fluxcd.io";
const API_VERSION: &str = "kustomize.toolkit.fluxcd.io/v1";
/// Keeps a Kustomization until its objects are deleted, as in Flux.
const FINALIZER: &str = "finalizers.fluxcd.io";

/// Labels of an object from Git: the Kustomization that owns it, as in Flux.
const OWNER_NAME: &str = "kustomize.toolkit.fluxcd.io/name";
const OWNER_NAMESPACE: &str = "kustomize.toolkit.fluxcd.io/namespace";

/// The longest wait until objects are checked for health after a recovery.
const AFTER_RECOVERY: Duration = Duration::from_secs(15);

pub(crate) struct KustomizationController {
    hub: Shared,
    git: Git,
    reports: Reports,
    memory: Memory,
    changes: PendingChanges,
    /// Revisions that wait for their objects to be healthy, and since when.
    waiting: Mutex<BTreeMap<ObjectKey, (String, Instant)>>,
}

impl KustomizationController {
    pub fn new(hub: Shared, git: Git, reports: Reports) -> Self {
        Self {
            hub,
            git,
            reports,
            memory: Memory::default(),
            changes: PendingChanges::default(),
            waiting: Mutex::default(),
        }
    }

    fn find(&self, namespace: &str, name: &str) -> Option<Kustomization> {
        let key = ObjectKey::new(GROUP, "Kustomization", namespace, name);
        serde_json::from_value(self.hub.cache.value(&key)?).ok()
    }

    async fn attempt(
        &self,
        me: &ObjectKey,
        it: &Kustomization,
        object: &Value,
    ) -> Result<Attempt, Error> {
        let identity = self.hub.tenants.identity(it);
        if let Some(message) = self.denied(&identity, it).await? {
            return Ok(Attempt::failed("", ACCESS_DENIED, message));
        }
        let (revision, rendered) = match self.render(it).await {
            Ok(found) => found,
            Err(attempt) => return Ok(attempt),
        };
        let is_unchanged = prune::is_unchanged(it, &revision, !self.memory.has(me));
        let applier = self.applier(me, it, identity, &revision);
        let done = match applier.apply(&rendered).await {
            Ok(done) => done,
            Err((refused, done)) => {
                self.report(object, done.events);
                return Ok(Attempt {
                    inventory: grown(it, &done.entries),
                    ..failure(&revision, refused)
                });
            }
        };
        self.report(object, done.events);
        let pruned = self.plan_prune(&applier, it, &done.entries, is_unchanged).await?;
        self.prune(&applier, &pruned, object).await?;
        let outcome = match (pruned.forbidden, pruned.held) {
            (Some(message), _) => Outcome::Failed { reason: PRUNE_FAILED, message },
            (None, Some(message)) => Outcome::Failed { reason: "PruneHeld", message },
            (None, None) => self.health(me, it, &revision, &done.keys),
        };
        Ok(Attempt {
            inventory: Some(pruned.keep),
            used_approval: pruned.used_approval,
            prunes_later: pruned.waits_for.is_some(),
            details: Details { held: pruned.held_ids, ..Details::default() },
            ..Attempt::of(&revision, outcome)
        })
    }

    fn applier<'a>(
        &'a self,
        me: &'a ObjectKey,
        it: &'a Kustomization,
        identity: Identity,
        revision: &str,
    ) -> Applier<'a> {
        let status = &it.status;
        let is_applied = status.last_applied_revision == revision
            && it.metadata.generation <= status.observed_generation
            && find_condition(&status.conditions, "Ready").is_some_and(Condition::is_true);
        let already_applied: BTreeSet<&str> = if is_applied {
            entries(it).iter().map(|it| it.id.as_str()).collect()
        } else {
            BTreeSet::new()
        };
        Applier {
            hub: &self.hub,
            reports: &self.reports,
            memory: &self.memory,
            changes: &self.changes,
            me,
            client: self.hub.tenants.client(&identity),
            identity,
            force: it.spec.force,
            already_applied,
        }
    }

    fn report(&self, object: &Value, events: Vec<(bool, &'static str, String)>) {
        for (warning, reason, message) in events {
            self.hub.events.record(Event::about(object, warning, reason, message));
        }
    }

    /// Checks the objects that have to be healthy.
    fn health(
        &self,
        me: &ObjectKey,
        it: &Kustomization,
        revision: &str,
        applied: &[ObjectKey],
    ) -> Outcome {
        if self.hub.recovery.is_active() {
            // Statuses do not change until the recovery ends, and the recovery waits for this
            // Kustomization.
            return Outcome::Applied { checked: false };
        }
        let objects = checked(it, applied).into_iter().map(|key| {
            let live = self.hub.cache.value(&key);
            (key, live)
        });
        let found = assess(objects, (self.hub.now)());
        let mut waiting = locks::lock(&self.waiting);
        let (failed, message) = match found {
            Health::NotChecked | Health::Healthy => {
                waiting.remove(me);
                return Outcome::Applied { checked: found == Health::Healthy };
            }
            Health::Failed(message) => (true, message),
            Health::InProgress(message) => (false, message),
        };
        let begun = || (revision.to_owned(), Instant::now());
        let since = waiting.entry(me.clone()).or_insert_with(begun);
        if since.0 != revision {
            *since = begun();
        }
        if failed || timeout(&it.spec) <= since.1.elapsed() {
            return Outcome::Failed { reason: HEALTH_CHECK_FAILED, message };
        }
        Outcome::Waiting(message)
    }

    /// Writes the status and the event of an attempt.
    async fn report_attempt(
        &self,
        key: &ObjectKey,
        it: &Kustomization,
        object: &Value,
        attempt: &Attempt,
    ) -> Result<(), Error> {
        let plan = decide(it, attempt, (self.hub.now)());
        if let Some(status) = plan.status
            && let Some(written) = self.hub.replace_status(API_VERSION, key, &json!(status)).await?
        {
            // The next attempt adds to the history that it finds in the cache.
            self.hub.revisions.reached(&written).await;
        }
        self.changes.clear(key);
        if let Some((warning, reason, message)) = plan.event {
            self.hub.events.record(Event::about(object, warning, reason, message));
        }
        Ok(())
    }

    /// Removes the approval, which was for the present deletions and not for later ones.
    async fn remove_approval(&self, key: &ObjectKey) -> Result<(), Error> {
        let resource = self.hub.resource(API_VERSION, "Kustomization").await?;
        let gone = json!({"metadata": {"annotations": {prune::APPROVE_DELETIONS: null}}});
        let merged = self.hub.client.merge(&resource, &key.namespace, &key.name, None, &gone);
        merged.await.map(|_| ())
    }

    async fn set_finalizers(
        &self,
        key: &ObjectKey,
        owner: &Value,
        change: impl FnOnce(&mut Vec<String>),
    ) -> Result<(), Error> {
        let all = owner.pointer("/metadata/finalizers").cloned().unwrap_or(json!([]));
        let mut all: Vec<String> = serde_json::from_value(all).unwrap_or_default();
        change(&mut all);
        let version = object::resource_version(owner);
        let patch = json!({"metadata": {"finalizers": all, "resourceVersion": version}});
        let resource = self.hub.resource(API_VERSION, "Kustomization").await?;
        let patched = self.hub.client.merge(&resource, &key.namespace, &key.name, None, &patch);
        patched.await.map(|_| ())
    }

    fn find_all(&self, wanted: impl Fn(&Kustomization) -> bool) -> Vec<ObjectKey> {
        let all = self.hub.cache.all(GROUP, "Kustomization").into_iter();
        let read = |it: &Object| serde_json::from_slice::<Kustomization>(&it.bytes).ok();
        all.filter(|(_, it)| read(it).is_some_and(|spec| wanted(&spec)))
            .map(|(key, _)| key)
            .collect()
    }
}

fn failure(revision: &str, refused: Refused) -> Attempt {
    let reason = "ReconciliationFailed";
    match refused {
        Refused::Invalid(message) => Attempt::failed(revision, reason, message),
        Refused::NotYet(message) => Attempt::blocked(revision, reason, message),
        Refused::Recreates(message) => Attempt::of(revision, Outcome::Waiting(message)),
    }
}

/// The Kustomization that an object's labels name.
fn owner(object: &Value) -> Option<ObjectKey> {
    let name = object::label(object, OWNER_NAME)?;
    let namespace = object::label(object, OWNER_NAMESPACE)?;
    Some(ObjectKey::new(GROUP, "Kustomization", namespace, name))
}

fn source_of(it: &Kustomization) -> ObjectKey {
    let reference = &it.spec.source_ref;
    let namespace = reference.namespace.as_deref().unwrap_or(&it.metadata.namespace);
    ObjectKey::new(source::GROUP, &reference.kind, namespace, &reference.name)
}

fn depends_on(it: &Kustomization, key: &ObjectKey) -> bool {
    it.spec.depends_on.iter().any(|dependency| {
        let reference = &dependency.reference;
        let namespace = reference.namespace.as_deref().unwrap_or(&it.metadata.namespace);
        reference.name == key.name && namespace == key.namespace
    })
}

/// The Kustomizations that an object belonged to, or belongs to.
fn owners(change: &Changed) -> Vec<ObjectKey> {
    // Most objects have no such label. Searching the bytes avoids parsing them.
    let marked = |it: &&Object| contains(&it.bytes, OWNER_NAME.as_bytes());
    let objects = [change.object.as_ref(), change.previous.as_ref()];
    let marked: Vec<&Object> = objects.into_iter().flatten().filter(marked).collect();
    if marked.is_empty() || !change.changes_more_than_status() {
        return Vec::new();
    }
    let mut keys: Vec<ObjectKey> = marked.into_iter().filter_map(|it| owner(&it.value())).collect();
    keys.dedup();
    keys
}

fn contains(text: &[u8], part: &[u8]) -> bool {
    text.windows(part.len()).any(|it| it == part)
}

impl Controller for KustomizationController {
    const NAME: &'static str = "kustomization";

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if tenancy::is_trust_list(key) {
            return self.find_all(|_| true);
        }
        let mut keys = owners(change);
        if key.group == source::GROUP && artifact_changed(change) {
            keys.extend(self.find_all(|it| source_of(it) == *key));
        }
        if key.group == GROUP && key.kind == "Kustomization" {
            keys.extend(self.find_all(|it| depends_on(it, key)));
            if change.changes_more_than_status() {
                keys.push(key.clone());
            }
        }
        keys
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Some(owner) = self.hub.cache.value(key) else {
            locks::lock(&self.waiting).remove(key);
            self.memory.forget_all(key);
            self.changes.clear(key);
            return Ok(None);
        };
        let Ok(it) = serde_json::from_value::<Kustomization>(owner.clone()) else {
            return Ok(None);
        };
        if it.metadata.deletion_timestamp.is_some() {
            return self.finish(key, &it, &owner).await;
        }
        if it.spec.suspend {
            return Ok(None);
        }
        if deletes_objects(&it.spec) && !it.metadata.finalizers.iter().any(|it| it == FINALIZER) {
            self.set_finalizers(key, &owner, |all| all.push(FINALIZER.to_owned())).await?;
        }
        let started = Instant::now();
        let mut attempt = self.attempt(key, &it, &owner).await?;
        attempt.details.duration = started.elapsed();
        attempt.details.changes = self.changes.get(key);
        attempt.details.commit = self.commit(&it, &attempt.revision).await;
        let owned = attempt.inventory.as_deref().unwrap_or_else(|| entries(&it));
        // The inventory of this attempt is written in any case, or objects would be forgotten.
        let warning = self.warning(&it, owned).await.unwrap_or_else(|error| {
            tracing::warn!(%key, error = error.chain(), "could not look up missing rights");
            None
        });
        let attempt = Attempt { warning, ..attempt };
        self.report_attempt(key, &it, &owner, &attempt).await?;
        if attempt.used_approval {
            self.remove_approval(key).await?;
        }
        let again = requeue_after(&it.spec, &attempt);
        let is_recovering = self.hub.recovery.is_active();
        Ok(Some(if is_recovering { again.min(AFTER_RECOVERY) } else { again }))
    }
}
