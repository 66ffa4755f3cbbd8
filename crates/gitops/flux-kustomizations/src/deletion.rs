//! Removes the objects of a deleted Kustomization, and then lets it go.

use std::time::Duration;

use kogge_api::{
    argo::{Definition, runs_either},
    flux::{InventoryEntry, Kustomization, SyncPart},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_argo::sync::is_automated;
use kogge_client::Error;
use kogge_engine::runner::Requeue;
use kogge_flux_core::{
    applications,
    destination::{Clients, Destination, Place},
    rules::ownership::named,
};
use kogge_flux_removal as removal;
use kogge_model::{ObjectKey, duration, object, well_known::FLUX_FINALIZER};
use kogge_owners::{owner::Owner, tenancy::Identity};
use kogge_sync::gate::{self, Wait};
use serde_json::Value;

use super::{
    KustomizationController,
    apply::Applier,
    decide::{Attempt, PRUNE_FAILED, timeout},
    inventory::{self, entries},
    prune::{Pruned, Step, deletes_objects},
    pruning::Decided,
    sandbox::Setting,
    syncing,
};

const TERMINATION_TIMEOUT: &str = "TerminationTimeout";

/// The time between two checks whether the objects are deleted.
const DELETION_CHECK: Duration = Duration::from_secs(1);
/// The time between two checks whether the ServiceAccount has its rights again.
const RIGHTS_CHECK: Duration = Duration::from_secs(15);

/// The reason why a removal ends early.
enum Stop {
    Waits(Wait),
    Failed(Error),
}

impl From<Wait> for Stop {
    fn from(wait: Wait) -> Self {
        Self::Waits(wait)
    }
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

impl KustomizationController {
    /// Deletes the objects if the deletion policy requires it, then removes the finalizer.
    pub(super) async fn finish(
        &self,
        me: &ObjectKey,
        kustomization: &Kustomization,
        object: &Value,
    ) -> Result<Requeue, Error> {
        if !kustomization.metadata.finalizers.iter().any(|it| it == FLUX_FINALIZER) {
            return Ok(None);
        }
        let kustomization = &syncing::with_hook_objects(kustomization);
        let is_uninstalled =
            runs_either(object) && applications::are_uninstalled(&self.hub.cache, &me.namespace);
        if deletes_objects(&kustomization.spec)
            && !is_uninstalled
            && !removal::keeps_objects(&self.hub, &Owner::of(object.clone()))
            && let Some(again) = Box::pin(self.remove_all(me, kustomization, object)).await?
        {
            return Ok(Some(again));
        }
        self.set_finalizers(me, object, |all| all.retain(|it| it != FLUX_FINALIZER)).await?;
        Ok(None)
    }

    /// Deletes all objects of a Kustomization. Returns the time until the next check if it has to
    /// stay.
    async fn remove_all(
        &self,
        me: &ObjectKey,
        kustomization: &Kustomization,
        object: &Value,
    ) -> Result<Requeue, Error> {
        let request = kogge_apiserver::request_id::generate();
        let to = Destination::open(&self.hub, kustomization.into()).await.for_request(&request);
        if to.unavailable.as_ref().is_some_and(|it| it.is_pause) {
            return Ok(Some(Clients::NEXT_TRY));
        }
        if to.is_remote() && entries(kustomization).is_empty() {
            return Ok(None);
        }
        let applier = self.applier(me, kustomization, object, to.clone(), "");
        let error = match self.delete_objects(&applier, kustomization, object, &request).await {
            Err(Stop::Waits(wait)) => {
                let attempt = Attempt::blocked("", wait.reason(), wait.message());
                self.report_attempt(me, kustomization, object, &attempt, &request).await?;
                return Ok(Some(removal::pause(&self.hub, &applier.owner)));
            }
            Err(Stop::Failed(error)) if to.is_remote() => error,
            Err(Stop::Failed(error)) => return Err(error),
            Ok(None) => {
                let hooks =
                    self.run_delete_hooks(&to, kustomization, object, SyncPart::PostDelete, false);
                return Box::pin(hooks).await;
            }
            Ok(again) => return Ok(again),
        };
        if to.gives_up(&kustomization.metadata, error.is_forbidden()).await {
            let message = format!("the objects stay on {}: {}", to.place, error.fault);
            self.report(object, "", vec![(true, PRUNE_FAILED, message)]);
            return Ok(None);
        }
        let attempt = Attempt::failed("", PRUNE_FAILED, error.chain());
        self.report_attempt(me, kustomization, object, &attempt, &request).await?;
        Ok(Some(Clients::NEXT_TRY))
    }

    async fn delete_objects(
        &self,
        applier: &Applier<'_>,
        kustomization: &Kustomization,
        object: &Value,
        request: &str,
    ) -> Result<Requeue, Stop> {
        let Applier { me, to, owner, .. } = applier;
        let admitted = to.admit(gate::Change::Removal)?;
        admitted.withdraw(me).await?;
        let is_planned = !matches!(self.setting, Setting::Hub);
        let facts = removal::observe(to, owner, &applier.request);
        let decided = self.decide_about(applier, facts, entries(kustomization)).await?;
        if !is_planned {
            removal::check(&self.hub, owner, decided.iter().map(|it| &it.fate))?;
        }
        let mut plan = last_prune(to, decided);
        applier.spare_needed(&mut plan);
        if let Some(again) = self.prepare_application(applier, &mut plan, object).await? {
            return Ok(Some(again));
        }
        let missing = applier.cannot_prune(&plan).await?;
        if !to.is_remote() && self.lost_its_rights(&to.identity, missing.is_some()) {
            if !plan.delete.is_empty() {
                self.report(object, "", vec![(true, PRUNE_FAILED, orphaned(&to.identity, &plan))]);
            }
            return Ok(None);
        }
        if let Some(message) = missing {
            let attempt = Attempt::failed("", PRUNE_FAILED, message);
            self.report_attempt(me, kustomization, object, &attempt, request).await?;
            return Ok(Some(RIGHTS_CHECK));
        }
        let is_instance = matches!(to.place, Place::Cluster(_));
        let is_patient = is_instance
            && !owner.is_approved()
            && !to.gives_up(&kustomization.metadata, false).await;
        if is_patient {
            applier.postpone_lower_waves(&mut plan, entries(kustomization));
        }
        let first = if is_patient { postpone(to, kustomization, &mut plan) } else { None };
        let revision = &kustomization.status.last_applied_revision;
        self.prune(applier, &admitted, &mut plan, object, revision).await?;
        if let Some(postponed) = &plan.postponed {
            self.report_attempt(me, kustomization, object, &postponed.attempt(""), request).await?;
            return Ok(Some(syncing::Postponed::PAUSE));
        }
        if let Some(child) = first {
            return Err(removal::wait(me, &format!("for the removal of {}", named(&child))).into());
        }
        if let Some(message) = removal::last::wait(&plan.needed) {
            return Err(Wait::Stage(message).into());
        }
        let deleted_now = plan.delete.len() > plan.kept.len();
        if kustomization.spec.deletion_policy.as_deref() == Some("WaitForTermination") {
            let is_waiting = self.is_terminating(to, kustomization, deleted_now, object);
            return Ok(is_waiting.then_some(DELETION_CHECK));
        }
        if is_planned || owner.is_approved() || is_instance && !is_patient {
            return Ok(None);
        }
        match to.load(plan.delete.iter().filter_map(inventory::key).collect()).await {
            // The rights of its ServiceAccount were among the objects.
            Err(error) if error.is_forbidden() => return Ok(None),
            loaded => loaded?,
        }
        // The hub's cache shows a deletion a moment later.
        if deleted_now && !to.is_remote() && !kustomization.spec.depends_on.is_empty() {
            return Ok(Some(DELETION_CHECK));
        }
        let keys: Vec<_> = entries(kustomization).iter().filter_map(inventory::key).collect();
        match removal::ending(to, owner, &keys) {
            Some(why) => Err(removal::wait(me, &why).into()),
            None => Ok(None),
        }
    }

    /// Obeys the option `Delete` of an Application, and runs its hooks. Returns the time until the next check
    /// while they run.
    async fn prepare_application(
        &self,
        applier: &Applier<'_>,
        plan: &mut Pruned,
        object: &Value,
    ) -> Result<Requeue, Stop> {
        let Applier { me, to, owner, kustomization, .. } = applier;
        let Some(options) = syncing::options_of(kustomization) else { return Ok(None) };
        let is_spared = applications::spared(&self.hub, kustomization);
        plan.delete.retain(|entry| {
            let key = inventory::key(entry).unwrap_or_default();
            let live = to.value(&key).unwrap_or_default();
            !options.of_object(&live).has("Delete", "false")
                && (to.is_on_hub(&key) || !is_spared(&key))
        });
        let parent = owner.parent(&self.hub.cache).filter(|it| !it.is_deleting());
        let definition = parent.and_then(|it| Definition::of(&it.stored));
        let moves_by_hand = definition.is_some_and(|it| !is_automated(&it.spec));
        let first = plan.delete.iter().find_map(inventory::key).filter(|_| moves_by_hand);
        let moved =
            first.map(|key| format!("{key} belongs to an Application that syncs only by hand"));
        let deletion = gate::Deletion {
            unasked: applier.unconfirmed(plan, "Delete").or(moved),
            is_approved: owner.is_approved(),
            commands: vec![("delete it", gate::approval(me))],
            ..gate::Deletion::default()
        };
        to.hold(deletion).map_or(Ok(()), Err)?;
        // After a rename the objects keep running, and a hook must not clean up after them.
        let mut passed_on = plan.hand_over.iter().filter_map(|(entry, _)| inventory::key(entry));
        let is_renamed = passed_on.any(|key| !key.is_namespace() && !key.is_definition());
        let hooks =
            self.run_delete_hooks(to, kustomization, object, SyncPart::PreDelete, is_renamed);
        Ok(Box::pin(hooks).await?)
    }

    /// Whether the objects can no longer be deleted: the ServiceAccount does not exist, or its
    /// rights are deleted with its namespace. As in Flux, the Kustomization is then deleted without
    /// them.
    fn lost_its_rights(&self, identity: &Identity, is_forbidden: bool) -> bool {
        let Some((namespace, _)) = identity.service_account() else { return false };
        let namespace = self.hub.cache.value(&ObjectKey::new("", "Namespace", "", namespace));
        let is_deleting = namespace.is_none_or(|it| object::is_deleting(&it));
        !self.hub.tenants.exists(identity) || is_forbidden && is_deleting
    }

    /// Whether the Kustomization has to wait: objects are still on the hub or on clusters, and the
    /// timeout has not passed.
    fn is_terminating(
        &self,
        to: &Destination,
        kustomization: &Kustomization,
        deleted_now: bool,
        object: &Value,
    ) -> bool {
        let keys = entries(kustomization).iter().filter_map(inventory::key);
        let remaining: Vec<String> = keys
            .filter_map(|key| {
                if let Some(live) = to.value(&key) {
                    return object::is_deleting(&live).then(|| key.to_string());
                }
                let clusters = to.fleet()?.running_on(&key).join(", ");
                (!clusters.is_empty()).then(|| format!("{key} on {clusters}"))
            })
            .collect();
        if remaining.is_empty() && !deleted_now {
            return false;
        }
        let now = (self.hub.now)();
        let longest = timeout(&kustomization.spec);
        let since = kustomization.metadata.deletion_timestamp.unwrap_or(now);
        // A deletion time in the future counts as now.
        if Duration::try_from(now.duration_since(since)).unwrap_or_default() < longest {
            return true;
        }
        let message = format!(
            "not deleted within {}: {}",
            duration::format_millis(longest),
            remaining.join(", ")
        );
        self.report(object, "", vec![(true, TERMINATION_TIMEOUT, message)]);
        false
    }
}

/// Leaves only the Kustomizations and the HelmReleases in a plan while one of them exists, since
/// they may need the other objects for their own removal. Returns such an instance.
fn postpone(
    to: &Destination,
    kustomization: &Kustomization,
    plan: &mut Pruned,
) -> Option<ObjectKey> {
    let is_writer = |key: &ObjectKey| {
        to.is_child(key) && (KUSTOMIZATION.matches(key) || HELM_RELEASE.matches(key))
    };
    let goes = |entry: &&InventoryEntry| {
        let live = inventory::key(entry).and_then(|key| to.value(&key));
        plan.delete.contains(entry) || live.is_some_and(|it| object::is_deleting(&it))
    };
    let first =
        entries(kustomization).iter().filter(goes).filter_map(inventory::key).find(is_writer)?;
    plan.delete.retain(|entry| inventory::key(entry).is_some_and(|key| is_writer(&key)));
    Some(first)
}

/// Plans the removal of everything that the Kustomization owns. A user deleted it, so even many
/// deletions need no approval.
fn last_prune(to: &Destination, decided: Vec<Decided>) -> Pruned {
    let mut plan = Pruned::default();
    for Decided { entry, step, .. } in decided {
        // An object that is being deleted needs no second deletion.
        if inventory::key(&entry).and_then(|key| to.get(&key)).is_none_or(|it| it.is_deleting()) {
            continue;
        }
        match step {
            Step::Delete | Step::DeleteIfApproved(_) => plan.delete.push(entry),
            // The deletion finds the content of a Namespace too, and then passes it to the agent.
            Step::Keep(_) if to.is_remote() => plan.delete.push(entry),
            Step::HandOver(other) => plan.hand_over.push((entry, other)),
            Step::Leave(doubt) => plan.leave.push((entry, doubt)),
            Step::Forget | Step::Wait(_) | Step::Keep(_) => {}
        }
    }
    plan
}

fn orphaned(identity: &Identity, plan: &Pruned) -> String {
    let (namespace, name) = identity.service_account().unwrap_or_default();
    let remaining: Vec<String> =
        plan.delete.iter().filter_map(inventory::key).map(|it| it.to_string()).collect();
    format!(
        "ServiceAccount {namespace}/{name} or its rights no longer exist, so these objects stay: \
         {}",
        remaining.join(", ")
    )
}
