use serde_json::json;

use super::*;

#[track_caller]
fn check(version: &str, kind: &str, spec: &Value, status: &Value, want: &str) {
    let object = json!({"apiVersion": version, "kind": kind, "metadata": {"generation": 2},
        "spec": spec, "status": status});
    let now = "2024-01-01T00:01:00Z".parse().unwrap();
    let got = health(&object, now);
    assert_eq!(format!("{:?} {}", got.state, got.message).trim(), want);
}

#[test]
fn deployments() {
    let spec = json!({"replicas": 2});
    let check = |status: Value, want| check("apps/v1", "Deployment", &spec, &status, want);
    check(json!({}), "InProgress not observed yet");
    check(json!({"observedGeneration": 1}), "InProgress the last change is not observed yet");
    check(
        json!({"observedGeneration": 2, "replicas": 2, "updatedReplicas": 1}),
        "InProgress 1 of 2 updated",
    );
    let done = json!({"observedGeneration": 2, "replicas": 2, "updatedReplicas": 2,
        "availableReplicas": 2, "readyReplicas": 2});
    check(done.clone(), "Current");
    let mut surging = done;
    surging["replicas"] = 3.into();
    check(surging, "InProgress the new version has not replaced 1 old pod yet");
    check(
        json!({"observedGeneration": 2, "conditions": [{"type": "Progressing", "status": "False",
        "reason": "ProgressDeadlineExceeded", "message": "too slow"}]}),
        "Failed too slow",
    );
}

#[test]
fn other_workloads() {
    check(
        "apps/v1",
        "StatefulSet",
        &json!({"replicas": 1}),
        &json!({"observedGeneration": 2,
        "replicas": 1, "readyReplicas": 1, "currentRevision": "a", "updateRevision": "b"}),
        "InProgress 0 of 1 updated",
    );
    check(
        "apps/v1",
        "StatefulSet",
        &json!({"updateStrategy": {"type": "OnDelete"}}),
        &json!({}),
        "Current",
    );
    check(
        "apps/v1",
        "DaemonSet",
        &json!({}),
        &json!({"observedGeneration": 2}),
        "InProgress not counted yet",
    );
    check(
        "apps/v1",
        "DaemonSet",
        &json!({}),
        &json!({"observedGeneration": 2, "desiredNumberScheduled": 0}),
        "Current",
    );
    check(
        "apps/v1",
        "ReplicaSet",
        &json!({"replicas": 1}),
        &json!({}),
        "InProgress 0 of 1 labeled",
    );
}

#[test]
fn a_job_is_current_when_it_is_complete() {
    let once = json!({"completions": 3});
    let check = |spec: &Value, status: Value, want| check("batch/v1", "Job", spec, &status, want);
    let ended = |kind| json!({"conditions": [{"type": kind, "status": "True", "message": "m"}]});
    check(&once, json!({}), "InProgress not started yet");
    check(&once, json!({"startTime": "t", "succeeded": 1}), "InProgress 1 of 3 completed");
    check(&json!({}), json!({"startTime": "t"}), "InProgress not completed yet");
    check(&once, ended("Complete"), "Current");
    check(&once, ended("Failed"), "Failed m");
    check(&json!({"suspend": true}), json!({}), "Pending suspended");
}

#[test]
fn a_template_that_runs_nowhere_is_not_current() {
    let nowhere = json!({"conditions": [
        {"type": "Scheduled", "status": "False", "message": "no cluster fits"}]});
    for (version, kind) in
        [("apps/v1", "Deployment"), ("apps/v1", "DaemonSet"), ("batch/v1", "Job")]
    {
        check(version, kind, &json!({"replicas": 0}), &nowhere, "InProgress no cluster fits");
    }
    // The condition may have another meaning in a custom resource.
    check("example.com/v1", "Widget", &json!({}), &nowhere, "Current");
}

#[test]
fn a_rollout_serves_while_few_pods_are_missing() {
    #[track_caller]
    fn check(kind: &str, status: &Value, want: bool) {
        let object = json!({"apiVersion": "apps/v1", "kind": kind, "spec": {"replicas": 3},
            "status": status});
        assert_eq!(is_serving(&object), want);
    }
    let minimum = |holds| json!([{"type": "Available", "status": holds}]);
    check("Deployment", &json!({"availableReplicas": 3, "conditions": minimum("True")}), true);
    check("Deployment", &json!({"availableReplicas": 1, "conditions": minimum("False")}), false);
    check("Deployment", &json!({"conditions": minimum("True")}), false);
    check("StatefulSet", &json!({"readyReplicas": 2}), true);
    check("StatefulSet", &json!({"readyReplicas": 1}), false);
    check("DaemonSet", &json!({"numberAvailable": 4, "desiredNumberScheduled": 5}), true);
    check("DaemonSet", &json!({}), false);
}

#[test]
fn pods() {
    let check = |status: Value, want| check("v1", "Pod", &json!({}), &status, want);
    check(
        json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}),
        "Current",
    );
    check(json!({"phase": "Running"}), "InProgress not ready yet");
    check(
        json!({"phase": "Running", "containerStatuses": [
        {"name": "web", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]}),
        "Failed container web keeps crashing",
    );
    check(json!({"phase": "Failed", "message": "evicted"}), "Failed evicted");
    let unschedulable = |at: &str| {
        json!({"phase": "Pending", "conditions": [{"type": "PodScheduled",
        "status": "False", "reason": "Unschedulable", "message": "full", "lastTransitionTime": at}]})
    };
    check(unschedulable("2024-01-01T00:00:45Z"), "InProgress unschedulable: full");
    check(unschedulable("2024-01-01T00:00:44Z"), "Failed unschedulable: full");
}

#[test]
fn other_kinds() {
    let none = json!({});
    check(
        "v1",
        "PersistentVolumeClaim",
        &none,
        &json!({"phase": "Pending"}),
        "InProgress no volume is bound yet",
    );
    check("v1", "PersistentVolumeClaim", &none, &json!({"phase": "Bound"}), "Current");
    check("v1", "ConfigMap", &none, &none, "Current");
    check(
        "v1",
        "Service",
        &json!({"type": "LoadBalancer"}),
        &json!({"loadBalancer": {}}),
        "Pending no load balancer has given it an address yet",
    );
    check(
        "v1",
        "Service",
        &json!({"type": "LoadBalancer"}),
        &json!({"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}),
        "Current",
    );
    check("v1", "Service", &json!({"type": "ClusterIP"}), &none, "Current");
    check("example.com/v1", "Widget", &none, &none, "Current");
    let scaling = |reason: &str| {
        json!({"conditions": [
            {"type": "ScalingActive", "status": "False", "reason": reason, "message": "m"}]})
    };
    let version = "autoscaling/v2";
    check(
        version,
        "HorizontalPodAutoscaler",
        &none,
        &scaling("FailedGetResourceMetric"),
        "Pending m",
    );
    check(version, "HorizontalPodAutoscaler", &none, &scaling("ScalingDisabled"), "Current");
    check(
        "example.com/v1",
        "Widget",
        &none,
        &json!({"conditions": [{"type": "Ready", "status": "Unknown", "message": "m"}]}),
        "InProgress m",
    );
    check(
        "example.com/v1",
        "Widget",
        &none,
        &json!({"conditions": [{"type": "Stalled", "status": "True", "message": "m"}]}),
        "Failed m",
    );
    let crd = "CustomResourceDefinition";
    check("apiextensions.k8s.io/v1", crd, &none, &none, "InProgress not established yet");
    check(
        "apiextensions.k8s.io/v1",
        crd,
        &none,
        &json!({"conditions": [{"type": "Established", "status": "True"}]}),
        "Current",
    );
    check("", "", &none, &none, "Unknown not an object");
}

#[test]
fn an_object_with_a_deletion_timestamp_is_terminating() {
    let object =
        json!({"kind": "ConfigMap", "apiVersion": "v1", "metadata": {"deletionTimestamp": "t"}});
    assert_eq!(health(&object, Timestamp::UNIX_EPOCH).state, State::Terminating);
}

#[test]
fn deployment_names_the_refusal_of_its_pods() {
    let failure = json!({"type": "ReplicaFailure", "status": "True",
        "message": "pods \"web-7d4-x\" is forbidden: exceeded quota: team"});
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "status": {"observedGeneration": 0, "conditions": [failure]}});
    let want = Health::new(State::InProgress, "0 of 1 created: exceeded quota: team");
    assert_eq!(health(&deployment, Timestamp::UNIX_EPOCH), want);
}
