//! The faults of workloads, from the statuses that kubelets write.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::*;

const CRASH: &str = "container app keeps crashing with exit code 1 (CrashLoopBackOff)";

/// Returns a time after the creation of the pod.
fn at(seconds: i64) -> Timestamp {
    "2026-01-01T00:00:00Z".parse::<Timestamp>().unwrap() + SignedDuration::from_secs(seconds)
}

fn pod(mut container: Value) -> Value {
    container["name"] = "app".into();
    let spec = json!({"name": "app", "image": "shop/web:2",
        "resources": {"limits": {"memory": "16Mi"}}});
    json!({"metadata": {"creationTimestamp": at(0).to_string()},
        "spec": {"restartPolicy": "Always", "containers": [spec]},
        "status": {"phase": "Running", "containerStatuses": [container]}})
}

fn waiting(reason: &str, message: &str) -> Value {
    pod(json!({"state": {"waiting": {"reason": reason, "message": message}}}))
}

/// Returns the end of a run of 8 seconds.
fn exit(reason: &str, code: i64) -> Value {
    json!({"terminated": {"reason": reason, "exitCode": code, "startedAt": at(50).to_string(),
        "finishedAt": at(58).to_string()}})
}

fn restarted(count: i64, state: &Value, last: &Value) -> Value {
    let is_ready = state["running"].is_object();
    pod(json!({"restartCount": count, "ready": is_ready, "state": state, "lastState": last}))
}

fn back_off() -> Value {
    json!({"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 40s restarting"}})
}

/// Returns the fault after the last of a pod's statuses. One that may pass starts with `waits: `.
fn shown(statuses: &[Value], seconds: i64) -> String {
    let signs = statuses.iter().fold(Vec::new(), |before, it| Sign::all(it, &before));
    let certain = signs.iter().filter(|it| it.cause.unless_exists.is_none());
    Sign::fault(certain, at(seconds)).map_or_else(String::new, |it| {
        format!("{}{}", if it.is_lasting { "" } else { "waits: " }, it.message)
    })
}

#[test]
fn crash_loop_has_one_text_in_all_its_states() {
    let running = json!({"running": {"startedAt": at(100).to_string()}});
    let states = [
        restarted(3, &back_off(), &exit("Error", 1)),
        restarted(4, &running, &exit("Error", 1)),
        restarted(4, &exit("Error", 2), &exit("Error", 1)),
        restarted(4, &back_off(), &exit("Error", 2)),
    ];
    for count in 1..=states.len() {
        assert_eq!(shown(&states[..count], 105), CRASH);
    }
    assert_eq!(shown(&states[..3], 400), CRASH, "a kubelet may keep the state during a back-off");
}

#[test]
fn crash_loop_ends_when_the_container_outlives_its_last_run() {
    let running = json!({"running": {"startedAt": at(100).to_string()}});
    let recovered = [restarted(4, &running, &exit("Error", 1))];
    assert_eq!([shown(&recovered, 145), shown(&recovered, 146)], [CRASH, ""]);
}

#[test]
fn two_restarts_are_no_crash_loop() {
    assert_eq!(shown(&[restarted(2, &back_off(), &exit("Error", 1))], 60), "");
}

#[test]
fn memory_kill_names_the_limit() {
    let want = "container app keeps running out of memory, with a limit of 16Mi (OOMKilled)";
    assert_eq!(shown(&[restarted(3, &back_off(), &exit("OOMKilled", 137))], 60), want);
}

#[test]
fn init_container_is_named_until_it_has_completed() {
    let init = |state: &Value| {
        let mut pod = restarted(3, state, &exit("Error", 1));
        pod["spec"]["initContainers"] = pod["spec"]["containers"].take();
        pod["status"]["initContainerStatuses"] = pod["status"]["containerStatuses"].take();
        [pod]
    };
    assert_eq!(shown(&init(&back_off()), 60), format!("init {CRASH}"));
    assert_eq!(shown(&init(&exit("Completed", 0)), 60), "");
}

#[test]
fn failed_pull_keeps_its_cause_during_the_back_off() {
    let states = [
        waiting("ErrImagePull", "failed to resolve reference \"shop/web:2\": not found"),
        waiting("ImagePullBackOff", "Back-off pulling image \"shop/web:2\""),
    ];
    let want =
        "container app cannot pull image shop/web:2: the image does not exist (ImagePullBackOff)";
    assert_eq!(shown(&states[..1], 19), format!("waits: {want}"));
    assert_eq!([shown(&states[..1], 20), shown(&states, 20)], [want, want]);
}

#[test]
fn start_error_names_neither_the_pod_nor_the_id_of_the_container() {
    let root = "container has runAsNonRoot and image will run as root";
    let refused = waiting("CreateContainerConfigError", &format!("{root} (pod: \"a_b(1)\", c)"));
    let want = format!("container app cannot start: {root} (CreateContainerConfigError)");
    assert_eq!(shown(&[refused], 20), want);
    let message = format!("failed to start containerd task \"{}\": no tty", "ab".repeat(32));
    let want = "container app cannot start: failed to start containerd task no tty (StartError)";
    assert_eq!(shown(&[waiting("RunContainerError", &message)], 20), want);
}

#[test]
fn missing_program_has_one_text_in_all_its_states() {
    let error = "exec: \"nope\": executable file not found in $PATH";
    let message = format!("failed to create containerd task: runc create failed: {error}: unknown");
    let mut last = exit("StartError", 128);
    last["terminated"]["message"] = message.clone().into();
    let failed = json!({"waiting": {"reason": "RunContainerError", "message": message}});
    for state in [&failed, &last, &back_off()] {
        let want = format!("container app cannot start: {error} (StartError)");
        assert_eq!(shown(&[restarted(1, state, &last)], 60), want);
    }
}

#[test]
fn autoscaler_has_five_minutes_to_add_a_node() {
    let condition = json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable",
        "message": "0/2 nodes are available: 2 Insufficient cpu. preemption: 0/2 nodes",
        "lastTransitionTime": at(0).to_string()});
    let pod = [json!({"status": {"phase": "Pending", "conditions": [condition]}})];
    let want = "a pod fits on no node: 0/2 nodes are available: 2 Insufficient cpu (Unschedulable)";
    let waits = format!("waits: {want}");
    assert_eq!([19, 299, 300].map(|it| shown(&pod, it)), ["", &waits, want]);
}

#[test]
fn evicted_pod_of_a_deployment_explains_nothing() {
    let mut pod = restarted(0, &exit("Error", 137), &json!({}));
    pod["status"]["phase"] = "Failed".into();
    pod["metadata"]["ownerReferences"] =
        json!([{"kind": "ReplicaSet", "name": "a", "controller": true}]);
    assert_eq!(shown(&[pod], 60), "");
}

#[test]
fn failed_pod_explains_its_job_and_a_deleted_pod_nothing() {
    let mut pod = restarted(0, &exit("Error", 3), &json!({}));
    pod["status"]["phase"] = "Failed".into();
    let want = "waits: container app ended with exit code 3 (Error)";
    assert_eq!(shown(std::slice::from_ref(&pod), 60), want);
    pod["metadata"]["deletionTimestamp"] = at(60).to_string().into();
    assert_eq!(shown(&[pod], 60), "");
}

#[test]
fn text_of_the_cluster_is_one_short_line() {
    assert_eq!(excerpt("a\n\tb\u{202e}\u{1b}[0m."), "a b [0m.");
    let long = excerpt(&format!("{}: no space", "ä".repeat(999)));
    assert!(long.len() <= MAX_EXCERPT_BYTES + 1 && long.ends_with("ä: no space."), "{long}");
    let message = shown(&[waiting("CreateContainerError", &"x\n\u{1b}".repeat(9999))], 20);
    assert!(message.len() < 400 && !message.contains(['\n', '\u{1b}']), "{message}");
}

/// Returns a pod whose container has run since the second 10, and that has been unready since `since`.
fn unready_since(since: i64) -> Value {
    let mut pod =
        pod(json!({"ready": false, "state": {"running": {"startedAt": at(10).to_string()}}}));
    pod["status"]["conditions"] =
        json!([{"type": "Ready", "status": "False", "lastTransitionTime": at(since).to_string()}]);
    pod
}

#[test]
fn failed_readiness_probe_is_named_at_once_only_if_the_pod_was_ready() {
    let probe = "container app was ready, and now fails its readiness probe (NotReady)";
    assert_eq!(shown(&[unready_since(60)], 61), format!("waits: {probe}"));
    assert_eq!(shown(&[unready_since(60)], 80), probe);
    assert_eq!(shown(&[unready_since(0)], 80), "");
}

#[test]
fn first_crash_is_lasting_only_in_an_outage() {
    let mut crashed = restarted(0, &exit("Error", 3), &Value::Null);
    crashed["status"]["conditions"] = unready_since(58)["status"]["conditions"].take();
    let signs = Sign::all(&crashed, &[]);
    assert!(!Sign::fault(signs.iter(), at(59)).unwrap().is_lasting);
    let outage = Sign::outage(signs.iter(), at(59));
    assert_eq!(outage.message, "container app has crashed with exit code 3 (Error)");
}
