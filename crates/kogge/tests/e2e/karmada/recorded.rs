//! Generated cases with the answers of Karmada's own code, one in each line of `recorded/`.
//!
//! docs/internals/placement.md describes how they were recorded.

use std::fs;

use kogge_model::object::name;
use kogge_placement::{
    Cluster,
    overrides::{self, OverridePolicy},
};
use serde_json::{Value, json};

fn read(file: &str) -> Vec<Value> {
    let text =
        fs::read_to_string(format!("tests/e2e/karmada/recorded/{file}.jsonl")).expect("a file");
    text.lines().map(|it| serde_json::from_str(it).expect("JSON")).collect()
}

#[track_caller]
fn check(file: &str, answer: impl Fn(&Value) -> Value) {
    let cases = read(file);
    let answers = cases.iter().zip(1..).map(|(it, line)| (line, answer(it), &it["karmada"]));
    let wrong = answers.filter(|(_, got, want)| got != *want);
    let wrong: Vec<_> = wrong.map(|(line, got, _)| format!("{file}.jsonl:{line}: {got}")).collect();
    assert!(!cases.is_empty() && wrong.is_empty(), "other answers:\n{}", wrong.join("\n"));
}

#[test]
fn decisions_equal_karmadas() {
    let clusters = read("clusters");
    check("decisions", |case| {
        let fleet: Vec<_> = clusters.iter().filter(|it| it["fleet"] == case["fleet"]).collect();
        let mut case = case.clone();
        case["clusters"] = json!(fleet);
        case["policy"] = json!({"metadata": {"name": "all"}, "spec": {"placement": case["placement"],
            "resourceSelectors": [{"apiVersion": "*", "kind": "*"}]}});
        let got = kogge_hub::replay(&case).expect("a valid case");
        json!([got["reason"], got["affinityName"], got["clusters"]])
    });
}

/// The answer is null if an override fails.
#[test]
fn overridden_objects_equal_karmadas() {
    let cluster = Cluster { name: "a".into(), ..Cluster::default() };
    let policy = |it: &Value| OverridePolicy {
        namespace: it["metadata"]["namespace"].as_str().map(str::to_owned),
        name: name(it).to_owned(),
        spec: serde_json::from_value(it["spec"].clone()).expect("a spec"),
    };
    check("overrides", |case| {
        let all: Vec<_> = case["overrides"].as_array().into_iter().flatten().map(policy).collect();
        let template = || case["template"].clone();
        let got = overrides::apply(&Vec::from_iter(&all), &cluster, template(), template());
        got.map_or(Value::Null, |it| it.0)
    });
}
