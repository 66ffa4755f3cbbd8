use jiff::Timestamp;
use kogge_api::scaling::FederatedHpa;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::{
    decide::{Observed, decide},
    history::History,
    metric::Metric,
    pods::{Pod, Reading, Samples, sample},
    proposal::{Share, Workload},
    set_defaults,
};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + second).unwrap()
}

fn cpu() -> Value {
    let target = json!({"type": "Utilization", "averageUtilization": 50});
    json!({"type": "Resource", "resource": {"name": "cpu", "target": target}})
}

/// A pod that requests 100m, and its metrics. `word` is its usage, or `-` without metrics. A prefix
/// makes it `new:`, `unready:` since its start, `Pending:` or `Failed:`.
fn pod(name: &str, word: &str) -> (Value, Value) {
    let (state, usage) = word.split_once(':').unwrap_or(("", word));
    let started = at(if state == "new" { -5 } else { -900 });
    let ready = json!({"type": "Ready", "lastTransitionTime": started,
        "status": if matches!(state, "" | "new") { "True" } else { "False" }});
    let container = |name: &str, usage: &str| json!({"name": name, "resources": {"requests": {"cpu": "50m"}}, "usage": {"cpu": usage}});
    let containers = [container("app", &format!("{usage}m")), container("idle", "0")];
    let pod = json!({"metadata": {"name": name}, "spec": {"containers": containers},
        "status": {"phase": state, "startTime": started, "conditions": [ready]}});
    let metrics = json!({"metadata": {"name": name}, "containers": containers, "window": "15s",
        "timestamp": at(0), "describedObject": {"name": name}, "value": usage});
    (pod, metrics)
}

struct Autoscaler {
    hpa: FederatedHpa,
    history: History,
}

impl Autoscaler {
    fn new(metrics: &[Value], behavior: &Value) -> Self {
        let mut hpa = json!({"spec": {"scaleTargetRef": {}, "minReplicas": 2, "maxReplicas": 20,
            "metrics": metrics, "behavior": behavior}});
        set_defaults(&mut hpa);
        Self { hpa: serde_json::from_value(hpa).unwrap(), history: History::default() }
    }

    fn without_window(metrics: &[Value]) -> Self {
        Self::new(metrics, &json!({"scaleDown": {"stabilizationWindowSeconds": 0}}))
    }

    /// Pods have the same names on all clusters. A cluster with a `?` is silent.
    fn share(&self, words: &str) -> Share {
        let all = words.split_whitespace().enumerate().map(|it| pod(&it.0.to_string(), it.1));
        let (pods, items): (Vec<Value>, Vec<Value>) = all.unzip();
        let pods: Vec<Pod> = pods.iter().filter_map(Pod::of).collect();
        let metrics = self.hpa.spec.metrics.iter().map(Metric::of);
        let metrics = metrics.map(|metric| {
            let found: Samples = items.iter().filter_map(|it| sample(metric, it)).collect();
            if found.is_empty() { Err("no samples".to_owned()) } else { Ok(found) }
        });
        let replicas = pods.len().try_into().unwrap();
        let reading = Reading { pods, metrics: metrics.collect() };
        Share {
            replicas,
            reading: if words.contains('?') { Err("silent".into()) } else { Ok(reading) },
        }
    }

    /// Runs one round, and returns the new replicas. A `|` separates the clusters.
    fn run(&mut self, second: i64, replicas: u32, clusters: &str) -> u32 {
        let shares = clusters.split('|').map(|it| self.share(it)).collect();
        let workload = Ok(Workload { replicas, placed: replicas, shares });
        let history = self.history.clone();
        let mut plan = decide(Observed { hpa: &self.hpa, workload, history, now: at(second) });
        assert_eq!(plan.rescale.is_some(), plan.status.desired_replicas != replicas);
        if plan.rescale.is_some() {
            plan.finish(Ok(()));
        }
        self.history = plan.history;
        self.hpa.status = plan.status;
        self.hpa.status.desired_replicas
    }

    #[track_caller]
    fn check(&mut self, second: i64, clusters: &str, from: u32, to: u32, reason: &str) {
        let replicas = self.run(second, from, clusters);
        let conditions = &self.hpa.status.conditions;
        let has_reason = conditions.iter().any(|it| it.reason == reason);
        assert!(replicas == to && has_reason, "{replicas} {conditions:#?}");
    }

    fn restart(&mut self) {
        self.history = History::new(self.hpa.status.last_scale_time);
    }
}

const FREE: &str = "DesiredWithinRange";

#[track_caller]
fn check(clusters: &str, from: u32, to: u32, reason: &str) {
    Autoscaler::without_window(&[cpu()]).check(0, clusters, from, to, reason);
}

#[test]
fn replicas_follow_the_average_of_all_clusters() {
    check("100 100 | 50 50", 4, 6, FREE);
    check("30 30 30 | 30", 4, 3, FREE);
}

#[test]
fn duplicated_replicas_count_for_each_cluster() {
    check("100 100 | 50 50", 2, 3, FREE);
}

#[test]
fn deviation_within_the_tolerance_changes_nothing() {
    check("54 54 | 54 54", 4, 4, FREE);
    let exact = json!({"scaleUp": {"tolerance": "0.05"}});
    Autoscaler::new(&[cpu()], &exact).check(0, "54 54 | 54 54", 4, 5, FREE);
}

#[test]
fn unknown_usage_counts_against_the_change() {
    check("10 10 | 10 -", 4, 3, FREE);
    check("40 - | 40 -", 4, 4, FREE);
    check("60 - | 60 -", 4, 4, FREE);
    for starting in ["new:900", "unready:900", "Pending:-"] {
        check(&format!("100 100 | 100 {starting}"), 4, 6, FREE);
    }
    check("50 50 Failed:900", 2, 2, FREE);
    check("new:900 new:900", 2, 2, "FailedGetResourceMetric");
}

#[test]
fn silent_cluster_prevents_only_a_decrease() {
    check("5 5 | ? ?", 4, 4, "ScaleDownHeld");
    check("75 75 | ? ?", 4, 6, "MetricsMissing");
    check("75 75 | ? ?", 2, 3, "MetricsMissing");
    check("? ? | ? ?", 4, 4, "FailedGetResourceMetric");
}

#[test]
fn replicas_that_start_on_another_cluster_are_not_added_again() {
    for starting in ["new:-", "unready:-", "Pending:-"] {
        check(&format!("75 75 | {starting}"), 3, 3, "MetricsMissing");
        check(&format!("120 120 | {starting}"), 3, 5, "MetricsMissing");
    }
    check("75 75 | - -", 4, 6, "MetricsMissing");
}

#[test]
fn bounds_apply_even_without_metrics() {
    check("?", 1, 2, "SucceededRescale");
    check("?", 30, 20, "SucceededRescale");
    check("1 1 1", 3, 2, "TooFewReplicas");
    check(&"99 ".repeat(15), 15, 20, "TooManyReplicas");
    check("", 0, 0, "ScalingDisabled");
}

#[test]
fn each_type_of_metric_has_its_formula() {
    let average = json!({"type": "AverageValue", "averageValue": 20});
    let mut container = cpu()["resource"].clone();
    container["container"] = "app".into();
    for (metric, want) in [
        (json!({"type": "ContainerResource", "containerResource": container}), 4),
        (json!({"type": "Pods", "pods": {"target": average}}), 5),
        (json!({"type": "Object", "object": {"target": average}}), 5),
        (json!({"type": "Object", "object": {"target": {"type": "Value", "value": "160"}}}), 3),
    ] {
        Autoscaler::without_window(&[cpu(), metric]).check(0, "50 50 | 50 50", 2, want, FREE);
    }
}

#[test]
fn failed_metric_prevents_only_a_decrease() {
    let mut it = Autoscaler::without_window(&[json!({"type": "External"}), cpu()]);
    it.check(0, "5 5 5", 3, 3, "InvalidMetricSourceType");
    it.check(15, "100 100 100", 3, 6, "FieldsNotSupported");
}

#[test]
fn window_starts_again_after_a_restart_or_silence() {
    let mut it = Autoscaler::new(&[cpu()], &Value::Null);
    it.check(0, "25 25 | 25 25", 4, 4, "ScaleDownStabilized");
    it.restart();
    it.check(400, "25 25 | 25 25", 4, 4, "ScaleDownStabilized");
    it.check(800, "25 25 | ? ?", 4, 4, "ScaleDownHeld");
    it.check(1099, "25 25 | 25 25", 4, 4, "ScaleDownStabilized");
    it.check(1100, "25 25 | 25 25", 4, 2, FREE);
    it.check(1115, "400 | 400", 2, 4, "ScaleUpLimit");
}

#[test]
fn rate_limits_hold_for_their_period_and_across_a_restart() {
    let rules = |select: &str, window: u32| {
        json!({"selectPolicy": select, "stabilizationWindowSeconds": window, "policies": [
            {"type": "Pods", "value": 1, "periodSeconds": 60},
            {"type": "Percent", "value": 50, "periodSeconds": 60}]})
    };
    let behavior = json!({"scaleUp": rules("Max", 10), "scaleDown": rules("Min", 0)});
    let mut it = Autoscaler::new(&[cpu()], &behavior);
    it.check(0, "200 200 200", 3, 3, "ScaleUpStabilized");
    it.check(15, "200 200 200", 3, 5, "ScaleUpLimit");
    it.check(30, "99 99 99 99 99", 5, 5, "ScaleUpLimit");
    it.check(100, "1 1 1 1 1", 5, 4, "ScaleDownLimit");
    it.restart();
    it.check(159, "1 1 1 1", 4, 4, "ScaleDownLimit");
    it.check(160, "1 1 1 1", 4, 3, "ScaleDownLimit");
    let never = json!({"scaleDown": rules("Disabled", 0)});
    Autoscaler::new(&[cpu()], &never).check(0, "1 1 1", 3, 3, "ScaleDownLimit");
}

proptest! {
    #[test]
    fn constant_load_settles(load in 0..2000_u32, mut replicas in 1..25_u32) {
        let mut it = Autoscaler::without_window(&[cpu()]);
        let mut before = it.hpa.status.clone();
        for round in 0..8 {
            before.clone_from(&it.hpa.status);
            let pods = format!("{} ", load / replicas).repeat(replicas as usize);
            replicas = it.run(15 * round, replicas, &pods);
            prop_assert!((2..=20).contains(&replicas));
        }
        prop_assert_eq!(before, it.hpa.status);
    }

    #[test]
    fn replicas_never_fall_while_a_cluster_is_silent(
        pods in "((new:|Pending:)?([0-9]{1,2}|-) ){1,6}",
        replicas in 1..=20_u32,
    ) {
        let after = Autoscaler::without_window(&[cpu()]).run(0, replicas, &(pods + "| ?"));
        prop_assert!(replicas <= after);
    }
}
