//! The status of a HelmRelease.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Condition, flux::Inventory, meta::is_zero};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HelmReleaseStatus {
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// `NAMESPACE/NAME` of the HelmChart that the hub has created.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub helm_chart: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub storage_namespace: String,
    /// The revisions since the last successful one before the present one, newest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<ReleaseSnapshot>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inventory: Option<Inventory>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub observed_post_renderers_digest: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub observed_common_metadata_digest: String,
    #[serde(skip_serializing_if = "is_zero")]
    pub failures: i64,
    #[serde(skip_serializing_if = "is_zero")]
    pub install_failures: i64,
    #[serde(skip_serializing_if = "is_zero")]
    pub upgrade_failures: i64,
    #[serde(skip_serializing_if = "is_zero")]
    pub last_attempted_generation: i64,
    /// `install` or `upgrade`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_attempted_release_action: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_attempted_release_action_duration: String,
    /// The chart's version.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_attempted_revision: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_attempted_revision_digest: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_attempted_config_digest: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_handled_reconcile_at: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_handled_force_at: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_handled_reset_at: String,
}

/// One revision of a release. The fields are those of Flux's `Snapshot`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReleaseSnapshot {
    pub digest: String,
    pub name: String,
    pub namespace: String,
    pub version: i64,
    /// Helm's status, such as `deployed` or `failed`.
    pub status: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub action: String,
    pub chart_name: String,
    pub chart_version: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub app_version: String,
    pub config_digest: String,
    pub first_deployed: Timestamp,
    pub last_deployed: Timestamp,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleted: Option<Timestamp>,
    /// `None` until the revision has been tested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub test_hooks: Option<BTreeMap<String, TestHook>>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub oci_digest: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TestHook {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_started: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_completed: Option<Timestamp>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub phase: String,
}
