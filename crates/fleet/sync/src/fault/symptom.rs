//! The faults that a pod's status shows, each with the time in which it holds.
//!
//! The result does not depend on the present time. So a caller can drop the pod, and judge later.

use jiff::{SignedDuration, Timestamp};
use kogge_api::condition;
use kogge_model::object::{condition_in, number, text};
use serde_json::Value;

use super::Container;

/// The time for objects that are applied together to appear, and for a retry.
pub const SETTLE: SignedDuration = SignedDuration::from_mins(2);
/// The time for a controller to add a node or a volume.
pub const PROVISION: SignedDuration = SignedDuration::from_mins(5);
/// The time for a pod to become ready. It equals a Deployment's default progress deadline.
pub const START: SignedDuration = SignedDuration::from_mins(10);

/// Programs often crash once or twice while their database starts.
const MIN_RESTARTS: i64 = 3;

/// A crash loop has ended when a run lasts twice as long as the one before, plus this time.
const RECOVERY: SignedDuration = SignedDuration::from_secs(30);

#[derive(Clone, Copy)]
pub enum Kind<'a> {
    /// The value is the pod's condition `PodScheduled`.
    Unschedulable(&'a Value),
    ImagePull(Container<'a>),
    CannotStart(Container<'a>),
    CrashLoop(Container<'a>),
    StuckStarting,
    NotReady,
}

#[derive(Clone, Copy)]
pub struct Symptom<'a> {
    pub kind: Kind<'a>,
    /// The start of the caller's patience. It lies far back if waiting cannot help.
    pub since: Timestamp,
    /// The time at which the symptom ends if the pod stays as it is.
    pub until: Timestamp,
}

impl<'a> Symptom<'a> {
    fn new(kind: Kind<'a>, since: Timestamp) -> Self {
        Self { kind, since, until: Timestamp::MAX }
    }

    /// Whether the symptom has lasted for `patience`, and has not ended.
    pub fn holds(&self, patience: SignedDuration, now: Timestamp) -> bool {
        patience <= now.duration_since(self.since) && now < self.until
    }
}

pub fn has_ended(pod: &Value) -> bool {
    matches!(text(pod, "/status/phase"), "Succeeded" | "Failed")
}

/// Returns the symptoms of a pod that has not ended, the most specific one first.
pub fn symptoms(pod: &Value) -> Vec<Symptom<'_>> {
    let scheduled = condition_in(&pod["status"], "PodScheduled");
    if let Some(it) = scheduled.filter(|it| it["status"] == "False") {
        // The scheduler reports an error if no provisioner creates the pod's volume.
        let has_failed = matches!(text(it, "/reason"), "Unschedulable" | "SchedulerError");
        let since = transition(it).filter(|_| has_failed);
        return Vec::from_iter(since.map(|since| Symptom::new(Kind::Unschedulable(it), since)));
    }
    let delay = if pod["status"]["phase"] == "Pending" { slow_start(pod) } else { unready(pod) };
    Container::all(pod).filter_map(|it| of_container(pod, it)).chain(delay).collect()
}

fn of_container<'a>(pod: &Value, container: Container<'a>) -> Option<Symptom<'a>> {
    let from_creation = |kind| Some(Symptom::new(kind, time(pod, "/metadata/creationTimestamp")?));
    match text(container.waiting(), "/reason") {
        "InvalidImageName" | "ErrImageNeverPull" => {
            Some(Symptom::new(Kind::ImagePull(container), Timestamp::UNIX_EPOCH))
        }
        "ErrImagePull"
        | "ImagePullBackOff"
        | "ImageInspectError"
        | "RegistryUnavailable"
        | "SignatureValidationFailed" => from_creation(Kind::ImagePull(container)),
        _ if container.has_start_error() || container.could_not_run() => {
            from_creation(Kind::CannotStart(container))
        }
        _ => {
            let until = end_of_crash_loop(pod, container)?;
            Some(Symptom { kind: Kind::CrashLoop(container), since: Timestamp::UNIX_EPOCH, until })
        }
    }
}

/// A crash loop also has moments in which the container runs or has just ended.
fn end_of_crash_loop(pod: &Value, container: Container) -> Option<Timestamp> {
    if number(container.status, "/restartCount")? < MIN_RESTARTS {
        return None;
    }
    if container.waiting()["reason"] == "CrashLoopBackOff" {
        return Some(Timestamp::MAX);
    }
    let exit = container.last_exit();
    let finished = time(exit, "/finishedAt")?;
    let run = finished.duration_since(time(exit, "/startedAt")?);
    let always_restarts = container.spec["restartPolicy"] == "Always"
        || container.list == "containers" && pod["spec"]["restartPolicy"] == "Always";
    if run >= START || exit["exitCode"] == 0 && !always_restarts {
        return None;
    }
    let Some(started) = time(container.status, "/state/running/startedAt") else {
        return Some(Timestamp::MAX);
    };
    let outlived = started.checked_add(run * 2 + RECOVERY).ok()?;
    let is_ready = container.status["ready"] == true;
    Some(if is_ready { outlived } else { outlived.max(finished.checked_add(SETTLE).ok()?) })
}

/// Returns the symptom of a pending pod that reports no error.
fn slow_start(pod: &Value) -> Option<Symptom<'_>> {
    // An init container may run for hours, for example to migrate a database.
    if Container::all(pod).any(|it| it.is_running() && it.spec["restartPolicy"] != "Always") {
        return None;
    }
    let scheduled = condition_in(&pod["status"], "PodScheduled");
    let begun = scheduled.map_or_else(|| time(pod, "/metadata/creationTimestamp"), transition)?;
    let steps = Container::all(pod).filter_map(|it| time(it.last_exit(), "/finishedAt"));
    Some(Symptom::new(Kind::StuckStarting, steps.fold(begun, Timestamp::max)))
}

fn unready(pod: &Value) -> Option<Symptom<'_>> {
    let ready =
        condition_in(&pod["status"], condition::READY).filter(|it| it["status"] == "False")?;
    // A startup probe has its own deadline. A container that has completed is never ready.
    let is_excused = |container: Container| {
        let has_completed = container.status["state"]["terminated"]["exitCode"] == 0;
        container.is_running() && container.status["started"] == false
            || has_completed && container.list == "containers"
    };
    if Container::all(pod).any(is_excused) {
        return None;
    }
    // The pod has not been ready since its first init container started.
    let initialized = condition_in(&pod["status"], "Initialized").unwrap_or(ready);
    Some(Symptom::new(Kind::NotReady, transition(ready)?.max(transition(initialized)?)))
}

fn transition(condition: &Value) -> Option<Timestamp> {
    time(condition, "/lastTransitionTime")
}

fn time(object: &Value, pointer: &str) -> Option<Timestamp> {
    text(object, pointer).parse().ok()
}
