//! Job: runs pods until enough have succeeded, too many have failed, or a deadline has passed.
//!
//! Reading order: `tally` (counts finished pods), `state` (the resulting state of the Job), `pod`,
//! this file. Pod failure policies, success policies and backoff limits by index are missing.

mod indexes;
mod pod;
mod state;
mod tally;
#[cfg(test)]
mod tests;

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kogge_model::{
    backoff::Backoff,
    object::{self, condition, is_ready},
};
use serde_json::{Value, json};

use self::{
    pod::{new_pods, remove_finalizer},
    state::{JobState, job_state},
    tally::{Tally, is_tracked, tally},
};
use super::{
    Effect, Plan,
    cache::{Cache, controller_of},
    kind::{Key, Kind},
    pods::{
        ConditionFields, count, is_active, is_finished, new_condition, status_patch, to_delete,
    },
};
use crate::time::seconds;

/// `spec.managedBy` of the Jobs that this controller handles.
const CONTROLLER: &str = "kubernetes.io/job-controller";

pub(super) fn decide(cache: &Cache, key: &Key, now: Timestamp) -> Plan {
    let job = cache.get(key).filter(|it| !object::is_deleting(it));
    let Some(job) = job else { return release_pods(cache, key).into() };
    let has_other_controller = job["spec"]["managedBy"].as_str().is_some_and(|it| it != CONTROLLER);
    if has_other_controller {
        return Plan::default();
    }
    // The API server deletes finished Jobs (`ttlSecondsAfterFinished`).
    if finished_at(job).is_some() {
        return Plan::default();
    }
    let mut sync = JobSync::new(cache, job, now);
    match job_state(job, &sync.tally, &sync.active, now) {
        JobState::Failed { reason, message } => {
            sync.finish("FailureTarget", "Failed", &reason, &message);
            // These pods keep their finalizer, so that they count as failed.
            sync.effects
                .extend(sync.active.iter().map(|it| Effect::Delete(Key::of(Kind::Pod, it))));
        }
        JobState::Succeeded { reason, message } => {
            sync.finish("SuccessCriteriaMet", "Complete", &reason, &message);
            sync.delete_pods(usize::MAX);
        }
        JobState::Suspended => {
            sync.set_condition("Suspended", "True", "JobSuspended", "Job suspended");
            sync.status["startTime"] = Value::Null;
            sync.delete_pods(usize::MAX);
        }
        JobState::Running(desired) => sync.scale(desired),
    }
    sync.plan(key)
}

/// One reconciliation of a Job: the observed pods, and the plan so far.
struct JobSync<'a> {
    job: &'a Value,
    now: Timestamp,
    pods: Vec<&'a Value>,
    active: Vec<&'a Value>,
    /// The number of pods that are being deleted and have not finished.
    terminating: usize,
    tally: Tally,
    status: Value,
    conditions: Vec<Value>,
    effects: Vec<Effect>,
    recheck_after: Option<SignedDuration>,
}

impl<'a> JobSync<'a> {
    fn new(cache: &'a Cache, job: &'a Value, now: Timestamp) -> Self {
        let pods: Vec<&Value> = cache.owned(Kind::Pod, job).collect();
        let active: Vec<&Value> = pods.iter().copied().filter(|it| is_active(it)).collect();
        let terminating =
            pods.iter().filter(|it| object::is_deleting(it) && !is_finished(it)).count();
        let tally = tally(job, &pods);
        let mut status = counts(&tally, &active, terminating);
        let started = job["status"]["startTime"].as_str();
        status["startTime"] = started.map_or_else(|| seconds(now).into(), Into::into);
        let conditions = job["status"]["conditions"].as_array().cloned().unwrap_or_default();
        Self {
            job,
            now,
            pods,
            active,
            terminating,
            tally,
            status,
            conditions,
            effects: Vec::new(),
            recheck_after: None,
        }
    }

    /// Sets a condition from its type, status, reason and message.
    fn set_condition(&mut self, kind: &str, value: &str, reason: &str, message: &str) {
        let fields = ConditionFields { kind, value, reason, message };
        let mut new = new_condition(self.job, fields, self.now);
        new["lastProbeTime"] = new["lastTransitionTime"].clone();
        match self.conditions.iter_mut().find(|it| it["type"] == kind) {
            Some(known) => *known = new,
            None => self.conditions.push(new),
        }
    }

    /// Sets the first condition at once, and the last one when all pods are finished and counted.
    fn finish(&mut self, first: &str, last: &str, reason: &str, message: &str) {
        self.set_condition(first, "True", reason, message);
        if self.active.is_empty() && self.terminating == 0 && self.tally.is_settled() {
            self.set_condition(last, "True", reason, message);
            if last == "Complete" {
                self.status["completionTime"] = seconds(self.now).into();
            }
        }
    }

    fn scale(&mut self, desired: usize) {
        if condition(self.job, "Suspended").is_some_and(|it| it["status"] == "True") {
            self.set_condition("Suspended", "False", "JobResumed", "Job resumed");
            self.status["startTime"] = seconds(self.now).into();
        }
        self.delete_pods(self.active.len().saturating_sub(desired));
        let counts_terminating = self.job["spec"]["podReplacementPolicy"] == "Failed";
        let current = self.active.len() + if counts_terminating { self.terminating } else { 0 };
        let missing = desired.saturating_sub(current);
        let wait = backoff(&self.tally, &self.pods, self.now).filter(|_| missing > 0);
        if wait.is_none() {
            let done = self.tally.indexes.as_ref();
            self.effects.extend(new_pods(self.job, &self.pods, done, missing));
        }
        let deadline = state::until_deadline(self.job, self.now);
        self.recheck_after = [wait, deadline].into_iter().flatten().min();
    }

    /// Deletes this many pods. Without their finalizer they do not count as failed.
    fn delete_pods(&mut self, many: usize) {
        for effect in to_delete(self.active.clone(), many) {
            if let Effect::Delete(key) = &effect {
                let pod = self.active.iter().find(|it| object::name(it) == key.name);
                let tracked = pod.filter(|it| is_tracked(it));
                self.effects.extend(tracked.map(|it| remove_finalizer(it)));
            }
            self.effects.push(effect);
        }
    }

    /// Returns the plan. The status is written before pods lose their finalizer, because it names
    /// the pods that are not counted yet.
    fn plan(mut self, key: &Key) -> Plan {
        self.status["conditions"] = self.conditions.into();
        let mut effects: Vec<Effect> =
            status_patch(key, self.job, &self.status).into_iter().collect();
        let is_releasable =
            |it: &&&Value| self.tally.releasable.iter().any(|name| name == object::name(it));
        effects.extend(self.pods.iter().filter(is_releasable).map(|it| remove_finalizer(it)));
        effects.extend(self.effects);
        Plan { effects, recheck_after: self.recheck_after }
    }
}

fn counts(tally: &Tally, active: &[&Value], terminating: usize) -> Value {
    let mut status = json!({
        "active": active.len(), "ready": count(active.iter().copied().filter(|it| is_ready(it))),
        "terminating": terminating, "succeeded": tally.succeeded, "failed": tally.failed,
        "uncountedTerminatedPods": tally.uncounted_pods(),
    });
    if let Some(done) = &tally.indexes {
        status["completedIndexes"] = Some(done.to_string()).filter(|it| !it.is_empty()).into();
    }
    status
}

pub(super) fn is_indexed(job: &Value) -> bool {
    job["spec"]["completionMode"] == "Indexed"
}

/// Returns the time until new pods may start after failures. The back-off starts at 10 s and
/// doubles with each failure, up to ten minutes.
fn backoff(tally: &Tally, pods: &[&Value], now: Timestamp) -> Option<SignedDuration> {
    let failures = u32::try_from(tally.all_failed()).unwrap_or(u32::MAX);
    if failures == 0 {
        return None;
    }
    let waits = Backoff::new(Duration::from_secs(10), Duration::from_mins(10));
    let wait = SignedDuration::try_from(waits.after(failures - 1)).ok()?;
    let ended = pods.iter().filter(|it| it["status"]["phase"] == "Failed").filter_map(|it| {
        object::text(it, "/status/containerStatuses/0/state/terminated/finishedAt").parse().ok()
    });
    let remaining = wait - now.duration_since(ended.max()?);
    remaining.is_positive().then_some(remaining)
}

/// Returns the time at which the Job completed or failed.
pub(super) fn finished_at(job: &Value) -> Option<Timestamp> {
    let conditions = ["Complete", "Failed"].into_iter().filter_map(|it| condition(job, it));
    let mut times = conditions
        .filter(|it| it["status"] == "True")
        .filter_map(|it| it["lastTransitionTime"].as_str());
    times.next()?.parse().ok()
}

/// Removes the finalizers from the pods of a deleted Job, since nothing counts these pods.
fn release_pods(cache: &Cache, key: &Key) -> Vec<Effect> {
    let of_job = |it: &&Value| {
        controller_of(it).is_some_and(|by| by["kind"] == "Job" && by["name"] == key.name.as_str())
    };
    let pods = cache.in_namespace(Kind::Pod, &key.namespace).filter(of_job);
    pods.filter(|it| is_tracked(it)).map(remove_finalizer).collect()
}
