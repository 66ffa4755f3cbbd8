//! The statuses are never greener than the worst cluster, and fit into a request.

use kogge_sync::health::health;

use super::*;
use crate::status::target::UNRENDERED;

fn on(cluster: &str, status: Value) -> Target {
    target(cluster, Outcome::Applied, Some(status))
}

/// The health of the template with its new status, which was green before.
#[track_caller]
fn check_health(mut template: Value, targets: Vec<Target>, want: &str) {
    template["status"] = json!({"observedGeneration": 3});
    if let Some(status) = decide(&seen(template.clone(), targets)).template {
        template["status"] = status;
    }
    let found = health(&template, Timestamp::UNIX_EPOCH);
    assert_eq!(format!("{:?} {}", found.state, found.message).trim(), want);
}

#[test]
fn silent_cluster_is_not_ready() {
    let us = Target { contact: Contact::Silent("timed out".into()), ..on("us", pods(1)) };
    check_health(deployment(true), vec![on("eu", pods(1)), us], "InProgress waits for us");
}

#[test]
fn silent_cluster_shows_in_a_job_and_in_a_status_without_ready() {
    let started = json!({"startTime": "t"});
    let phase = json!({"phase": "Running"});
    let done = json!({"startTime": "t", "conditions": [{"type": "Complete", "status": "True"}]});
    let beside = |eu: &Value, us: &Value| {
        let us = Target { contact: Contact::Silent("timed out".into()), ..on("us", us.clone()) };
        vec![on("eu", eu.clone()), us]
    };
    let job = json!({"apiVersion": "batch/v1", "kind": "Job"});
    check_health(job.clone(), beside(&done, &started), "InProgress waits for us");
    check_health(job, beside(&started, &done), "InProgress not completed yet");
    let widget = json!({"apiVersion": "example.com/v1", "kind": "Widget"});
    check_health(widget, beside(&phase, &phase), "InProgress waits for us");
}

#[test]
fn change_that_is_not_rendered_yet_is_not_observed() {
    let mut template = deployment(true);
    template["status"] = json!({"observedGeneration": 2});
    let eu = Target { wanted: Some(UNRENDERED.into()), ..on("eu", pods(1)) };
    assert_eq!(decide(&seen(template, vec![eu])).template.unwrap()["observedGeneration"], 2);
}

#[test]
fn autoscaled_workload_is_ready_with_any_number_of_pods() {
    let idle = json!({"observedGeneration": 1,
        "conditions": [{"type": "Available", "status": "True"}]});
    let scaled = |status| vec![Target { is_autoscaled: true, ..on("eu", status) }];
    check_health(deployment(true), scaled(idle.clone()), "Current");
    check_health(deployment(true), scaled(pods(5)), "Current");
    let mut refused = idle;
    refused["unavailableReplicas"] = 1.into();
    check_health(deployment(true), scaled(refused), "InProgress 0 of 1 created");
}

#[test]
fn new_autoscaled_stateful_set_needs_a_pod() {
    let mut set = deployment(true);
    set["kind"] = "StatefulSet".into();
    let empty = |generation: i64| {
        let mut it = on("eu", json!({"observedGeneration": generation, "replicas": 0}));
        it.report.generation = generation;
        vec![Target { is_autoscaled: true, ..it }]
    };
    check_health(set.clone(), empty(1), "InProgress 0 of 1 created");
    check_health(set, empty(2), "Current");
}

/// `failover.application` acts on `Unhealthy`.
#[test]
fn custom_resource_is_unhealthy_only_if_it_has_failed() {
    let widget = json!({"apiVersion": "example.com/v1", "kind": "Widget"});
    let phases = [("a", "Running"), ("b", "Pending"), ("c", "Failed"), ("d", "Up")];
    check_items(
        &seen(widget, phases.map(|it| on(it.0, json!({"phase": it.1}))).into()),
        "a applied Current Healthy: \n\
         b applied InProgress Unknown: phase Pending\n\
         c applied Failed Unhealthy: phase Failed\n\
         d applied Current Unknown: health not judged: no rule fits its status\n\
         applied on 4 of 4 clusters",
    );
}

#[test]
fn binding_of_thousands_of_clusters_fits_into_a_request() {
    let widget = json!({"apiVersion": "example.com/v1", "kind": "Widget"});
    let ready = json!({"type": "Ready", "status": "False", "message": "m".repeat(3_000)});
    let status = json!({"conditions": [ready]});
    let targets = (0..5_000).map(|it| on(&format!("a-cluster-in-region-{it}"), status.clone()));
    let status = decide(&seen(widget, targets.collect())).binding.unwrap();
    assert!(json!(status).to_string().len() < 2 << 20);
    let last = status.aggregated_status[4_999].status.as_ref();
    assert_eq!(last, Some(&json!({"conditions": [{"type": "Ready", "status": "False"}]})));
}

#[test]
fn known_kind_without_a_status_is_in_progress_and_has_a_copy() {
    let route = json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute"});
    let seen = seen(route, vec![target("eu", Outcome::Applied, None)]);
    let item = decide(&seen).binding.unwrap().aggregated_status.remove(0);
    assert_eq!((item.state.as_str(), item.status), ("InProgress", Some(json!({}))));
}
