//! Removes the objects that left Git, or gives them to their next owner.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    condition::{PRUNE_HELD, PRUNED},
    find_condition,
    flux::{Instance, InventoryEntry, Kustomization, KustomizationStatus},
    kind::KUSTOMIZATION,
    reason,
};
use kogge_client::{DeleteOptions, Error};
use kogge_model::{
    ObjectKey, locks, object,
    well_known::{KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE},
};
use kogge_sync::{
    gate::{Deletion, holds_data},
    order,
};
use serde_json::{Value, json};

use super::{
    KustomizationController,
    apply::{Applier, MANAGER},
    changes::Change,
    inventory,
    prune::{self, Fate, Pruned, fate, left_git},
};
use crate::{
    destination::{Admitted, Destination, Place},
    instances::{labels, stages},
    removal::{self, Departure},
    rules::ownership::named,
};

const HANDED_OVER: &str = "HandedOver";
const PRUNE_WAITS: &str = "PruneWaits";

#[derive(Default)]
struct Deleted {
    deleted: Vec<ObjectKey>,
    /// The Namespaces and the definitions that stay, each with the reason.
    kept: Vec<(InventoryEntry, String)>,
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
        let me = applier.me;
        applier.to.load(departed.iter().filter_map(inventory::key).collect()).await?;
        let mut elsewhere = self.elsewhere(me, &applier.to, kustomization, &departed).await;
        elsewhere.unknown = elsewhere.unknown.or(self.heir(me, kustomization, rendered, &departed));
        let KustomizationStatus { conditions, .. } = &kustomization.status;
        let ends_wait = removal::is_prune_approved(&kustomization.metadata, conditions);
        let has_ended =
            find_condition(conditions, PRUNED).is_some_and(|it| it.reason == PRUNE_HELD);
        let skips_wait = applier.is_same_revision && (ends_wait || has_ended);
        elsewhere.unknown = elsewhere.unknown.filter(|_| !skips_wait);
        let keeps = stages::reason_to_keep(&kustomization.metadata);
        let fates = departed.into_iter().map(|entry| {
            let live = removable(&applier.to, &entry);
            let fate = match (
                fate(&entry.id, live.as_ref(), me, &elsewhere),
                keeps.zip(inventory::key(&entry)),
            ) {
                (Fate::Deleted, Some((why, key))) => Fate::Kept(format!("{key} is kept: {why}")),
                (fate, _) => fate,
            };
            (entry, fate)
        });
        let mut fates: Vec<_> = fates.collect();
        keep_used_namespaces(&applier.to, &mut fates).await;
        let plan = prune::plan(kustomization, rendered, fates);
        let deletion = Deletion {
            unasked: labels::unasked(&kustomization.metadata, applier.labels.as_ref()),
            content: defined_content(&applier.to, &plan.delete).await,
            ..prune::deletion(kustomization, rendered, &plan, is_unchanged)
        };
        // The user has seen only the wait, so the other guards ask again.
        let deletion = Deletion { is_approved: deletion.is_approved && !ends_wait, ..deletion };
        let plan = match applier.to.hold(deletion) {
            Some(wait) => prune::hold(Pruned { skips_wait, ..plan }, wait.message),
            None => plan,
        };
        let missing = applier.cannot_prune(&plan).await?;
        Ok(match missing {
            Some(missing) => prune::forbid(plan, missing),
            None => plan,
        })
    }

    /// An owner that has not run yet, and may have objects that have left the directory. Other
    /// Kustomizations are rendered for that question, so objects without data wait only for the charts
    /// of the same source.
    fn heir(
        &self,
        me: &ObjectKey,
        kustomization: &Kustomization,
        rendered: &[InventoryEntry],
        departed: &[InventoryEntry],
    ) -> Option<ObjectKey> {
        if departed.is_empty() {
            locks::lock(&self.prunes_since).remove(me);
            return None;
        }
        let keys = |entries: &[InventoryEntry]| -> BTreeSet<ObjectKey> {
            entries.iter().filter_map(inventory::key).collect()
        };
        let before = keys(inventory::entries(kustomization));
        let rendered = keys(rendered);
        let departed = keys(departed);
        let has_data = departed.iter().any(holds_data);
        let may_wait = Instance::of_metadata(&kustomization.metadata).is_some()
            && removal::lets_objects_wait(rendered.difference(&before));
        let mut waits = locks::lock(&self.prunes_since);
        if !has_data && !may_wait {
            waits.remove(me);
            return None;
        }
        let last = *waits.entry(me.clone()).or_insert((self.hub.now)());
        drop(waits);
        // The wait may have begun before the hub started.
        let stored = find_condition(&kustomization.status.conditions, PRUNED);
        let since = stored.and_then(|it| it.last_transition_time).map_or(last, |it| it.min(last));
        // A plan shows the final state, so it waits for nobody.
        let owner = &self.hub.cache.value(me).filter(|_| self.live.is_none())?;
        let source = &kustomization.spec.source_ref.name;
        // A renamed instance in the result runs only after the prune of the old one, which then waits
        // for it.
        let counts = |other: &Value| {
            let key = ObjectKey::of(other);
            !rendered.contains(&key)
                && !departed.contains(&key)
                && (has_data || other["spec"]["chart"]["spec"]["sourceRef"]["name"] == *source)
        };
        removal::heir(&self.hub, Departure { owner, since, last, has_data }, counts)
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
                "objects that left Git stay until {} can be built, since they may have moved there",
                named(other)
            );
            events.push((true, PRUNE_WAITS, message));
        }
        self.report(object, revision, events);
        Ok(())
    }
}

impl Applier<'_> {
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
            let uid = Some(object::uid(&live).to_owned());
            let options = DeleteOptions { uid, ..DeleteOptions::default() };
            match admitted
                .client_for(&key)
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
async fn keep_used_namespaces(to: &Destination, fates: &mut [(InventoryEntry, Fate)]) {
    let deleted = fates.iter().filter(|(_, fate)| *fate == Fate::Deleted);
    let keys: BTreeSet<ObjectKey> =
        deleted.filter_map(|(entry, _)| inventory::key(entry)).collect();
    for (entry, fate) in fates.iter_mut().filter(|(_, fate)| *fate == Fate::Deleted) {
        if let Some(key) = inventory::key(entry).filter(ObjectKey::is_namespace)
            && let Some(why) =
                to.reason_to_keep(&key, &|live| keys.contains(&ObjectKey::of(live))).await
        {
            *fate = Fate::Kept(why);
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

/// The live object of an entry, unless templates need it too.
pub(super) fn removable(to: &Destination, entry: &InventoryEntry) -> Option<Value> {
    to.value(&inventory::key(entry)?).filter(|it| !to.is_copy(it))
}
