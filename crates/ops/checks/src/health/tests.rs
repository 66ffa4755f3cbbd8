//! Tests of all health rules together.

use kogge_api::kind::CLUSTER;
use serde_json::{Value, json};

use super::RULES;
use super::fixture::*;
use crate::kinds::{CONFIG_MAP, JOB};
use crate::{Exceptions, Snapshot, Target, Unread, output, report};

fn text(snapshot: &Snapshot) -> String {
    let rules: Vec<_> = RULES.iter().collect();
    output::text(&report(snapshot, &rules, &Exceptions::default()), None)
}

fn findings(objects: &[Value]) -> Vec<String> {
    let snapshot = snapshot(Target::Cluster, objects);
    RULES.iter().flat_map(|it| crate::fixture::messages(it, &snapshot)).collect()
}

fn shop_without_config_map() -> Snapshot {
    let pod = waiting("CreateContainerConfigError", "configmap \"settings\" not found");
    let pod = with(pod, json!({"spec": {"volumes": [{"configMap": {"name": "settings"}}]}}));
    snapshot(Target::Cluster, &[pod, deployment(0), service(), ingress(80)])
}

#[test]
fn healthy_cluster_with_a_rollout_and_a_retried_job_has_no_finding() {
    let new =
        young(with(waiting("ContainerCreating", ""), json!({"metadata": {"name": "web-7d4-b"}})));
    let retried = with(
        crashing("Error", 1),
        json!({"metadata": {"name": "job-a"}, "status": {"phase": "Failed"}}),
    );
    let objects = [
        node("Ready=True", 60),
        with(deployment(1), json!({"spec": {"replicas": 2}})),
        pod(),
        new,
        warning(&pod(), "Unhealthy", "Readiness probe failed"),
        conditioned(object(JOB, "job", json!({})), "Complete=True", 9),
        owned(retried, JOB, "job"),
        service(),
        slice(),
        ingress(80),
    ];
    assert_eq!(findings(&objects), [""; 0]);
}

#[test]
fn fields_of_the_wrong_type_give_no_finding() {
    let kinds = RULES.iter().flat_map(|it| it.needs);
    let odd = json!({"spec": 1, "status": {"conditions": "x", "containerStatuses": [3]}});
    assert_eq!(
        findings(&kinds.map(|it| object(*it, "a", odd.clone())).collect::<Vec<_>>()),
        [""; 0]
    );
}

#[test]
fn unreadable_object_of_the_hub_is_not_assessable_and_hides_no_other() {
    let odd = object(CLUSTER, "odd", json!({"spec": {"syncMode": "Sideways"}}));
    let silent = conditioned(object(CLUSTER, "eu-1", json!({})), "Ready=Unknown Silent", 9);
    let rules = [&super::fleet::placement::CLUSTER_NOT_READY];
    let report = report(&snapshot(Target::Hub, &[odd, silent]), &rules, &Exceptions::default());
    assert_eq!(report.problems[0].subject, "Cluster eu-1");
    let reason = &report.not_assessable[0].reason;
    assert!(reason.starts_with("Cluster odd cannot be read: unknown variant"), "{reason}");
}

#[test]
fn name_that_is_taken_unread_or_contested_is_a_problem() {
    for (ready, state, count) in [
        ("Ready=True Published", "Listed", 0),
        ("Ready=True Published", "OtherInputs", 1),
        ("Ready=Unknown NotRead", "Listed", 1),
        ("Ready=False NameTaken", "Listed", 1),
    ] {
        let status = json!({"status": {"clusters": [{"name": "eu", "state": state}]}});
        let name = conditioned(object(kogge_api::dns::KIND, "shop", status), ready, 9);
        let rules = [&super::fleet::names::NAME_ASTRAY];
        let report = report(&snapshot(Target::Hub, &[name]), &rules, &Exceptions::default());
        assert_eq!(report.problems.len(), count, "{ready} {state}");
    }
}

#[test]
fn manifests_need_not_fit_the_types_of_the_hub() {
    let yaml = "{apiVersion: cluster.karmada.io/v1alpha1, kind: Cluster, metadata: {name: 1}}";
    let rules: Vec<_> = crate::rules().collect();
    let report = report(&crate::fixture::manifests(yaml), &rules, &Exceptions::default());
    assert!(report.not_assessable.iter().all(|it| !it.reason.contains("cannot be read")));
}

#[test]
fn missing_config_map_is_one_problem() {
    insta::assert_snapshot!(text(&shop_without_config_map()), @"
    error: Pods need a ConfigMap that does not exist [configmap-missing]
      ConfigMap shop/settings, in eu-1
      It does not exist, and pods cannot start without it.
      Create it from a directory with a file for each key, or correct its name. If the hub has it, set propagateDeps in the policy.
      causes: Ingress shop/shop: An Ingress routes to a Service that cannot answer
      causes: Deployment shop/web: A container cannot start
      causes: Service shop/web: A Service has no ready endpoint
      causes: Deployment shop/web: A workload lacks ready pods
      show: kubectl --context eu-1 describe pod/web-7d4-a -n shop
      fix: kubectl --context eu-1 create configmap settings -n shop --from-file=settings/

    1 error, 0 warnings, 0 info in 1 cluster. 56 of 61 rules passed.
    ");
}

#[test]
fn unreadable_config_map_is_not_missing() {
    let mut snapshot = shop_without_config_map();
    let unread = Unread { reason: "Denied.".to_owned(), fix: "Ask.".to_owned() };
    snapshot.clusters[0].unread.insert(CONFIG_MAP, unread);
    let text = text(&snapshot);
    assert!(text.contains("cannot start: configmap") && !text.contains("does not exist"), "{text}");
}

#[test]
fn failed_node_is_one_problem() {
    let objects =
        [node("Ready=Unknown", 9), unready(json!({})), deployment(0), service(), ingress(80)];
    let rules: Vec<_> = RULES.iter().collect();
    let report = report(&snapshot(Target::Cluster, &objects), &rules, &Exceptions::default());
    let problems: Vec<_> =
        report.problems.iter().map(|it| (it.rule.id, it.effects.len())).collect();
    assert_eq!(problems, [("node-not-ready", 4)]);
}

#[test]
fn manual_lists_each_rule() {
    let manual = include_str!("../../../../../docs/reference/check-rules.md");
    for rule in RULES {
        assert!(manual.contains(&format!("`{}`", rule.id)), "{}", rule.id);
    }
}
