//! Determines the state of a Job from its pods. Pure.

use jiff::{SignedDuration, Timestamp};
use kogge_model::object::{self, condition};
use serde_json::Value;

use super::tally::Tally;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum JobState {
    Failed {
        reason: String,
        message: String,
    },
    Succeeded {
        reason: String,
        message: String,
    },
    Suspended,
    /// Contains the number of pods that should run.
    Running(usize),
}

/// Returns the Job's state. `active` has its active pods. A Job that has failed or
/// succeeded keeps that state.
pub(super) fn job_state(job: &Value, tally: &Tally, active: &[&Value], now: Timestamp) -> JobState {
    let recorded = |kind: &str| {
        let it = condition(job, kind).filter(|it| it["status"] == "True")?;
        let text = |field: &str| it[field].as_str().unwrap_or_default().to_owned();
        Some((text("reason"), text("message")))
    };
    if let Some((reason, message)) = recorded("FailureTarget") {
        return JobState::Failed { reason, message };
    }
    if let Some((reason, message)) = recorded("SuccessCriteriaMet") {
        return JobState::Succeeded { reason, message };
    }
    let failed = |reason: &str, message: &str| JobState::Failed {
        reason: reason.to_owned(),
        message: message.to_owned(),
    };
    let limit = job["spec"]["backoffLimit"].as_i64().unwrap_or(6);
    if tally.all_failed() > limit || restarts(active) >= limit.max(1) {
        return failed("BackoffLimitExceeded", "Job has reached the specified backoff limit");
    }
    let suspended = job["spec"]["suspend"] == true;
    if !suspended && until_deadline(job, now).is_some_and(|it| !it.is_positive()) {
        return failed("DeadlineExceeded", "Job was active longer than specified deadline");
    }
    let completions = job["spec"]["completions"].as_i64();
    let succeeded = tally.all_succeeded();
    // Without `completions`, one success is enough as soon as no pod is active.
    let is_complete = completions.map_or(succeeded > 0 && active.is_empty(), |it| it <= succeeded);
    if is_complete {
        return JobState::Succeeded {
            reason: "CompletionsReached".to_owned(),
            message: "Reached expected number of succeeded pods".to_owned(),
        };
    }
    if suspended {
        return JobState::Suspended;
    }
    let parallelism = job["spec"]["parallelism"].as_i64().unwrap_or(1);
    let size = |it: i64| usize::try_from(it).unwrap_or(0);
    let pods = match completions {
        Some(completions) => size(parallelism.min(completions - succeeded)),
        None if succeeded > 0 => active.len().min(size(parallelism)),
        None => size(parallelism),
    };
    JobState::Running(pods)
}

/// With `restartPolicy: OnFailure` each restart of a container counts as a failure.
fn restarts(pods: &[&Value]) -> i64 {
    let lists = ["/status/initContainerStatuses", "/status/containerStatuses"];
    let containers = pods.iter().flat_map(|pod| lists.map(|it| object::items(pod, it))).flatten();
    containers.filter_map(|it| it["restartCount"].as_i64()).sum()
}

/// Returns the time until `activeDeadlineSeconds` have passed.
pub(super) fn until_deadline(job: &Value, now: Timestamp) -> Option<SignedDuration> {
    let limit = job["spec"]["activeDeadlineSeconds"].as_i64()?;
    let started = object::text(job, "/status/startTime").parse().unwrap_or(now);
    Some(SignedDuration::from_secs(limit) - now.duration_since(started))
}
