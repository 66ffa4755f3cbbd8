//! One metric of a FederatedHPA: its source and its target. Pure.
//!
//! All values of metrics are in thousandths.

use kogge_model::{Quantity, object::text};
use serde_json::{Value, json};

#[derive(Clone, Copy)]
pub struct Metric<'a> {
    /// `Resource`, `ContainerResource`, `Pods`, `Object` or `External`.
    pub kind: &'a str,
    /// The field that has the source.
    pub field: &'static str,
    pub source: &'a Value,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TargetKind {
    Utilization,
    AverageValue,
    Value,
}

impl<'a> Metric<'a> {
    pub fn of(spec: &'a Value) -> Self {
        let kind = text(spec, "/type");
        let field = match kind {
            "Resource" => "resource",
            "ContainerResource" => "containerResource",
            "Pods" => "pods",
            "Object" => "object",
            _ => "external",
        };
        Self { kind, field, source: &spec[field] }
    }

    /// Whether `metrics.k8s.io` serves the metric.
    pub fn is_resource(self) -> bool {
        self.kind.ends_with("Resource")
    }

    pub fn is_object(self) -> bool {
        self.kind == "Object"
    }

    pub fn is_external(self) -> bool {
        self.field == "external"
    }

    pub fn name(self) -> &'a str {
        text(self.source, if self.is_resource() { "/name" } else { "/metric/name" })
    }

    pub fn covers(self, container: &str) -> bool {
        self.source["container"].as_str().is_none_or(|it| it == container)
    }

    /// The target, in percent for a utilization. `None` unless it is positive.
    pub(super) fn target(self) -> Option<(TargetKind, i128)> {
        let target = &self.source["target"];
        let found = match target["averageUtilization"].as_i64() {
            Some(percent) if self.is_resource() => (TargetKind::Utilization, percent.into()),
            _ if self.is_object() && target["type"] == "Value" => {
                (TargetKind::Value, milli(&target["value"])?)
            }
            _ => (TargetKind::AverageValue, milli(&target["averageValue"])?),
        };
        (found.1 > 0).then_some(found)
    }

    /// The entry of `status.currentMetrics`.
    pub(super) fn status(self, current: Value) -> Value {
        let mut source = self.source.as_object().cloned().unwrap_or_default();
        source.remove("target");
        source.insert("current".to_owned(), current);
        json!({"type": self.kind, self.field: source})
    }

    /// `cpu is 120% of requests (target 60%)`
    pub(super) fn describe(self, kind: TargetKind, value: i128, target: i128) -> String {
        let name = self.name();
        let show = |milli: i128| match name {
            "memory" => format!("{}Mi", (milli / 1000) >> 20),
            _ if milli >= 100_000 => (milli / 1000).to_string(),
            _ => quantity(milli),
        };
        let unit = match kind {
            TargetKind::Utilization => {
                return format!("{name} is {value}% of requests (target {target}%)");
            }
            TargetKind::AverageValue => " per pod",
            TargetKind::Value => "",
        };
        format!("{name} is {}{unit} (target {})", show(value), show(target))
    }
}

/// Parses a quantity. The type leaves space for the sum of a fleet's memory.
pub fn milli(quantity: &Value) -> Option<i128> {
    let whole = quantity.as_i64().map(Quantity::from_units);
    Some(whole.or_else(|| quantity.as_str()?.parse().ok())?.milli().into())
}

pub(super) fn quantity(milli: i128) -> String {
    Quantity::from_milli(milli.try_into().unwrap_or(i64::MAX)).to_string()
}
