use std::collections::BTreeSet;

use serde_json::json;

use super::*;

/// Replaces each condition of the form `TYPE=STATUS/REASON@GENERATION` by its fields.
fn expand(it: &mut Value) {
    match it {
        Value::Object(fields) => fields.values_mut().for_each(expand),
        Value::Array(items) => items.iter_mut().for_each(expand),
        Value::String(text) if text.contains('=') => {
            let text = text.clone();
            let (text, generation) = text.split_once('@').unwrap_or((&text, ""));
            let (text, reason) = text.split_once('/').unwrap_or((text, "Reason"));
            let (kind, status) = text.split_once('=').unwrap();
            *it = json!({"type": kind, "status": status, "reason": reason});
            if let Ok(generation) = generation.parse::<i64>() {
                it["observedGeneration"] = generation.into();
            }
        }
        _ => {}
    }
}

fn judge(rules: &FleetRules, name: &str, spec: &Value, status: Option<&Value>) -> Option<Health> {
    let (group, kind) = name.split_once('/').unwrap();
    let mut live = json!({"apiVersion": format!("{group}/v1"), "kind": kind,
        "metadata": {"generation": 2}, "spec": spec});
    if let Some(status) = status {
        live["status"] = status.clone();
        expand(&mut live["status"]);
    }
    rules.judge(&live, Timestamp::UNIX_EPOCH)
}

#[test]
fn shipped_rules_judge_the_statuses_of_their_controllers() {
    let rules = FleetRules::default();
    let mut tested = BTreeSet::new();
    let mut wrong = Vec::new();
    let cases = concat!(include_str!("cases.yaml"), include_str!("cases-workloads.yaml"));
    for case in read_yaml(cases).unwrap().as_array().unwrap() {
        for name in object::items(case, "/kinds").iter().filter_map(Value::as_str) {
            tested.insert(name.to_owned());
            let rows =
                ["Current", "Pending", "InProgress", "Failed"].into_iter().flat_map(|want| {
                    case[want].as_array().into_iter().flatten().map(move |it| (want, Some(it)))
                });
            for (want, status) in rows.chain([("InProgress", None)]) {
                let found = judge(&rules, name, &case["spec"], status).unwrap();
                if found.state.as_str() != want {
                    wrong.push(format!("{name} {}: {found:?}, not {want}", json!(status)));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    let names = |it: &'static Shipped| it.kinds.iter().map(|kind| format!("{}/{kind}", it.group));
    assert_eq!(tested, SHIPPED.iter().flat_map(names).collect());
}

#[test]
fn shipped_rules_use_only_known_names() {
    let more = "type(dyn(spec.?a.or(optional.of(1)).orValue(1))) == int && sets.contains([], []) \
                && spec.?a.hasValue() && spec.?a.value().matches('a') && duration('1s').getHours() == 0";
    let all =
        SHIPPED.iter().map(|it| (&*it.current, it.in_progress.as_deref(), it.failed.as_deref()));
    for (current, in_progress, failed) in all.chain([(more, None, None)]) {
        let checks = Checks::compile(current, in_progress, failed).unwrap();
        assert_eq!(checks.check_names(&VARIABLES), Ok(()));
    }
}

#[test]
fn route_without_a_parent_is_not_waited_for() {
    let found =
        judge(&FleetRules::default(), "gateway.networking.k8s.io/HTTPRoute", &json!({}), None);
    assert_eq!(found, Some(Health::new(State::Pending, "it names no parent")));
}

#[test]
fn job_that_is_suspended_from_the_start_is_not_waited_for() {
    for (name, spec) in [
        ("flink.apache.org/FlinkDeployment", json!({"job": {"state": "suspended"}})),
        ("sparkoperator.k8s.io/ScheduledSparkApplication", json!({"suspend": true})),
    ] {
        let found = judge(&FleetRules::default(), name, &spec, None);
        assert_eq!(found, Some(Health::new(State::Pending, "suspended")), "{name}");
    }
}

#[test]
fn rollout_waits_for_the_generation_of_its_workload() {
    let state = |generation: &str| {
        let live = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout",
            "metadata": {"annotations": {"rollout.argoproj.io/workload-generation": generation}},
            "status": {"phase": "Healthy", "workloadObservedGeneration": "9"}});
        FleetRules::default().judge(&live, Timestamp::UNIX_EPOCH).unwrap().state
    };
    assert_eq!(state("9"), State::Current);
    assert_eq!(state("10"), State::InProgress);
}

#[test]
fn largest_gateway_and_route_stay_within_the_cost_limit() {
    let part =
        json!({"conditions": ["Accepted=True@2", "ResolvedRefs=True@2", "Programmed=True@2"]});
    let gateway = json!({"conditions": part["conditions"], "listeners": vec![&part; 64]});
    for (kind, status) in [("Gateway", gateway), ("HTTPRoute", json!({"parents": vec![&part; 32]}))]
    {
        let name = format!("gateway.networking.k8s.io/{kind}");
        let found = judge(&FleetRules::default(), &name, &Value::Null, Some(&status));
        assert_eq!(found.unwrap().state, State::Current, "{kind}");
    }
}

fn compile(text: &str) -> Result<FleetRules, String> {
    FleetRules::compile(&json!({"data": {KEY: text}}))
}

#[test]
fn rule_of_the_fleet_replaces_the_shipped_and_the_general_one() {
    let rules = compile(
        "- {apiVersion: argoproj.io/v1, kind: Rollout, current: status.phase == 'Paused'}\n\
         - {apiVersion: example.com/v1, current: 'false', failed: status.phase == 'Running'}",
    );
    let state = |rules: &FleetRules, name, phase| {
        judge(rules, name, &json!({}), Some(&json!({"phase": phase}))).map(|it| it.state)
    };
    let own = rules.unwrap();
    let none = FleetRules::default();
    assert_eq!(state(&own, "argoproj.io/Rollout", "Paused"), Some(State::Current));
    assert_eq!(state(&own, "example.com/Widget", "Running"), Some(State::Failed));
    assert_eq!(state(&none, "example.com/Widget", "Running"), Some(State::Current));
    assert_eq!(state(&none, "example.com/Widget", "Up"), None);
}

#[test]
fn faulty_rule_is_refused_with_its_field() {
    #[track_caller]
    fn check(text: &str, want: &str) {
        let error = compile(text).unwrap_err();
        assert!(error.starts_with("data.healthCheckExprs") && error.contains(want), "{error}");
    }
    check("a: b", "expected a list");
    check("- [", "line ");
    check("- {apiVersion: a.io/v1}", "missing field `current`");
    check("- {apiVersion: a.io/v1, current: 'true', fail: 'true'}", "unknown field `fail`");
    check(
        "- {apiVersion: a.io/v1, current: 'true', failed: '=='}",
        "[0]: invalid CEL expression: failed",
    );
    check("- {apiVersion: a.io/v1, current: stauts.up}", "stauts is not one of the variables");
    check(
        "- {apiVersion: a.io/v1, current: status.a.startWith('a')}",
        "startWith is not a function",
    );
    check("- {apiVersion: a.io/v1, current: sise(status.a) == 1}", "sise is not a function");
    check("- {apiVersion: apps/v1, current: 'true'}", "[0].apiVersion");
    check("- {apiVersion: multicluster.x-k8s.io/v1alpha1, current: 'true'}", "[0].apiVersion");
    check("- 3", "expected apiVersion and current");
    let binary = FleetRules::compile(&json!({"binaryData": {KEY: ""}})).unwrap_err();
    assert_eq!(binary, "binaryData: the rules belong in data.healthCheckExprs");
    let other = FleetRules::compile(&json!({"data": {"rules": ""}})).unwrap_err();
    assert_eq!(other, "data.rules: the only key is healthCheckExprs");
    assert!(compile("").is_ok());
}
