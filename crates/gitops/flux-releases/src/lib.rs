//! Installs and upgrades the charts of HelmReleases, with `helm` against the hub or a cluster.
//!
//! The rules are in the crate `kogge-release`. One reconcile starts at most one action, and a later
//! one records its result.
//!
//! Reading order: this file, `advance`, `triggers`, `inputs` with `chart` and `kept`, `storage`, `act`, `runs` with `slots`,
//! `rivals`, `writes`, `keeper` with `leftovers` and `failed`, `succession`, `holds`, `windows`, `staged_hooks`, `capabilities`,
//! `delivery`, `deletion` with `finished_hooks`,
//! `children`, `unplaced`, `ending`, `objects`, `sources`, `hooks`, `recording`, `status`.

mod act;
mod advance;
mod capabilities;
mod chart;
mod children;
mod deletion;
mod delivery;
mod ending;
mod failed;
mod finished_hooks;
mod holds;
mod hooks;
mod inputs;
mod keeper;
mod kept;
mod leftovers;
mod objects;
mod recording;
mod rivals;
mod runs;
mod slots;
mod sources;
mod staged_hooks;
mod status;
mod storage;
mod succession;
mod triggers;
mod unplaced;
mod windows;
mod writes;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use kogge_api::{flux::HelmRelease, kind::HELM_RELEASE, reason};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Handle, Requeue},
};
use kogge_flux_core::{
    artifacts::git::Git,
    context::Shared,
    destination::{Clients, Destination, Place, Writer, inputs::await_arrival},
    live,
};
use kogge_flux_instances::Parents;
use kogge_flux_removal::{self as removal, labels, request};
use kogge_flux_sources::charts::Charts;
use kogge_model::{ObjectKey, locks, object, well_known::APPROVE_DELETIONS};
use kogge_owners::owner::Owner;
use kogge_release::{Action, Finished, GROUP, Observed, Obstacle, Plan, Storage, Target, Wait};
use serde_json::{Value, json};

use self::{
    holds::Renders,
    inputs::Inputs,
    runs::{Progress, Runs},
    succession::{Claim, Claims},
};

pub use self::{
    capabilities::changes_apis,
    chart::{helm_chart, source_of},
    staged_hooks::HookRun,
};

const STATE_ERROR: &str = "StateError";

const API_VERSION: &str = "helm.toolkit.fluxcd.io/v2";
const KIND: &str = "HelmRelease";

/// The time between two searches for the objects that a running Helm waits for in vain.
const WHILE_RUNNING: Duration = Duration::from_secs(3);
/// The longest time until a missing prerequisite or the end of a recovery is noticed.
const WHILE_BLOCKED: Duration = Duration::from_secs(10);
/// The wait while another HelmRelease works on the same release.
const WHILE_CLAIMED: Duration = Duration::from_millis(500);

pub struct ReleaseController {
    hub: Shared,
    git: Git,
    charts: Charts,

    parents: Parents,
    index: Mutex<triggers::Index>,
    runs: Runs,
    claims: Claims,
    renders: Renders,
    waits: Mutex<BTreeMap<ObjectKey, Wait>>,
}

/// A HelmRelease during one reconcile.
#[derive(Clone)]
struct Subject {
    key: ObjectKey,
    object: Value,
    it: HelmRelease,
    to: Destination,
    claim: Claim,
}

impl Subject {
    /// The HelmRelease with the status of this reconcile.
    fn owner(&self) -> Owner {
        let mut stored = self.object.clone();
        stored["status"] = json!(self.it.status);
        Owner::of(stored)
    }

    fn is_approved(&self) -> bool {
        object::annotation(&self.object, APPROVE_DELETIONS) == Some("true")
    }
}

/// The reason why a reconcile ends early.
enum Stop {
    Blocked(Obstacle),
    Failed(Error),
}

impl From<Obstacle> for Stop {
    fn from(obstacle: Obstacle) -> Self {
        Self::Blocked(obstacle)
    }
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

impl ReleaseController {
    /// The caller sets `queue` to this controller's own. The end of a Helm enqueues its key there.
    pub fn new(hub: Shared, git: Git, charts: Charts, queue: Arc<OnceLock<Handle>>) -> Self {
        let runs =
            Runs::new(queue, hub.server.metrics(), hub.long_tasks.clone(), hub.tenants.helm_runs());
        let parents = Parents::new(hub.clone(), HELM_RELEASE);
        Self {
            hub,
            git,
            charts,
            parents,
            index: Mutex::default(),
            runs,
            claims: Claims::default(),
            renders: Renders::default(),
            waits: Mutex::default(),
        }
    }

    fn read(&self, key: &ObjectKey) -> Option<(Value, HelmRelease)> {
        let object = self.hub.cache.value(key).filter(|_| !self.hub.is_left_to_clusters(key))?;
        let mut it: HelmRelease = serde_json::from_value(object.clone()).ok()?;
        // Clusters get no test pods until the recovery ends, and the recovery waits for releases.
        it.spec.test.enable &= !self.hub.recovery.is_active();
        if let Some(longest) = self.hub.tenants.longest_timeout(&key.namespace) {
            kogge_release::shorten_timeouts(&mut it.spec, longest);
        }
        Some((object, it))
    }

    /// Takes the next step of a HelmRelease that runs for the fleet or for one cluster.
    async fn step(
        &self,
        subject: &mut Subject,
        progress: Option<Progress>,
    ) -> Result<Requeue, Stop> {
        match progress {
            Some(Progress::Queued) => {
                Ok(self.report_turn(&subject.key, subject.it.clone()).await?)
            }
            Some(Progress::Running(started, _)) if subject.to.is_remote() => {
                self.supervise_uninstall(subject, &started).await?;
                Ok(Some(WHILE_RUNNING))
            }
            Some(Progress::Running(started, begun)) => {
                self.supervise(subject, &started, begun.elapsed()).await?;
                Ok(Some(WHILE_RUNNING))
            }
            // A held upgrade has not failed. The next reconcile reports it.
            Some(Progress::Ended(_, done)) if self.is_held(&subject.key, &done) => {
                self.runs.remove(&subject.key);
                Ok(Some(Duration::ZERO))
            }
            Some(Progress::Ended(_, mut done)) => {
                // Helm reports only its timeout, and a rollback removes the pods that show the cause.
                if let Err(error) = &mut done.result
                    && matches!(done.action, Action::Install | Action::Upgrade)
                    && let Some(cause) = live::cause(&*self.hub.fleet, &subject.key)
                {
                    error.text.push_str(&format!("; {cause}"));
                }
                self.record(subject, &done).await
            }
            None if subject.it.metadata.deletion_timestamp.is_some() => {
                Box::pin(self.finish(subject)).await
            }
            None if subject.it.spec.suspend => Ok(None),
            None if let Some(pause) = await_arrival(&self.hub, &subject.object) => Ok(Some(pause)),
            None => Box::pin(self.advance(subject)).await,
        }
    }

    /// Whether a run has ended because of the gate, and not because of a fault.
    fn is_held(&self, key: &ObjectKey, done: &Finished) -> bool {
        let is_release = matches!(done.action, Action::Install | Action::Upgrade);
        self.renders.has_held(key)
            || is_release && done.result.is_err() && self.renders.hook_waits(key)
    }

    fn decide(
        &self,
        subject: &Subject,
        inputs: Option<&Inputs>,
        storage: &Storage,
        drift: &[String],
    ) -> Plan {
        let release = &subject.it;
        let wanted = inputs.map(|it| &it.wanted);
        let wait = locks::lock(&self.waits).get(&subject.key).copied();
        let now = (self.hub.now)();
        kogge_release::decide(&Observed { release, wanted, storage, drift, wait, now })
    }
}

fn state_error(why: &str) -> Obstacle {
    Obstacle::new(STATE_ERROR, format!("Could not determine release state: {why}"))
}

fn key_of(namespace: &str, name: &str) -> ObjectKey {
    ObjectKey::new(GROUP, KIND, namespace, name)
}

impl Controller for ReleaseController {
    const NAME: &'static str = "release";

    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        locks::lock(&self.index).record(change);
        Vec::new()
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        if HELM_RELEASE.matches(&change.key)
            && let Some(keys) = live::runs_after(change)
        {
            return keys;
        }
        let releases = locks::lock(&self.index).affected_keys(&self.hub.cache, change);
        [releases, self.parents.affected_keys(change)].concat()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        if !self.runs.has(key)
            && !self.hub.is_left_to_clusters(key)
            && let Some(again) = Box::pin(self.parents.reconcile(key)).await?
        {
            return Ok(again);
        }
        let Some((object, mut it)) = self.read(key) else {
            self.runs.remove(key);
            self.renders.remove(key);
            self.hub.checks.forget(key);
            self.hub.creations.release(key);
            locks::lock(&self.waits).remove(key);
            return Ok(None);
        };
        let stored = Owner::of(object.clone());
        // The end of a run writes the status from its start, which would lack the record.
        if !self.runs.has(key) && request::store_first(&self.hub, &stored).await? {
            return Ok(Some(Duration::ZERO));
        }
        let progress = self.runs.progress(key, &it);
        if let Some(Progress::Ended(started, _)) = &progress {
            it.clone_from(started);
        }
        it.status.cluster_labels = labels::observe(&self.hub, &stored);
        let place = Writer::from(&it).place();
        let is_busy = matches!(progress, Some(Progress::Queued | Progress::Running(..)));
        if place != Place::Hub && is_busy && it.metadata.deletion_timestamp.is_none() {
            let is_overtaken = self.supervise_instance(key, &it, progress.as_ref()).await;
            if !is_overtaken && matches!(progress, Some(Progress::Running(..))) {
                self.follow_renumbering(key, &mut it).await?;
            }
            let again = self.report_turn(key, it).await?;
            return Ok(again.or(is_overtaken.then_some(WHILE_RUNNING)));
        }
        let Some(claim) = self.claims.claim(key, &place, Target::present(&it)) else {
            return Ok(Some(WHILE_CLAIMED));
        };
        let Some(_turn) = self.hub.clients.turn(&place) else {
            return Ok(Some(Clients::NEXT_TURN));
        };
        let to = Destination::open(&self.hub, (&it).into()).await;
        if to.unavailable.as_ref().is_some_and(|it| it.is_pause) {
            return Ok(Some(Clients::NEXT_TRY));
        }
        let to = to.for_version_of(&object, (&it).into()).await;
        let mut subject = Subject { key: key.clone(), object, it, to, claim };
        match self.step(&mut subject, progress).await {
            Ok(again) if self.hub.recovery.is_active() => Ok(again.map(|it| it.min(WHILE_BLOCKED))),
            Ok(again) => Ok(again),
            Err(Stop::Failed(error)) => Err(error),
            Err(Stop::Blocked(obstacle)) => {
                self.hub.restored.record_run(key, Some(obstacle.reason));
                let owner = subject.owner();
                let mut plan = kogge_release::blocked(&subject.it, &obstacle, (self.hub.now)());
                plan.status.open_request = request::if_open(&self.hub, &owner);
                self.write(&subject, &plan).await?;
                let is_removal = obstacle.reason == reason::REMOVAL_WAITS;
                Ok(Some(if is_removal { removal::pause(&self.hub, &owner) } else { WHILE_BLOCKED }))
            }
        }
    }
}
