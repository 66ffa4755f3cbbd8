//! Applies the objects that a path in Git renders to, and keeps them as they are in Git.
//!
//! Reading order: this file follows an attempt from source to status. `spec`, `dependencies`,
//! `health`, `prune` and `decide` hold the rules of a Kustomization; `marks`, `rivals`, `memory`
//! and `takeover` those of an object. `build` reads Git, `apply` writes with `children`, and `waiting`
//! observes the result, which `report` writes. `changes` and `history` record the effect of each revision. `triggers` and
//! `turns` decide which changes start an attempt, and `decide` the time until the next one.
//! `removal` prunes, and `deletion` ends a Kustomization. `sandbox` and `masking` serve plans.

mod apply;
mod build;
mod changes;
mod children;
mod decide;
mod deletion;
mod dependencies;
mod health;
mod history;
mod inventory;
mod item;
mod marks;
mod masking;
mod memory;
mod prune;
mod removal;
mod report;
mod resolve;
mod rights;
mod rivals;
mod sandbox;
mod spec;
mod takeover;
mod triggers;
mod turns;
mod waiting;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use kogge_api::{condition, flux::Kustomization, kind::KUSTOMIZATION, reason};
use kogge_apiserver::request_id;
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{
    ObjectKey, locks,
    well_known::{self, FLUX_FINALIZER},
};
use kogge_sync::gate::Change;
use serde_json::{Value, json};
use tokio::time::Instant;

pub(crate) use self::masking::restore;
pub use self::sandbox::Obstacle;
use self::{
    apply::{Applier, Done, Refused},
    changes::PendingChanges,
    decide::{Attempt, Outcome, PRUNE_FAILED, requeue_after},
    history::Details,
    inventory::{entries, grown},
    memory::Memory,
    prune::deletes_objects,
    triggers::Triggers,
};
use super::rules::{
    HealthRules, IgnoreRules,
    ownership::kustomization_of as owner,
    placeable::{self, Before},
};
use super::source;
use crate::{
    artifacts::git::Git,
    context::Shared,
    destination::{Clients, Destination, Place},
    instances::{Parents, labels},
    system_objects, tenancy,
};

pub const GROUP: &str = "kustomize.toolkit.fluxcd.io";
const API_VERSION: &str = "kustomize.toolkit.fluxcd.io/v1";

/// The longest wait until objects are checked for health after a recovery.
const AFTER_RECOVERY: Duration = Duration::from_secs(15);
/// The time between two attempts on a closed cluster. Its opening starts one at once.
const WHILE_CLOSED: Duration = Duration::from_mins(5);

pub struct KustomizationController {
    hub: Shared,
    git: Git,
    /// Set in a plan: a controller that only reads the hub itself.
    live: Option<Box<Self>>,
    /// In a plan: the namespaces and names of the Kustomizations whose last build has placeholders.
    with_placeholders: Mutex<BTreeSet<(String, String)>>,

    parents: Parents,
    memory: Memory,
    changes: PendingChanges,
    triggers: Triggers,
    /// Revisions that wait for their objects to be healthy, and since when.
    waiting: Mutex<BTreeMap<ObjectKey, (String, Instant)>>,
    /// The Kustomizations whose directory has lost data that is not pruned yet, and since when.
    prunes_since: Mutex<BTreeMap<ObjectKey, jiff::Timestamp>>,
}

impl KustomizationController {
    pub fn new(hub: Shared, git: Git) -> Self {
        Self {
            parents: Parents::new(hub.clone(), KUSTOMIZATION),
            hub,
            git,
            live: None,
            with_placeholders: Mutex::default(),

            memory: Memory::default(),
            changes: PendingChanges::default(),
            triggers: Triggers::default(),
            waiting: Mutex::default(),
            prunes_since: Mutex::default(),
        }
    }

    fn find(&self, namespace: &str, name: &str) -> Option<Kustomization> {
        let key = KUSTOMIZATION.key(namespace, name);
        serde_json::from_value(self.hub.cache.value(&key)?).ok()
    }

    /// Makes an attempt, and reports it.
    async fn advance(
        &self,
        key: &ObjectKey,
        kustomization: &Kustomization,
        owner: &Value,
    ) -> Result<Requeue, Error> {
        let (started, request) = (Instant::now(), request_id::generate());
        let to = Destination::open(&self.hub, kustomization.into()).await.for_request(&request);
        if to.unavailable.as_ref().is_some_and(|it| it.is_pause) {
            return Ok(Some(Clients::NEXT_TRY));
        }
        let to = to.for_version_of(owner, kustomization.into()).await;
        let makes_templates = !to.is_remote();
        let (metadata, known) =
            (&kustomization.metadata, kustomization.status.cluster_labels.as_ref());
        let mut seen = labels::observe(&self.hub, metadata, known);
        let may_end = labels::may_end(&self.hub, metadata, seen.as_ref());
        let mut attempt = self.attempt((key, to), kustomization, owner).await?;
        if let Some(it) = seen.as_mut().filter(|_| may_end && attempt.has_pruned_all) {
            it.changed_at = None;
        }
        attempt.cluster_labels = seen;
        attempt.details.duration = started.elapsed();
        attempt.details.changes = self.changes.get(key);
        attempt.details.commit = self.commit(kustomization, &attempt.revision).await;
        attempt.origin_revision = self.origin_revision(kustomization, &attempt.revision);
        let owned = attempt.inventory.as_deref().unwrap_or_else(|| entries(kustomization));
        // The inventory of this attempt is written in any case, or objects would be forgotten.
        let warning = self.warning(kustomization, owned).await.unwrap_or_else(|error| {
            tracing::warn!(target: "kogge_hub::controllers::kustomization", object = %key, %key, error = error.chain(), "could not look up missing rights");
            None
        });
        let before = Before {
            conditions: &kustomization.status.conditions,
            inventory: entries(kustomization),
        };
        let allow = kustomization.metadata.annotations.get(placeable::ALLOW);
        let placed = system_objects::placed(&self.hub, owned);
        let unplaceable =
            placeable::check(key, (owned, &placed), &before, allow).filter(|_| makes_templates);
        let attempt = Attempt { warning, ..attempt }.with_unplaceable(unplaceable);
        self.report_attempt(key, kustomization, owner, (&attempt, &request)).await?;
        self.hub.creations.release(key);
        if attempt.used_approval {
            self.remove_approval(key).await?;
        }
        let again = requeue_after(&kustomization.spec, &attempt);
        let is_recovering = self.hub.recovery.is_active();
        Ok(Some(if is_recovering { again.min(AFTER_RECOVERY) } else { again }))
    }

    async fn attempt(
        &self,
        (me, to): (&ObjectKey, Destination),
        kustomization: &Kustomization,
        object: &Value,
    ) -> Result<Attempt, Error> {
        if let Some(message) = self.denied(&to, kustomization).await? {
            return Ok(Attempt::failed("", reason::ACCESS_DENIED, message));
        }
        if let Some(message) = spec::unsupported(&kustomization.spec).refusal() {
            return Ok(Attempt::failed("", condition::UNSUPPORTED, message));
        }
        if let Some(why) = to.unavailable.clone() {
            let attempt = Attempt::blocked("", why.reason, why.message);
            return Ok(Attempt { recheck: Some(Clients::NEXT_TRY), ..attempt });
        }
        let rules = match waiting::health_rules(kustomization).await {
            Ok(rules) => rules,
            Err(message) => {
                return Ok(Attempt::failed("", reason::INVALID_CEL_EXPRESSION, message));
            }
        };
        let ignored = kustomization.spec.ignore_rules().map_err(|it| it.to_string());
        let ignore = match ignored.and_then(|it| IgnoreRules::compile(it, "spec.ignore")) {
            Ok(ignore) => ignore,
            Err(message) => return Ok(failure("", Refused::Invalid(message))),
        };
        let (revision, rendered) = match self.render(kustomization).await {
            Ok(found) => found,
            Err(attempt) => return Ok(attempt),
        };
        let is_unchanged = prune::is_unchanged(kustomization, &revision, !self.memory.has(me));
        let applier = Applier { ignore, ..self.applier(me, kustomization, to, &revision) };
        let (refused, mut done) = match applier.apply(&rendered).await {
            Ok(done) => (None, done),
            Err((refused, done)) => (Some(refused), done),
        };
        self.report(object, &revision, mem::take(&mut done.events));
        if let Some(refused) = refused {
            return Ok(partly(kustomization, &done, failure(&revision, refused)));
        }
        let applied = (revision.as_str(), &done);
        match self.complete(&applier, (kustomization, object), applied, (rules, is_unchanged)).await
        {
            // The hub's own errors pass at once, and those of a cluster may last.
            Err(error) if applier.to.is_remote() => Ok(partly(
                kustomization,
                &done,
                failure(&revision, Refused::Invalid(error.chain())),
            )),
            attempt => attempt,
        }
    }

    /// Prunes and checks the health, after all objects of a revision are applied.
    async fn complete(
        &self,
        applier: &Applier<'_>,
        (kustomization, object): (&Kustomization, &Value),
        (revision, done): (&str, &Done),
        (rules, is_unchanged): (Arc<HealthRules>, bool),
    ) -> Result<Attempt, Error> {
        if let (Some(set), Ok(admitted)) = (&done.unpublished, applier.to.admit(Change::Repair)) {
            admitted.publish(set).await;
        }
        let mut pruned =
            self.plan_prune(applier, kustomization, &done.entries, is_unchanged).await?;
        let is_idle = pruned.delete.is_empty() && pruned.hand_over.is_empty();
        let admitted = match applier.to.admit(if is_idle {
            Change::Repair
        } else {
            applier.to.version
        }) {
            Ok(admitted) => admitted,
            Err(wait) => {
                return Ok(partly(kustomization, done, failure(revision, Refused::Waits(wait))));
            }
        };
        if let Err(error) = self.prune(applier, &admitted, &mut pruned, object, revision).await {
            let attempt = Attempt::failed(revision, PRUNE_FAILED, error.chain());
            return Ok(partly(kustomization, done, attempt));
        }
        if pruned.waits_for.is_none() && pruned.held.is_none() {
            locks::lock(&self.prunes_since).remove(applier.me);
        }
        let has_pruned_all = pruned.keep.len() == done.entries.len() + pruned.kept.len();
        let attempt = match (pruned.forbidden, pruned.held) {
            (Some(message), _) => Attempt::failed(revision, PRUNE_FAILED, message),
            (None, Some(message)) => Attempt::failed(revision, condition::PRUNE_HELD, message),
            (None, None) => {
                self.await_health(applier, kustomization, (revision, done), rules).await?
            }
        };
        Ok(Attempt {
            inventory: Some(pruned.keep),
            overlap: done.overlap.clone(),
            used_approval: pruned.used_approval,
            has_pruned_all,
            prunes_later: pruned.waits_for.is_some(),
            details: Details { held: pruned.held_ids, ..Details::default() },
            ..attempt
        })
    }

    fn applier<'a>(
        &'a self,
        me: &'a ObjectKey,
        kustomization: &'a Kustomization,
        to: Destination,
        revision: &str,
    ) -> Applier<'a> {
        let already_applied: BTreeSet<&str> = if has_applied(kustomization, revision) {
            entries(kustomization).iter().map(|it| it.id.as_str()).collect()
        } else {
            BTreeSet::new()
        };
        Applier {
            controller: self,
            hub: &self.hub,
            memory: &self.memory,
            changes: &self.changes,
            me,
            to,
            force: kustomization.spec.force,
            kustomization,
            labels: labels::observe(
                &self.hub,
                &kustomization.metadata,
                kustomization.status.cluster_labels.as_ref(),
            ),
            ignore: IgnoreRules::default(),
            already_applied,
            departed: OnceLock::new(),
        }
    }

    /// Removes the approval, which was for the present deletions and not for later ones.
    async fn remove_approval(&self, key: &ObjectKey) -> Result<(), Error> {
        let resource = KUSTOMIZATION.resource();
        let gone = json!({"metadata": {"annotations": {well_known::APPROVE_DELETIONS: null}}});
        let merged = self.hub.client.merge(&resource, &key.namespace, &key.name, None, &gone);
        merged.await.map(|_| ())
    }
}

/// Adds the applied objects to the inventory of an attempt that did not prune.
fn partly(kustomization: &Kustomization, done: &Done, attempt: Attempt) -> Attempt {
    Attempt { inventory: grown(kustomization, &done.entries), ..attempt }
}

fn failure(revision: &str, refused: Refused) -> Attempt {
    let reason = "ReconciliationFailed";
    match refused {
        Refused::Invalid(message) => Attempt::failed(revision, reason, message),
        Refused::Conflict(message) => Attempt::failed(revision, reason::OBJECT_CONFLICT, message),
        Refused::Held(message) => Attempt::failed(revision, condition::PRUNE_HELD, message),
        Refused::NotYet(message) => Attempt::blocked(revision, reason, message),
        Refused::Waits(wait) => Attempt {
            recheck: Some(WHILE_CLOSED),
            ..Attempt::blocked(revision, wait.reason, wait.message)
        },
        Refused::Recreates(message) => Attempt::of(revision, Outcome::Waiting(message)),
    }
}

fn source_of(kustomization: &Kustomization) -> ObjectKey {
    let reference = &kustomization.spec.source_ref;
    let namespace = reference.namespace.as_deref().unwrap_or(&kustomization.metadata.namespace);
    ObjectKey::new(source::GROUP, &reference.kind, namespace, &reference.name)
}

/// Whether a Kustomization is ready with this revision and its present spec.
fn has_applied(kustomization: &Kustomization, revision: &str) -> bool {
    kustomization.status.last_applied_revision == revision && dependencies::is_ready(kustomization)
}

impl Controller for KustomizationController {
    const NAME: &'static str = "kustomization";
    const TAKES_TURNS: bool = true;

    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        self.triggers.record(change)
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        if !tenancy::is_trust_list(&change.key) {
            let placed = system_objects::affected_keys(&self.hub.cache, KUSTOMIZATION, change);
            return [self.parents.affected_keys(change), placed].concat();
        }
        self.hub.cache.keys(|(group, kind)| group == GROUP && kind == "Kustomization")
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        if let Some(wait) = self.triggers.wait(key, &self.git).await {
            return Ok(Some(wait));
        }
        if let Some(again) = Box::pin(self.parents.reconcile(key)).await? {
            return Ok(again);
        }
        let Some(owner) = self.hub.cache.value(key) else {
            locks::lock(&self.waiting).remove(key);
            locks::lock(&self.prunes_since).remove(key);
            self.triggers.await_health(key, &[]);
            self.memory.forget_all(key);
            self.hub.creations.release(key);
            self.changes.clear(key);
            return Ok(None);
        };
        let Ok(it) = serde_json::from_value::<Kustomization>(owner.clone()) else {
            return Ok(None);
        };
        let Some(_turn) = self.hub.clients.turn(&Place::of(&owner)) else {
            return Ok(Some(Clients::NEXT_TURN));
        };
        if it.metadata.deletion_timestamp.is_some() {
            return self.finish(key, &it, &owner).await;
        }
        if it.spec.suspend {
            return Ok(None);
        }
        if deletes_objects(&it.spec)
            && !it.metadata.finalizers.iter().any(|it| it == FLUX_FINALIZER)
        {
            self.set_finalizers(key, &owner, |all| all.push(FLUX_FINALIZER.to_owned())).await?;
        }
        self.advance(key, &it, &owner).await
    }
}
