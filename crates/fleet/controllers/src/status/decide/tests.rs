use kogge_agent::link::Outcome;
use kogge_api::{
    condition,
    work::{BindingSpec, TargetCluster},
};
use kogge_state::reports::ObjectReport;

use super::*;

/// A Deployment with `replicas` from its author, or from the hub's defaults.
fn deployment(set: bool) -> Value {
    let mut template = json!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "shop", "generation": 3},
        "spec": {"selector": {"matchLabels": {"app": "web"}}},
    });
    if set {
        template["spec"]["replicas"] = 1.into();
    }
    template
}

/// The status of a workload with so many healthy pods.
fn pods(have: u32) -> Value {
    json!({"observedGeneration": 1, "replicas": have, "updatedReplicas": have,
        "availableReplicas": have, "readyReplicas": have,
        "conditions": [{"type": "Available", "status": "True"}]})
}

fn target(cluster: &str, outcome: Outcome, status: Option<Value>) -> Target {
    let report = ObjectReport {
        hash: "new".into(),
        outcome: Some(outcome),
        generation: 1,
        status,
        ..ObjectReport::default()
    };
    Target {
        cluster: cluster.into(),
        replicas: Some(1),
        wanted: Some("new".into()),
        contact: Contact::Ready,
        report,
        refused: Vec::new(),
        is_autoscaled: false,
        is_suspended: false,
        rollout_wait: None,
        is_outdated: false,
        overridden_spec: None,
        override_failure: None,
        is_stored: false,
    }
}

fn seen(template: Value, targets: Vec<Target>) -> Observed {
    let clusters = targets
        .iter()
        .map(|it| TargetCluster { name: it.cluster.clone(), replicas: it.replicas })
        .collect();
    let spec = BindingSpec { clusters, replicas: Some(1), ..BindingSpec::default() };
    Observed {
        now: "2026-01-01T00:00:30Z".parse().unwrap(),
        written: template.clone(),
        scripts: None,
        scale_path: None,
        rules: FleetRules::default(),
        template,
        binding: Some(ResourceBinding { spec, ..ResourceBinding::default() }),
        is_selected: true,
        targets,
        decision: None,
        failover: None,
        notices: Vec::new(),
        kept: None,
    }
}

/// Each cluster's item, then the condition `FullyApplied`.
#[track_caller]
fn check_items(seen: &Observed, want: &str) {
    let status = decide(seen).binding.expect("a status");
    let item = |it: &kogge_api::work::AggregatedStatusItem| {
        let applied = if it.applied { "applied" } else { "missing" };
        format!("{} {applied} {} {}: {}", it.cluster_name, it.state, it.health, it.applied_message)
    };
    let mut lines: Vec<String> = status.aggregated_status.iter().map(item).collect();
    lines.extend(status.conditions.iter().map(|it| it.message.clone()));
    assert_eq!(lines.join("\n"), want);
}

#[track_caller]
fn check_replicas(set: bool, divided: bool, replicas: Option<u32>, have: u32, want: &str) {
    let target = Target { replicas, ..target("eu", Outcome::Applied, Some(pods(have))) };
    let template = deployment(set);
    let it = kogge_sync::health::health(&target.live(&template, divided), Timestamp::UNIX_EPOCH);
    assert_eq!(format!("{:?} {}", it.state, it.message).trim(), want);
}

#[test]
fn default_replicas_are_left_to_the_cluster() {
    check_replicas(false, false, Some(1), 2, "Current");
    check_replicas(true, false, Some(1), 2, "InProgress it still has 1 pod too many");
    check_replicas(false, true, Some(3), 2, "InProgress 2 of 3 created");
    check_replicas(false, true, Some(2), 2, "Current");
}

#[test]
fn replicas_from_an_autoscaler_are_healthy() {
    let scaled = target("eu", Outcome::Applied, Some(pods(5)));
    let scaled = Target { replicas: Some(2), is_autoscaled: true, ..scaled };
    check_items(
        &seen(deployment(true), vec![scaled]),
        "eu applied Current Healthy: \napplied on 1 of 1 clusters",
    );
}

#[test]
fn replicas_from_an_autoscaler_on_the_cluster_are_expected() {
    for divided in [false, true] {
        let mut target = target("eu", Outcome::Applied, Some(pods(3)));
        target.report.scaled = true;
        let template = deployment(true);
        assert_eq!(target.live(&template, divided)["spec"]["replicas"], 3);
    }
}

#[test]
fn hanging_cluster_lacks_the_last_change() {
    let eu = target("eu", Outcome::Applied, Some(pods(1)));
    let mut us = target("us", Outcome::Applied, Some(pods(1)));
    us.report.hash = "old".into();
    check_items(
        &seen(deployment(true), vec![eu.clone(), us.clone()]),
        "eu applied Current Healthy: \n\
         us missing InProgress Healthy: an older version runs there\n\
         applied on 1 of 2 clusters, not yet on us",
    );
    us.contact = Contact::Silent("timed out".into());
    check_items(
        &seen(deployment(true), vec![eu, us]),
        "eu applied Current Healthy: \n\
         us missing Unknown Unknown: timed out\n\
         applied on 1 of 2 clusters, not yet on us",
    );
}

#[test]
fn suspended_change_is_pending() {
    let mut eu = target("eu", Outcome::Applied, Some(pods(1)));
    eu.report.hash = "old".into();
    eu.is_suspended = true;
    check_items(
        &seen(deployment(true), vec![eu]),
        "eu missing Pending Healthy: its policy suspends changes there\n\
         applied on 0 of 1 clusters, not yet on eu",
    );
}

#[test]
fn rollout_is_not_unhealthy_while_old_pods_serve() {
    let mut rolling = pods(1);
    rolling["updatedReplicas"] = 0.into();
    let target = |status| target("eu", Outcome::Applied, Some(status));
    let applied = "applied on 1 of 1 clusters";
    check_items(
        &seen(deployment(true), vec![target(rolling.clone())]),
        &format!("eu applied InProgress Unknown: 0 of 1 updated\n{applied}"),
    );
    rolling["conditions"][0]["status"] = "False".into();
    check_items(
        &seen(deployment(true), vec![target(rolling)]),
        &format!("eu applied InProgress Unhealthy: 0 of 1 updated\n{applied}"),
    );
}

#[test]
fn running_job_is_healthy() {
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"completions": 3}});
    let status = json!({"startTime": "t", "succeeded": 1});
    check_items(
        &seen(job, vec![target("eu", Outcome::Applied, Some(status))]),
        "eu applied InProgress Healthy: 1 of 3 completed\napplied on 1 of 1 clusters",
    );
}

#[test]
fn kind_without_a_status_is_healthy_once_applied() {
    let settings = json!({"apiVersion": "v1", "kind": "ConfigMap"});
    check_items(
        &seen(settings, vec![target("eu", Outcome::Applied, None)]),
        "eu applied Current Healthy: \napplied on 1 of 1 clusters",
    );
}

#[test]
fn workload_needs_a_status_and_a_disruption_budget_does_not() {
    let target = || vec![target("eu", Outcome::Applied, None)];
    let budget = json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget"});
    check_items(
        &seen(budget, target()),
        "eu applied Current Healthy: \napplied on 1 of 1 clusters",
    );
    check_items(
        &seen(deployment(true), target()),
        "eu applied InProgress Unknown: not observed yet\napplied on 1 of 1 clusters",
    );
}

#[test]
fn refusal_causes_one_event_and_stays_in_the_condition() {
    let refused = target("eu", Outcome::Failed("value is immutable".into()), None);
    let conflict = target("us", Outcome::Conflict("it belongs to helm".into()), None);
    let class = json!({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"});
    let mut seen = seen(class, vec![refused, conflict]);
    check_items(
        &seen,
        "eu missing Failed Unhealthy: value is immutable\n\
         us missing Failed Unhealthy: it belongs to helm\n\
         applied on 0 of 2 clusters, not yet on eu, us; eu: value is immutable; us: it belongs \
         to helm",
    );
    let plan = decide(&seen);
    let events: Vec<(&str, &str)> =
        plan.refusals.iter().map(|it| (it.reason, it.message.as_str())).collect();
    assert_eq!(
        events,
        [("SyncFailed", "on eu: value is immutable"), ("Conflict", "on us: it belongs to helm")]
    );
    seen.binding.as_mut().unwrap().status = plan.binding.unwrap();
    assert_eq!(decide(&seen), Plan::default(), "it settles in one round");
}

#[test]
fn refused_dependency_makes_the_workload_unhealthy() {
    let mut eu = target("eu", Outcome::Applied, Some(pods(1)));
    eu.refused = vec![Outcome::Conflict("configmap/settings belongs to helm".into())];
    let seen = seen(deployment(true), vec![eu]);
    check_items(
        &seen,
        "eu missing Failed Unhealthy: configmap/settings belongs to helm\n\
         applied on 0 of 1 clusters, not yet on eu; eu: configmap/settings belongs to helm",
    );
    let status = decide(&seen).template.unwrap();
    assert_eq!(status["observedGeneration"], 3, "its own rollout continues");
}

/// Ready pods and the reason of the condition that explains them.
#[track_caller]
fn check_template(seen: &Observed, want: Option<(u64, &str)>) {
    let status = decide(seen).template;
    let got = status.as_ref().map(|it| {
        let conditions = it["conditions"].as_array().unwrap();
        let last = conditions.last().unwrap()["reason"].as_str().unwrap();
        (it["readyReplicas"].as_u64().unwrap(), last)
    });
    assert_eq!(got, want);
}

#[test]
fn template_without_a_cluster_has_no_ready_pods() {
    let mut template = deployment(true);
    template["status"] = pods(1);
    let mut nowhere = seen(template, Vec::new());
    check_template(&nowhere, None);
    nowhere.decision = Some(PlacementStatus {
        scheduled: false,
        reason: "NoClusterFit".into(),
        message: "no cluster fits".into(),
        ..PlacementStatus::default()
    });
    check_template(&nowhere, Some((0, "NoClusterFit")));
    nowhere.binding = None;
    // Its binding is about to be created.
    check_template(&nowhere, None);
    nowhere.is_selected = false;
    check_template(&nowhere, Some((0, "NoPolicy")));
    nowhere.template["status"] = decide(&nowhere).template.unwrap();
    check_template(&nowhere, None);
}

#[test]
fn dead_and_departed_clusters_have_no_ready_pods() {
    let mut template = deployment(true);
    template["status"] = pods(1);
    let mut eu = target("eu", Outcome::Applied, Some(pods(1)));
    eu.contact = Contact::Dead("gone".into());
    check_template(&seen(template.clone(), vec![eu]), Some((0, "ReplicaSetUpdated")));
    let mut us = target("us", Outcome::Applied, None);
    us.contact = Contact::Left;
    us.report = ObjectReport::default();
    check_template(&seen(template, vec![us]), Some((0, "ReplicaSetUpdated")));
}

#[test]
fn custom_resource_loses_only_a_reported_status() {
    let widget = json!({"apiVersion": "example.com/v1", "kind": "Widget",
        "metadata": {"generation": 1}, "status": {"phase": "Ready"}});
    let mut nowhere = seen(widget, Vec::new());
    assert_eq!(decide(&nowhere).template, None);
    let item = kogge_api::work::AggregatedStatusItem {
        status: Some(json!({"phase": "Ready"})),
        ..Default::default()
    };
    nowhere.binding.as_mut().unwrap().status.aggregated_status = vec![item];
    nowhere.decision = Some(PlacementStatus {
        scheduled: false,
        reason: "NoClusterFit".into(),
        message: String::new(),
        ..PlacementStatus::default()
    });
    assert_eq!(decide(&nowhere).template, Some(json!({})));
}

#[test]
fn binding_names_fields_without_effect_while_they_are_used() {
    let mut it = seen(deployment(true), Vec::new());
    let mut unsupported = |fields: &[&str]| {
        it.decision = Some(PlacementStatus {
            scheduled: true,
            reason: "Success".into(),
            message: String::new(),
            unsupported: fields.iter().map(|it| (*it).to_owned()).collect(),
            ..PlacementStatus::default()
        });
        let status = decide(&it).binding.unwrap();
        it.binding.as_mut().unwrap().status = status.clone();
        find_condition(&status.conditions, condition::UNSUPPORTED).map(|it| it.message.clone())
    };
    let message = unsupported(&["spec.schedulePriority"]);
    assert_eq!(message.as_deref(), Some("without effect: spec.schedulePriority"));
    assert_eq!(unsupported(&[]), None);
}

fn faulty(cluster: &str, status: Value, is_lasting: bool) -> Target {
    let mut target = target(cluster, Outcome::Applied, Some(status));
    let reason = "OOMKilled".to_owned();
    let message = "the cause".to_owned();
    target.report.fault = Some(Fault { reason, message, is_lasting, is_down: false });
    target
}

/// Returns the status of a Deployment whose only pod is not ready.
fn down() -> Value {
    json!({"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1})
}

#[test]
fn fault_that_may_pass_explains_only_a_wait() {
    let targets = vec![faulty("eu", down(), false), faulty("us", pods(1), false)];
    let seen = seen(deployment(true), targets);
    check_items(
        &seen,
        "eu applied InProgress Unhealthy: 0 of 1 available: the cause\n\
         us applied Current Healthy: \n\
         applied on 2 of 2 clusters",
    );
    assert!(!decide(&seen).template.unwrap().to_string().contains("PodFailure"));
}

/// Failover acts on `Unhealthy`. An upgraded agent is the first to report a fault.
#[test]
fn lasting_fault_is_reported_and_makes_no_workload_unhealthy_for_failover() {
    let mut rolling = pods(1);
    rolling["replicas"] = 2.into();
    let targets = [("eu", down()), ("us", pods(1)), ("za", rolling)];
    let targets = targets.map(|(cluster, status)| faulty(cluster, status, true));
    check_items(
        &seen(deployment(true), targets.into()),
        "eu applied Failed Unhealthy: the cause\n\
         us applied Failed Unknown: the cause\n\
         za applied Failed Unknown: the cause\n\
         applied on 3 of 3 clusters",
    );
}

/// Helm and Kustomizations judge a template by these fields, and roll a failed release back.
#[test]
fn lasting_fault_adds_one_condition_to_the_template_and_changes_nothing_else() {
    let healthy = |it| target(it, Outcome::Applied, Some(pods(1)));
    let before = decide(&seen(deployment(true), ["eu", "us"].map(healthy).into())).template;
    let mut seen = seen(deployment(true), ["eu", "us"].map(|it| faulty(it, pods(1), true)).into());
    seen.template["status"] = decide(&seen).template.unwrap();
    let health = kogge_sync::health::health(&seen.template, seen.now);
    assert_eq!(health.state, State::Current);
    seen.now = "2026-01-01T00:09:00Z".parse().unwrap();
    assert_eq!(decide(&seen).template, None, "it is written once");
    let mut status = seen.template["status"].take();
    let added = status["conditions"].as_array_mut().unwrap().pop().unwrap();
    let fields = ["type", "status", "reason", "message"].map(|it| added[it].as_str().unwrap());
    assert_eq!(fields, ["PodFailure", "True", "OOMKilled", "on eu, us: the cause"]);
    assert_eq!(Some(status), before);
}

fn job(end: &str) -> Value {
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "once"}, "spec": {},
        "status": {"conditions": [{"type": end, "status": "True", "message": "Too many tries."}]}})
}

#[test]
fn failed_job_names_the_end_of_its_pod() {
    let on = |cluster, end| faulty(cluster, job(end)["status"].take(), false);
    check_items(
        &seen(job("Failed"), vec![on("eu", "Failed"), on("us", "Complete")]),
        "eu applied Failed Unhealthy: Too many tries: the cause\n\
         us applied Current Healthy: \n\
         applied on 2 of 2 clusters",
    );
}

#[test]
fn job_that_has_ended_never_runs_again_by_its_status() {
    let on = |cluster, status| target(cluster, Outcome::Applied, Some(status));
    let complete = on("eu", job("Complete")["status"].take());
    let targets = vec![complete.clone(), on("us", json!({"active": 1}))];
    assert_eq!(decide(&seen(job("Complete"), targets)).template, None);
    assert_eq!(decide(&seen(job("Failed"), vec![complete])).template, None);
    let mut replaced = job("Failed");
    replaced["metadata"]["creationTimestamp"] = "2026-01-01T00:00:09Z".into();
    replaced["status"]["startTime"] = "2026-01-01T00:00:00Z".into();
    let status = decide(&seen(replaced, vec![on("eu", json!({"active": 1}))])).template;
    assert_eq!(status.unwrap()["active"], 1, "the end was that of a deleted Job");
}

mod green;
