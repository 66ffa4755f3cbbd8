//! Follows a run of Helm by its requests, to find the moments at which the hub may end it.
//!
//! The next run deletes the hooks and the Jobs of this one, and they may be migrating a database.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use kogge_model::{ObjectKey, locks, well_known::HELM_HOOK};
use kogge_sync::status::is_finished;
use serde_json::Value;

#[derive(Clone, Default)]
pub struct Activity(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    step: Step,
    /// The Jobs of the release that Helm waits for.
    running_jobs: BTreeSet<ObjectKey>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Step {
    /// Helm renders, or runs a hook. It writes the next object only after that hook has ended.
    #[default]
    Preparing,
    Applying,
    Waiting,
    Sealed,
}

impl Activity {
    /// Lets no further write through, if Helm only waits for objects. Returns whether that is so.
    pub fn seal(&self) -> bool {
        let mut state = locks::lock(&self.0);
        if state.step == Step::Waiting && state.running_jobs.is_empty() {
            state.step = Step::Sealed;
        }
        state.step == Step::Sealed
    }

    /// Gets the body of each request that creates or changes an object. Returns whether it may pass.
    pub(super) fn admits_write(&self, body: &[u8]) -> bool {
        let mut state = locks::lock(&self.0);
        if state.step == Step::Sealed {
            return false;
        }
        // The body is JSON or protobuf. Both have the annotation's name as it is.
        let is_hook = body.windows(HELM_HOOK.len()).any(|it| it == HELM_HOOK.as_bytes());
        state.step = if is_hook { Step::Preparing } else { Step::Applying };
        true
    }

    /// Records a list or a watch of Helm's wait.
    pub(super) fn record_wait(&self) {
        let mut state = locks::lock(&self.0);
        if state.step == Step::Applying {
            state.step = Step::Waiting;
        }
    }

    /// Gets each object of the release that Helm's wait reads.
    pub(super) fn record_object(&self, live: &Value, is_deleted: bool) {
        let jobs = &mut locks::lock(&self.0).running_jobs;
        if live["kind"] == "Job" && !is_deleted && !is_finished(live) {
            jobs.insert(ObjectKey::of(live));
        } else {
            jobs.remove(&ObjectKey::of(live));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn run_is_sealed_only_while_no_hook_and_no_job_runs() {
        let activity = Activity::default();
        assert!(activity.admits_write(b"helm.sh/hook: pre-upgrade"));
        activity.record_wait();
        assert!(!activity.seal());

        assert!(activity.admits_write(b"a Deployment") && !activity.seal());
        activity.record_wait();
        let job = json!({"kind": "Job"});
        activity.record_object(&job, false);
        assert!(!activity.seal());

        activity.record_object(&job, true);
        assert!(activity.seal() && !activity.admits_write(b"helm.sh/hook: post-upgrade"));
    }
}
