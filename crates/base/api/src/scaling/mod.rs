//! Karmada's `FederatedHPA` and `CronFederatedHPA`, which set the replicas of a template.

mod cron;
mod hpa;
mod metric;

use kogge_model::object::group_of;
use serde::Deserialize;

pub use self::{
    cron::{CronFederatedHpa, CronRule, CronSpec, CronStatus, Execution, ExecutionHistory},
    hpa::{Behavior, FederatedHpa, HpaSpec, HpaStatus, ScalingPolicy, ScalingRules},
    metric::{DescribedObject, HpaMetric, MetricIdentifier, MetricSource, MetricValue},
};
use crate::{
    Kind,
    row::{Column, Row},
    schema::{HasSchema, Schema, count, text},
};

pub const GROUP: &str = "autoscaling.karmada.io";
pub const API_VERSION: &str = "autoscaling.karmada.io/v1alpha1";
pub const HPA_KIND: &str = "FederatedHPA";
pub const CRON_KIND: &str = "CronFederatedHPA";

/// An object in the namespace of the autoscaler.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["kind", "name"]))]
pub struct ScaleTarget {
    /// API version of the object.
    pub api_version: String,
    /// Kind of the object.
    #[schema(pattern("^[^/%]*[^/%.][^/%]*$"))]
    pub kind: String,
    /// Name of the object.
    #[schema(pattern("^[^/%]*[^/%.][^/%]*$"))]
    pub name: String,
}

impl ScaleTarget {
    pub fn group(&self) -> &str {
        group_of(&self.api_version)
    }

    pub fn is_hpa(&self) -> bool {
        self.group() == GROUP && self.kind == HPA_KIND
    }
}

pub(crate) fn rows() -> Vec<Row> {
    let kind = Column::text("Reference-Kind", ".spec.scaleTargetRef.kind");
    let name = Column::text("Reference-Name", ".spec.scaleTargetRef.name");
    let row = |name, plural, schema| Row {
        categories: &["karmada-io"],
        ..Row::with_schema(Kind::namespaced(GROUP, "v1alpha1", name, plural), schema)
    };
    let hpa = Row {
        short_names: &["fhpa"],
        columns: vec![
            kind.clone(),
            name.clone(),
            Column::integer("MinPods", ".spec.minReplicas"),
            Column::integer("MaxPods", ".spec.maxReplicas"),
            Column::integer("Replicas", ".status.currentReplicas"),
            Column::age(),
            Column::text("Status", ".status.conditions[?(@.type==\"ScalingActive\")].message")
                .wide(),
        ],
        ..row(HPA_KIND, "federatedhpas", hpa::schema())
    };
    let cron = Row {
        short_names: &["cronfhpa"],
        columns: vec![kind, name, Column::age()],
        ..row(CRON_KIND, "cronfederatedhpas", cron::schema())
    };
    vec![hpa, cron]
}

fn positive(about: &str) -> Schema {
    count(about).range(1, i64::from(i32::MAX))
}

/// A name that can be one segment of a URL's path.
fn segment(about: &str) -> Schema {
    text(about).pattern("^[^/%]*[^/%.][^/%]*$")
}

fn target(about: &str) -> Schema {
    ScaleTarget::schema().about(about)
}
