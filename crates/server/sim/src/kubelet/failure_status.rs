//! The statuses and events of a pod with a failing container, as a kubelet writes them. Pure.

use jiff::Timestamp;
use kogge_model::object::{self, text};
use serde_json::{Value, json};

use super::{
    failure::{Failure, Fault, Stage},
    status::{conditions, restart},
};
use crate::time::seconds;

/// Returns the pod's status at a stage. `healthy` is its status without the failure.
pub(super) fn status(
    pod: &Value,
    mut healthy: Value,
    failure: &Failure,
    stage: Stage,
    now: Timestamp,
) -> Value {
    let container = &mut healthy[failure.statuses()][failure.index];
    advance(container, pod, failure, stage, now);
    let is_ready = container["ready"] == true;
    let has_run = has_run(container);
    let has_ended = stage == Stage::Exited && pod["spec"]["restartPolicy"] == "Never";
    let mut status = healthy;
    if failure.is_init {
        wait_for_init(&mut status, failure.index);
    }
    status["phase"] = match (has_ended, has_run && !failure.is_init) {
        (true, _) => "Failed",
        (false, true) => "Running",
        (false, false) => "Pending",
    }
    .into();
    if !is_ready {
        let reason = if has_ended { "PodFailed" } else { "ContainersNotReady" };
        status["conditions"] = conditions(pod, now, "False", reason, !failure.is_init);
    }
    status
}

fn has_run(container: &Value) -> bool {
    container["state"]["waiting"].is_null() || container["lastState"]["terminated"].is_object()
}

fn advance(container: &mut Value, pod: &Value, failure: &Failure, stage: Stage, now: Timestamp) {
    let before = &pod["status"][failure.statuses()][failure.index];
    container["restartCount"] = before["restartCount"].as_u64().unwrap_or(0).into();
    container["lastState"] = if before.is_null() { json!({}) } else { before["lastState"].clone() };
    match stage {
        Stage::Running => restart(container, before, now),
        Stage::Exited => {
            let reason = if failure.fault == Fault::OutOfMemory { "OOMKilled" } else { "Error" };
            container["state"] = json!({"terminated": {
                "exitCode": failure.exit_code(pod), "reason": reason, "finishedAt": seconds(now),
                "startedAt": before["state"]["running"]["startedAt"]}});
        }
        Stage::CrashLoopBackOff | Stage::ErrImagePull | Stage::ImagePullBackOff => {
            if before["state"]["terminated"].is_object() {
                container["lastState"] = before["state"].clone();
            }
            let message = event(pod, failure, stage).map(|(_, _, message)| message);
            container["state"] =
                json!({"waiting": {"reason": format!("{stage:?}"), "message": message}});
        }
    }
    let is_running = stage == Stage::Running;
    container["started"] = is_running.into();
    container["ready"] = (is_running && !failure.is_init && !failure.run.is_zero()).into();
}

/// Makes all containers wait that come after an init container.
fn wait_for_init(status: &mut Value, index: usize) {
    for (field, skipped) in [("initContainerStatuses", index + 1), ("containerStatuses", 0)] {
        for it in status[field].as_array_mut().into_iter().flatten().skip(skipped) {
            it["state"] = json!({"waiting": {"reason": "PodInitializing"}});
            it["ready"] = false.into();
            it["started"] = false.into();
        }
    }
}

/// Returns the type, the reason and the message of a stage's event.
pub(super) fn event(
    pod: &Value,
    failure: &Failure,
    stage: Stage,
) -> Option<(&'static str, &'static str, String)> {
    let container = failure.container(pod);
    let name = text(container, "/name");
    let image = text(container, "/image");
    Some(match stage {
        Stage::Running => ("Normal", "Started", format!("Started container {name}")),
        Stage::Exited => return None,
        Stage::CrashLoopBackOff => {
            let pod =
                format!("{}_{}({})", object::name(pod), object::namespace(pod), object::uid(pod));
            (
                "Warning",
                "BackOff",
                format!("Back-off restarting failed container {name} in pod {pod}"),
            )
        }
        Stage::ErrImagePull => {
            let cause = format!("failed to resolve reference \"{image}\": {image}: not found");
            ("Warning", "Failed", format!("Failed to pull image \"{image}\": {cause}"))
        }
        Stage::ImagePullBackOff => {
            ("Normal", "BackOff", format!("Back-off pulling image \"{image}\""))
        }
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::kubelet::status::running;

    fn pod(image: &str, annotations: &Value) -> Value {
        json!({"metadata": {"annotations": annotations}, "spec": {"restartPolicy": "Always",
            "initContainers": [{"name": "setup", "image": "setup"}],
            "containers": [{"name": "app", "image": image}]}})
    }

    /// Returns the first states of the failing container: the wait, the phase, the state, the restarts.
    fn course(pod: &mut Value, steps: usize) -> Vec<String> {
        let failure = Failure::of(pod).unwrap();
        let now = Timestamp::UNIX_EPOCH;
        let mut step = || {
            let (stage, wait) = failure.next(pod, Duration::ZERO, now);
            pod["status"] = status(pod, running(pod, now, "", ""), &failure, stage, now);
            let container = &pod["status"][failure.statuses()][0];
            let (state, details) = container["state"].as_object().unwrap().iter().next().unwrap();
            let state = details["reason"].as_str().unwrap_or(state);
            let is_ready = object::condition(pod, "Ready").unwrap()["status"] == "True";
            let phase = text(pod, "/status/phase");
            let ready = if is_ready { " ready" } else { "" };
            format!("{}s {phase} {state} {}{ready}", wait.as_secs(), container["restartCount"])
        };
        (0..steps).map(|_| step()).collect()
    }

    #[test]
    fn crashing_container_is_ready_while_it_runs_and_waits_longer_each_time() {
        let mut pod = pod("web:sim-crash", &json!({"kogge.dev/sim-duration": "8s"}));
        let want = [
            "0s Running running 0 ready",
            "8s Running Error 0",
            "0s Running running 1 ready",
            "8s Running Error 1",
            "0s Running CrashLoopBackOff 1",
            "10s Running running 2 ready",
            "8s Running Error 2",
            "0s Running CrashLoopBackOff 2",
            "20s Running running 3 ready",
        ];
        assert_eq!(course(&mut pod, want.len()), want);
    }

    #[test]
    fn failing_init_container_holds_the_others_back() {
        let mut pod = pod("web", &json!({"kogge.dev/sim-fault": "setup=oom"}));
        assert_eq!(course(&mut pod, 2), ["0s Pending running 0", "0s Pending OOMKilled 0"]);
        assert_eq!(
            text(&pod, "/status/containerStatuses/0/state/waiting/reason"),
            "PodInitializing"
        );
        assert_eq!(object::condition(&pod, "Initialized").unwrap()["status"], "False");
    }

    #[test]
    fn missing_image_is_pulled_again_and_again() {
        let want = [
            "0s Pending ErrImagePull 0",
            "10s Pending ImagePullBackOff 0",
            "10s Pending ErrImagePull 0",
        ];
        assert_eq!(course(&mut pod("web:sim-missing-image", &json!({})), 3), want);
    }

    #[test]
    fn pod_that_never_restarts_fails_with_its_container() {
        let mut pod = pod("web:sim-oom", &json!({}));
        pod["spec"]["restartPolicy"] = "Never".into();
        assert_eq!(course(&mut pod, 2)[1], "0s Failed OOMKilled 0");
    }

    #[test]
    fn container_that_recovers_keeps_its_restarts() {
        let mut pod = pod("web:sim-crash", &json!({}));
        course(&mut pod, 5);
        let status = running(&pod, Timestamp::UNIX_EPOCH, "", "");
        let container = &status["containerStatuses"][0];
        assert_eq!((&container["restartCount"], &container["ready"]), (&json!(2), &json!(true)));
        assert_eq!(container["lastState"]["terminated"]["exitCode"], 1);
    }
}
