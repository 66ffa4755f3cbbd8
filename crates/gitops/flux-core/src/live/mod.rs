//! The live health of instances and parents: the condition `WorkloadsHealthy`, and `status.workloads`.
//!
//! The hub sends the agent a watchlist for each instance, and keeps the agent's reports in memory. Every
//! write of an owner's status passes [`write_status`], which adds the health from those reports. The
//! controller here writes when only the health has changed.
//!
//! Reading order: `watchlist`, `verdict` (one instance), `summary` (results and parents), `controller`.

mod controller;
mod summary;
mod verdict;
mod watchlist;

use std::time::Duration;

use kogge_api::{
    Condition, condition,
    flux::{Instance, LiveHealth, LiveObject},
    kind::{HELM_RELEASE, KUSTOMIZATION},
    reason, set_condition,
};
use kogge_client::Error;
use kogge_engine::{cache::Changed, events::Event};
use kogge_model::{ObjectKey, json::entries, locks, object};
use kogge_owners::{lineage::has_instances, owner::Owner, place::Place};
use kogge_sync::live::Sight;
use serde::Deserialize as _;
use serde_json::{Value, json};

pub use self::controller::LiveController;
pub(crate) use self::verdict::{Verdict, of_instance};
use crate::context::{Context, Fleet};

/// The time after the start of the hub in which a stored condition stays while its agent reports again.
const AFTER_START: Duration = Duration::from_secs(30);

/// Replaces the status of a Kustomization or a HelmRelease, and waits until the cache has it. Returns
/// the status if it was written.
pub async fn write_status(
    hub: &Context,
    key: &ObjectKey,
    status: Value,
) -> Result<Option<Value>, Error> {
    let Some(stored) = hub.cache.unmanaged(key) else { return Ok(None) };
    let status = with_health(hub, &stored, status);
    let written = hub.replace_status(object::text(&stored, "/apiVersion"), key, &status).await?;
    if let Some(written) = &written {
        hub.revisions.reached(written).await;
    }
    Ok(written.map(|_| status))
}

/// Adds the present health to the next status of an owner, and records an event if that is news.
fn with_health(hub: &Context, stored: &Value, status: Value) -> Value {
    let mut next = json!({"apiVersion": stored["apiVersion"], "kind": stored["kind"],
        "metadata": stored["metadata"], "spec": stored["spec"]});
    next["status"] = status;
    let mut next = Owner::of(next);
    let verdict = match next.place {
        Place::Cluster(_) => {
            let own = of_instance(&*hub.fleet, &hub.cache, &next);
            if keeps_stored(hub, stored, &next, &own) {
                return with_stored(next.stored["status"].take(), stored);
            }
            announce(hub, stored, &own);
            Some(summary::with_results(hub, &next, own))
        }
        Place::KubeConfig { .. } => Some(Verdict::new(
            LiveHealth::NotReported,
            "no agent watches the cluster of spec.kubeConfig",
        )),
        Place::Hub if has_instances(&next.stored) => summary::of_parent(hub, &next.key),
        Place::Hub => None,
    };
    let mut status = with_stored(next.stored["status"].take(), stored);
    let mut conditions = Vec::<Condition>::deserialize(&status["conditions"]).unwrap_or_default();
    status.as_object_mut().map(|it| it.remove("workloads"));
    match verdict {
        Some(Verdict { health, message, objects, .. }) => {
            let kind = condition::WORKLOADS_HEALTHY;
            let found = Condition::new(kind, health.status(), &health.name(), message);
            let generation = object::count(&status, "/observedGeneration");
            set_condition(&mut conditions, found.observed(generation), (hub.now)());
            if !objects.is_empty() {
                status["workloads"] = json!(objects);
            }
        }
        None if LiveHealth::of(stored).is_none() => return status,
        None => conditions.retain(|it| it.kind != condition::WORKLOADS_HEALTHY),
    }
    status["conditions"] = json!(conditions);
    status
}

/// A restart of the hub must not turn all instances unknown and back.
fn keeps_stored(hub: &Context, stored: &Value, next: &Owner, own: &Verdict) -> bool {
    own.is_unreported
        && hub.clients.started.elapsed() < AFTER_START
        && watchlist::of(&hub.cache, &Owner::of(stored.clone())) == watchlist::of(&hub.cache, next)
}

/// Gives a status the health that the stored object has. A run may have read an older one.
fn with_stored(mut status: Value, stored: &Value) -> Value {
    let own = object::condition(stored, condition::WORKLOADS_HEALTHY);
    if let Some(all) = status.get_mut("conditions").and_then(Value::as_array_mut) {
        match (all.iter().position(is_live_condition), own) {
            (Some(at), Some(own)) => all[at] = own.clone(),
            (Some(at), None) => drop(all.remove(at)),
            (None, own) => all.extend(own.cloned()),
        }
    }
    if let Some(workloads) = stored.pointer("/status/workloads") {
        status["workloads"] = workloads.clone();
    }
    status
}

fn is_live_condition(found: &Value) -> bool {
    found["type"] == condition::WORKLOADS_HEALTHY
}

/// Records one warning for each fault of an instance's own objects, and one event at its end.
fn announce(hub: &Context, instance: &Value, own: &Verdict) {
    let key = ObjectKey::of(instance);
    let before = Verdict::of_objects(LiveObject::all(instance).collect());
    let mut announced = locks::lock(&hub.announced);
    if before.health.is_fault() {
        // An earlier process of the hub may have announced it.
        announced.entry(key.clone()).or_insert(before.message);
    }
    if own.health.is_fault() && !object::is_deleting(instance) {
        if announced.insert(key, own.message.clone()).as_ref() != Some(&own.message) {
            let reason = reason::WORKLOADS_UNHEALTHY;
            hub.events.record(Event::about(instance, true, reason, own.message.clone()));
        }
    } else if own.health <= LiveHealth::Unjudged && announced.remove(&key).is_some() {
        let reason = reason::WORKLOADS_RECOVERED;
        hub.events.record(Event::about(instance, false, reason, own.message.clone()));
    }
}

/// The cause of an instance's trouble by its agent's last report, for the message of a failed run.
pub fn cause(fleet: &dyn Fleet, key: &ObjectKey) -> Option<String> {
    let found = last_report(fleet, key)?;
    (found.health >= LiveHealth::Progressing).then_some(found.message)
}

/// Whether the agent of an instance reports a fault, also while Helm runs.
pub fn has_fault(fleet: &dyn Fleet, key: &ObjectKey) -> bool {
    last_report(fleet, key).is_some_and(|it| it.health.is_fault())
}

fn last_report(fleet: &dyn Fleet, key: &ObjectKey) -> Option<Verdict> {
    let (_, cluster) = key.name.rsplit_once('.')?;
    let Sight::Report(report) = fleet.sight(cluster, key) else { return None };
    Some(Verdict::of_objects(report.objects.clone()))
}

/// For a change of nothing but an owner's live health, returns the owners that have to run: only an
/// instance whose objects are gone, since the agent may be unable to restore them.
pub fn runs_after(change: &Changed) -> Option<Vec<ObjectKey>> {
    let stored = change.object.as_ref()?;
    let is_owner = KUSTOMIZATION.matches(&change.key) || HELM_RELEASE.matches(&change.key);
    if !is_owner || !change.is_status_only() || !stored.mentions(condition::WORKLOADS_HEALTHY) {
        return None;
    }
    let now = change.value()?;
    let before = change.previous_value()?;
    if !other_fields(now).eq(other_fields(before))
        || !other_conditions(now).eq(other_conditions(before))
    {
        return None;
    }
    let needs_run = lacks_objects(now) && !lacks_objects(before);
    Some(Vec::from_iter(needs_run.then(|| change.key.clone())))
}

/// The fields of an owner's status that the live health has no part in.
fn other_fields(owner: &Value) -> impl Iterator<Item = (&String, &Value)> {
    entries(&owner["status"]).filter(|(field, _)| *field != "workloads" && *field != "conditions")
}

fn other_conditions(owner: &Value) -> impl Iterator<Item = &Value> {
    object::items(owner, "/status/conditions").iter().filter(|it| !is_live_condition(it))
}

fn lacks_objects(owner: &Value) -> bool {
    Instance::of(owner).is_some()
        && LiveObject::all(owner)
            .any(|it| [LiveHealth::ObjectMissing, LiveHealth::RepairFailed].contains(&it.health))
}
