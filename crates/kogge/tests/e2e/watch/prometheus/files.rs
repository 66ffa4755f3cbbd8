//! The rules and dashboards in `deploy/`, and the queries in them.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use kogge_model::yaml::{self, Reading};
use serde_json::Value;

pub const CONFIG: &str = "deploy/prometheus/prometheus.yaml";
pub const RULES: &str = "deploy/prometheus/rules.yaml";
pub const UNIT_TESTS: &str = "crates/kogge/tests/e2e/watch/prometheus/unit_tests.yaml";
const DASHBOARDS: [&str; 4] = ["fleet", "git", "nodes", "hub"];

/// The values of Grafana's variables.
const VARIABLES: [(&str, &str); 4] =
    [("$cluster", ".*"), ("$namespace", ".*"), ("$__rate_interval", "10s"), ("$__range", "5m")];

/// Returns the absolute path of a file of the repository.
pub fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

pub fn read(file: &str) -> String {
    fs::read_to_string(path(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// Reads a file of YAML or JSON.
pub fn parse(file: &str) -> Value {
    yaml::documents(&read(file), Reading::Kustomize).expect(file).remove(0).value
}

/// Returns the items of a list. A missing list has none.
pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[track_caller]
pub fn text(value: &Value) -> &str {
    value.as_str().expect("the field is a string")
}

pub fn alerts() -> Vec<Value> {
    items(&parse(RULES)["groups"]).flat_map(|it| items(&it["rules"])).cloned().collect()
}

/// Returns the alerts that fire in a unit test.
pub fn unit_tested() -> BTreeSet<String> {
    let file = parse(UNIT_TESTS);
    let cases = items(&file["tests"]).flat_map(|it| items(&it["alert_rule_test"]));
    let firing = cases.filter(|it| items(&it["exp_alerts"]).next().is_some());
    firing.map(|it| text(&it["alertname"]).to_owned()).collect()
}

pub fn dashboards() -> [Value; 4] {
    DASHBOARDS.map(|name| parse(&format!("deploy/grafana/{name}.json")))
}

/// Returns the queries of all panels and variables, and each selector of these and of the rules.
pub fn queries() -> BTreeSet<String> {
    let mut queries = BTreeSet::new();
    let mut others = Vec::new();
    for dashboard in dashboards() {
        let targets = items(&dashboard["panels"]).flat_map(|it| items(&it["targets"]));
        queries.extend(targets.map(|it| expand(text(&it["expr"]))));
        let variables = items(&dashboard["templating"]["list"]);
        others.extend(variables.map(|it| text(&it["query"]).to_owned()));
    }
    others.extend(alerts().iter().map(|it| text(&it["expr"]).to_owned()));
    let parts: Vec<_> = queries.iter().chain(&others).flat_map(|it| selectors(it)).collect();
    queries.extend(parts);
    queries
}

fn expand(query: &str) -> String {
    VARIABLES.iter().fold(query.to_owned(), |query, (name, value)| query.replace(name, value))
}

/// Returns each `name{labels}` of a query. All selectors in `deploy/` have labels.
fn selectors(query: &str) -> Vec<String> {
    let selector = |part: &str| {
        let before = &part[..part.find('{')?];
        let start = before.trim_end_matches(|it: char| it.is_alphanumeric() || it == '_').len();
        Some(part[start..].to_owned())
    };
    query.split_inclusive('}').filter_map(selector).collect()
}

#[test]
fn selectors_are_found_in_functions_and_operations() {
    let found = selectors(r#"sum(rate(a_total{b=~"c|d"}[5m])) / on (e) f{g="h"} > 1"#);
    assert_eq!(found, [r#"a_total{b=~"c|d"}"#, r#"f{g="h"}"#]);
}
