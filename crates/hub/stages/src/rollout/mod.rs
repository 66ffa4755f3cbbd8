//! Runs staged rollouts: stores a revision for each change, and assigns it to one stage after the
//! other. `works/staged` renders the assigned revisions.
//!
//! Reading order: `snapshot` builds a revision with `switched`, and `amend` updates the stored ones. `gate`,
//! `readings` and `arrival` fill `observed`. [`decide`]
//! holds the rules, with `health`, `checks` and `undo`. `windows` adds the times of clusters, and `restored`
//! the end of a recovery. This file reads and writes around them. The invariants are in
//! docs/internals/rollouts.md.

mod amend;
mod arrival;
mod caught_up;
mod checks;
mod commits;
mod decide;
mod gate;
mod health;
mod observed;
mod readings;
mod restored;
mod snapshot;
mod switched;
#[cfg(test)]
mod tests;
mod undo;
mod windows;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use jiff::Timestamp;
use kogge_api::{
    condition::READY,
    find_condition,
    rollout::{API_VERSION, Phase, ROLLED_BACK, RolloutStatus},
};
use kogge_client::Error;
use kogge_engine::{
    bindings,
    cache::Changed,
    events::Event,
    runner::{Controller, Requeue},
};
use kogge_flux::Git;
use kogge_model::{ObjectKey, Resource, locks, well_known::SYSTEM_NAMESPACE};
use kogge_owners::switch;
use kogge_placement::Cluster;
use kogge_state::{
    HubState,
    ahead::Ahead,
    context::Shared,
    kinds::is_cluster,
    policies::{self, Policies},
    reports::Reports,
    rollouts::{self, Rollout, is_rollout, revision::Revision, storage},
};
use kogge_sync::pod::runs_once;
use serde_json::json;
use tokio::time::Instant;

pub use self::restored::Comparison;
use self::{
    decide::{awaits_cause, decide},
    observed::{Change, Observed, Presence},
};
use crate::fleet::flux_context;

/// The time between two health checks of a rollout in progress.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub struct RolloutController {
    hub: Shared,
    policies: Policies,
    reports: Reports,
    /// The rollouts whose objects may differ from their newest revision.
    outdated: Mutex<BTreeSet<ObjectKey>>,
    /// The rollouts that a recovery has brought back. Their parents may run without having instances.
    recovered: Mutex<BTreeSet<ObjectKey>>,
    /// The time of the first decision.
    started: OnceLock<Timestamp>,
    /// `None` in a controller that only answers the questions of plans.
    sources: Option<Sources>,
    comparisons: Mutex<amend::Comparisons>,
    /// The rollouts whose next revision waits for the rest of a commit.
    waiting_since: Mutex<BTreeMap<ObjectKey, Instant>>,
}

/// The means to read the files and the commits of sources.
struct Sources {
    flux: Arc<kogge_flux::Context>,
    git: Git,
}

impl RolloutController {
    pub fn new(hub: Shared, policies: Policies, reports: Reports) -> Self {
        Self {
            hub,
            policies,
            reports,
            outdated: Mutex::default(),
            recovered: Mutex::default(),
            started: OnceLock::new(),
            sources: None,
            comparisons: Mutex::default(),
            waiting_since: Mutex::default(),
        }
    }

    /// For the controller that the hub runs.
    #[must_use]
    pub fn with_sources(self, git: Git) -> Self {
        // The comparisons must not change which objects trigger the real instances.
        let flux = flux_context(&self.state());
        Self { sources: Some(Sources { flux, git }), ..self }
    }

    fn state(&self) -> HubState {
        HubState {
            hub: self.hub.clone(),
            policies: self.policies.clone(),
            reports: self.reports.clone(),
        }
    }

    fn is_checked(&self, status: &RolloutStatus) -> bool {
        !status.phase.is_final() || awaits_cause(status, (self.hub.now)())
    }

    /// The status that a rollout would get with the annotation of a request. Writes nothing.
    pub fn status_with(
        &self,
        key: &ObjectKey,
        annotation: &str,
        value: &str,
    ) -> Option<RolloutStatus> {
        let mut rollout = Rollout::clone(&*self.hub.rollouts.get(key)?);
        rollout.metadata.annotations.insert(annotation.to_owned(), value.to_owned());
        Some(decide(&self.observe(&rollout, None)))
    }

    /// `present` has the hub's objects as they are now, if they may have changed.
    fn observe<'a>(&self, rollout: &'a Rollout, present: Option<&Revision>) -> Observed<'a> {
        let mut clusters = vec![Vec::new(); rollout.spec.stages.len()];
        let fleet = self.policies.clusters();
        for cluster in fleet.iter() {
            if let Some(stage) = rollout.spec.stage_of(cluster) {
                clusters[stage].push(cluster);
            }
        }
        let is_checked = self.is_checked(&rollout.status);
        let rated = if is_checked { self.rate_clusters(rollout) } else { BTreeMap::new() };
        let gates =
            if is_checked { gate::of_stages(rollout, &clusters, &rated) } else { Vec::new() };
        let current = clusters[..gates.len()].last().map_or(&[][..], Vec::as_slice);
        let stable = rollout.revision(rollout.status.stable_revision);
        let exists = |key: &ObjectKey| self.presence(key) == Presence::Exists;
        let is_whole = |revision: &Revision| {
            revision.objects.iter().all(|(key, version)| {
                let lacks_overrides =
                    version.kept_release.iter().any(|it| !it.overridden_on.is_empty());
                !lacks_overrides && (version.is_dependency || runs_once(key) || exists(key))
            })
        };
        let names = |stage: &Vec<&Cluster>| stage.iter().map(|it| it.name.clone()).collect();
        let ahead = fleet.iter().filter_map(|Cluster { name, .. }| {
            let mark = Ahead::stored(&self.hub, name).filter(|it| it.waits_for(&rollout.key))?;
            Some((name.clone(), mark.message(name).text))
        });
        Observed {
            rollout,
            change: present.and_then(|it| Change::of(rollout, it, |key| self.presence(key))),
            clusters: clusters.iter().map(names).collect(),
            gates,
            checks: self.read_checks(rollout, current, &rated),
            unstaged: self.unstaged(present.or(rollout.revision(rollout.status.revision))),
            unreached: self.unreached(rollout),
            watched_since: *self.started.get_or_init(self.hub.now),
            closed: self.closed(rollout, present, &clusters),
            ahead: ahead.collect(),
            can_restore_stable: stable.is_some_and(is_whole),
            now: (self.hub.now)(),
        }
    }

    /// Deletes the revisions that the status does not refer to, also those of an interrupted run.
    async fn prune(&self, key: &ObjectKey, rollout: Option<&Rollout>) -> Result<(), Error> {
        let in_use = rollout.map(|it| rollouts::numbers(&it.status)).unwrap_or_default();
        locks::lock(&self.comparisons)
            .retain(|compared, _| compared.rollout != *key || in_use.contains(&compared.revision));
        for name in storage::unused(&self.hub.cache, key, &in_use) {
            self.hub.delete(&Resource::secrets(), SYSTEM_NAMESPACE, &name).await?;
        }
        Ok(())
    }

    /// Stores a new revision before the status that refers to it.
    async fn apply(
        &self,
        rollout: &Rollout,
        status: &RolloutStatus,
        present: Option<&Revision>,
    ) -> Result<(), Error> {
        let client = &self.hub.client;
        let key = &rollout.key;
        let before = &rollout.status;
        let content = present.or(rollout.revision(before.revision));
        if let Some(content) = content.filter(|_| status.revision != before.revision) {
            self.hub.ensure_system_namespace().await?;
            let secrets = self.hub.resource("v1", "Secret").await?;
            for secret in storage::secrets(key, status.revision, content) {
                client.create(&secrets, &secret).await?;
            }
        }
        let resource = self.hub.resource(API_VERSION, &key.kind).await?;
        let version = json!({"resourceVersion": rollout.metadata.resource_version});
        let patch = json!({"metadata": version, "status": status});
        let written =
            client.merge(&resource, &key.namespace, &key.name, Some("status"), &patch).await?;
        self.hub.revisions.reached(&written).await;
        let step = |it: &RolloutStatus| (it.revision, it.reached(), it.phase);
        let record = |kind, is_warning| {
            if let Some(it) = find_condition(&status.conditions, kind).cloned() {
                let reason = if kind == READY { it.reason } else { it.kind };
                self.hub.events.record(Event::about(&written, is_warning, reason, it.message));
            }
        };
        if step(status) != step(before) {
            let has_undone_itself = status.phase == Phase::Undone && status.keeps_objects;
            record(READY, status.phase == Phase::Stopped || has_undone_itself);
        }
        if before.undo.is_some() && status.undo.is_none() {
            record(ROLLED_BACK, false);
        }
        Ok(())
    }
}

impl Controller for RolloutController {
    const NAME: &'static str = "rollout";
    const PAUSED_IN_RECOVERY: bool = true;
    /// The objects of one `kubectl apply` or one commit should become one revision.
    const DEBOUNCE: Duration = Duration::from_millis(300);

    /// Records the rollouts whose objects may have changed.
    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if is_rollout(&key.group, &key.kind) {
            let mut recovered = locks::lock(&self.recovered);
            if change.object.is_none() {
                recovered.remove(key);
            } else if self.hub.recovery.is_active() {
                recovered.insert(key.clone());
            }
        }
        let is_input = rollouts::may_be_staged(key)
            || bindings::is_binding(key)
            || key.is_namespace()
            || key.group == policies::GROUP
            || is_rollout(&key.group, &key.kind);
        // A rollout that completes may hand templates over to another one.
        let is_complete =
            || self.hub.rollouts.get(key).is_some_and(|it| it.status.phase == Phase::Complete);
        let mut all = self.hub.rollouts.all();
        all.retain(|it| !it.is_for_windows());
        // A parent may read a source of another namespace.
        let concerns_parents = !all.is_empty()
            && (kogge_flux::stages::is_input(change) || !switch::affected_keys(change).is_empty());
        let concerns_templates = is_input && (!change.is_status_only() || is_complete());
        if !concerns_parents && !concerns_templates {
            return Vec::new();
        }
        let is_in_scope = |it: &ObjectKey| {
            it.namespace.is_empty() || ["", it.namespace.as_str()].contains(&key.namespace.as_str())
        };
        let keys = all.iter().map(|it| it.key.clone());
        let affected: Vec<ObjectKey> =
            keys.filter(|it| concerns_parents || is_in_scope(it)).collect();
        locks::lock(&self.outdated).extend(affected.clone());
        affected
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if is_rollout(&key.group, &key.kind) {
            vec![key.clone()]
        } else if is_cluster(key) && !change.is_status_only() {
            let all = self.hub.rollouts.all();
            all.iter()
                .map(|it| it.key.clone())
                .chain([rollouts::windows_key(), key.clone()])
                .collect()
        } else if key.kind == "Secret" && key.namespace == SYSTEM_NAMESPACE {
            change.object.iter().filter_map(|it| storage::rollout_of(&it.value())).collect()
        } else {
            Vec::new()
        }
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        if is_cluster(key) {
            return self.reconcile_ahead(&key.name).await;
        }
        self.prune(key, self.hub.rollouts.get(key).as_deref()).await?;
        if *key == rollouts::windows_key() {
            return self.reconcile_windows().await;
        }
        let is_outdated = locks::lock(&self.outdated).remove(key);
        let Some(rollout) = self.hub.rollouts.get(key) else { return Ok(None) };
        let is_outdated = is_outdated || rollout.status.revision == 0;
        let compare_again = || _ = locks::lock(&self.outdated).insert(key.clone());
        let mut present = is_outdated.then(|| self.snapshot(&rollout));
        if let Some(now) = &mut present {
            if rollout.status.revision == 0 {
                if self.withhold_new_parents(&rollout, now) {
                    compare_again();
                }
            } else if self.awaits_owner(&rollout, now) {
                compare_again();
                return Ok(Some(Self::DEBOUNCE));
            }
            let amendments = self.amendments(&rollout, now).await;
            if !amendments.is_empty() {
                compare_again();
                return self.amend(&rollout, amendments).await.map(|()| Some(Duration::ZERO));
            }
            if amendments.is_early {
                compare_again();
                present = None;
            }
        }
        let mut seen = self.observe(&rollout, present.as_ref());
        self.delete_stuck_pods(&rollout, &mut seen.unreached).await;
        let mut status = decide(&seen);
        self.name_revision(&rollout, present.as_ref(), &mut status).await;
        if status != rollout.status {
            self.apply(&rollout, &status, present.as_ref())
                .await
                .inspect_err(|_| compare_again())?;
        }
        let awaits_window =
            status.phase != Phase::Stopped && status.stages.iter().any(|it| !it.waiting.is_empty());
        Ok((self.is_checked(&status) || awaits_window || status.undo.is_some())
            .then_some(CHECK_INTERVAL))
    }
}
