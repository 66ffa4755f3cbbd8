//! The status of an Application, in Argo CD's fields, from that of its instance.

use kogge_api::{
    Condition,
    argo::{APPLICATION, APPLICATION_SET},
    condition, find_condition,
    flux::{InventoryEntry, Kustomization, KustomizationStatus, LiveHealth, SyncPhase, SyncStatus},
    kind::{GIT_REPOSITORY, KUSTOMIZATION},
    reason,
};
use kogge_model::{ObjectKey, json::text};
use kogge_sync::inventory::Id;
use serde_json::{Value, json};

use crate::{set::convert::set_name, sources};

/// The type of the condition about a source or a render that fails.
const NOT_COMPARED: &str = "ComparisonError";
const INVALID: &str = "InvalidSpecError";

/// The reasons of `Ready` with which the objects could not be compared with Git.
const UNCOMPARED: [&str; 5] = [
    reason::ACCESS_DENIED,
    reason::ARTIFACT_FAILED,
    reason::BUILD_FAILED,
    reason::CLUSTER_NOT_REACHABLE,
    condition::UNSUPPORTED,
];

/// The status of an Application that the hub cannot run.
pub fn stopped(why: &str) -> Value {
    json!({"sync": {"status": "Unknown"}, "health": {"status": "Unknown"},
        "conditions": [{"type": INVALID, "message": why}]})
}

pub fn is_stopped(status: &Value) -> bool {
    status["conditions"][0]["type"] == INVALID
}

/// `owner` is the only instance, or else the parent. `is_current`: it has the Application's present spec.
/// `runs_application` answers for a Kustomization among its objects.
pub fn of(
    owner: &Kustomization,
    is_current: bool,
    runs_application: &dyn Fn(&ObjectKey) -> bool,
) -> Value {
    let status = &owner.status;
    let ready = find_condition(&status.conditions, condition::READY);
    let is_current = is_current && status.observed_generation == owner.metadata.generation;
    let sync = sync_state(status, ready.filter(|_| is_current));
    let mut result = json!({"sync": {"status": sync}, "health": health(status)});
    match &revisions(&status.last_attempted_revision)[..] {
        [] => {}
        [only] => result["sync"]["revision"] = json!(only),
        several => result["sync"]["revisions"] = json!(several),
    }
    let entries = status.inventory.iter().flat_map(|it| &it.entries);
    let resources = entries.filter_map(|it| resource(status, it, sync));
    result["resources"] = resources.filter_map(|it| as_in_git(it, runs_application)).collect();
    let is_deleted = owner.metadata.deletion_timestamp.is_some();
    let failure = ready.filter(|it| is_deleted || it.reason != reason::PROGRESSING);
    let prune = find_condition(&status.conditions, condition::PRUNED);
    if let Some(problem) = failure.into_iter().chain(prune).find(|it| !it.is_true()) {
        let kind = match problem.reason.as_str() {
            reason::PROGRESSING | reason::REMOVAL_WAITS => "SyncWarning",
            why if reason::is_wait(why) => "SyncWarning",
            why if UNCOMPARED.contains(&why) => NOT_COMPARED,
            _ => "SyncError",
        };
        result["conditions"] = json!([{"type": kind, "message": problem.message}]);
    }
    if let Some(operation) = status.sync.as_ref().and_then(operation) {
        result["operationState"] = operation;
    }
    result
}

fn sync_state(status: &KustomizationStatus, ready: Option<&Condition>) -> &'static str {
    let differs = status.sync.as_ref().is_some_and(|it| !it.out_of_sync.is_empty());
    match ready {
        _ if status.conditions.is_empty() => "Unknown",
        Some(it) if UNCOMPARED.contains(&it.reason.as_str()) => "Unknown",
        Some(it) if it.is_true() && !differs => "Synced",
        _ => "OutOfSync",
    }
}

fn health(status: &KustomizationStatus) -> Value {
    let live = find_condition(&status.conditions, condition::WORKLOADS_HEALTHY);
    let Some(live) =
        live.filter(|_| !status.last_applied_revision.is_empty() || status.inventory.is_some())
    else {
        return json!({"status": if status.inventory.is_some() { "Unknown" } else { "Missing" }});
    };
    let health = LiveHealth::parse(&live.reason).unwrap_or(LiveHealth::NotReported);
    let shown = with_message(health, &live.message);
    if shown["status"] == "Healthy" { unfinished_install(status).unwrap_or(shown) } else { shown }
}

/// The live health covers only the objects that exist, and a first sync may not have reached the others.
fn unfinished_install(status: &KustomizationStatus) -> Option<Value> {
    let sync = status.sync.as_ref().filter(|_| status.last_applied_revision.is_empty())?;
    let exists =
        |id: &String| status.inventory.iter().flat_map(|it| &it.entries).any(|it| it.id == *id);
    let health = match sync.phase {
        _ if sync.out_of_sync.iter().all(exists) => return None,
        Some(SyncPhase::Running) => LiveHealth::Progressing,
        _ => LiveHealth::ObjectMissing,
    };
    Some(with_message(health, "the first sync has not created all objects"))
}

fn with_message(health: LiveHealth, message: &str) -> Value {
    let word = match health {
        // In Argo CD, a kind without a rule has no effect on the health.
        LiveHealth::Healthy | LiveHealth::Pending | LiveHealth::Unjudged => {
            return json!({"status": "Healthy"});
        }
        LiveHealth::NotReported | LiveHealth::ClusterNotReady => "Unknown",
        LiveHealth::ReportPending | LiveHealth::Progressing | LiveHealth::NotReady => {
            reason::PROGRESSING
        }
        LiveHealth::ObjectMissing => "Missing",
        LiveHealth::RepairFailed
        | LiveHealth::PodFailure
        | LiveHealth::Unavailable
        | LiveHealth::Failed => "Degraded",
    };
    json!({"status": word, "message": message})
}

/// Argo CD names a commit without its branch.
fn revisions(joined: &str) -> Vec<&str> {
    let all = joined.split(", ").filter(|it| !it.is_empty());
    all.map(|it| it.rsplit_once("sha1:").map_or(it, |(_, commit)| commit)).collect()
}

fn resource(status: &KustomizationStatus, entry: &InventoryEntry, whole: &str) -> Option<Value> {
    let Id { namespace, name, group, kind } = Id::parse(&entry.id)?;
    let differing = status.sync.as_ref().map_or(&[][..], |it| &it.out_of_sync);
    let sync = match whole {
        _ if differing.contains(&entry.id) => "OutOfSync",
        "OutOfSync" if differing.is_empty() => "Unknown",
        "OutOfSync" => "Synced",
        other => other,
    };
    let mut resource = json!({"version": entry.v, "kind": kind, "name": name, "status": sync});
    for (field, value) in [("group", group), ("namespace", namespace)] {
        if !value.is_empty() {
            resource[field] = value.into();
        }
    }
    if let Some(live) = status.workloads.iter().find(|it| it.id == entry.id) {
        resource["health"] = with_message(live.health, &live.message);
    }
    Some(resource)
}

/// Gives the Kustomization of a child its own kind. `None` for a source that the hub has added.
fn as_in_git(mut resource: Value, runs_application: &dyn Fn(&ObjectKey) -> bool) -> Option<Value> {
    let [group, kind, namespace, name] =
        ["group", "kind", "namespace", "name"].map(|it| text(&resource[it]));
    let key = ObjectKey::new(group, kind, namespace, name);
    if key.group == GIT_REPOSITORY.group && key.name.starts_with(sources::PREFIX) {
        return None;
    }
    let (kind, name) = match set_name(&key.name) {
        _ if !KUSTOMIZATION.matches(&key) => return Some(resource),
        _ if runs_application(&key) => (APPLICATION, key.name.as_str()),
        Some(name) => (APPLICATION_SET, name),
        None => return Some(resource),
    };
    let own =
        json!({"group": kind.group, "version": kind.version, "kind": kind.name, "name": name});
    json_patch::merge(&mut resource, &own);
    Some(resource)
}

fn operation(sync: &SyncStatus) -> Option<Value> {
    let mut operation = json!({"operation": {"sync": {}}, "phase": sync.phase?,
        "startedAt": sync.started_at?, "message": sync.message});
    if let Some(time) = sync.finished_at {
        operation["finishedAt"] = json!(time);
    }
    Some(operation)
}
