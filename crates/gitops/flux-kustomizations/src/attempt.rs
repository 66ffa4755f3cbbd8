//! Makes one attempt of a Kustomization: renders, applies, prunes, and checks the health.

use std::{mem, sync::Arc, time::Duration};

use kogge_api::{
    Condition, condition,
    flux::{self, Kustomization},
    reason,
};
use kogge_client::Error;
use kogge_flux_core::{
    destination::{Clients, Destination},
    rules::{HealthRules, ownership::inventory_of},
    upgrade,
};
use kogge_flux_removal::{self as removal, applied::Run};
use kogge_flux_sources::on_cluster;
use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, object};
use kogge_owners::{ignore::IgnoreRules, owner::Owner};
use kogge_sync::{canonical, gate::Change};
use serde_json::Value;

use super::{
    KustomizationController,
    apply::{Applier, Done, Refused, Rules},
    decide::{Attempt, Outcome, PRUNE_FAILED},
    history::Details,
    inventory::grown,
    omissions, prune, spec, untouched, waiting,
};

const RECONCILIATION_FAILED: &str = "ReconciliationFailed";

/// The time between two attempts on a closed cluster. Its opening starts one at once.
const WHILE_CLOSED: Duration = Duration::from_mins(5);

/// A render that is ready to be applied.
pub(super) struct Version<'a> {
    pub revision: &'a str,
    pub rendered: &'a [RenderedObject],
    pub omitted: omissions::Omitted,
    /// The revision and the spec are applied already, and nobody has asked for this run.
    pub is_repeated: bool,
    /// The result of [`prune::is_unchanged`].
    pub is_unchanged: bool,
    /// The result of [`untouched::is_untouched`].
    pub is_untouched: bool,
    pub rules: Arc<HealthRules>,
}

/// The way of a render to its place. An Application has a sync.
#[allow(clippy::large_enum_variant, reason = "an attempt has only one")]
enum Way {
    Apply(IgnoreRules),
    Sync(Rules),
}

/// A revision whose objects are all applied.
struct Applied<'a> {
    revision: &'a str,
    done: &'a Done,
    rendered: &'a [RenderedObject],
    /// The result of [`prune::is_unchanged`].
    is_unchanged: bool,
}

impl KustomizationController {
    pub(super) async fn attempt(
        &self,
        me: &ObjectKey,
        to: Destination,
        kustomization: &Kustomization,
        object: &Value,
    ) -> Result<Attempt, Error> {
        if let Some(message) = self.denied(&to, kustomization).await? {
            return Ok(Attempt::failed("", reason::ACCESS_DENIED, message));
        }
        if let Some(message) = spec::unsupported(kustomization).refusal() {
            return Ok(Attempt::failed("", condition::UNSUPPORTED, message));
        }
        if let Some(attempt) = super::project::refusal(&to, kustomization, "", &[]).await {
            return Ok(attempt);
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
        let application = match Rules::of(kustomization) {
            Ok(application) => application,
            Err(message) => return Ok(Attempt::failed("", condition::UNSUPPORTED, message)),
        };
        let (revision, mut rendered) = match self.render(kustomization).await {
            Ok(found) => found,
            Err(attempt) => return Ok(attempt),
        };
        if let Some(attempt) = self.unread_settings(kustomization, object, &rendered).await {
            return Ok(attempt);
        }
        let is_repeated = kustomization.status.last_applied_revision == revision
            && on_cluster::is_unasked(object);
        let omitted = match omissions::prepare(&to, kustomization, &mut rendered, is_repeated).await
        {
            Ok(omitted) => omitted,
            Err(message) => return Ok(Attempt::failed(&revision, reason::BUILD_FAILED, message)),
        };
        if let Some(attempt) =
            super::project::refusal(&to, kustomization, &revision, &rendered).await
        {
            return Ok(attempt);
        }
        if application.is_none() {
            self.drop_finished_jobs(kustomization, &mut rendered);
        }
        if let Some(message) = kogge_dns::settings::refusal(rendered.iter().map(|it| &it.value)) {
            return Ok(Attempt::failed(&revision, reason::BUILD_FAILED, message));
        }
        let left_out = omitted.condition.as_ref().map(|it| it.message.as_str());
        if let Some(message) = upgrade::why_stopped(object, left_out)
            && kustomization.status.last_applied_revision != revision
        {
            return Ok(Attempt::failed(&revision, RECONCILIATION_FAILED, message));
        }
        let is_unchanged = prune::is_unchanged(kustomization, &revision, !self.memory.has(me));
        let to = self.with_cause(to, kustomization, &revision, &rendered).await;
        let to = to.delivering(rendered.iter().map(|it| &it.value));
        let version = Version {
            revision: &revision,
            rendered: &rendered,
            omitted,
            is_repeated,
            is_unchanged,
            is_untouched: false,
            rules,
        };
        let way = application.map_or(Way::Apply(ignore), Way::Sync);
        Box::pin(self.deliver(to, kustomization, object, version, way)).await
    }

    /// Applies a render or syncs it, and keeps the record of the last check.
    async fn deliver(
        &self,
        to: Destination,
        kustomization: &Kustomization,
        object: &Value,
        mut version: Version<'_>,
        way: Way,
    ) -> Result<Attempt, Error> {
        let me = to.owner();
        let owner = Owner::of(object.clone());
        let inputs = to.cluster().and_then(|_| to.inputs_of(&owner, &digest(version.rendered)));
        if let Some(inputs) = &inputs {
            let policy = if let Way::Sync(rules) = &way { Some(&rules.policy) } else { None };
            version.is_untouched =
                untouched::is_untouched(&to, &owner, inputs, policy, version.is_repeated).await;
        }
        let is_untouched = version.is_untouched;
        if !is_untouched {
            self.hub.checks.forget(me);
        }
        let attempt = match way {
            Way::Sync(rules) => {
                self.sync(to.clone(), kustomization, object, version, rules).await?
            }
            Way::Apply(ignore) => {
                let applier = self.applier(me, kustomization, object, to.clone(), version.revision);
                let applier = Applier { ignore, is_untouched, ..applier };
                self.apply_version(&applier, object, &version).await?
            }
        };
        if let Some(inputs) = inputs.filter(|_| !is_untouched) {
            self.record_check(&to, kustomization, &attempt, inputs);
        }
        Ok(Attempt { is_untouched, ..attempt })
    }

    /// Applies all objects, prunes, and checks the health.
    pub(super) async fn apply_version(
        &self,
        applier: &Applier<'_>,
        object: &Value,
        version: &Version<'_>,
    ) -> Result<Attempt, Error> {
        let Version { revision, rendered, is_repeated, is_unchanged, .. } = *version;
        let kustomization = applier.kustomization;
        let (refused, mut done) = match applier.apply(rendered).await {
            Ok(done) => (None, done),
            Err((refused, done)) => (Some(refused), done),
        };
        self.report(object, revision, mem::take(&mut done.events));
        if let Some(refused) = refused.or_else(|| applier.to.breach().map(Refused::Waits)) {
            return Ok(partly(kustomization, &done, failure(revision, refused)));
        }
        // Not earlier: a cluster that does not answer shows no omissions.
        if let Err(error) = upgrade::remove_mark(&self.hub.client, object).await {
            // The inventory of this run must be stored all the same.
            tracing::warn!(error = error.chain(), "could not remove the mark of an upgrade");
        }
        done.left_out.clone_from(&version.omitted.keys);
        let provided = Box::pin(provide(&applier.to, object, rendered, &done, is_repeated)).await;
        let omitted = version.omitted.condition.clone();
        let caveats =
            [(condition::FULLY_APPLIED, omitted), (condition::PREREQUISITES, provided)].into();
        let applied = Applied { revision, done: &done, rendered, is_unchanged };
        match self.complete(applier, kustomization, object, applied, version.rules.clone()).await {
            // The hub's own errors pass at once, and those of a cluster may last.
            Err(error) if applier.to.is_remote() => {
                Ok(partly(kustomization, &done, failure(revision, Refused::Invalid(error.chain()))))
            }
            attempt => Ok(Attempt { caveats, ..attempt? }),
        }
    }

    /// Prunes and checks the health, after all objects of a revision are applied.
    async fn complete(
        &self,
        applier: &Applier<'_>,
        kustomization: &Kustomization,
        object: &Value,
        applied: Applied<'_>,
        rules: Arc<HealthRules>,
    ) -> Result<Attempt, Error> {
        let Applied { revision, done, rendered, is_unchanged } = applied;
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
        let is_open = pruned.waits_for.is_some()
            || pruned.held.is_some()
            || pruned.forbidden.is_some()
            || pruned.postponed.is_some();
        let approval = pruned.approval();
        if !is_open {
            self.hub.removals.reset_clock(applier.me);
        }
        let record = record(applier, revision, rendered).await;
        let waits =
            pruned.waits_for.map(|other| removal::prune_wait(applier.me, &other, &pruned.waiting));
        let held = pruned.held.as_ref().filter(|_| pruned.skips_wait);
        let prune_wait = waits
            .or(held.map(|it| Condition::new(condition::PRUNED, false, condition::PRUNE_HELD, it)))
            .or_else(|| removal::last::condition(&pruned.needed));
        let attempt = match (pruned.forbidden, pruned.held, pruned.postponed) {
            (Some(message), ..) => Attempt::failed(revision, PRUNE_FAILED, message),
            (_, Some(message), _) => Attempt::failed(revision, condition::PRUNE_HELD, message),
            (.., Some(postponed)) => postponed.attempt(revision),
            _ => self.await_health(applier, kustomization, revision, done, rules).await?,
        };
        Ok(Attempt {
            inventory: Some(pruned.keep),
            overlap: done.overlap.clone(),
            approval,
            applied: Some(record),
            open_request: is_open.then(|| applier.request.clone()),
            prune_wait,
            has_planned_prune: true,
            details: Details { held: pruned.held_ids, ..Details::default() },
            ..attempt
        })
    }
}

/// The new `status.applied`.
async fn record(
    applier: &Applier<'_>,
    revision: &str,
    rendered: &[RenderedObject],
) -> flux::Applied {
    let Applier { owner, request, to, kustomization, .. } = applier;
    // Most runs repeat the last render, whose objects need no second hash.
    let known = owner.status.applied.as_ref().filter(|last| {
        last.revision == revision
            && last.generation == owner.metadata.generation
            && spec::inputs(kustomization).is_empty()
            && !super::application::set::is_set(kustomization)
            && flux::InstanceStage::of_metadata(&owner.metadata)
                .is_none_or(|it| it.unstaged.is_empty())
    });
    let digest = known.map_or_else(|| digest(rendered), |last| last.digest.clone());
    let run = Run { owner, request, revision: revision.to_owned(), digest };
    let mut objects = Vec::new();
    if run.is_change() && to.cluster().is_some() {
        let manifests = rendered.iter().map(|it| it.value.clone()).collect();
        let located = to.locate(manifests, "default").await;
        objects.extend(located.into_iter().flatten().map(|(_, manifest)| manifest));
    }
    run.record(to, &objects).await
}

fn digest(rendered: &[RenderedObject]) -> String {
    canonical::hash(&rendered.iter().flat_map(|it| content(&it.value)).collect::<Vec<u8>>())
}

/// The bytes of an object without its stage, which changes with each commit.
pub(super) fn content(object: &Value) -> Vec<u8> {
    if object::annotation(object, flux::INSTANCE_STAGE).is_none() {
        return canonical::bytes(object);
    }
    let mut object = object.clone();
    object["metadata"]["annotations"][flux::INSTANCE_STAGE].take();
    canonical::bytes(&object)
}

/// Gives the cluster the sources that the applied objects name.
async fn provide(
    to: &Destination,
    owner: &Value,
    rendered: &[RenderedObject],
    done: &Done,
    is_repeated: bool,
) -> Option<Condition> {
    if to.is_remote() {
        // The attempt may have written such a source to the hub.
        to.hub.revisions.reached_revision(done.written).await;
    }
    let objects = rendered.iter().map(|it| &it.value).collect();
    // Objects that were left out come without a new revision.
    let known = inventory_of(owner);
    let is_repeated = is_repeated && done.entries.len() <= known.len();
    on_cluster::provide(to, owner, objects, "default", is_repeated).await
}

/// Adds the applied objects to the inventory of an attempt that did not prune.
fn partly(kustomization: &Kustomization, done: &Done, attempt: Attempt) -> Attempt {
    Attempt { inventory: grown(kustomization, &done.entries), ..attempt }
}

pub(super) fn failure(revision: &str, refused: Refused) -> Attempt {
    let reason = RECONCILIATION_FAILED;
    match refused {
        Refused::Invalid(message) => Attempt::failed(revision, reason, message),
        Refused::Conflict(message) => Attempt::failed(revision, reason::OBJECT_CONFLICT, message),
        Refused::Held(message) => Attempt::failed(revision, condition::PRUNE_HELD, message),
        Refused::NotYet(message) => Attempt::blocked(revision, reason, message),
        Refused::Waits(wait) => Attempt {
            recheck: Some(WHILE_CLOSED),
            ..Attempt::blocked(revision, wait.reason(), wait.message())
        },
        Refused::Recreates(message) => Attempt::of(revision, Outcome::Waiting(message)),
    }
}
