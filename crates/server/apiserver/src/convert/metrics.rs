//! Converts a metric of an autoscaler between `autoscaling/v1` and v2.

use serde_json::{Map, Value, json};

/// The object that contains a v2 field (empty if none), the field, and its name in v1.
type Row = (&'static str, &'static str, &'static str);

/// The fields of targets, by metric source.
const TARGETS: [(&str, &[Row]); 5] = [
    (
        "object",
        &[
            ("", "describedObject", "target"),
            ("metric", "name", "metricName"),
            ("metric", "selector", "selector"),
            ("target", "value", "targetValue"),
            ("target", "averageValue", "averageValue"),
        ],
    ),
    (
        "pods",
        &[
            ("metric", "name", "metricName"),
            ("metric", "selector", "selector"),
            ("target", "averageValue", "targetAverageValue"),
        ],
    ),
    (
        "resource",
        &[
            ("", "name", "name"),
            ("target", "averageUtilization", "targetAverageUtilization"),
            ("target", "averageValue", "targetAverageValue"),
        ],
    ),
    (
        "containerResource",
        &[
            ("", "name", "name"),
            ("", "container", "container"),
            ("target", "averageUtilization", "targetAverageUtilization"),
            ("target", "averageValue", "targetAverageValue"),
        ],
    ),
    (
        "external",
        &[
            ("metric", "name", "metricName"),
            ("metric", "selector", "metricSelector"),
            ("target", "value", "targetValue"),
            ("target", "averageValue", "targetAverageValue"),
        ],
    ),
];

/// The fields of measured values, by metric source.
const STATUSES: [(&str, &[Row]); 5] = [
    (
        "object",
        &[
            ("", "describedObject", "target"),
            ("metric", "name", "metricName"),
            ("metric", "selector", "selector"),
            ("current", "value", "currentValue"),
            ("current", "averageValue", "averageValue"),
        ],
    ),
    (
        "pods",
        &[
            ("metric", "name", "metricName"),
            ("metric", "selector", "selector"),
            ("current", "averageValue", "currentAverageValue"),
        ],
    ),
    (
        "resource",
        &[
            ("", "name", "name"),
            ("current", "averageUtilization", "currentAverageUtilization"),
            ("current", "averageValue", "currentAverageValue"),
        ],
    ),
    (
        "containerResource",
        &[
            ("", "name", "name"),
            ("", "container", "container"),
            ("current", "averageUtilization", "currentAverageUtilization"),
            ("current", "averageValue", "currentAverageValue"),
        ],
    ),
    (
        "external",
        &[
            ("metric", "name", "metricName"),
            ("metric", "selector", "metricSelector"),
            ("current", "value", "currentValue"),
            ("current", "averageValue", "currentAverageValue"),
        ],
    ),
];

pub(super) fn target_to_v1(metric: &Value) -> Value {
    to_v1(metric, &TARGETS)
}

pub(super) fn status_to_v1(metric: &Value) -> Value {
    to_v1(metric, &STATUSES)
}

pub(super) fn status_to_v2(metric: &Value) -> Value {
    to_v2(metric, &STATUSES)
}

/// Converts a target to v2, which also has a type for the target value.
pub(super) fn target_to_v2(metric: &Value) -> Value {
    let mut metric = to_v2(metric, &TARGETS);
    for (source, _) in TARGETS {
        let Some(target) = metric.get_mut(source).and_then(|it| it.get_mut("target")) else {
            continue;
        };
        let has = |field: &str| !target[field].is_null();
        let by_average = has("averageValue");
        let kind = match source {
            "resource" | "containerResource" if has("averageUtilization") => "Utilization",
            "object" if !by_average => "Value",
            "external" if has("value") => "Value",
            _ => "AverageValue",
        };
        target["type"] = kind.into();
        // v1 always has a value and writes 0.
        if by_average
            && target["value"] == "0"
            && let Some(target) = target.as_object_mut()
        {
            target.remove("value");
        }
    }
    metric
}

fn to_v1(metric: &Value, table: &[(&str, &[Row])]) -> Value {
    let mut out = json!({"type": metric["type"]});
    for (source, rows) in table.iter().filter(|(source, _)| metric[*source].is_object()) {
        let fields = rows.iter().filter_map(|(holder, field, name)| {
            let from = if holder.is_empty() { &metric[*source] } else { &metric[*source][*holder] };
            let value = from.get(*field).filter(|it| !it.is_null())?;
            Some(((*name).to_owned(), value.clone()))
        });
        out[*source] = Value::Object(fields.collect());
    }
    out
}

fn to_v2(metric: &Value, table: &[(&str, &[Row])]) -> Value {
    let mut out = json!({"type": metric["type"]});
    for (source, rows) in table.iter().filter(|(source, _)| metric[*source].is_object()) {
        let mut object = Map::new();
        for (holder, field, name) in *rows {
            let Some(value) = metric[*source].get(*name).filter(|it| !it.is_null()) else {
                continue;
            };
            if holder.is_empty() {
                object.insert((*field).to_owned(), value.clone());
            } else {
                let inner = object.entry(*holder).or_insert_with(|| json!({}));
                inner[*field] = value.clone();
            }
        }
        out[*source] = Value::Object(object);
    }
    out
}
