//! Decides the next step of a pod on a simulated node. Pure.

use std::time::Duration;

use jiff::Timestamp;
use kogge_model::{
    duration,
    object::{self, is_ready},
};
use serde_json::Value;

use super::failure::{Failure, Stage};

/// Annotations of a pod: the time after which it ends (`1.5s`), and its exit code.
pub(super) const DURATION: &str = "kogge.dev/sim-duration";
pub(crate) const EXIT_CODE: &str = "kogge.dev/sim-exit-code";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Starts the pod after this time.
    Start(Duration),
    /// Ends the pod after a time, with an exit code.
    Finish {
        after: Duration,
        code: i64,
    },
    /// Moves a failing container to its next stage after a time.
    Fail {
        after: Duration,
        failure: Failure,
        stage: Stage,
    },
    /// Marks a running pod as ready again, after the node lifecycle controller marked it as not
    /// ready because its node's lease had expired.
    MarkReady,
    /// Ends a pod that is being deleted but has a finalizer. A Job's controller, for example,
    /// waits for the end of the pod before it removes its finalizer.
    Stop,
    Delete,
}

/// Returns the next step of a pod that is bound to a simulated node. Pods of a Job end as soon as
/// they run, unless an annotation sets another time.
pub(super) fn decide(pod: &Value, start_delay: Duration, now: Timestamp) -> Option<Step> {
    let phase = object::text(pod, "/status/phase");
    let finished = matches!(phase, "Succeeded" | "Failed");
    if object::is_deleting(pod) {
        let finalizers = pod["metadata"]["finalizers"].as_array();
        let has_finalizer = finalizers.is_some_and(|it| !it.is_empty());
        return Some(if has_finalizer && !finished { Step::Stop } else { Step::Delete });
    }
    if finished {
        return None;
    }
    if let Some(failure) = Failure::of(pod) {
        let (stage, after) = failure.next(pod, start_delay, now);
        return Some(Step::Fail { after, failure, stage });
    }
    if phase != "Running" {
        return Some(Step::Start(start_delay));
    }
    let owners = pod["metadata"]["ownerReferences"].as_array();
    let is_job = owners.into_iter().flatten().any(|it| it["kind"] == "Job");
    let duration = object::annotation(pod, DURATION).and_then(duration::parse_go);
    let code = object::annotation(pod, EXIT_CODE).and_then(|it| it.parse().ok());
    let may_end =
        pod["spec"]["restartPolicy"] == "Never" || pod["spec"]["restartPolicy"] == "OnFailure";
    if may_end && (is_job || duration.is_some() || code.is_some()) {
        let after = duration.unwrap_or_default();
        let code = code.unwrap_or(0);
        return Some(Step::Finish { after, code });
    }
    (!is_ready(pod)).then_some(Step::MarkReady)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(pod: &Value, want: Option<&Step>) {
        assert_eq!(decide(pod, Duration::ZERO, Timestamp::UNIX_EPOCH).as_ref(), want, "{pod}");
    }

    #[test]
    fn a_pod_starts_and_runs_on() {
        let ready = json!([{"type": "Ready", "status": "True"}]);
        check(&json!({"status": {"phase": "Pending"}}), Some(&Step::Start(Duration::ZERO)));
        check(&json!({"status": {"phase": "Running", "conditions": ready}}), None);
        check(&json!({"status": {"phase": "Running"}}), Some(&Step::MarkReady));
        check(&json!({"status": {"phase": "Succeeded"}}), None);
    }

    #[test]
    fn pods_end_only_if_their_restart_policy_allows_it() {
        let pod = |policy: &str, annotations: Value, owner: &str| {
            json!({"metadata": {"annotations": annotations,
                    "ownerReferences": [{"kind": owner, "name": "o"}]},
                "spec": {"restartPolicy": policy},
                "status": {"phase": "Running",
                    "conditions": [{"type": "Ready", "status": "True"}]}})
        };
        let end =
            |millis: u64, code: i64| Step::Finish { after: Duration::from_millis(millis), code };
        check(&pod("Never", json!({}), "Job"), Some(&end(0, 0)));
        check(&pod("OnFailure", json!({DURATION: "1.5s"}), "Job"), Some(&end(1500, 0)));
        check(&pod("Never", json!({EXIT_CODE: "3"}), "Other"), Some(&end(0, 3)));
        check(&pod("Never", json!({}), "Other"), None);
        check(&pod("Always", json!({DURATION: "1s"}), "Job"), None);
    }

    #[test]
    fn a_deleted_pod_with_a_finalizer_is_stopped_first() {
        let deleted = |finalizers: Value, phase: &str| {
            json!({"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z",
                "finalizers": finalizers}, "status": {"phase": phase}})
        };
        check(&deleted(json!([]), "Running"), Some(&Step::Delete));
        check(&deleted(json!(["x"]), "Running"), Some(&Step::Stop));
        check(&deleted(json!(["x"]), "Failed"), Some(&Step::Delete));
    }
}
