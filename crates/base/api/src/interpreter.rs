//! Karmada's `ResourceInterpreterCustomization`: scripts in Lua that describe a kind of workload.

use serde::{Deserialize, Serialize};

use crate::{
    Condition, Kind,
    meta::Object,
    row::{Column, Row},
    schema::HasSchema,
};

pub const KIND: Kind = Kind::global(
    "config.karmada.io",
    "v1alpha1",
    "ResourceInterpreterCustomization",
    "resourceinterpretercustomizations",
);

pub type Customization = Object<CustomizationSpec, CustomizationStatus>;

/// The kind and its scripts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["target", "customizations"]))]
pub struct CustomizationSpec {
    pub target: Target,
    pub customizations: Scripts,
}

/// The described kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["apiVersion", "kind"]))]
pub struct Target {
    /// API version of the objects.
    pub api_version: String,
    /// Kind of the objects.
    pub kind: String,
}

/// The scripts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Scripts {
    /// Retain(desired, observed). Has no effect.
    pub retention: Option<Script>,
    /// GetReplicas(object) returns the replicas, and the requirements of one.
    pub replica_resource: Option<Script>,
    /// GetComponents(object) returns the kinds of pods, each with its replicas and requirements.
    pub component_resource: Option<Script>,
    /// ReviseReplica(object, replicas) returns the object with a cluster's share.
    pub replica_revision: Option<Script>,
    /// ReflectStatus(object) returns the status to collect from a cluster.
    pub status_reflection: Option<Script>,
    /// AggregateStatus(object, items) returns the object with the status for the fleet.
    pub status_aggregation: Option<Script>,
    /// InterpretHealth(object) returns whether a cluster's object is healthy.
    pub health_interpretation: Option<Script>,
    /// GetDependencies(object) returns the objects that it needs on its clusters.
    pub dependency_interpretation: Option<Script>,
}

/// A script.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["luaScript"]))]
pub struct Script {
    /// Source in Lua 5.1 that defines the function.
    pub lua_script: String,
}

/// The scripts without effect.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
pub struct CustomizationStatus {
    pub conditions: Vec<Condition>,
}

pub(crate) fn rows() -> Vec<Row> {
    let about = "Describes the replicas, dependencies and status of a kind.";
    vec![Row {
        short_names: &["ric"],
        categories: &["karmada-io"],
        columns: vec![
            Column::text("Target-API-Version", ".spec.target.apiVersion"),
            Column::text("Target-Kind", ".spec.target.kind"),
            Column::age(),
        ],
        ..Row::new(KIND, about, CustomizationSpec::schema(), CustomizationStatus::schema())
    }]
}
