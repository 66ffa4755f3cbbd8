//! Each rule at its threshold.

use super::{RULES, containers::*, nodes::SATURATED};
use crate::{Fix, Rule, fixture};

fn pod(spec: &str, usage: &str) -> String {
    let metadata = "metadata: {name: web, namespace: shop}";
    format!(
        "{{apiVersion: v1, kind: Pod, {metadata}, spec: {{{spec}}}, status: {{phase: Running}}}}
---
{{apiVersion: metrics.k8s.io/v1beta1, kind: PodMetrics, {metadata},
  containers: [{{name: app, usage: {{{usage}}}}}]}}"
    )
}

fn app(resources: &str, usage: &str) -> String {
    pod(&format!("containers: [{{name: app, resources: {{{resources}}}}}]"), usage)
}

/// Compares the messages, each followed by the `resources` of its patch.
#[track_caller]
fn check(rule: &Rule, yaml: &str, want: &str) {
    let found = fixture::findings(rule, &fixture::cluster(yaml));
    let lines = found.iter().map(|it| match &it.fix {
        Fix::PodSpec(spec) => format!("{} {}", it.message, spec["containers"][0]["resources"]),
        _ => it.message.clone(),
    });
    assert_eq!(lines.collect::<Vec<_>>().join("\n"), want);
}

#[test]
fn container_is_throttled_from_nine_tenths_of_its_limit() {
    let want = r#"Container app uses 90% of its CPU limit of 500m. {"limits":{"cpu":"1000m"}}"#;
    check(&AT_LIMIT, &app("limits: {cpu: 500m}", "cpu: 450000000n"), want);
    check(&AT_LIMIT, &app("limits: {cpu: 500m}", "cpu: 449000000n"), "");
    check(&AT_LIMIT, &app("limits: {cpu: '0'}", "cpu: '4'"), "");
    check(&AT_LIMIT, &app("limits: {cpu: 500m}", ""), "");
}

#[test]
fn limit_of_the_pod_prevents_a_patch() {
    let limited = "resources: {limits: {cpu: '1'}}";
    let spec = format!("{limited}, containers: [{{name: app, {limited}}}]");
    check(&AT_LIMIT, &pod(&spec, "cpu: '1'"), "Container app uses 100% of its CPU limit of 1000m.");
}

#[test]
fn request_is_too_low_at_half_the_use() {
    let want = r#"Container app uses 400m of CPU, and requests 200m. {"requests":{"cpu":"460m"}}"#;
    check(&ABOVE_REQUEST, &app("requests: {cpu: 200m}", "cpu: 400m"), want);
    check(&ABOVE_REQUEST, &app("requests: {cpu: 200m}", "cpu: 399m"), "");
    check(&ABOVE_REQUEST, &app("requests: {cpu: 10m}", "cpu: 90m"), "");
}

#[test]
fn proposed_request_stays_within_the_limit() {
    check(
        &ABOVE_REQUEST,
        &app("requests: {memory: 256Mi}, limits: {memory: 1Gi}", "memory: 1024000Ki"),
        r#"Container app uses 1000Mi of memory, and requests 256Mi. {"requests":{"memory":"1024Mi"}}"#,
    );
}

#[test]
fn missing_request_has_a_patch_only_with_a_sample() {
    let message = "Container app requests no CPU.";
    let patch = r#"{"requests":{"cpu":"23m"}}"#;
    check(&NO_REQUEST, &app("", "cpu: 20m"), &format!("{message} {patch}"));
    check(&NO_REQUEST, &app("", ""), message);
    check(&NO_REQUEST, &app("requests: {cpu: 1m}", ""), "");
}

#[test]
fn request_of_the_pod_covers_its_containers() {
    let spec = "resources: {requests: {cpu: '1'}}, containers: [{name: app}]";
    check(&NO_REQUEST, &pod(spec, "cpu: 500m"), "");
}

#[test]
fn sidecars_count_and_other_init_containers_do_not() {
    let spec = "initContainers: [{name: setup}, {name: proxy, restartPolicy: Always}]";
    check(&NO_REQUEST, &pod(spec, ""), "Container proxy requests no CPU.");
}

#[test]
fn node_is_saturated_by_each_resource_alone() {
    let yaml = "{apiVersion: v1, kind: Node, metadata: {name: a},
  status: {allocatable: {cpu: '4', memory: 10Gi}}}
---
{apiVersion: metrics.k8s.io/v1beta1, kind: NodeMetrics, metadata: {name: a},
  usage: {cpu: 3800m, memory: 8Gi}}";
    check(&SATURATED, yaml, "The node uses 95% of its allocatable CPU.");
}

#[test]
fn manual_lists_each_rule() {
    let manual = include_str!("../../../../../docs/reference/check-rules.md");
    for rule in RULES {
        assert!(manual.contains(&format!("`{}`", rule.id)), "{}", rule.id);
    }
}
