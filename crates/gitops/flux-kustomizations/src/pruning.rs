//! Removes the objects that left Git, or gives them to their next owner.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    condition::{PRUNE_HELD, PRUNED},
    find_condition,
    flux::{InventoryEntry, Kustomization, KustomizationStatus},
    kind::KUSTOMIZATION,
    reason,
};
use kogge_client::{DeleteOptions, Error};
use kogge_flux_core::{
    destination::{Admitted, Destination, Place},
    rules::ownership::named,
};
use kogge_flux_removal::{self as removal, last, request};
use kogge_model::{
    ObjectKey, object,
    well_known::{KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE},
};
use kogge_owners::owner::Owner;
use kogge_sync::{
    gate::Deletion,
    inventory::Id,
    order,
    removal::{Candidate, Cause, Fate, Removal},
};
use serde_json::{Value, json};

use super::{
    KustomizationController,
    apply::{Applier, MANAGER},
    changes::Change,
    inventory, marks, owner,
    prune::{self, Pruned, Step, left_git},
    sandbox::Setting,
    syncing,
};

const HANDED_OVER: &str = "HandedOver";
const PRUNE_WAITS: &str = "PruneWaits";

#[derive(Default)]
struct Deleted {
    deleted: Vec<ObjectKey>,
    /// The Namespaces and the definitions that stay, each with the reason.
    kept: Vec<(InventoryEntry, String)>,
}

/// An object that the Kustomization no longer has.
pub(super) struct Decided {
    pub entry: InventoryEntry,
    pub fate: Fate,
    pub step: Step,
}

/// `next` is the Kustomization that renders the object.
fn step(fate: &Fate, key: &ObjectKey, next: Option<&ObjectKey>) -> Step {
    match fate.clone() {
        Fate::Protected => Step::Forget,
        Fate::PassesOn => next.cloned().map_or(Step::Forget, Step::HandOver),
        Fate::Waits(other) => Step::Wait(other),
        Fate::Left(doubt) => Step::Leave(doubt),
        Fate::Kept(keeper) => Step::Keep(removal::why_kept(key, &keeper)),
        Fate::NeedsApproval(doubt) => Step::DeleteIfApproved(doubt),
        Fate::Deleted => Step::Delete,
    }
}

impl KustomizationController {
    pub(super) async fn set_finalizers(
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
        let resource = KUSTOMIZATION.resource();
        let patched = self.hub.client.merge(&resource, &key.namespace, &key.name, None, &patch);
        patched.await.map(|_| ())
    }

    /// Decides about the objects that left Git.
    pub(super) async fn plan_prune(
        &self,
        applier: &Applier<'_>,
        kustomization: &Kustomization,
        rendered: &[InventoryEntry],
        is_unchanged: bool,
    ) -> Result<Pruned, Error> {
        let departed = left_git(kustomization, rendered);
        if departed.is_empty() {
            return Ok(prune::plan(kustomization, rendered, Vec::new()));
        }
        let KustomizationStatus { conditions, .. } = &kustomization.status;
        let ends_wait = removal::is_prune_approved(&kustomization.metadata, conditions);
        let has_ended =
            find_condition(conditions, PRUNED).is_some_and(|it| it.reason == PRUNE_HELD);
        let skips_wait = applier.is_same_revision && (ends_wait || has_ended);
        let mut facts = removal::observe(&applier.to, &applier.owner, &applier.request);
        if skips_wait && facts.cause != Cause::AutomaticUndo {
            facts.cause = Cause::Approval;
        }
        let before = inventory::entries(kustomization);
        let added = rendered.iter().filter(|entry| before.iter().all(|old| old.id != entry.id));
        let added: Vec<ObjectKey> = added.filter_map(inventory::key).collect();
        facts.adds_workloads = removal::adds_workloads(added.iter());
        let decided = self.decide_about(applier, facts, &departed).await?;
        let mut steps: Vec<_> = decided.into_iter().map(|it| (it.entry, it.step)).collect();
        keep_used_namespaces(&applier.to, &mut steps).await;
        let mut plan = prune::plan(kustomization, rendered, steps);
        applier.spare_needed(&mut plan);
        applier.skip_ending(&mut plan);
        plan.unasked = plan.unasked.take().or_else(|| applier.unconfirmed(&plan, "Prune"));
        let mut deletion = Deletion {
            content: defined_content(&applier.to, &plan.delete).await,
            ..prune::deletion(kustomization, rendered, &plan, is_unchanged)
        };
        let allows_empty = applier.application.as_ref().is_some_and(|it| it.policy.allows_empty);
        if allows_empty && rendered.is_empty() && !is_unchanged {
            deletion.excess = None;
        }
        // The user has seen only the wait, so the other guards ask again.
        let deletion = Deletion { is_approved: deletion.is_approved && !ends_wait, ..deletion };
        let mut plan = match applier.to.hold(deletion) {
            Some(wait) => prune::hold(Pruned { skips_wait, ..plan }, wait.message()),
            None => plan,
        };
        if let Some(missing) = applier.cannot_prune(&plan).await? {
            return Ok(prune::forbid(plan, missing));
        }
        applier.postpone_lower_waves(&mut plan, &departed);
        Ok(plan)
    }

    /// Returns the fate of each of these objects that is still the Kustomization's own.
    pub(super) async fn decide_about(
        &self,
        applier: &Applier<'_>,
        mut facts: Removal,
        entries: &[InventoryEntry],
    ) -> Result<Vec<Decided>, Error> {
        let Applier { me, to, kustomization, .. } = applier;
        to.load(entries.iter().filter_map(inventory::key).collect()).await?;
        let elsewhere = self.elsewhere(me, to, kustomization, entries).await;
        // No owner reports a run in a trial, so a wait for one would hide the deletion.
        if matches!(self.setting, Setting::Trial) {
            facts.others.clear();
        }
        for other in &mut facts.others {
            if let Some(namespaces) = elsewhere.rendered.get(&other.key) {
                other.renders_in(namespaces);
            }
        }
        let own = entries.iter().filter_map(|entry| {
            let live = to.value(&inventory::key(entry)?).filter(|live| is_own(to, live, me))?;
            Some((entry.clone(), live))
        });
        let (entries, live): (Vec<_>, Vec<_>) = own.unzip();
        let amend = |candidate: &mut Candidate, live: &Value| {
            let id = Id::of(live).to_string();
            candidate.is_wanted =
                elsewhere.found.contains_key(&id) || elsewhere.released.contains(&id);
        };
        let fates = match &self.setting {
            Setting::Plan(hub) if !live.is_empty() => {
                let objects = removal::describe(to, &facts, &live, amend).await;
                Box::pin(self.planned_fates(hub, to, facts, &objects)).await
            }
            _ => removal::fates(to, &facts, &live, amend).await,
        };
        let decided = entries.into_iter().zip(fates).zip(&live).map(|((entry, fate), live)| {
            let step = step(&fate, &ObjectKey::of(live), elsewhere.found.get(&entry.id));
            Decided { entry, fate, step }
        });
        Ok(decided.collect())
    }

    /// Deletes the objects that left Git, and gives others to the Kustomizations that have them. A
    /// Namespace or a definition with content stays in the inventory, so a later attempt deletes it.
    /// A deleted Kustomization has no later attempt, and passes it to the agent.
    pub(super) async fn prune(
        &self,
        applier: &Applier<'_>,
        admitted: &Admitted,
        plan: &mut Pruned,
        object: &Value,
        revision: &str,
    ) -> Result<(), Error> {
        let mut events = Vec::new();
        for (entry, other) in &plan.hand_over {
            let Some(key) = inventory::key(entry) else { continue };
            applier.hand_over(admitted, &key, other).await?;
            events.push((false, HANDED_OVER, format!("{key} now belongs to {}", named(other))));
        }
        // A plan has no cluster on which to list the data.
        for (entry, doubt) in
            plan.leave.iter().filter(|_| !matches!(self.setting, Setting::Plan(_)))
        {
            if let Some(live) = inventory::key(entry).and_then(|key| applier.to.value(&key)) {
                removal::leave(&applier.to, object, &live, doubt).await?;
            }
        }
        // A definition that left Git and has objects is in the plan only after an approval.
        let is_last = applier.kustomization.metadata.deletion_timestamp.is_some();
        let Deleted { deleted, kept } = applier.delete(admitted, &plan.delete, is_last).await?;
        for (entry, why) in kept {
            if let Some(key) = inventory::key(&entry).filter(|_| is_last) {
                admitted.abandon(&key).await;
            }
            plan.keep.push(entry);
            plan.kept.push(why);
        }
        events.extend(plan.kept.iter().map(|why| (false, reason::KEPT, why.clone())));
        plan.keep.sort();
        if !deleted.is_empty() {
            let names: Vec<String> = deleted.iter().map(ToString::to_string).collect();
            events.push((false, PRUNED, format!("pruned {}", names.join(", "))));
        }
        if let Some(other) = &plan.waits_for {
            let message = format!(
                "objects that left Git stay until {} has run, since they may have moved there",
                named(other)
            );
            // Most waits end with the other owner's next run, and need no warning.
            let has_failed = self.hub.cache.unmanaged(other).is_some_and(|stored| {
                let other = Owner::of(stored);
                other.unready_since().is_some() && !reason::is_wait(other.ready_reason())
            });
            events.extend(has_failed.then_some((true, PRUNE_WAITS, message)));
        }
        self.report(object, revision, events);
        Ok(())
    }
}

impl Applier<'_> {
    /// Names an object of a plan that has `confirm` in Argo CD's option `Prune` or `Delete`.
    pub(super) fn unconfirmed(&self, plan: &Pruned, option: &str) -> Option<String> {
        let options = syncing::options_of(self.kustomization)?;
        let asks = |key: &ObjectKey| {
            self.to.value(key).is_some_and(|live| options.of_object(&live).has(option, "confirm"))
        };
        let key = plan.delete.iter().filter_map(inventory::key).find(asks)?;
        Some(format!("{key} has the sync option {option}=confirm"))
    }

    /// Takes the objects that [go last](last) out of the deletions of a plan.
    pub(super) fn spare_needed(&self, plan: &mut Pruned) {
        if self.to.is_remote() || !request::is_from_git(&self.request) {
            return;
        }
        let deleted = plan.delete.iter().filter_map(inventory::key).collect();
        let needed = last::needed(self.hub, self.me, &deleted);
        let is_needed = |entry: &mut InventoryEntry| {
            inventory::key(entry).is_some_and(|it| needed.contains_key(&it))
        };
        plan.keep.extend(plan.delete.extract_if(.., is_needed));
        plan.keep.sort();
        plan.needed = needed;
    }

    /// Deletes objects, the last applied first. So a Namespace follows the objects in it.
    async fn delete(
        &self,
        admitted: &Admitted,
        entries: &[InventoryEntry],
        spares_definitions: bool,
    ) -> Result<Deleted, Error> {
        let mut all: Vec<_> =
            entries.iter().filter_map(|it| Some((inventory::key(it)?, it))).collect();
        all.sort_by_key(|(key, _)| std::cmp::Reverse(order::stage(&key.group, &key.kind)));
        let options = syncing::options_of(self.kustomization);
        if options.is_some() {
            let wave =
                |key: &ObjectKey| self.to.value(key).map_or(0, |it| kogge_argo::sync::wave(&it));
            // A Namespace or a definition would be kept for the objects of an earlier wave.
            let is_container = |key: &ObjectKey| key.is_namespace() || key.is_definition();
            all.sort_by_cached_key(|(key, _)| (is_container(key), std::cmp::Reverse(wave(key))));
        }
        let propagation = options.and_then(|it| it.propagation());
        let mut result = Deleted::default();
        for (key, entry) in all {
            self.memory.forget(self.me, &key);
            let Some(live) = self.to.value(&key) else { continue };
            if (spares_definitions || !key.is_definition())
                && let Some(why) = self.to.reason_to_keep(&key, &|_| false).await
            {
                result.kept.push((entry.clone(), why));
                continue;
            }
            let resource = self.to.resource(object::text(&live, "/apiVersion"), &key.kind).await?;
            request::announce(&self.to, &self.request, &live);
            let uid = Some(object::uid(&live).to_owned());
            let propagation = propagation.filter(|_| !self.to.is_on_hub(&key));
            let options = DeleteOptions { uid, propagation, ..DeleteOptions::default() };
            match admitted
                .client_to_remove(&key)
                .delete(&resource, &key.namespace, &key.name, &options)
                .await
            {
                Err(error) if !error.is_not_found() => return Err(error),
                _ => result.deleted.push(key),
            }
            self.changes.add(self.me, &live, Change::Deleted);
        }
        Ok(result)
    }

    /// Sets the owner labels of an object to another Kustomization, which then applies it.
    async fn hand_over(
        &self,
        admitted: &Admitted,
        key: &ObjectKey,
        other: &ObjectKey,
    ) -> Result<(), Error> {
        self.memory.forget(self.me, key);
        let Some(live) = self.to.value(key) else { return Ok(()) };
        let api_version = object::text(&live, "/apiVersion");
        let resource = self.to.resource(api_version, &key.kind).await?;
        let name = match &self.to.place {
            Place::Cluster(_) => other.name.rsplit_once('.').map_or("", |(parent, _)| parent),
            _ => &other.name,
        };
        let labels = BTreeMap::from([
            (KUSTOMIZATION_NAME, name),
            (KUSTOMIZATION_NAMESPACE, other.namespace.as_str()),
        ]);
        let mut patch = json!({"apiVersion": api_version, "kind": key.kind,
            "metadata": {"name": key.name, "labels": labels}});
        if !key.namespace.is_empty() {
            patch["metadata"]["namespace"] = key.namespace.as_str().into();
        }
        match admitted.client_for(key).merge_as(&resource, &patch, MANAGER).await {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }
}

/// Keeps each Namespace with content that does not go too. So no guard counts it as a deletion.
async fn keep_used_namespaces(to: &Destination, steps: &mut [(InventoryEntry, Step)]) {
    let deleted = steps.iter().filter(|(_, step)| *step == Step::Delete);
    let keys: BTreeSet<ObjectKey> =
        deleted.filter_map(|(entry, _)| inventory::key(entry)).collect();
    for (entry, step) in steps.iter_mut().filter(|(_, step)| *step == Step::Delete) {
        if let Some(key) = inventory::key(entry).filter(ObjectKey::is_namespace)
            && let Some(why) =
                to.reason_to_keep(&key, &|live| keys.contains(&ObjectKey::of(live))).await
        {
            *step = Step::Keep(why);
        }
    }
}

/// The reason why the deletion of these objects would take others of a defined kind along.
async fn defined_content(to: &Destination, deleted: &[InventoryEntry]) -> Option<String> {
    let keys: BTreeSet<ObjectKey> = deleted.iter().filter_map(inventory::key).collect();
    for key in keys.iter().filter(|it| it.is_definition()) {
        if let Some(why) = to.reason_to_keep(key, &|live| keys.contains(&ObjectKey::of(live))).await
        {
            return Some(why);
        }
    }
    None
}

/// Whether a live object is the Kustomization's to remove. The copy of a template is the agent's.
pub(super) fn is_own(to: &Destination, live: &Value, me: &ObjectKey) -> bool {
    !to.is_copy(live) && !marks::is_ignored(live) && owner(live).as_ref() == Some(me)
}
