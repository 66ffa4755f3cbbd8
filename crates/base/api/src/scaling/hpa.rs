//! `FederatedHPA`: a HorizontalPodAutoscaler for the pods of a template on all its clusters.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::ScaleTarget;
use crate::{Condition, meta::Object};

pub type FederatedHpa = Object<HpaSpec, HpaStatus>;

/// The spec with its defaults.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HpaSpec {
    pub scale_target_ref: ScaleTarget,
    pub min_replicas: u32,
    pub max_replicas: u32,
    /// As in a HorizontalPodAutoscaler of `autoscaling/v2`.
    pub metrics: Vec<Value>,
    pub behavior: Option<Behavior>,
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Behavior {
    pub scale_up: ScalingRules,
    pub scale_down: ScalingRules,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ScalingRules {
    pub stabilization_window_seconds: Option<u32>,
    /// `Max`, `Min` or `Disabled`.
    pub select_policy: String,
    pub policies: Vec<ScalingPolicy>,
    /// A quantity, or null.
    pub tolerance: Value,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ScalingPolicy {
    /// `Pods` or `Percent`.
    #[serde(rename = "type")]
    pub kind: String,
    pub value: u32,
    pub period_seconds: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HpaStatus {
    pub observed_generation: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_scale_time: Option<Timestamp>,
    pub current_replicas: u32,
    pub desired_replicas: u32,
    pub current_metrics: Vec<Value>,
    pub conditions: Vec<Condition>,
}
