//! Brings the render of an Application to its cluster, as a sync of Argo CD does.
//!
//! The rules are in `kogge_argo::sync`, and all objects pass the applier of other Kustomizations. One
//! attempt makes every move that needs no wait.
//!
//! Reading order: this file follows the planner, `step` makes one step, and `hooks` runs the hooks of a
//! step. `result` writes the result of an attempt, and `deletion` has the hooks and guards of a deletion.
//! `waves` orders all removals, and `adoption` replaces the first sync after a takeover from Argo CD.

mod adoption;
mod deletion;
mod hooks;
mod result;
mod step;
mod waves;

use std::{collections::BTreeSet, sync::Arc};

use kogge_api::{
    approval::APPROVE_SYNC,
    condition,
    flux::{InstanceStage, InventoryEntry, Kustomization, SyncPhase, SyncStatus},
    reason,
};
use kogge_argo::sync::{self, Next, Observed, Render, Role, Step, run};
use kogge_client::Error;
use kogge_flux_core::destination::Destination;
use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, well_known::REQUESTED_AT};
use kogge_sync::{canonical, gate::Change, inventory::Id};
use serde_json::{Value, json};

pub(super) use self::deletion::{options_of, with_hook_objects};
use self::hooks::Hooks;
pub(super) use self::waves::Postponed;
use super::{
    KustomizationController,
    apply::{Applier, Refused, Rules, Scope},
    attempt::{Version, content, failure},
    decide::Attempt,
    inventory::{self, entries},
};

/// One attempt of an Application.
struct Run<'a> {
    hooks: Hooks<'a>,
    rules: Arc<Rules>,
    stored: &'a Value,
    /// The render without its hooks.
    version: Version<'a>,
    /// The render with its hooks. The steps refer to it.
    all: &'a [RenderedObject],
    steps: &'a [Step],
    render: Render,
    /// A sync that begins now returns to an earlier revision.
    goes_back: bool,
    is_requested: bool,
    /// The result of the prune, if this attempt has made it.
    settled: Option<Attempt>,
}

/// The reason why an attempt ends before its sync does.
enum Stop {
    Refused(Refused),
    Ends(Box<Attempt>),
    Hub(Error),
}

impl From<Refused> for Stop {
    fn from(refused: Refused) -> Self {
        Self::Refused(refused)
    }
}

impl From<Attempt> for Stop {
    fn from(attempt: Attempt) -> Self {
        Self::Ends(Box::new(attempt))
    }
}

impl KustomizationController {
    /// Takes the place of the apply, for a Kustomization that runs an Application.
    pub(super) async fn sync(
        &self,
        to: Destination,
        kustomization: &Kustomization,
        stored: &Value,
        version: Version<'_>,
        rules: Rules,
    ) -> Result<Attempt, Error> {
        let rules = Arc::new(rules);
        let options = &rules.policy.options;
        let render = identify(kustomization, &version, &rules);
        let mut last = kustomization.status.sync.clone().unwrap_or_default();
        last.has_delete_hooks =
            version.rendered.iter().any(|it| sync::runs_at_deletion(&it.value, options));
        let goes_back = goes_back(kustomization, &render, &last);
        let mut all = Arc::new(version.rendered.to_vec());
        if goes_back {
            self.drop_finished_jobs(kustomization, &mut all);
        }
        let values: Vec<&Value> = all.iter().map(|it| &it.value).collect();
        let steps = match sync::steps(&values, options) {
            Ok(steps) => steps,
            Err(why) => return Ok(Attempt::failed(version.revision, condition::UNSUPPORTED, why)),
        };
        let (objects, hooks): (Vec<_>, Vec<_>) =
            all.iter().cloned().partition(|it| Role::of(&it.value, options) == Role::Object);
        let kustomization = &without(kustomization, &Ids::of(&hooks));
        let me = &ObjectKey::of(stored);
        let mut applier = self.applier(me, kustomization, stored, to, version.revision);
        applier.application = Some(rules.clone());
        applier.is_untouched = version.is_untouched;
        let rendered = Ids::of(&objects);
        let owned = entries(kustomization).iter();
        if render.is_of(&last) && last.phase == Some(SyncPhase::Succeeded) {
            applier.already_applied = owned.clone().map(|it| it.id.as_str()).collect();
        }
        let departed = owned.filter(|it| kustomization.spec.prune && !rendered.has(it));
        applier.departed.get_or_init(|| departed.filter_map(inventory::key).collect());
        let request = kustomization.metadata.annotations.get(REQUESTED_AT);
        let run = Run {
            hooks: Hooks::new(applier, last),
            rules: rules.clone(),
            stored,
            version: Version { rendered: &objects, ..version },
            all: &all,
            steps: &steps,
            render,
            goes_back,
            is_requested: request.is_some()
                && request != kustomization.status.last_handled_reconcile_at.as_ref(),
            settled: None,
        };
        Box::pin(run.finish()).await
    }
}

impl<'a> Run<'a> {
    fn applier(&self) -> &Applier<'a> {
        &self.hooks.applier
    }

    async fn finish(mut self) -> Result<Attempt, Error> {
        let attempt = match self.advance().await {
            Ok(attempt) => attempt,
            Err(Stop::Ends(attempt)) => *attempt,
            Err(Stop::Refused(refused)) => failure(self.version.revision, refused),
            Err(Stop::Hub(error)) => return Err(error),
        };
        Ok(self.with_status(attempt).await)
    }

    async fn advance(&mut self) -> Result<Attempt, Stop> {
        if let Some(breach) = self.applier().to.breach() {
            return Err(Refused::Waits(breach).into());
        }
        self.hooks.observe().await?;
        if self.is_adopted().await? {
            return self.adopt().await;
        }
        loop {
            let now = self.hooks.now();
            match self.decide() {
                Next::AwaitHooks => return Ok(self.await_earlier_hooks()),
                Next::Abandon => run::abandon(&mut self.hooks.sync, now),
                Next::AwaitApproval => return self.await_approval().await,
                Next::Begin => {
                    self.hooks.admit()?;
                    self.hooks.clean_up().await?;
                    run::begin(&mut self.hooks.sync, &self.render, self.goes_back, now);
                    self.is_requested = false;
                    self.hooks.applier.already_applied.clear();
                    self.hooks.applier.is_untouched = false;
                }
                Next::Step(step) => self.make(step).await?,
                Next::Conclude => run::conclude(&mut self.hooks.sync, &self.rules.policy, now),
                Next::AwaitRetry(time) => return self.await_retry(time).await,
                Next::Retry => {
                    self.hooks.admit()?;
                    self.hooks.clean_up().await?;
                    run::retry(&mut self.hooks.sync);
                }
                Next::Rest => return self.rest().await,
                Next::GiveUp => return self.give_up().await,
            }
        }
    }

    fn decide(&self) -> Next<'a> {
        let Applier { kustomization, to, .. } = self.applier();
        let approval = kustomization.metadata.annotations.get(APPROVE_SYNC);
        let seen = Observed {
            sync: &self.hooks.sync,
            render: &self.render,
            policy: &self.rules.policy,
            approval: approval.map_or("", String::as_str),
            is_requested: self.is_requested,
            is_undo: self.goes_back && to.version == Change::Undo,
            now: self.hooks.now(),
        };
        run::decide(&seen, self.steps)
    }

    /// The agent may still have the objects from a time with `selfHeal`.
    async fn end_repairs(&self) -> Result<(), Refused> {
        if self.rules.policy.self_heals {
            return Ok(());
        }
        let Applier { to, me, .. } = self.applier();
        let admitted = to.admit(Change::Repair).map_err(Refused::Waits)?;
        admitted.withdraw(me).await.map_err(|it| Refused::NotYet(it.chain()))
    }

    /// Keeps the objects of a sync that has succeeded.
    async fn rest(&mut self) -> Result<Attempt, Stop> {
        self.hooks.clean_up().await?;
        if let Some(attempt) = self.settled.take() {
            return Ok(attempt);
        }
        if !self.rules.policy.self_heals {
            return self.settle(Scope::Recorded).await;
        }
        if !self.applier().is_untouched {
            self.applier().create_namespace(self.version.rendered, Change::Repair).await?;
        }
        self.settle(Scope::Whole).await
    }

    /// Records all objects, gives them to the agent, and prunes.
    async fn settle(&mut self, scope: Scope) -> Result<Attempt, Stop> {
        self.hooks.applier.scope = scope;
        let applier = self.applier();
        let applied = applier.controller.apply_version(applier, self.stored, &self.version);
        let mut attempt = Box::pin(applied).await.map_err(Stop::Hub)?;
        if let Some(inventory) = attempt.inventory.take() {
            let unpruned = self.unpruned(&inventory).await;
            self.hooks.inventory = inventory;
            self.hooks.own(unpruned);
        }
        Ok(attempt)
    }

    /// Without `prune`, an object that has left Git stays the Application's own while it exists.
    async fn unpruned(&self, next: &[InventoryEntry]) -> Vec<InventoryEntry> {
        let Applier { kustomization, to, me, .. } = self.applier();
        if kustomization.spec.prune {
            return Vec::new();
        }
        let known: BTreeSet<&str> = next.iter().map(|it| it.id.as_str()).collect();
        let mut left = self.hooks.inventory.clone();
        left.retain(|it| !known.contains(it.id.as_str()));
        if to.load(left.iter().filter_map(inventory::key).collect()).await.is_ok() {
            let live = |entry: &InventoryEntry| to.value(&inventory::key(entry)?);
            left.retain(|it| live(it).is_some_and(|live| crate::pruning::is_own(to, &live, me)));
        }
        left
    }

    async fn give_up(&mut self) -> Result<Attempt, Stop> {
        self.end_repairs().await?;
        self.hooks.clean_up().await?;
        let message = self.with_approval(self.hooks.sync.message.clone(), "start it again");
        let attempt = Attempt::failed(self.version.revision, reason::SYNC_FAILED, message);
        Ok(Attempt { recheck: Some(result::AFTER_FAILURE), ..attempt })
    }
}

/// Whether the approval of a sync is used, or is about another render.
pub(super) fn has_spent_approval(kustomization: &Kustomization, attempt: &Attempt) -> bool {
    let given = kustomization.metadata.annotations.get(APPROVE_SYNC);
    given.zip(attempt.sync.as_ref()).is_some_and(|(it, sync)| !run::is_approved(it, &sync.approval))
}

/// Leaves only the objects that stay on the cluster, if the render is that of an Application.
pub(super) fn drop_hooks(kustomization: &Kustomization, rendered: &mut Arc<Vec<RenderedObject>>) {
    if let Some(options) = options_of(kustomization) {
        Arc::make_mut(rendered).retain(|it| Role::of(&it.value, &options) == Role::Object);
    }
}

/// The ids that rendered objects may have, since their kinds may lack a namespace.
struct Ids(BTreeSet<String>);

impl Ids {
    fn of(objects: &[RenderedObject]) -> Self {
        let ids = objects.iter().flat_map(|object| {
            let key = ObjectKey::of(&object.value);
            let own = if key.namespace.is_empty() { "default" } else { &key.namespace };
            [own, ""].map(|namespace| {
                Id::of_key(&ObjectKey { namespace: namespace.to_owned(), ..key.clone() })
                    .to_string()
            })
        });
        Self(ids.collect())
    }

    fn has(&self, entry: &InventoryEntry) -> bool {
        self.0.contains(&entry.id)
    }
}

/// An object that has become a hook, or is skipped, leaves the inventory without a prune.
fn without(kustomization: &Kustomization, hooks: &Ids) -> Kustomization {
    let mut kustomization = kustomization.clone();
    if let Some(inventory) = &mut kustomization.status.inventory {
        inventory.entries.retain(|it| !hooks.has(it));
    }
    kustomization
}

fn identify(kustomization: &Kustomization, version: &Version<'_>, rules: &Rules) -> Render {
    let objects = version.rendered.iter().map(|it| &it.value).chain(&rules.policy.namespace);
    let bytes: Vec<u8> = objects.flat_map(content).collect();
    let unstaged = InstanceStage::of_metadata(&kustomization.metadata).unwrap_or_default().unstaged;
    let mut spec = kustomization.spec.clone();
    spec.interval.clear();
    let inputs = json!([version.revision, spec, unstaged, version.omitted.keys]);
    Render {
        owner: kustomization.metadata.uid.clone(),
        revision: version.revision.to_owned(),
        digest: canonical::hash(&bytes),
        inputs: canonical::hash(&canonical::bytes(&inputs)),
    }
}

/// Whether the cluster has run a later revision. An instance that an undo creates again needs its hooks.
fn goes_back(kustomization: &Kustomization, render: &Render, last: &SyncStatus) -> bool {
    let is_under_way = render.is_of(last) && last.phase == Some(SyncPhase::Running);
    if is_under_way {
        return last.is_undo;
    }
    let stage = InstanceStage::of_metadata(&kustomization.metadata);
    stage.is_some_and(|it| it.has_gone_back) && last.phase.is_some()
}
