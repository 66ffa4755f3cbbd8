//! Decides which revisions a workload has. Pure.
//!
//! The revision of the current pod template has the highest number. If an earlier pod template
//! returns, its revision gets the next number, as in Kubernetes.

use kogge_model::{Resources, object, well_known::DEPLOYMENT_REVISION};
use kogge_sync::fields::{entries, owns};
use serde_json::{Value, json};

use super::revision;
use crate::placement::requirements;

/// Kubernetes' default of `spec.revisionHistoryLimit`.
const DEFAULT_LIMIT: i64 = 10;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Observed {
    pub workload: Value,
    /// The objects that are named like its revisions. They may have other owners.
    pub candidates: Vec<Value>,
    /// The requests of one pod in its binding. `None` without a quota.
    pub admitted: Option<Resources>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Effect {
    Create(Value),
    Update(Value),
    Delete {
        name: String,
    },
    /// Writes the current number into the Deployment, for `kubectl rollout status --revision`.
    Annotate {
        number: i64,
    },
}

pub(super) fn decide(seen: &Observed) -> Vec<Effect> {
    let workload = &seen.workload;
    if object::is_deleting(workload) {
        return Vec::new();
    }
    let name = revision::name(workload, &workload["spec"]["template"]);
    let current = seen.candidates.iter().find(|it| object::name(it) == name);
    if current.is_some_and(|it| !revision::belongs_to(it, workload)) {
        // The revision belongs to a deleted workload of the same name. Its deletion causes another
        // run.
        return Vec::new();
    }
    let is_old = |it: &&Value| object::name(it) != name && revision::belongs_to(it, workload);
    let mut old: Vec<&Value> = seen.candidates.iter().filter(is_old).collect();
    old.sort_by_key(|it| revision::number(it));
    if current.is_none() && workload["spec"]["paused"] == true {
        // Clusters still run the newest revision, so the limit does not count it.
        old.pop();
        return maintain(seen, &old);
    }
    let next = old.last().map_or(1, |it| revision::number(it).saturating_add(1));
    let number = current.map_or(next, |it| revision::number(it).max(next));
    let as_current = |it: Value| revision::as_current(it, workload, number);
    let write = match current {
        Some(it) => update(it, as_current(it.clone())),
        None => Some(Effect::Create(as_current(revision::new(workload, &name)))),
    };
    write.into_iter().chain(annotate(workload, number)).chain(maintain(seen, &old)).collect()
}

fn update(stored: &Value, desired: Value) -> Option<Effect> {
    (*stored != desired).then_some(Effect::Update(desired))
}

/// Leaves an annotation alone that a server-side apply has set, as from exported YAML in Git. The
/// next apply would revert the hub's number, or fail with a conflict.
fn annotate(workload: &Value, number: i64) -> Option<Effect> {
    let path = ["f:metadata", "f:annotations", &format!("f:{DEPLOYMENT_REVISION}")];
    let is_applied =
        || entries(workload).any(|it| it.operation == "Apply" && owns(it.fields, &path));
    let annotated = object::annotation(workload, DEPLOYMENT_REVISION);
    let stays = annotated.is_some_and(|it| it == number.to_string() || is_applied());
    (workload["kind"] == "Deployment" && !stays).then_some(Effect::Annotate { number })
}

/// The name of the revision that clusters run until a quota admits larger requests.
fn last_admitted<'a>(seen: &Observed, old: &[&'a Value]) -> Option<&'a str> {
    let is_exceeded = |it: &&Resources| !it.lacking(&requirements(&seen.workload)).is_empty();
    let admitted = seen.admitted.as_ref().filter(is_exceeded)?;
    let requests =
        |it: &Value| requirements(&json!({"spec": {"template": revision::template(it)}}));
    old.iter().copied().rfind(|it| requests(it) == *admitted).map(object::name)
}

/// Deletes old revisions beyond the limit, and corrects the others. `old` starts with the oldest.
fn maintain(seen: &Observed, old: &[&Value]) -> Vec<Effect> {
    let workload = &seen.workload;
    let running = last_admitted(seen, old);
    let limit = object::number(workload, "/spec/revisionHistoryLimit").unwrap_or(DEFAULT_LIMIT);
    // A StatefulSet may have a negative limit, which keeps all revisions.
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let (surplus, kept) = old.split_at(old.len().saturating_sub(limit));
    let surplus =
        surplus.iter().filter(|it| !object::is_deleting(it) && Some(object::name(it)) != running);
    let deletions = surplus.map(|it| Effect::Delete { name: object::name(it).to_owned() });
    let corrected = |it: &&Value| update(it, revision::as_owned((*it).clone(), workload));
    deletions.chain(kept.iter().filter_map(corrected)).collect()
}
