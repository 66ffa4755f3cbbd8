//! `FederatedHPA`: a HorizontalPodAutoscaler for the pods of a template on all its clusters.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{
    ScaleTarget,
    metric::{HpaMetric, read_metrics},
    positive, segment, target,
};
use crate::{
    Condition, RawQuantity,
    lenient::or_default,
    meta::{Object, label_selector},
    schema::{HasSchema, Schema, anything, list, object, one_of, quantity, root, text},
};

pub type FederatedHpa = Object<HpaSpec, HpaStatus>;

/// The target and its metrics.
///
/// Admission has added the defaults.
#[derive(Clone, Debug, PartialEq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase")]
#[schema(required(&["scaleTargetRef", "maxReplicas"]))]
pub struct HpaSpec {
    /// The template to scale. It needs a scale subresource.
    pub scale_target_ref: ScaleTarget,
    /// Least replicas of the template. By default 1.
    #[schema(range(1, 2_147_483_647))]
    pub min_replicas: u32,
    /// Most replicas of the template.
    #[schema(range(1, 2_147_483_647))]
    pub max_replicas: u32,
    /// Metrics. The highest result wins. By default 80 % of CPU.
    #[schema(with(|about| list(about, metric())))]
    #[serde(deserialize_with = "read_metrics")]
    pub metrics: Vec<HpaMetric>,
    /// Speed of scaling.
    pub behavior: Option<Behavior>,
}

#[derive(Clone, Debug, PartialEq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase")]
pub struct Behavior {
    /// Limits of an increase. By default 4 pods or 100 % in 15 s.
    pub scale_up: ScalingRules,
    /// Limits of a decrease. By default it waits for 300 s.
    pub scale_down: ScalingRules,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ScalingRules {
    /// Time for which the metrics must support a change.
    #[schema(range(0, 3_600))]
    pub stabilization_window_seconds: Option<u32>,
    /// Whether the policy with the largest or the smallest change applies.
    #[schema(words(&["Max", "Min", "Disabled"]))]
    pub select_policy: String,
    /// Rate limits.
    #[schema(at_least_one)]
    pub policies: Vec<ScalingPolicy>,
    /// Ignored deviation from the target. By default "0.1".
    #[schema(with(quantity))]
    #[serde(deserialize_with = "or_default")]
    pub tolerance: Option<RawQuantity>,
}

/// A rate limit.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase")]
#[schema(required(&["type", "value", "periodSeconds"]))]
pub struct ScalingPolicy {
    /// Unit of the value.
    #[serde(rename = "type")]
    #[schema(words(&["Pods", "Percent"]))]
    pub kind: String,
    /// Largest change within the period.
    #[schema(range(1, 2_147_483_647))]
    pub value: u32,
    /// Length of the period.
    #[schema(range(1, 1_800))]
    pub period_seconds: u32,
}

/// The last decision.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct HpaStatus {
    /// Generation that this status describes.
    pub observed_generation: i64,
    /// Time of the last change of replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_scale_time: Option<Timestamp>,
    /// Replicas of the template before the last decision.
    pub current_replicas: u32,
    /// Replicas of the template after the last decision.
    pub desired_replicas: u32,
    /// Last values, in the order of the spec.
    #[schema(with(|about| list(about, current_metric())))]
    #[serde(deserialize_with = "read_metrics")]
    pub current_metrics: Vec<HpaMetric>,
    pub conditions: Vec<Condition>,
}

pub(super) fn schema() -> Schema {
    let about = "Scales a template by the metrics of its pods on all clusters.";
    root(about, [("spec", HpaSpec::schema()), ("status", HpaStatus::schema())]).required(&["spec"])
}

fn current_metric() -> Schema {
    anything("A metric as in the spec, with `current` instead of `target`.")
}

fn metric() -> Schema {
    let resource = || ("name", text("Name of the resource: cpu or memory."));
    let container = ("container", text("Name of the container.").not_empty());
    let described = ("describedObject", target("The object in this namespace."));
    let named = || {
        let name = ("name", segment("Name of the metric."));
        let selector = ("selector", label_selector("Labels of the metric's series."));
        ("metric", object("The metric.", [name, selector]).required(&["name"]))
    };
    let types = ["Resource", "ContainerResource", "Pods", "Object", "External"];
    let fields = [
        ("type", one_of("Source of the metric.", &types)),
        ("resource", source("Resource usage of each pod.", [resource()])),
        ("containerResource", source("Resource usage of one container.", [resource(), container])),
        ("pods", source("A custom metric of each pod.", [named()])),
        ("object", source("A custom metric of an object, as a sum.", [named(), described])),
        ("external", source("Not supported, as in Karmada.", [named()])),
    ];
    object("A metric and its target.", fields).required(&["type"])
}

fn source<const N: usize>(about: &str, fields: [(&str, Schema); N]) -> Schema {
    let values = [
        ("type", one_of("Type of the target.", &["Utilization", "Value", "AverageValue"])),
        ("value", quantity("Target value.")),
        ("averageValue", quantity("Target value for each pod.")),
        ("averageUtilization", positive("Target usage, in percent of the requests.")),
    ];
    let required: Vec<&str> = fields.iter().map(|it| it.0).chain(["target"]).collect();
    let values = object("The value to keep.", values).required(&["type"]);
    object(about, fields).fields([("target", values)]).required(&required)
}
