//! The pod statuses that a kubelet writes. Pure.

use jiff::Timestamp;
use kogge_model::object;
use serde_json::{Value, json};

use crate::time::seconds;

/// Returns the status of a pod that runs at `address` on the node at `host`. A pod that ran before
/// keeps its start time.
pub(super) fn running(pod: &Value, now: Timestamp, host: &str, address: &str) -> Value {
    let since: Value =
        pod["status"]["startTime"].as_str().map_or_else(|| seconds(now).into(), Into::into);
    let state = json!({"running": {"startedAt": since}});
    let mut status = json!({
        "phase": "Running", "hostIP": host, "hostIPs": [{"ip": host}],
        "podIP": address, "podIPs": [{"ip": address}], "startTime": since,
        "qosClass": pod["status"]["qosClass"],
        "conditions": conditions(pod, now, "True", "", true),
        "containerStatuses": containers(pod, "containers", &state, true),
    });
    let all = status["containerStatuses"].as_array_mut().into_iter().flatten();
    for (container, before) in all.zip(object::items(pod, "/status/containerStatuses")) {
        if before["state"]["running"].is_object() {
            container["state"] = before["state"].clone();
        } else {
            restart(container, before, now);
        }
    }
    let completed = json!({"terminated": {"exitCode": 0, "reason": "Completed",
        "startedAt": since, "finishedAt": since}});
    let init_containers = containers(pod, "initContainers", &completed, true);
    if init_containers.as_array().is_some_and(|it| !it.is_empty()) {
        status["initContainerStatuses"] = init_containers;
    }
    status
}

/// Starts a container. That counts as a restart if it has run `before`.
pub(super) fn restart(container: &mut Value, before: &Value, now: Timestamp) {
    container["state"] = json!({"running": {"startedAt": seconds(now)}});
    let mut states = [&before["state"], &before["lastState"]].into_iter();
    if let Some(exit) = states.find(|it| it["terminated"].is_object()) {
        container["lastState"] = exit.clone();
        container["restartCount"] = (before["restartCount"].as_u64().unwrap_or(0) + 1).into();
    }
}

/// Returns the status of a pod whose containers ended with this exit code.
pub(super) fn finished(pod: &Value, now: Timestamp, code: i64) -> Value {
    let (phase, reason, ready_reason) = match code {
        0 => ("Succeeded", "Completed", "PodCompleted"),
        _ => ("Failed", "Error", "PodFailed"),
    };
    let state = json!({"terminated": {"exitCode": code, "reason": reason,
        "startedAt": pod["status"]["startTime"], "finishedAt": seconds(now)}});
    json!({
        "phase": phase,
        "conditions": conditions(pod, now, "False", ready_reason, true),
        "containerStatuses": containers(pod, "containers", &state, false),
    })
}

/// Returns the pod's conditions. `ready` and `reason` are the status and the reason of the
/// readiness conditions. Conditions of other controllers stay.
pub(super) fn conditions(
    pod: &Value,
    now: Timestamp,
    ready: &str,
    reason: &str,
    is_initialized: bool,
) -> Value {
    let known = pod["status"]["conditions"].as_array().cloned().unwrap_or_default();
    let condition = |kind: &str, status: &str, reason: &str| {
        let same = known.iter().find(|it| it["type"] == kind && it["status"] == status);
        let since = same.map(|it| it["lastTransitionTime"].clone()).filter(Value::is_string);
        let since = since.unwrap_or_else(|| seconds(now).into());
        let mut it = json!({"type": kind, "status": status, "lastTransitionTime": since});
        if !reason.is_empty() {
            it["reason"] = reason.into();
        }
        it
    };
    let (initialized, initialized_reason) = match reason {
        _ if !is_initialized => ("False", "ContainersNotInitialized"),
        "PodCompleted" => ("True", reason),
        _ => ("True", ""),
    };
    let has_sandbox = if reason == "ContainersNotReady" { "True" } else { ready };
    let own = [
        condition("PodReadyToStartContainers", has_sandbox, ""),
        condition("Initialized", initialized, initialized_reason),
        condition("Ready", ready, reason),
        condition("ContainersReady", ready, reason),
        condition("PodScheduled", "True", ""),
    ];
    let others = known.iter().filter(|it| own.iter().all(|own| own["type"] != it["type"]));
    own.iter().chain(others).cloned().collect()
}

fn containers(pod: &Value, field: &str, state: &Value, ready: bool) -> Value {
    let id = object::uid(pod);
    let containers = pod["spec"][field].as_array().into_iter().flatten();
    let statuses =
        if field == "containers" { "containerStatuses" } else { "initContainerStatuses" };
    containers
        .enumerate()
        .map(|(index, container)| {
            let before = &pod["status"][statuses][index];
            let name = object::text(container, "/name");
            let image = object::text(container, "/image");
            let is_sidecar = field == "initContainers" && container["restartPolicy"] == "Always";
            let state = if is_sidecar {
                json!({"running": {"startedAt": state["terminated"]["startedAt"]}})
            } else {
                state.clone()
            };
            let started = state["running"].is_object();
            json!({
                "name": name, "image": image, "imageID": format!("sim://{image}"),
                "containerID": format!("sim://{id}/{name}"),
                "ready": ready, "started": started, "state": state,
                "restartCount": before["restartCount"].as_u64().unwrap_or(0),
                "lastState": before["lastState"].as_object().cloned().unwrap_or_default(),
            })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_conditions_get_a_new_transition_time() {
        let now: Timestamp = "2026-01-02T00:00:00Z".parse().unwrap();
        let pod = json!({"spec": {"containers": [{"name": "c", "image": "i"}]}, "status": {
            "startTime": "2026-01-01T00:00:00Z", "conditions": [
            {"type": "PodScheduled", "status": "True",
                "lastTransitionTime": "2026-01-01T00:00:00Z"},
            {"type": "Ready", "status": "False", "lastTransitionTime": "2026-01-01T00:00:00Z"},
            {"type": "example.com/gate", "status": "True"}]}});
        let status = running(&pod, now, "172.16.0.1", "10.128.0.1");
        let condition = |kind: &str| {
            let all = status["conditions"].as_array().unwrap();
            all.iter().find(|it| it["type"] == kind).unwrap().clone()
        };
        assert_eq!(condition("PodScheduled")["lastTransitionTime"], "2026-01-01T00:00:00Z");
        assert_eq!(condition("Ready")["lastTransitionTime"], "2026-01-02T00:00:00Z");
        assert_eq!(condition("example.com/gate")["status"], "True");
        assert_eq!(status["startTime"], "2026-01-01T00:00:00Z");
    }

    #[test]
    fn the_exit_code_determines_the_phase() {
        let pod = json!({"spec": {"containers": [{"name": "c"}]}});
        for (code, phase, reason) in [(0, "Succeeded", "Completed"), (137, "Failed", "Error")] {
            let status = finished(&pod, Timestamp::UNIX_EPOCH, code);
            assert_eq!(status["phase"], phase);
            let state = &status["containerStatuses"][0]["state"]["terminated"];
            assert_eq!((&state["exitCode"], &state["reason"]), (&json!(code), &json!(reason)));
        }
    }
}
