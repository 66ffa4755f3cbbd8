//! Counts each finished pod of a Job exactly once, even if the pod is deleted. Pure.
//!
//! The algorithm is Kubernetes' own. A pod has a finalizer until it is counted. First the status
//! lists the pod as uncounted, then the pod loses its finalizer, then the status counts it. If a
//! run is interrupted, the next one continues at the same step.

use std::collections::BTreeSet;

use kogge_model::object;
use serde_json::{Value, json};

use super::indexes::Indexes;
use crate::controllers::pods::phase;

pub(super) const TRACKING: &str = "batch.kubernetes.io/job-tracking";

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Tally {
    /// Counted pods, which have no finalizer any more.
    pub succeeded: i64,
    pub failed: i64,
    /// Uids of finished pods that are not counted yet.
    pub uncounted_succeeded: Vec<String>,
    pub uncounted_failed: Vec<String>,
    /// The completed indexes of an indexed Job.
    pub indexes: Option<Indexes>,
    /// Names of pods that may lose their finalizer, since the stored status lists them.
    pub releasable: Vec<String>,
}

impl Tally {
    pub fn all_succeeded(&self) -> i64 {
        let uncounted = i64::try_from(self.uncounted_succeeded.len()).unwrap_or(i64::MAX);
        self.indexes.as_ref().map_or(self.succeeded + uncounted, Indexes::count)
    }

    pub fn all_failed(&self) -> i64 {
        self.failed + i64::try_from(self.uncounted_failed.len()).unwrap_or(i64::MAX)
    }

    pub fn is_settled(&self) -> bool {
        self.uncounted_succeeded.is_empty()
            && self.uncounted_failed.is_empty()
            && self.releasable.is_empty()
    }

    /// Returns `status.uncountedTerminatedPods`.
    pub fn uncounted_pods(&self) -> Value {
        if self.uncounted_succeeded.is_empty() && self.uncounted_failed.is_empty() {
            return Value::Null;
        }
        json!({"succeeded": self.uncounted_succeeded, "failed": self.uncounted_failed})
    }
}

pub(super) fn is_tracked(pod: &Value) -> bool {
    let finalizers = pod["metadata"]["finalizers"].as_array();
    finalizers.into_iter().flatten().any(|it| it == TRACKING)
}

pub(super) fn tally(job: &Value, pods: &[&Value]) -> Tally {
    let stored = |field: &str| -> BTreeSet<&str> {
        let uids = job["status"]["uncountedTerminatedPods"][field].as_array();
        uids.into_iter().flatten().filter_map(Value::as_str).collect()
    };
    let listed_succeeded = stored("succeeded");
    let listed_failed = stored("failed");
    let mut tally = Tally {
        succeeded: object::count(job, "/status/succeeded"),
        failed: object::count(job, "/status/failed"),
        indexes: super::is_indexed(job)
            .then(|| Indexes::parse(object::text(job, "/status/completedIndexes"))),
        ..Tally::default()
    };
    let known = tally.indexes.clone();
    let tracked = || pods.iter().filter(|it| is_tracked(it));
    let tracked_uids: BTreeSet<&str> = tracked().map(|it| object::uid(it)).collect();
    tally.succeeded += released(&listed_succeeded, &tracked_uids);
    tally.failed += released(&listed_failed, &tracked_uids);
    for pod in tracked() {
        let uid = object::uid(pod);
        let is_listed = match has_succeeded(job, pod) {
            None => continue,
            Some(true) => {
                if let Some(done) = &mut tally.indexes {
                    let index = super::indexes::of(pod);
                    done.extend(index);
                    index.is_none_or(|it| known.as_ref().is_some_and(|known| known.has(it)))
                } else {
                    tally.uncounted_succeeded.push(uid.to_owned());
                    listed_succeeded.contains(uid)
                }
            }
            Some(false) => {
                tally.uncounted_failed.push(uid.to_owned());
                listed_failed.contains(uid)
            }
        };
        if is_listed {
            tally.releasable.push(object::name(pod).to_owned());
        }
    }
    if let Some(done) = &tally.indexes {
        tally.succeeded = done.count();
    }
    tally
}

/// Counts the pods that the status lists as uncounted and that have lost their finalizer.
fn released(listed: &BTreeSet<&str>, tracked: &BTreeSet<&str>) -> i64 {
    i64::try_from(listed.difference(tracked).count()).unwrap_or(i64::MAX)
}

/// Whether a finished pod has succeeded. `None` means that it has not finished. A deleted pod
/// counts as failed at once, unless the Job's replacement policy waits for its end.
fn has_succeeded(job: &Value, pod: &Value) -> Option<bool> {
    match phase(pod) {
        "Succeeded" => Some(true),
        "Failed" => Some(false),
        _ => {
            let waits_for_end = job["spec"]["podReplacementPolicy"] == "Failed";
            (object::is_deleting(pod) && !waits_for_end).then_some(false)
        }
    }
}
