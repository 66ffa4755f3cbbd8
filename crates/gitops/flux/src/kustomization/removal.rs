//! Removes objects that left Git, and the objects of a deleted Kustomization.

use std::{collections::BTreeMap, time::Duration};

use kogge_api::{
    flux::{InventoryEntry, Kustomization},
    kind::KUSTOMIZATION,
};
use kogge_client::{DeleteOptions, Error};
use kogge_engine::runner::Requeue;
use kogge_model::{
    ObjectKey, duration, object,
    well_known::{FLUX_FINALIZER, KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE},
};
use kogge_sync::order;
use serde_json::{Value, json};

use super::{
    KustomizationController,
    apply::{Applier, MANAGER},
    changes::Change,
    decide::{Attempt, PRUNE_FAILED, timeout},
    inventory::{self, entries},
    prune::{self, Elsewhere, Fate, Pruned, deletes_objects, fate, left_git},
};
use crate::{
    destination::{Clients, Destination, Place},
    instances::labels,
    rules::ownership::named,
    tenancy::Identity,
};

/// The time between two checks whether the objects are deleted.
const DELETION_CHECK: Duration = Duration::from_secs(1);
/// The time between two checks whether the ServiceAccount has its rights again.
const RIGHTS_CHECK: Duration = Duration::from_secs(15);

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
        let (departed, me) = (left_git(kustomization, rendered), applier.me);
        applier.to.load(departed.iter().filter_map(inventory::key).collect()).await?;
        let elsewhere = self.elsewhere((me, &applier.to), kustomization, &departed).await;
        let fates = departed.into_iter().map(|entry| {
            let live = removable(&applier.to, &entry);
            let fate = fate(&entry.id, live.as_ref(), me, &elsewhere);
            (entry, fate)
        });
        let plan = prune::plan(kustomization, rendered, fates.collect());
        let deleted = plan.delete.iter().filter_map(inventory::key);
        let plan =
            match labels::why_held((&kustomization.metadata, applier.labels.as_ref()), deleted) {
                Some(why) => prune::hold(kustomization, plan, &why),
                None => plan,
            };
        let plan = if is_unchanged { prune::hold_unchanged(kustomization, plan) } else { plan };
        let missing = applier.cannot_prune(&plan).await?;
        Ok(match missing {
            Some(missing) => prune::forbid(plan, missing),
            None => plan,
        })
    }

    /// Deletes the objects that left Git, and gives others to the Kustomizations that have them.
    pub(super) async fn prune(
        &self,
        applier: &Applier<'_>,
        plan: &Pruned,
        object: &Value,
        revision: &str,
    ) -> Result<(), Error> {
        let mut events = Vec::new();
        for (entry, other) in &plan.hand_over {
            let Some(key) = inventory::key(entry) else { continue };
            applier.hand_over(&key, other).await?;
            events.push((false, "HandedOver", format!("{key} now belongs to {}", named(other))));
        }
        let deleted = applier.delete(&plan.delete).await?;
        if !deleted.is_empty() {
            let names: Vec<String> = deleted.iter().map(ToString::to_string).collect();
            events.push((false, "Pruned", format!("pruned {}", names.join(", "))));
        }
        if let Some(other) = &plan.waits_for {
            let message = format!(
                "objects that left Git stay until {} can be built, since they may have moved there",
                named(other)
            );
            events.push((true, "PruneWaits", message));
        }
        self.report(object, revision, events);
        Ok(())
    }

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
        if deletes_objects(&kustomization.spec)
            && !kustomization.spec.suspend
            && let Some(again) = self.remove_all(me, kustomization, object).await?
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
        let applier = self.applier(me, kustomization, to.clone(), "");
        let error = match self.delete_objects(&applier, kustomization, (object, &request)).await {
            Err(error) if to.is_remote() => error,
            done => return done,
        };
        if to.gives_up(&kustomization.metadata, error.is_forbidden()).await {
            let message = format!("the objects stay on {}: {}", to.place, error.fault);
            self.report(object, "", vec![(true, PRUNE_FAILED, message)]);
            return Ok(None);
        }
        let attempt = Attempt::failed("", PRUNE_FAILED, error.chain());
        self.report_attempt(me, kustomization, object, (&attempt, &request)).await?;
        Ok(Some(Clients::NEXT_TRY))
    }

    async fn delete_objects(
        &self,
        applier: &Applier<'_>,
        kustomization: &Kustomization,
        (object, request): (&Value, &str),
    ) -> Result<Requeue, Error> {
        let Applier { me, to, .. } = applier;
        to.withdraw(me).await?;
        to.load(entries(kustomization).iter().filter_map(inventory::key).collect()).await?;
        // A user deleted this Kustomization, so it does not wait for others that cannot be built.
        let elsewhere = Elsewhere {
            unknown: None,
            ..self.elsewhere((me, to), kustomization, entries(kustomization)).await
        };
        let plan = last_prune(applier, kustomization, &elsewhere);
        let missing = applier.cannot_prune(&plan).await?;
        if !to.is_remote() && self.lost_its_rights(&to.identity, missing.is_some()) {
            if !plan.delete.is_empty() {
                self.report(object, "", vec![(true, PRUNE_FAILED, orphaned(&to.identity, &plan))]);
            }
            return Ok(None);
        }
        if let Some(message) = missing {
            let attempt = Attempt::failed("", PRUNE_FAILED, message);
            self.report_attempt(me, kustomization, object, (&attempt, request)).await?;
            return Ok(Some(RIGHTS_CHECK));
        }
        self.prune(applier, &plan, object, &kustomization.status.last_applied_revision).await?;
        let waits = kustomization.spec.deletion_policy.as_deref() == Some("WaitForTermination");
        let is_waiting =
            waits && self.is_terminating(to, kustomization, !plan.delete.is_empty(), object);
        Ok(is_waiting.then_some(DELETION_CHECK))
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
        let (now, longest) = ((self.hub.now)(), timeout(&kustomization.spec));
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
        self.report(object, "", vec![(true, "TerminationTimeout", message)]);
        false
    }
}

impl Applier<'_> {
    /// Deletes objects, the last applied first. Returns the keys of the deleted objects.
    pub async fn delete(&self, entries: &[InventoryEntry]) -> Result<Vec<ObjectKey>, Error> {
        let mut keys: Vec<ObjectKey> = entries.iter().filter_map(inventory::key).collect();
        keys.sort_by_key(|it| std::cmp::Reverse(order::stage(&it.group, &it.kind)));
        let mut deleted = Vec::new();
        for key in keys {
            self.memory.forget(self.me, &key);
            let Some(live) = self.to.value(&key) else { continue };
            let resource = self.to.resource(object::text(&live, "/apiVersion"), &key.kind).await?;
            let uid = Some(object::uid(&live).to_owned());
            let options = DeleteOptions { uid, ..DeleteOptions::default() };
            match self
                .to
                .client_for(&key)
                .delete(&resource, &key.namespace, &key.name, &options)
                .await
            {
                Err(error) if !error.is_not_found() => return Err(error),
                _ => deleted.push(key),
            }
            self.changes.add(self.me, &live, Change::Deleted);
        }
        Ok(deleted)
    }

    /// Sets the owner labels of an object to another Kustomization, which then applies it.
    pub async fn hand_over(&self, key: &ObjectKey, other: &ObjectKey) -> Result<(), Error> {
        self.memory.forget(self.me, key);
        let Some(live) = self.to.value(key) else { return Ok(()) };
        let api_version = object::text(&live, "/apiVersion");
        let resource = self.to.resource(api_version, &key.kind).await?;
        let name = match &self.to.place {
            Place::Cluster(_) => other.name.rsplit_once('.').map_or("", |it| it.0),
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
        match self.to.client_for(key).merge_as(&resource, &patch, MANAGER).await {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }
}

/// The live object of an entry, unless templates need it too.
fn removable(to: &Destination, entry: &InventoryEntry) -> Option<Value> {
    to.value(&inventory::key(entry)?).filter(|it| !to.is_copy(it))
}

/// Plans the removal of everything that the Kustomization owns. A user deleted it, so even many
/// deletions need no approval.
fn last_prune(
    applier: &Applier<'_>,
    kustomization: &Kustomization,
    elsewhere: &Elsewhere,
) -> Pruned {
    let mut plan = Pruned::default();
    for entry in entries(kustomization) {
        // An object that is being deleted needs no second deletion.
        let live = removable(&applier.to, entry).filter(|it| !object::is_deleting(it));
        match fate(&entry.id, live.as_ref(), applier.me, elsewhere) {
            Fate::Deleted => plan.delete.push(entry.clone()),
            Fate::HandedOver(other) => plan.hand_over.push((entry.clone(), other)),
            Fate::Ignored | Fate::Waits(_) => {}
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
