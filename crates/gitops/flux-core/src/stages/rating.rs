//! Rates the health of a revision on one cluster, for the gate of its stage.

use kogge_api::{
    Awaited, Condition, ConditionStatus, condition,
    flux::{InstanceStage, LiveHealth, with_cause},
    reason,
};
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object};
use kogge_owners::{
    lineage::key_on,
    owner::{Owner, is_owner},
};
use serde::Deserialize as _;
use serde_json::Value;

use super::{
    is_handled, last_run, reads_sources, reported, results, revisions, run_of, unpinned_sources,
    with_results,
};
use crate::{
    context::Fleet,
    live::{self, Verdict},
};

/// The state of a revision on one cluster. A parent has the greatest one of its instances there.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    Suspended,
    Ready,
    /// The last run has succeeded, and the live health is not known.
    Unjudged(String),
    Waiting(String),
    /// The agent has yet to report the objects of this revision.
    Unreported(String),
    Unready(String),
    /// Like `Unready`, but the hub cannot fetch a source, which is no fault of the revision.
    WithoutArtifact(String),
    /// Helm still runs for an earlier revision, so no fault says anything about this one.
    Busy(String),
    Stalled(String),
}

/// Rates a revision of a parent on one cluster. `None` if the cluster has no instance.
pub fn health(
    fleet: &dyn Fleet,
    cache: &Cache,
    parent: &ObjectKey,
    cluster: &str,
    revision: u32,
) -> Option<Health> {
    let root = cache.value(&key_on(cluster, parent)).filter(|it| !object::is_deleting(it))?;
    if root["spec"]["suspend"] == true {
        return Some(Health::Suspended);
    }
    let all = with_results(cache, vec![root]);
    all.iter().map(|it| rate(fleet, cache, it, revision)).max()
}

/// Like [`health`], but a suspended instance counts if it has run a later revision. An instance that the
/// undo keeps does not.
pub fn health_after_undo(
    fleet: &dyn Fleet,
    cache: &Cache,
    parent: &ObjectKey,
    cluster: &str,
    stage: &InstanceStage,
) -> Option<Health> {
    let root = cache.value(&key_on(cluster, parent)).filter(|it| !object::is_deleting(it))?;
    let has_terms = |instance: &Value| {
        InstanceStage::of(instance).is_some_and(|own| {
            own.revision == stage.revision && own.keeps_objects == stage.keeps_objects
        })
    };
    let is_suspended = |it: &Value| it["spec"]["suspend"] == true;
    // A failed run with the earlier revision may have applied nothing.
    let has_failed =
        |it: &Value| last_run(it) == Some(stage.revision) && !object::is_true(it, condition::READY);
    let is_stuck =
        |it: &Value| is_suspended(it) && (last_run(it) > Some(stage.revision) || has_failed(it));
    if is_suspended(&root) {
        return Some(if is_stuck(&root) { Health::Suspended } else { Health::Ready });
    } else if !has_terms(&root) {
        return Some(Health::Waiting(format!(
            "{parent} on {cluster}: it has not run this revision yet"
        )));
    }
    let mut all = with_results(cache, vec![root]);
    all.retain(|it| !stage.keeps_objects || has_terms(it));
    let health = all.iter().map(|it| rate(fleet, cache, it, stage.revision)).max()?;
    let mut children = all.iter().flat_map(results).filter_map(|it| cache.value(&it));
    let is_done = matches!(health, Health::Ready | Health::Unjudged(_));
    Some(if is_done && children.any(|it| is_stuck(&it)) { Health::Suspended } else { health })
}

/// The state of a parent's removal from a cluster. `None` once the cluster has no instance.
pub fn removal(cache: &Cache, parent: &ObjectKey, cluster: &str) -> Option<String> {
    let instance = Owner::find(cache, &key_on(cluster, parent))?;
    let ready = instance.condition(condition::READY).filter(|it| !it.is_true());
    let why = ready.map(|it| format!(": {}", it.message)).unwrap_or_default();
    Some(format!("{parent} on {cluster}: it is not removed yet{why}"))
}

fn rate(fleet: &dyn Fleet, cache: &Cache, instance: &Value, revision: u32) -> Health {
    let key = ObjectKey::of(instance);
    let about = |why: &str| format!("{} {}/{}: {why}", key.kind, key.namespace, key.name);
    let observed = &instance["status"]["observedGeneration"];
    let is_current = observed.is_null() || *observed == instance["metadata"]["generation"];
    let waits = || Health::Waiting(about("it has not run this revision yet"));
    if !reads_sources(&key) {
        // The readers of a source report its faults.
        return if is_current { Health::Ready } else { waits() };
    }
    let Some(stage) = InstanceStage::of(instance).filter(|it| it.revision == revision) else {
        return waits();
    };
    let ready = object::condition(instance, condition::READY).map(Condition::deserialize);
    let Some(Ok(ready)) = ready else { return waits() };
    let has_run = is_current && has_run(cache, instance, &stage);
    let live =
        is_owner(&key).then(|| live::of_instance(fleet, cache, &Owner::of(instance.clone())));
    let cause = live.as_ref().map(|it| (it.health, it.message.as_str()));
    let why = about(&with_cause(instance, &ready, cause));
    let current = live.as_ref().filter(|it| has_run && !it.is_outdated);
    let reconciling =
        object::condition(instance, condition::RECONCILING).map(Condition::deserialize);
    let runs_helm =
        matches!(reconciling, Some(Ok(it)) if it.details().awaits == Some(Awaited::Helm));
    let is_held = [reason::WAITING_FOR_WINDOW, reason::WAITING_FOR_SYNC].contains(&&*ready.reason);
    match ready.status {
        _ if runs_helm && !has_run => Health::Busy(why),
        ConditionStatus::True if !has_run => waits(),
        ConditionStatus::True => live.map_or(Health::Ready, |it| rate_live(&it, about)),
        ConditionStatus::False if ready.details().awaits == Some(Awaited::Artifact) => {
            Health::WithoutArtifact(why)
        }
        _ if has_run && object::is_true(instance, condition::STALLED) => Health::Stalled(why),
        ConditionStatus::False if !is_held => Health::Unready(why),
        _ if current.is_some_and(|it| it.health.is_fault()) => Health::Unready(why),
        _ => Health::Waiting(why),
    }
}

/// A revision moves on only to artifacts that render the same objects, so any run with it counts.
fn has_run(cache: &Cache, instance: &Value, stage: &InstanceStage) -> bool {
    if unpinned_sources(cache, instance).is_empty() {
        return is_handled(instance);
    }
    reported(instance) == Some(run_of(stage, &revisions(cache, instance)))
}

/// Rates an instance whose last run has succeeded, as the gate rates the objects of templates.
fn rate_live(live: &Verdict, about: impl Fn(&str) -> String) -> Health {
    let why = about(&live.message);
    match live.health {
        _ if live.is_outdated => Health::Unreported(why),
        LiveHealth::Healthy | LiveHealth::Pending => Health::Ready,
        LiveHealth::Unjudged | LiveHealth::NotReported => Health::Unjudged(why),
        LiveHealth::ReportPending | LiveHealth::ClusterNotReady => Health::Unreported(why),
        LiveHealth::Progressing => Health::Waiting(why),
        LiveHealth::Failed => Health::Stalled(why),
        _ => Health::Unready(why),
    }
}
