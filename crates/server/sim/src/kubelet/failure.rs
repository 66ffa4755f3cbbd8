//! Containers that crash, run out of memory or miss their image. Pure.
//!
//! The status of the failing container is the whole state. `failure_status` writes each [`Stage`].

use std::time::Duration;

use jiff::Timestamp;
use kogge_model::{
    backoff::Backoff,
    duration,
    object::{self, items, text},
};
use serde_json::Value;

use super::decide::{DURATION, EXIT_CODE};

/// Annotation of a pod: `FAULT` for its first container, or `CONTAINER=FAULT`.
const FAULT: &str = "kogge.dev/sim-fault";
/// Annotation of a pod: the first back-off, which then doubles.
const BACK_OFF: &str = "kogge.dev/sim-back-off";

/// The back-offs of a kubelet.
const FIRST_BACK_OFF: Duration = Duration::from_secs(10);
const LONGEST_BACK_OFF: Duration = Duration::from_mins(5);

/// A shorter back-off would keep the simulator busy.
const SHORTEST_BACK_OFF: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Crash,
    OutOfMemory,
    MissingImage,
}

/// The first container of a pod that has a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failure {
    pub fault: Fault,
    pub is_init: bool,
    /// The container's position in its list.
    pub index: usize,
    /// The length of each run. A container with a length is ready while it runs.
    pub run: Duration,
}

/// The next state of a failing container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Running,
    Exited,
    CrashLoopBackOff,
    ErrImagePull,
    ImagePullBackOff,
}

impl Fault {
    fn named(name: &str) -> Option<Self> {
        match name {
            "crash" => Some(Self::Crash),
            "oom" => Some(Self::OutOfMemory),
            "missing-image" => Some(Self::MissingImage),
            _ => None,
        }
    }
}

impl Failure {
    /// Reads the pod's annotation, and the tags of its images: `sim-FAULT`.
    pub fn of(pod: &Value) -> Option<Self> {
        let first = text(pod, "/spec/containers/0/name");
        let asked =
            object::annotation(pod, FAULT).map(|it| it.split_once('=').unwrap_or((first, it)));
        let fault_of = |container: &Value| {
            let by_annotation =
                asked.filter(|(name, _)| container["name"] == *name).map(|(_, fault)| fault);
            let by_image = text(container, "/image").rsplit_once(":sim-").map(|(_, fault)| fault);
            by_annotation.or(by_image).and_then(Fault::named)
        };
        let lists = [(true, "/spec/initContainers"), (false, "/spec/containers")];
        lists.into_iter().find_map(|(is_init, list)| {
            let mut containers = items(pod, list).iter().enumerate();
            let (index, fault) = containers.find_map(|(at, it)| Some((at, fault_of(it)?)))?;
            Some(Self { fault, is_init, index, run: duration(pod, DURATION).unwrap_or_default() })
        })
    }

    pub fn container<'a>(&self, pod: &'a Value) -> &'a Value {
        &pod["spec"][if self.is_init { "initContainers" } else { "containers" }][self.index]
    }

    /// The field of the pod's status that lists the container.
    pub fn statuses(&self) -> &'static str {
        if self.is_init { "initContainerStatuses" } else { "containerStatuses" }
    }

    pub fn exit_code(&self, pod: &Value) -> i64 {
        let asked = object::annotation(pod, EXIT_CODE).and_then(|it| it.parse().ok());
        if self.fault == Fault::OutOfMemory {
            137
        } else {
            asked.filter(|it| *it != 0).unwrap_or(1)
        }
    }

    /// Returns the next stage, and the time until then.
    pub fn next(&self, pod: &Value, start_delay: Duration, now: Timestamp) -> (Stage, Duration) {
        let status = &pod["status"][self.statuses()][self.index];
        let state = &status["state"];
        let restarts = status["restartCount"].as_u64().unwrap_or(0);
        let first = duration(pod, BACK_OFF).unwrap_or(FIRST_BACK_OFF).max(SHORTEST_BACK_OFF);
        let limited = |it: Duration| it.max(first).min(LONGEST_BACK_OFF);
        match (self.fault, text(state, "/waiting/reason")) {
            (Fault::MissingImage, "ErrImagePull") => (Stage::ImagePullBackOff, first),
            // A pause of the pod's age doubles each time.
            (Fault::MissingImage, "ImagePullBackOff") => {
                (Stage::ErrImagePull, limited(age(pod, now)))
            }
            (Fault::MissingImage, _) => (Stage::ErrImagePull, start_delay),
            (_, "CrashLoopBackOff") => {
                let earlier = restarts.saturating_sub(1).try_into().unwrap_or(0);
                (Stage::Running, Backoff::new(first, LONGEST_BACK_OFF).after(earlier))
            }
            _ if state["running"].is_object() => (Stage::Exited, self.run),
            // A kubelet repeats the first start at once.
            _ if state["terminated"].is_object() && restarts == 0 => {
                (Stage::Running, Duration::ZERO)
            }
            _ if state["terminated"].is_object() => (Stage::CrashLoopBackOff, Duration::ZERO),
            _ => (Stage::Running, start_delay),
        }
    }
}

fn duration(pod: &Value, annotation: &str) -> Option<Duration> {
    object::annotation(pod, annotation).and_then(duration::parse_go)
}

fn age(pod: &Value, now: Timestamp) -> Duration {
    let started = text(pod, "/status/startTime").parse().unwrap_or(now);
    Duration::try_from(now.duration_since(started)).unwrap_or_default()
}
