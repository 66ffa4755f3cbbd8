//! Pod autoscalers and disruption budgets.

use kogge_model::object::{items, text};
use serde_json::{Map, Value};

use super::{
    causes::{Causes, has},
    labels, resources, texts,
};
use crate::{names::NameRule, path::Path};

pub fn validate(kind: &str, object: &Value, causes: &mut Causes) {
    let spec = &object["spec"];
    let path = Path::Root.field("spec");
    match kind {
        "HorizontalPodAutoscaler" => autoscaler(spec, &path, causes),
        "PodDisruptionBudget" => budget(spec, &path, causes),
        _ => {}
    }
}

fn autoscaler(spec: &Value, path: &Path, causes: &mut Causes) {
    let least = spec["minReplicas"].as_i64().unwrap_or(1);
    let most = &spec["maxReplicas"];
    let at = path.field("maxReplicas");
    if most.as_i64().unwrap_or(0) < least {
        causes.invalid(&at, most, "must be greater than or equal to `minReplicas`");
    }
    if most.as_i64().unwrap_or(0) == 0 {
        causes.required(&at, "");
    }
    causes.not_negative(spec, path, "minReplicas");
    let scales_to_zero = |it: &Value| matches!(text(it, "type"), "Object" | "External");
    if least == 0 && !items(spec, "metrics").iter().any(scales_to_zero) {
        let why = "must specify at least one Object or External metric to support scaling to zero \
                   replicas";
        causes.forbidden(&path.field("metrics"), why);
    }
    let target = &spec["scaleTargetRef"];
    let at = path.field("scaleTargetRef");
    for field in ["kind", "name"] {
        if text(target, field).is_empty() {
            causes.required(&at.field(field), "");
        } else if let Some(why) = NameRule::PathSegment.check(text(target, field)) {
            causes.invalid(&at.field(field), &target[field], why);
        }
    }
    let version = text(target, "apiVersion");
    let has_group = version
        .split_once('/')
        .is_some_and(|(group, version)| !group.is_empty() && !version.contains('/'));
    if !has_group && target["kind"] != "ReplicationController" {
        let why = "apiVersion must specify API group";
        causes.invalid(&at.field("apiVersion"), &version.into(), why);
    }
    metrics(spec, path, causes);
    for direction in ["scaleUp", "scaleDown"] {
        scaling_rules(
            &spec["behavior"][direction],
            &path.field("behavior").field(direction),
            causes,
        );
    }
}

fn scaling_rules(rules: &Value, path: &Path, causes: &mut Causes) {
    causes.within(rules, path, "stabilizationWindowSeconds", 0, 3600);
    causes.one_of(rules, path, "selectPolicy", &["Disabled", "Max", "Min"]);
    let is_negative = text(rules, "tolerance").starts_with('-');
    causes.refuse(is_negative, rules, path, "tolerance", "must be greater than or equal to 0");
    causes.each(rules, path, "policies", |policy, path, causes| {
        causes.one_of(policy, path, "type", &["Percent", "Pods"]);
        causes.within(policy, path, "value", 1, i64::MAX);
        causes.within(policy, path, "periodSeconds", 1, 1800);
    });
}

const SOURCES: [(&str, &str); 5] = [
    ("ContainerResource", "containerResource"),
    ("External", "external"),
    ("Object", "object"),
    ("Pods", "pods"),
    ("Resource", "resource"),
];

/// The metrics of an autoscaler.
fn metrics(spec: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("metrics");
    for (index, metric) in items(spec, "metrics").iter().enumerate() {
        let path = path.index(index);
        let kind = text(metric, "type");
        if kind.is_empty() {
            causes.required(&path.field("type"), "must specify a metric source type");
        }
        let Some((_, source)) = SOURCES.into_iter().find(|(name, _)| *name == kind) else {
            causes.unsupported(&path.field("type"), &kind.into(), &SOURCES.map(|(name, _)| name));
            continue;
        };
        if !has(metric, source) {
            let why = "must populate information for the given metric source";
            causes.required(&path.field(source), why);
            continue;
        }
        target(source, &metric[source], &path.field(source), causes);
        for (_, other) in
            SOURCES.into_iter().filter(|(_, other)| *other != source && has(metric, other))
        {
            causes.forbidden(&path.field(other), "must populate the given metric source only");
        }
    }
}

fn target(kind: &str, source: &Value, path: &Path, causes: &mut Causes) {
    let by_resource = matches!(kind, "resource" | "containerResource");
    if by_resource && text(source, "name").is_empty() {
        causes.required(&path.field("name"), "must specify a resource name");
    }
    if kind == "containerResource" {
        causes.required_text(source, path, "container", texts::label);
        resources::name(text(source, "name"), &path.field("name"), causes);
    } else if !by_resource && text(&source["metric"], "name").is_empty() {
        causes.required(&path.field("metric").field("name"), "must specify a metric name");
    } else if !by_resource {
        causes.text(&source["metric"], &path.field("metric"), "name", texts::segment);
    }
    for field in ["kind", "name"].into_iter().filter(|_| kind == "object") {
        let at = path.field("describedObject");
        causes.required_text(&source["describedObject"], &at, field, texts::segment);
    }
    let target = &source["target"];
    let at = path.field("target");
    if text(target, "type").is_empty() {
        causes.required(&at.field("type"), "must specify a metric target type");
    }
    causes.within(target, &at, "averageUtilization", 1, i64::MAX);
    for field in ["value", "averageValue"] {
        if target[field] == "0" || text(target, field).starts_with('-') {
            causes.invalid(&at.field(field), &target[field], "must be positive");
        }
    }
    if !matches!(text(target, "type"), "Utilization" | "Value" | "AverageValue") {
        let why = "must be either Utilization, Value, or AverageValue";
        causes.invalid(&at.field("type"), &target["type"], why);
    }
    let (fields, field, why) = match kind {
        "pods" => {
            (&["averageValue"][..], "averageValue", "must specify a positive target averageValue")
        }
        "external" => (
            &["value", "averageValue"][..],
            "averageValue",
            "must set either a target value for metric or a per-pod target",
        ),
        "object" => (
            &["value", "averageValue"][..],
            "averageValue",
            "must set either a target value or averageValue",
        ),
        _ => (
            &["averageUtilization", "averageValue"][..],
            "averageUtilization",
            "must set either a target raw value or a target utilization",
        ),
    };
    if !fields.iter().any(|it| has(target, it)) {
        causes.required(&at.field(field), why);
    } else if kind != "object" && has(target, fields[0]) {
        causes.absent(target, &at, &fields[1..], "may not set two targets");
    }
}

fn budget(spec: &Value, path: &Path, causes: &mut Causes) {
    if has(spec, "minAvailable") && has(spec, "maxUnavailable") {
        let shown = Value::Object(Map::from_iter(
            ["maxUnavailable", "minAvailable"].map(|it| (it.to_owned(), spec[it].clone())),
        ));
        causes.invalid(path, &shown, "minAvailable and maxUnavailable cannot be both set");
    }
    for field in ["minAvailable", "maxUnavailable"] {
        causes.count_or_percent(spec, path, field);
        causes.at_most_100_percent(spec, path, field);
    }
    labels::selector(&spec["selector"], &path.field("selector"), causes);
    let policies = ["AlwaysAllow", "IfHealthyBudget"];
    causes.one_of(spec, path, "unhealthyPodEvictionPolicy", &policies);
}
