//! The metrics in the spec and the status of a FederatedHPA. `hpa` has their schema.
//!
//! An earlier release stored FederatedHPAs without any check. A field of the wrong type therefore
//! counts as missing: that metric may fail, but the other metrics still scale the workload up.

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use crate::{RawQuantity, lenient::or_default};

/// A metric. Only the source that `kind` names has an effect.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HpaMetric {
    /// `Resource`, `ContainerResource`, `Pods`, `Object` or `External`. Empty in the status of a
    /// metric that failed.
    #[serde(rename = "type", deserialize_with = "or_default")]
    pub kind: String,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub resource: Option<MetricSource>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub container_resource: Option<MetricSource>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub pods: Option<MetricSource>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub object: Option<MetricSource>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub external: Option<MetricSource>,
}

/// The fields of all sources. The schema of each source allows only a part of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MetricSource {
    /// Name of the resource, such as `cpu`.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub metric: Option<MetricIdentifier>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub described_object: Option<DescribedObject>,
    /// Set in the spec.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub target: Option<MetricValue>,
    /// Set in the status.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub current: Option<MetricValue>,
}

/// A custom metric.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MetricIdentifier {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    // The status repeats the selector as written, and `LabelSelector` drops empty fields.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub selector: Value,
}

/// The object that a custom metric describes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DescribedObject {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub api_version: Option<String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

/// The target or the current value of a metric.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MetricValue {
    /// `Utilization`, `Value` or `AverageValue`. A current value has no type.
    #[serde(rename = "type")]
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub value: Option<RawQuantity>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub average_value: Option<RawQuantity>,
    /// In percent of the requests.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub average_utilization: Option<i64>,
}

/// Reads a list of metrics. An entry that is no object becomes a metric without a type.
pub(super) fn read_metrics<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<HpaMetric>, D::Error> {
    let entries = Vec::<Value>::deserialize(deserializer)?;
    Ok(entries.into_iter().map(|it| serde_json::from_value(it).unwrap_or_default()).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::read_metrics;

    #[test]
    fn metrics_are_written_as_they_were_read() {
        let source = json!({"metric": {"name": "rate", "selector": {"matchLabels": {}}},
            "describedObject": {"kind": "Ingress", "name": "door"}, "current": {"value": "2"}});
        let stored = json!([{"type": "Object", "object": source}, {"type": ""}]);
        assert_eq!(json!(read_metrics(&stored).unwrap()), stored);
    }

    #[test]
    fn fields_of_the_wrong_type_count_as_missing() {
        let stored = json!([{"type": "Resource", "resource": {"name": "cpu", "target": 5}}, "cpu"]);
        let want = json!([{"type": "Resource", "resource": {"name": "cpu"}}, {"type": ""}]);
        assert_eq!(json!(read_metrics(&stored).unwrap()), want);
    }
}
