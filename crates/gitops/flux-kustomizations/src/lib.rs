//! Applies the objects that a path in Git renders to, and keeps them as they are in Git.
//!
//! Reading order: this file starts and reports an attempt, which `attempt` makes. `spec`, `dependencies`,
//! `health`, `prune` and `decide` hold the rules of a Kustomization; `marks`, `rivals` and `memory`
//! those of an object. `build` reads Git, with `application` for Argo CD, `apply` writes with `children`, and `waiting`
//! observes the result, which `report` writes. `changes` and `history` record the effect of each revision. `triggers` and
//! `turns` decide which changes start an attempt, `untouched` whether it reads the cluster, and `decide` the time until the next one.
//! `pruning` carries out `prune` with `elsewhere`, and `deletion` ends a Kustomization. `sandbox` and `masking` serve plans.
//! `syncing` has the waves and the hooks of an Application. `root` reads the settings that Git has for a root, and `omissions` with `unknown_fields` leaves parts out.

mod application;
mod apply;
mod attempt;
mod build;
mod changes;
mod children;
mod decide;
mod deletion;
mod dependencies;
mod elsewhere;
mod forecast;
mod health;
mod history;
mod inventory;
mod item;
mod marks;
mod masking;
mod memory;
mod omissions;
mod planned_prune;
mod project;
mod prune;
mod pruning;
mod report;
mod resolve;
mod rights;
mod rivals;
mod root;
mod sandbox;
mod spec;
mod syncing;
mod trial;
mod triggers;
mod turns;
mod unknown_fields;
mod untouched;
mod waiting;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, OnceLock},
    time::Duration,
};

use kogge_api::{approval::APPROVE_SYNC, flux::Kustomization, kind::KUSTOMIZATION, reason};
use kogge_apiserver::request_id;
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_flux_core::{
    artifacts::git::Git,
    caveats,
    context::Shared,
    destination::{Clients, Destination, Place, untouched::with_jitter},
    live,
    rules::placeable::{self, Before},
    system_objects,
};
use kogge_flux_instances::Parents;
use kogge_flux_removal::{self as removal, labels, request};
use kogge_flux_sources::source;
use kogge_model::{
    ObjectKey, locks,
    well_known::{APPROVE_DELETIONS, FLUX_FINALIZER},
};
use kogge_owners::{
    ignore::IgnoreRules, lineage::kustomization_of as owner, owner::Owner, tenancy,
};
use serde_json::{Value, json};
use tokio::time::Instant;

use self::{
    apply::{Applier, Scope},
    changes::PendingChanges,
    decide::{Attempt, Outcome, requeue_after},
    inventory::entries,
    memory::Memory,
    prune::Approval,
    sandbox::Setting,
    triggers::Triggers,
};

pub use self::{forecast::is_prunable, masking::restore, prune::deletes_objects};
pub use self::{
    sandbox::Obstacle,
    trial::{FirstWrite, Tried},
};

pub const GROUP: &str = "kustomize.toolkit.fluxcd.io";

/// The longest wait until objects are checked for health after a recovery.
const AFTER_RECOVERY: Duration = Duration::from_secs(15);

/// The time between two checks whether a removal has passed its stages.
const WHILE_STAGED: Duration = Duration::from_secs(10);

pub struct KustomizationController {
    hub: Shared,
    git: Git,
    setting: Setting,
    /// In a plan: the namespaces and names of the Kustomizations whose last build has placeholders.
    with_placeholders: Mutex<BTreeSet<(String, String)>>,
    /// In a plan: the warnings about left data, each with its Kustomization.
    planned_warnings: Mutex<BTreeSet<(ObjectKey, kogge_sync::removal::Warning)>>,

    parents: Parents,
    memory: Memory,
    changes: PendingChanges,
    triggers: Triggers,
    /// Revisions that wait for their objects to be healthy, and since when.
    waiting: Mutex<BTreeMap<ObjectKey, (String, Instant)>>,
    /// The roots that wait for their settings, and since when.
    roots_since: Mutex<BTreeMap<ObjectKey, Instant>>,
}

impl KustomizationController {
    pub fn new(hub: Shared, git: Git) -> Self {
        Self {
            parents: Parents::new(hub.clone(), KUSTOMIZATION),
            hub,
            git,
            setting: Setting::Hub,
            with_placeholders: Mutex::default(),
            planned_warnings: Mutex::default(),

            memory: Memory::default(),
            changes: PendingChanges::default(),
            triggers: Triggers::default(),
            waiting: Mutex::default(),
            roots_since: Mutex::default(),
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
        let started = Instant::now();
        let id = request_id::generate();
        let to = Destination::open(&self.hub, kustomization.into()).await.for_request(&id);
        if to.unavailable.as_ref().is_some_and(|it| it.is_pause) {
            return Ok(Some(Clients::NEXT_TRY));
        }
        let to = to.for_version_of(owner, kustomization.into()).await;
        let makes_templates = !to.is_remote();
        let before = self.with_labels(owner);
        // The attempt may take long, and a later commit must not pass for the one that it was about.
        let open_request = request::if_open(&self.hub, &before);
        let Some(mut attempt) = self.attempt_with_settings(key, to, kustomization, owner).await?
        else {
            return Ok(Some(root::NEXT_LOOK));
        };
        attempt.cluster_labels = labels::after_run(&self.hub, &before, attempt.applied.as_ref());
        if attempt.applied.is_none() {
            attempt.open_request = open_request;
        }
        let prune_pause = attempt.prune_wait.as_ref().and_then(|wait| match &*wait.reason {
            reason::REMOVAL_WAITS => Some(removal::pause(&self.hub, &before)),
            reason::WAITING_FOR_STAGE => Some(WHILE_STAGED),
            _ => None,
        });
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
            placeable::check(key, owned, &placed, &before, allow).filter(|_| makes_templates);
        let attempt = Attempt { warning, ..attempt }.with_unplaceable(unplaceable);
        self.report_attempt(key, kustomization, owner, &attempt, &id).await?;
        self.hub.restored.record_run(key, attempt.outcome.obstacle());
        self.hub.creations.release(key);
        self.spend_approvals(key, kustomization, &attempt).await?;
        let again =
            caveats::next_run(&attempt.caveats, requeue_after(&kustomization.spec, &attempt));
        let is_interval = !makes_templates && matches!(attempt.outcome, Outcome::Applied { .. });
        let again = if is_interval { with_jitter(key, again) } else { again };
        let again = prune_pause.map_or(again, |pause| again.min(pause));
        let is_recovering = self.hub.recovery.is_active();
        Ok(Some(if is_recovering { again.min(AFTER_RECOVERY) } else { again }))
    }

    /// Adds the present labels of an instance's cluster.
    fn with_labels(&self, stored: &Value) -> Owner {
        let mut owner = Owner::of(stored.clone());
        owner.status.cluster_labels = labels::observe(&self.hub, &owner);
        owner
    }

    fn applier<'a>(
        &'a self,
        me: &'a ObjectKey,
        kustomization: &'a Kustomization,
        stored: &Value,
        to: Destination,
        revision: &str,
    ) -> Applier<'a> {
        let already_applied: BTreeSet<&str> = if has_applied(kustomization, revision) {
            entries(kustomization).iter().map(|it| it.id.as_str()).collect()
        } else {
            BTreeSet::new()
        };
        let owner = self.with_labels(stored);
        Applier {
            controller: self,
            hub: &self.hub,
            memory: &self.memory,
            changes: &self.changes,
            me,
            to,
            force: kustomization.spec.force,
            kustomization,
            request: request::of(&self.hub, &owner),
            owner,
            ignore: IgnoreRules::default(),
            application: None,
            scope: Scope::Whole,
            is_untouched: false,
            already_applied,
            is_same_revision: kustomization.status.last_attempted_revision == revision,
            departed: OnceLock::new(),
        }
    }

    /// An approval was for the present change, and not for later ones.
    async fn spend_approvals(
        &self,
        key: &ObjectKey,
        kustomization: &Kustomization,
        attempt: &Attempt,
    ) -> Result<(), Error> {
        let mut changes = BTreeMap::new();
        let given = kustomization.metadata.annotations.get(APPROVE_DELETIONS);
        match &attempt.approval {
            Approval::IsRemoved => drop(changes.insert(APPROVE_DELETIONS, None)),
            Approval::IsNarrowed(value) if given != Some(value) => {
                changes.insert(APPROVE_DELETIONS, Some(value));
            }
            Approval::IsNarrowed(_) | Approval::Stays => {}
        }
        if syncing::has_spent_approval(kustomization, attempt) {
            changes.insert(APPROVE_SYNC, None);
        }
        if changes.is_empty() {
            return Ok(());
        }
        let resource = KUSTOMIZATION.resource();
        let patch = json!({"metadata": {"annotations": changes}});
        let merged = self.hub.client.merge(&resource, &key.namespace, &key.name, None, &patch);
        merged.await.map(|_| ())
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
        // This is for HelmReleases too.
        self.hub.removals.notice(change, (self.hub.now)());
        match live::runs_after(change) {
            Some(keys) => keys.into_iter().filter(|it| KUSTOMIZATION.matches(it)).collect(),
            None => self.triggers.record(change),
        }
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        if KUSTOMIZATION.matches(&change.key) && live::runs_after(change).is_some() {
            return Vec::new();
        }
        if !tenancy::is_trust_list(&change.key) {
            let placed = system_objects::affected_keys(&self.hub.cache, KUSTOMIZATION, change);
            let sets = application::set::affected_keys(&self.hub.cache, change);
            return [self.parents.affected_keys(change), placed, sets].concat();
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
            locks::lock(&self.roots_since).remove(key);
            self.triggers.await_health(key, &[]);
            self.memory.forget_all(key);
            self.hub.checks.forget(key);
            self.hub.creations.release(key);
            self.changes.clear(key);
            kogge_argo_render::Store::forget(&self.git.charts, key);
            return Ok(None);
        };
        let Ok(it) = serde_json::from_value::<Kustomization>(owner.clone()) else {
            return Ok(None);
        };
        if request::store_first(&self.hub, &Owner::of(owner.clone())).await? {
            return Ok(Some(Duration::ZERO));
        }
        let Some(_turn) = self.hub.clients.turn(&Place::of(&owner)) else {
            return Ok(Some(Clients::NEXT_TURN));
        };
        if it.metadata.deletion_timestamp.is_some() {
            return self.finish(key, &root::for_removal(it, &owner), &owner).await;
        }
        if it.spec.suspend {
            return Ok(None);
        }
        if let Some(pause) = kogge_flux_core::destination::inputs::await_arrival(&self.hub, &owner)
        {
            return Ok(Some(pause));
        }
        if deletes_objects(&it.spec)
            && !it.metadata.finalizers.iter().any(|it| it == FLUX_FINALIZER)
        {
            self.set_finalizers(key, &owner, |all| all.push(FLUX_FINALIZER.to_owned())).await?;
        }
        self.advance(key, &it, &owner).await
    }
}
