//! `FederatedResourceQuota`: limits of a namespace in the whole fleet and on single clusters.

use std::collections::BTreeMap;

use kogge_model::json::{items, quantity_texts};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use crate::{
    Condition, Kind, ObjectMeta,
    kind::POLICIES,
    row::{Column, Row},
    schema::{HasSchema, Schema, map, quantity},
};

/// Quantities as text, by resource name.
pub type ResourceList = BTreeMap<String, String>;

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FederatedResourceQuota {
    pub api_version: String,
    pub metadata: ObjectMeta,
    pub spec: QuotaSpec,
    /// An unreadable status counts as empty, so that the limits stay in force.
    #[serde(deserialize_with = "status_or_default")]
    pub status: QuotaStatus,
}

fn status_or_default<'de, D: Deserializer<'de>>(input: D) -> Result<QuotaStatus, D::Error> {
    Ok(QuotaStatus::deserialize(Value::deserialize(input)?).unwrap_or_default())
}

/// An unreadable assignment is skipped, so that the other limits stay in force.
fn readable_items<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<StaticAssignment>, D::Error> {
    let all = Value::deserialize(input)?;
    Ok(items(&all).iter().filter_map(|it| StaticAssignment::deserialize(it).ok()).collect())
}

/// The limits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["overall"]))]
pub struct QuotaSpec {
    /// Limits for all clusters together. Placement enforces them.
    #[serde(deserialize_with = "quantity_texts")]
    #[schema(with(amounts))]
    pub overall: ResourceList,
    /// Clusters that get a ResourceQuota.
    #[serde(deserialize_with = "readable_items")]
    pub static_assignments: Vec<StaticAssignment>,
}

/// A cluster's share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["clusterName", "hard"]))]
pub struct StaticAssignment {
    /// Name of the cluster.
    pub cluster_name: String,
    /// Limits of the ResourceQuota on this cluster.
    #[serde(deserialize_with = "quantity_texts")]
    #[schema(with(amounts))]
    pub hard: ResourceList,
}

/// The usage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct QuotaStatus {
    /// Limits in force.
    #[serde(deserialize_with = "quantity_texts")]
    #[schema(with(amounts))]
    pub overall: ResourceList,
    /// Usage in the whole fleet.
    #[serde(deserialize_with = "quantity_texts")]
    #[schema(with(amounts))]
    pub overall_used: ResourceList,
    /// Status of the ResourceQuota on each cluster.
    pub aggregated_status: Vec<ClusterQuotaStatus>,
    pub conditions: Vec<Condition>,
}

/// A cluster's report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["clusterName"]))]
pub struct ClusterQuotaStatus {
    /// Name of the cluster.
    pub cluster_name: String,
    /// Limits that the cluster enforces.
    #[serde(deserialize_with = "quantity_texts")]
    #[schema(with(amounts))]
    pub hard: ResourceList,
    /// Usage that the cluster reports.
    #[serde(deserialize_with = "quantity_texts")]
    #[schema(with(amounts))]
    pub used: ResourceList,
}

pub(super) fn row() -> Row {
    let kind =
        Kind::namespaced(POLICIES, "v1alpha1", "FederatedResourceQuota", "federatedresourcequotas");
    let about = "Limits a namespace in the whole fleet.";
    Row {
        categories: &["karmada-io"],
        columns: vec![
            Column::text("OVERALL", ".status.overall"),
            Column::text("OVERALL_USED", ".status.overallUsed"),
        ],
        ..Row::new(kind, about, QuotaSpec::schema(), QuotaStatus::schema())
    }
}

fn amounts(about: &str) -> Schema {
    map(about, quantity("Amount of the resource."))
}
