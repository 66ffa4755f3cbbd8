//! Converts HorizontalPodAutoscalers between `autoscaling/v1`, which only supports CPU, and v2.
//!
//! Fields that v1 lacks are kept in annotations as JSON, like in Kubernetes. So an object survives
//! a round trip through v1, here and on clusters.

use serde_json::{Map, Value, json};

use super::metrics;

const METRICS: &str = "autoscaling.alpha.kubernetes.io/metrics";
const CURRENT: &str = "autoscaling.alpha.kubernetes.io/current-metrics";
const CONDITIONS: &str = "autoscaling.alpha.kubernetes.io/conditions";
const BEHAVIOR: &str = "autoscaling.alpha.kubernetes.io/behavior";
/// The default CPU target in percent.
const DEFAULT_CPU_TARGET: i64 = 80;

pub(super) fn to_v1(object: &mut Value) {
    let mut notes = Vec::new();
    if let Some(spec) = fields(object, "spec") {
        let metrics = list(spec.remove("metrics"));
        if let Some(percent) = metrics.iter().find_map(cpu_target) {
            spec.insert("targetCPUUtilizationPercentage".into(), percent);
        }
        let others = metrics.iter().filter(|it| cpu_target(it).is_none());
        notes.push((METRICS, others.map(metrics::target_to_v1).collect()));
        let behavior = spec.remove("behavior").map(|it| renamed(it, char::to_ascii_uppercase));
        notes.push((BEHAVIOR, behavior.unwrap_or_default()));
    }
    if let Some(status) = fields(object, "status") {
        let current = list(status.remove("currentMetrics"));
        if let Some(percent) = current.iter().rev().find_map(cpu_now) {
            status.insert("currentCPUUtilizationPercentage".into(), percent);
        }
        notes.push((CURRENT, current.iter().map(metrics::status_to_v1).collect()));
        notes.push((CONDITIONS, status.remove("conditions").unwrap_or_default()));
        for field in ["currentReplicas", "desiredReplicas"] {
            status.entry(field).or_insert(0.into());
        }
    }
    annotate(object, notes);
}

pub(super) fn to_v2(object: &mut Value) {
    let mut note = |key: &str| {
        let text = object.pointer_mut("/metadata/annotations")?.as_object_mut()?.remove(key)?;
        serde_json::from_str::<Value>(text.as_str()?).ok()
    };
    let [metrics, behavior, current, conditions] =
        [METRICS, BEHAVIOR, CURRENT, CONDITIONS].map(&mut note);
    if let Some(meta) = fields(object, "metadata")
        && meta.get("annotations").and_then(Value::as_object).is_some_and(Map::is_empty)
    {
        meta.remove("annotations");
    }
    if let Some(spec) = fields(object, "spec") {
        let mut all: Vec<Value> = list(metrics).iter().map(metrics::target_to_v2).collect();
        let percent = spec.remove("targetCPUUtilizationPercentage").filter(|it| !it.is_null());
        if percent.is_some() || all.is_empty() {
            let percent = percent.unwrap_or_else(|| DEFAULT_CPU_TARGET.into());
            all.push(json!({"type": "Resource", "resource": {"name": "cpu",
                "target": {"type": "Utilization", "averageUtilization": percent}}}));
        }
        spec.insert("metrics".into(), all.into());
        let behavior = behavior.map(|it| renamed(it, char::to_ascii_lowercase));
        if let Some(behavior) =
            behavior.filter(|it| it.as_object().is_some_and(|map| !map.is_empty()))
        {
            spec.insert("behavior".into(), behavior);
        }
    }
    let Some(status) = fields(object, "status") else { return };
    let percent = status.remove("currentCPUUtilizationPercentage").filter(|it| !it.is_null());
    let now = match (current, percent) {
        (Some(current), _) => list(Some(current)).iter().map(metrics::status_to_v2).collect(),
        (None, Some(percent)) => json!([{"type": "Resource", "resource": {"name": "cpu",
            "current": {"averageUtilization": percent}}}]),
        (None, None) => Value::Null,
    };
    for (field, value) in [("currentMetrics", now), ("conditions", conditions.unwrap_or_default())]
    {
        if !value.is_null() {
            status.insert(field.into(), value);
        }
    }
}

fn fields<'a>(object: &'a mut Value, field: &str) -> Option<&'a mut Map<String, Value>> {
    object.get_mut(field)?.as_object_mut()
}

fn list(value: Option<Value>) -> Vec<Value> {
    match value {
        Some(Value::Array(items)) => items,
        _ => Vec::new(),
    }
}

fn is_cpu(metric: &Value) -> bool {
    metric["type"] == "Resource" && metric["resource"]["name"] == "cpu"
}

fn cpu_target(metric: &Value) -> Option<Value> {
    let percent = metric["resource"]["target"].get("averageUtilization")?;
    (is_cpu(metric) && !percent.is_null()).then(|| percent.clone())
}

fn cpu_now(metric: &Value) -> Option<Value> {
    let percent = metric["resource"]["current"].get("averageUtilization")?;
    (is_cpu(metric) && !percent.is_null()).then(|| percent.clone())
}

/// Writes the values that are not empty. Replaces annotations from clients.
fn annotate(object: &mut Value, notes: Vec<(&str, Value)>) {
    let Some(meta) = fields(object, "metadata") else { return };
    let annotations = meta.entry("annotations").or_insert_with(|| json!({}));
    let Some(annotations) = annotations.as_object_mut() else { return };
    for (key, value) in notes {
        let is_empty = match &value {
            Value::Array(items) => items.is_empty(),
            Value::Object(fields) => fields.is_empty(),
            _ => true,
        };
        annotations.remove(key);
        if !is_empty {
            annotations.insert(key.into(), value.to_string().into());
        }
    }
    if annotations.is_empty() {
        meta.remove("annotations");
    }
}

/// Changes the case of the first letter of all keys. Kubernetes stores the behavior under the names
/// of its Go fields, which are capitalized.
fn renamed(value: Value, first: fn(&char) -> char) -> Value {
    match value {
        Value::Object(fields) => {
            let fields =
                fields.into_iter().filter(|(_, value)| !value.is_null()).map(|(key, value)| {
                    let mut letters = key.chars();
                    let head = letters.next().map(|it| first(&it));
                    (head.into_iter().chain(letters).collect(), renamed(value, first))
                });
            Value::Object(fields.collect())
        }
        Value::Array(items) => items.into_iter().map(|it| renamed(it, first)).collect(),
        plain => plain,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v1_has_only_a_cpu_target() {
        let mut object = json!({"metadata": {"name": "x"},
            "spec": {"maxReplicas": 4, "targetCPUUtilizationPercentage": 70}});
        let sent = object.clone();
        to_v2(&mut object);
        let cpu = |percent: i64| {
            json!([{"type": "Resource", "resource": {"name": "cpu",
                "target": {"type": "Utilization", "averageUtilization": percent}}}])
        };
        assert_eq!(object["spec"], json!({"maxReplicas": 4, "metrics": cpu(70)}));
        to_v1(&mut object);
        assert_eq!(object, sent);
        let mut silent = json!({"metadata": {}, "spec": {"maxReplicas": 4}});
        to_v2(&mut silent);
        assert_eq!(silent["spec"]["metrics"], cpu(80));
    }

    #[test]
    fn fields_that_v1_lacks_are_kept_in_annotations() {
        let selector = json!({"matchLabels": {"a": "b"}});
        let reference =
            json!({"kind": "Ingress", "name": "i", "apiVersion": "networking.k8s.io/v1"});
        let object = json!({"metadata": {"name": "x", "annotations": {"mine": "1"}},
            "spec": {"maxReplicas": 4, "metrics": [
                {"type": "Resource", "resource": {"name": "memory",
                    "target": {"type": "AverageValue", "averageValue": "1Gi"}}},
                {"type": "Pods", "pods": {"metric": {"name": "p", "selector": selector},
                    "target": {"type": "AverageValue", "averageValue": "5"}}},
                {"type": "Object", "object": {"describedObject": reference,
                    "metric": {"name": "o"}, "target": {"type": "Value", "value": "9"}}},
                {"type": "External", "external": {"metric": {"name": "e"},
                    "target": {"type": "AverageValue", "averageValue": "3"}}},
                {"type": "Resource", "resource": {"name": "cpu",
                    "target": {"type": "Utilization", "averageUtilization": 60}}},
            ], "behavior": {"scaleDown": {"selectPolicy": "Max", "policies": [
                {"type": "Percent", "value": 10, "periodSeconds": 60}]}}},
            "status": {"currentReplicas": 2, "desiredReplicas": 3,
                "conditions": [{"type": "AbleToScale", "status": "True"}],
                "currentMetrics": [{"type": "Resource", "resource": {"name": "cpu",
                    "current": {"averageUtilization": 7, "averageValue": "5m"}}}]}});
        let mut served = object.clone();
        to_v1(&mut served);
        assert_eq!(served["spec"], json!({"maxReplicas": 4, "targetCPUUtilizationPercentage": 60}));
        assert_eq!(served["status"]["currentCPUUtilizationPercentage"], 7);
        let note = |key: &str| served["metadata"]["annotations"][key].as_str().unwrap().to_owned();
        let first = "{\"resource\":{\"name\":\"memory\",\"targetAverageValue\":\"1Gi\"},";
        assert!(note(METRICS).contains(first), "{}", note(METRICS));
        assert!(note(BEHAVIOR).starts_with("{\"ScaleDown\":{\"Policies\":[{\"PeriodSeconds\":60"));
        to_v2(&mut served);
        assert_eq!(served, object);
    }
}
