use kogge_model::object::{condition_in, text};
use proptest::prelude::*;

use super::*;

fn now() -> Timestamp {
    "2024-01-01T00:00:30Z".parse().unwrap()
}

fn template<'a>(kind: &'a str, divided: bool, replicas: u32, status: &'a Value) -> Template<'a> {
    let group = if kind == "Job" { "batch" } else { "apps" };
    Template {
        group,
        kind,
        generation: 4,
        replicas: Some(replicas),
        divided,
        spec: &Value::Null,
        status,
    }
}

fn healthy(replicas: u32) -> Value {
    json!({"replicas": replicas, "readyReplicas": replicas, "availableReplicas": replicas,
        "updatedReplicas": replicas, "conditions": [{"type": "Available", "status": "True"}]})
}

fn report<'a>(cluster: &'a str, replicas: u32, status: Option<&'a Value>) -> Report<'a> {
    Report {
        cluster,
        replicas: Some(replicas),
        actual_replicas: None,
        status,
        generation: 1,
        observed: status.is_some(),
        is_outdated: false,
        is_silent: false,
        state: if status.is_some() { State::Current } else { State::InProgress },
    }
}

fn message<'a>(status: &'a Value, kind: &str) -> &'a str {
    text(condition_in(status, kind).unwrap(), "/message")
}

#[test]
fn divided_replicas_are_summed_and_counted_by_cluster() {
    let two = healthy(2);
    let one = healthy(1);
    let none = json!({});
    let reports = [
        report("member1", 2, Some(&two)),
        report("member2", 2, Some(&two)),
        report("member3", 1, Some(&one)),
    ];
    let got = aggregate(&template("Deployment", true, 5, &none), &reports, now()).unwrap();
    assert_eq!(got["replicas"], 5);
    assert_eq!(got["availableReplicas"], 5);
    assert_eq!(got["observedGeneration"], 4);
    insta::assert_snapshot!(message(&got, "Available"), @"available on 3 of 3 clusters: member1 2/2, member2 2/2, member3 1/1");
    assert_eq!(condition_in(&got, "Progressing").unwrap()["reason"], "NewReplicaSetAvailable");
    assert_eq!(
        condition_in(&got, "Available").unwrap()["lastTransitionTime"],
        "2024-01-01T00:00:30Z"
    );
}

#[test]
fn duplicated_replicas_are_those_of_the_cluster_furthest_behind() {
    let all = healthy(3);
    let some = healthy(1);
    let none = json!({});
    let reports = [report("a", 3, Some(&all)), report("b", 3, Some(&some))];
    let got = aggregate(&template("Deployment", false, 3, &none), &reports, now()).unwrap();
    assert_eq!(got["replicas"], 1);
    assert_eq!(got["readyReplicas"], 1);
    assert_eq!(got["updatedReplicas"], 1);
    insta::assert_snapshot!(message(&got, "Progressing"), @"rolled out on 1 of 2 clusters: a 3/3, b 1/3");
}

#[test]
fn the_generation_is_observed_when_every_cluster_has_reported_it() {
    let two = healthy(2);
    let before = json!({"observedGeneration": 3, "conditions": [
        {"type": "Available", "status": "False", "lastTransitionTime": "2024-01-01T00:00:00Z"}]});
    let reports = [report("a", 2, Some(&two)), report("b", 2, None)];
    let got = aggregate(&template("Deployment", true, 4, &before), &reports, now()).unwrap();
    assert_eq!(got["observedGeneration"], 3);
    let available = condition_in(&got, "Available").unwrap();
    assert_eq!(available["status"], "False");
    assert_eq!(available["lastTransitionTime"], "2024-01-01T00:00:00Z");
    insta::assert_snapshot!(message(&got, "Available"), @"available on 1 of 2 clusters: a 2/2, b 0/2");
}

#[test]
fn a_rollout_that_is_stuck_on_one_cluster_is_stuck() {
    let stuck = json!({"replicas": 2, "conditions": [
        {"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]});
    let two = healthy(2);
    let none = json!({});
    let reports = [report("a", 2, Some(&two)), report("b", 2, Some(&stuck))];
    let got = aggregate(&template("Deployment", true, 4, &none), &reports, now()).unwrap();
    insta::assert_snapshot!(message(&got, "Progressing"), @"no progress on b; rolled out on 1 of 2 clusters: a 2/2, b 0/2");
}

#[test]
fn aggregating_unchanged_reports_changes_nothing() {
    let two = healthy(2);
    let none = json!({});
    let reports = [report("a", 2, Some(&two))];
    let first = aggregate(&template("Deployment", true, 2, &none), &reports, now()).unwrap();
    let later = "2025-01-01T00:00:00Z".parse().unwrap();
    assert_eq!(
        aggregate(&template("Deployment", true, 2, &first), &reports, later),
        Some(first.clone())
    );
}

#[test]
fn a_stateful_set_is_updated_when_all_clusters_are() {
    let done = json!({"currentRevision": "x", "updateRevision": "x"});
    let busy = json!({"currentRevision": "w", "updateRevision": "x"});
    let none = json!({});
    let set = template("StatefulSet", true, 2, &none);
    let got = aggregate(&set, &[report("a", 1, Some(&done)), report("b", 1, Some(&busy))], now())
        .unwrap();
    assert_ne!(got["currentRevision"], got["updateRevision"]);
    let got = aggregate(&set, &[report("a", 1, Some(&done)), report("b", 1, Some(&done))], now())
        .unwrap();
    assert_eq!(got["currentRevision"], got["updateRevision"]);
}

#[test]
fn a_job_is_complete_when_all_are_and_failed_when_one_is() {
    let complete = json!({"succeeded": 1, "startTime": "2024-01-01T00:00:01Z", "completionTime": "2024-01-01T00:00:09Z",
        "conditions": [{"type": "Complete", "status": "True"}]});
    let failed = json!({"failed": 1, "conditions": [{"type": "Failed", "status": "True"}]});
    let none = json!({});
    let job = template("Job", false, 1, &none);
    let got =
        aggregate(&job, &[report("a", 1, Some(&complete)), report("b", 1, Some(&complete))], now())
            .unwrap();
    insta::assert_snapshot!(message(&got, "Complete"), @"complete on a, b");
    assert_eq!(
        (got["succeeded"].as_u64(), &got["completionTime"]),
        (Some(1), &json!("2024-01-01T00:00:09Z"))
    );
    let got =
        aggregate(&job, &[report("a", 1, Some(&complete)), report("b", 1, Some(&failed))], now())
            .unwrap();
    assert!(condition_in(&got, "Complete").is_none());
    insta::assert_snapshot!(message(&got, "Failed"), @"failed on b");
}

#[track_caller]
fn check_phase(kind: &str, phases: &[&str], want: &str) {
    let none = json!({});
    let template = Template { group: "", kind, ..template("", false, 1, &none) };
    let statuses: Vec<Value> = phases.iter().map(|it| json!({"phase": it})).collect();
    let reports: Vec<Report<'_>> = statuses.iter().map(|it| report("a", 1, Some(it))).collect();
    assert_eq!(aggregate(&template, &reports, now()).unwrap()["phase"], want);
}

#[test]
fn phases_are_the_worst_of_the_clusters() {
    check_phase("PersistentVolumeClaim", &["Bound", "Bound"], "Bound");
    check_phase("PersistentVolumeClaim", &["Bound", "Pending"], "Pending");
    check_phase("PersistentVolumeClaim", &["Lost", "Pending"], "Lost");
    check_phase("PersistentVolumeClaim", &["Bound", ""], "Pending");
    check_phase("Pod", &["Running", "Succeeded"], "Running");
    check_phase("Pod", &["Running", "Failed"], "Running");
    check_phase("Pod", &["Succeeded", "Failed"], "Failed");
}

#[test]
fn pod_is_ready_only_if_it_is_ready_on_all_clusters() {
    let none = json!({});
    let template = Template { group: "", ..template("Pod", false, 1, &none) };
    let ready = json!({"phase": "Running", "podIP": "10.0.0.1",
        "conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [{"ready": true}]});
    let beside = |other: Option<&Value>| {
        aggregate(&template, &[report("a", 1, Some(&ready)), report("b", 1, other)], now()).unwrap()
    };
    assert_eq!(beside(Some(&ready))["conditions"][0]["status"], "True");
    assert_eq!(beside(Some(&ready)).get("podIP"), None);
    assert_eq!(beside(None), json!({"phase": "Pending"}));
    let lost = beside(Some(&of_dead_cluster(&ready)));
    assert_eq!(lost["conditions"][0]["status"], "Unknown");
    assert_eq!(lost["containerStatuses"][0]["ready"], false);
}

#[test]
fn pod_ends_only_with_its_last_copy() {
    let none = json!({});
    let failed = json!({"phase": "Failed"});
    let template = Template { group: "", ..template("Pod", false, 1, &none) };
    let beside_failed = |phase: &str| {
        let other = json!({"phase": phase, "conditions": [{"type": "Ready", "status": "True"}]});
        let reports = [report("a", 1, Some(&failed)), report("b", 1, Some(&other))];
        aggregate(&template, &reports, now()).unwrap()
    };
    assert_eq!(beside_failed("Pending")["phase"], "Pending");
    assert_eq!(beside_failed("Running")["phase"], "Running");
    assert_eq!(beside_failed("Running")["conditions"][0]["status"], "False");
    assert_eq!(beside_failed("Succeeded")["phase"], "Failed");
}

#[test]
fn addresses_of_all_clusters_are_shown_once() {
    let a = json!({"loadBalancer": {"ingress": [{"ip": "1.1.1.1"}]}});
    let b = json!({"loadBalancer": {"ingress": [{"ip": "1.1.1.1"}, {"ip": "2.2.2.2"}]}});
    let none = json!({});
    let service = Template { group: "", kind: "Service", ..template("", false, 1, &none) };
    let got =
        aggregate(&service, &[report("a", 1, Some(&a)), report("b", 1, Some(&b))], now()).unwrap();
    assert_eq!(got, json!({"loadBalancer": {"ingress": [{"ip": "1.1.1.1"}, {"ip": "2.2.2.2"}]}}));
}

#[test]
fn gateway_has_the_addresses_of_all_living_clusters_and_keeps_the_last_ones() {
    let [a, b] = ["::1", "::2"].map(|it| json!({"addresses": [{"value": it}], "listeners": []}));
    let both = json!({"addresses": [{"value": "::1"}, {"value": "::2"}]});
    let group = "gateway.networking.k8s.io";
    let gateway = Template { group, ..template("Gateway", false, 1, &both) };
    let shown = |reports: [Report<'_>; 2]| aggregate(&gateway, &reports, now()).unwrap();
    let last = of_dead_cluster(&a);
    let dead = Report { is_silent: true, ..report("a", 1, Some(&last)) };
    let other = report("b", 1, Some(&b));
    assert_eq!(shown([report("a", 1, Some(&a)), other])["addresses"], both["addresses"]);
    assert_eq!(shown([dead, other])["addresses"], b["addresses"]);
    assert_eq!(shown([dead, dead])["addresses"], both["addresses"]);
}

#[test]
fn kinds_without_a_rule_have_no_status() {
    let none = json!({});
    let other = Template { group: "", kind: "ConfigMap", ..template("", false, 1, &none) };
    assert_eq!(aggregate(&other, &[report("a", 1, Some(&none))], now()), None);
    assert_eq!(aggregate(&template("Deployment", true, 1, &none), &[], now()), None);
    assert!(is_aggregated("apps", "Deployment") && !is_aggregated("", "ConfigMap"));
}

#[test]
fn agents_report_the_status_of_kinds_that_show_one() {
    let shown = [
        ("apps", "Deployment"),
        ("batch", "CronJob"),
        ("", "PersistentVolume"),
        ("apiextensions.k8s.io", "CustomResourceDefinition"),
        ("gateway.networking.k8s.io", "Gateway"),
        ("cert-manager.io", "Certificate"),
    ];
    assert!(shown.iter().all(|it| is_reported(it.0, it.1)));
    let silent = [("", "ConfigMap"), ("", "Secret"), ("rbac.authorization.k8s.io", "Role")];
    assert!(!silent.iter().any(|it| is_reported(it.0, it.1)));
}

#[track_caller]
fn check_unscheduled(group: &str, kind: &str, before: &Value, want: Option<&str>) {
    let template = Template { group, kind, ..template(kind, false, 2, before) };
    let why = Unscheduled { reason: "NoClusterFit", message: "no cluster fits" };
    let got = unscheduled(&template, &why, now()).map(|mut it| {
        // Only the types of conditions are compared.
        let conditions = it.get_mut("conditions").and_then(Value::as_array_mut);
        for condition in conditions.into_iter().flatten() {
            *condition = condition["type"].take();
        }
        it.to_string()
    });
    assert_eq!(got.as_deref(), want);
}

#[test]
fn a_template_without_a_cluster_has_nothing_ready() {
    let before = healthy(2);
    check_unscheduled(
        "apps",
        "Deployment",
        &before,
        Some(
            r#"{"availableReplicas":0,"conditions":["Available","Scheduled"],"observedGeneration":4,"readyReplicas":0,"replicas":0,"updatedReplicas":0}"#,
        ),
    );
    check_unscheduled(
        "apps",
        "StatefulSet",
        &before,
        Some(
            r#"{"availableReplicas":0,"conditions":["Scheduled"],"currentReplicas":0,"observedGeneration":4,"readyReplicas":0,"replicas":0,"updatedReplicas":0}"#,
        ),
    );
    // With an observedGeneration, `kubectl rollout status` would accept 0 of 0 as success.
    check_unscheduled(
        "apps",
        "DaemonSet",
        &json!({"observedGeneration": 4, "numberReady": 3}),
        Some(
            r#"{"conditions":["Scheduled"],"currentNumberScheduled":0,"desiredNumberScheduled":0,"numberAvailable":0,"numberMisscheduled":0,"numberReady":0,"numberUnavailable":0,"updatedNumberScheduled":0}"#,
        ),
    );
    let address = json!({"loadBalancer": {"ingress": [{"ip": "1.1.1.1"}]}});
    check_unscheduled("", "Service", &address, Some(r#"{"loadBalancer":{}}"#));
    check_unscheduled("", "PersistentVolumeClaim", &json!({}), Some(r#"{"phase":"Pending"}"#));
    check_unscheduled("", "ConfigMap", &json!({}), None);
}

#[test]
fn a_job_that_has_ended_stays_so_without_a_cluster() {
    let ended = json!({"conditions": [{"type": "Complete", "status": "True"}]});
    check_unscheduled("batch", "Job", &ended, None);
    check_unscheduled(
        "batch",
        "Job",
        &json!({"active": 1}),
        Some(r#"{"active":0,"conditions":["Scheduled"],"failed":0,"ready":0,"succeeded":0}"#),
    );
}

#[test]
fn pods_of_a_dead_cluster_count_as_unavailable() {
    let two = healthy(2);
    let none = json!({});
    let dead = of_dead_cluster(&two);
    let reports = [report("eu", 2, Some(&two)), report("us", 2, Some(&dead))];
    let got = aggregate(&template("Deployment", true, 4, &none), &reports, now()).unwrap();
    let counts = ["replicas", "readyReplicas", "unavailableReplicas"].map(|it| got[it].clone());
    assert_eq!(counts, [4, 2, 2].map(Value::from));
    insta::assert_snapshot!(message(&got, "Available"), @"available on 1 of 2 clusters: eu 2/2, us 0/2");
    assert_eq!(of_dead_cluster(&json!({"loadBalancer": {"ingress": []}})), none);
}

#[test]
fn a_cron_job_shows_the_jobs_of_all_clusters() {
    let a = json!({"active": [{"name": "a"}], "lastScheduleTime": "2024-01-01T00:00:01Z"});
    let b = json!({"active": [{"name": "b"}], "lastScheduleTime": "2024-01-01T00:00:02Z"});
    let none = json!({});
    let template = Template { kind: "CronJob", ..template("Job", false, 1, &none) };
    let got =
        aggregate(&template, &[report("a", 1, Some(&a)), report("b", 1, Some(&b))], now()).unwrap();
    let want = json!({"active": [{"name": "a"}, {"name": "b"}],
        "lastScheduleTime": "2024-01-01T00:00:02Z"});
    assert_eq!(got, want);
}

#[test]
fn an_autoscaler_shows_the_load_of_its_largest_cluster() {
    let scaled = |replicas: u32| {
        json!({"currentReplicas": replicas, "desiredReplicas": replicas, "currentMetrics": [
            {"type": "Resource", "resource": {"name": "cpu",
                "current": {"averageUtilization": 10 * replicas}}}]})
    };
    let two = scaled(2);
    let five = scaled(5);
    let none = json!({});
    let kind = "HorizontalPodAutoscaler";
    let template = Template { group: "autoscaling", kind, ..template(kind, false, 1, &none) };
    let got =
        aggregate(&template, &[report("a", 1, Some(&two)), report("b", 1, Some(&five))], now());
    let got = got.unwrap();
    let load = got.pointer("/currentMetrics/0/resource/current/averageUtilization");
    assert_eq!((&got["currentReplicas"], load), (&json!(7), Some(&json!(50))));
}

#[test]
fn a_custom_resource_is_ready_when_it_is_ready_everywhere() {
    let ready = |holds: &str| {
        json!({"observedGeneration": 1, "conditions": [
            {"type": "Ready", "status": holds, "observedGeneration": 1}]})
    };
    let yes = ready("True");
    let no = ready("False");
    let none = json!({});
    let widget = Template { group: "example.com", kind: "Widget", ..template("", false, 1, &none) };
    let shown = |reports: &[Report<'_>]| {
        let got = aggregate(&widget, reports, now())?;
        let ready = &got["conditions"][0];
        let generations = (&got["observedGeneration"], &ready["observedGeneration"]);
        Some(format!("{} {} {}", text(ready, "/status"), generations.0, generations.1))
    };
    let a = report("a", 1, Some(&yes));
    let b = report("b", 1, Some(&no));
    assert_eq!(shown(&[a, b]).as_deref(), Some("False 4 4"));
    assert_eq!(shown(&[a]).as_deref(), Some("True 4 4"));
    // One cluster has not reported, so the change is not observed on all clusters.
    assert_eq!(shown(&[a, report("c", 1, None)]).as_deref(), Some("Unknown 3 3"));
    assert_eq!(shown(&[report("c", 1, None)]), None);
}

#[test]
fn a_status_that_is_too_long_keeps_its_conditions() {
    let long =
        json!({"phase": "Running", "nodes": vec![0; 100], "conditions": [{"type": "Ready"}]});
    let short = json!({"phase": "Running", "conditions": [{"type": "Ready"}]});
    assert_eq!(compact(long.clone(), 1_000), long);
    assert_eq!(compact(long.clone(), 100), short);
    assert_eq!(compact(long, 10), json!({}));
}

proptest! {
    #[test]
    fn divided_sums_and_duplicated_never_exceeds_a_cluster(
        counts in prop::collection::vec(0_u32..100, 1..6),
        divided: bool,
    ) {
        let statuses: Vec<Value> = counts.iter().map(|it| healthy(*it)).collect();
        let reports: Vec<Report<'_>> =
            statuses.iter().zip(&counts).map(|(status, n)| report("a", *n, Some(status))).collect();
        let none = json!({});
        let got = aggregate(&template("Deployment", divided, 7, &none), &reports, now()).unwrap();
        let want = if divided { counts.iter().sum::<u32>() } else { *counts.iter().min().unwrap() };
        prop_assert_eq!(&got["readyReplicas"], &json!(want));
    }
}
