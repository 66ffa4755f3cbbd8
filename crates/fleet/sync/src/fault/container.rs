//! One container of a pod, with its status.

use jiff::Timestamp;
use kogge_api::condition::READY;
use kogge_model::object::{condition, text};
use serde_json::Value;

#[derive(Clone, Copy)]
pub struct Container<'a> {
    pub spec: &'a Value,
    pub status: &'a Value,
    /// The field of the pod's `spec` that lists the container.
    pub list: &'static str,
}

impl<'a> Container<'a> {
    /// Returns the containers that have a status, init containers first.
    pub fn all(pod: &'a Value) -> impl Iterator<Item = Self> {
        let items = |it: &'a Value| it.as_array().into_iter().flatten();
        let lists =
            [("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")];
        lists.into_iter().flat_map(move |(list, statuses)| {
            items(&pod["status"][statuses]).filter_map(move |status| {
                let spec = items(&pod["spec"][list]).find(|it| it["name"] == status["name"])?;
                Some(Self { spec, status, list })
            })
        })
    }

    pub fn name(self) -> &'a str {
        text(self.spec, "/name")
    }

    pub fn waiting(self) -> &'a Value {
        &self.status["state"]["waiting"]
    }

    pub fn is_running(self) -> bool {
        self.status["state"]["running"].is_object()
    }

    /// Returns the end of the container's latest run.
    pub fn last_exit(self) -> &'a Value {
        let current = &self.status["state"]["terminated"];
        if current.is_object() { current } else { &self.status["lastState"]["terminated"] }
    }

    /// Whether the container runs, was ready, and is no longer. Only a readiness probe does that.
    pub fn has_lost_readiness(self, pod: &Value) -> bool {
        let time = |holder: &Value, path| text(holder, path).parse::<Timestamp>().ok();
        let unready = condition(pod, READY).filter(|it| it["status"] == "False");
        let since = unready.and_then(|it| time(it, "/lastTransitionTime"));
        let started = time(self.status, "/state/running/startedAt");
        self.status["ready"] == false && started.is_some() && since > started
    }

    pub fn is_oom_killed(self) -> bool {
        self.last_exit()["reason"] == "OOMKilled"
    }

    /// `PostStartHookError` is none of these, since its message has the output of the hook.
    pub fn has_start_error(self) -> bool {
        matches!(
            text(self.waiting(), "/reason"),
            "CreateContainerConfigError"
                | "CreateContainerError"
                | "RunContainerError"
                | "PreCreateHookError"
                | "PreStartHookError"
        )
    }

    /// Whether the runtime could not start the program in the latest attempt.
    pub(super) fn could_not_run(self) -> bool {
        !self.is_running()
            && matches!(text(self.last_exit(), "/reason"), "StartError" | "ContainerCannotRun")
    }
}
