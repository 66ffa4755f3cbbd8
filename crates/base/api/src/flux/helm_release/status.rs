//! The status of a HelmRelease.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Condition, flux::Inventory, meta::is_zero, schema::HasSchema};

/// State of the release.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct HelmReleaseStatus {
    /// Generation that this status is about.
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// Namespace and name of the HelmChart that the hub has created.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub helm_chart: String,
    /// Namespace of Helm's Secrets.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub storage_namespace: String,
    /// The latest revisions, newest first.
    ///
    /// The revisions since the last successful one before the present one, newest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<ReleaseSnapshot>,
    /// Objects of the release.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inventory: Option<Inventory>,
    /// Hash of the post-renderers of the release.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub observed_post_renderers_digest: String,
    /// Hash of the common metadata of the release.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub observed_common_metadata_digest: String,
    /// Hash of the files of a chart from Git, at its last install or upgrade for the fleet.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub chart_files: String,
    /// Workloads of an instance, and its other objects that are not healthy. The worst come first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub workloads: Vec<crate::flux::LiveObject>,
    /// Labels of an instance's cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_labels: Option<crate::flux::ClusterLabels>,
    /// Last run that has applied all objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied: Option<crate::flux::Applied>,
    /// Revision of a staged rollout that has last run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stage: Option<crate::flux::StageRun>,
    /// Commit or request that is not carried out yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_request: Option<crate::flux::OpenRequest>,
    /// Switch from templates to instances, until the first instance exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub switch: Option<crate::flux::Switch>,
    /// Hash of the objects of Flux's kinds that the chart of an instance has.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub observed_flux_objects_digest: String,
    /// Objects that have left the release, and wait for their next owner or for their end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leftovers: Option<Inventory>,
    /// Time at which the first of these left.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leftovers_since: Option<Timestamp>,
    /// Failures with the present chart, values and spec.
    #[serde(skip_serializing_if = "is_zero")]
    pub failures: i64,
    /// Failed installs among them.
    #[serde(skip_serializing_if = "is_zero")]
    pub install_failures: i64,
    /// Failed upgrades among them.
    #[serde(skip_serializing_if = "is_zero")]
    pub upgrade_failures: i64,
    /// Generation of the last attempt.
    #[serde(skip_serializing_if = "is_zero")]
    pub last_attempted_generation: i64,
    /// `install` or `upgrade`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_attempted_release_action: String,
    /// Duration of that action.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_attempted_release_action_duration: String,
    /// Version of the chart in the last attempt.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_attempted_revision: String,
    /// Digest of its OCI artifact.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_attempted_revision_digest: String,
    /// Hash of the values in the last attempt.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_attempted_config_digest: String,
    /// Last handled request to reconcile.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_handled_reconcile_at: String,
    /// Last handled request to upgrade.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_handled_force_at: String,
    /// Last handled request to reset the failures.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_handled_reset_at: String,
}

/// A revision.
///
/// The fields are those of Flux's `Snapshot`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ReleaseSnapshot {
    /// Hash of the revision.
    pub digest: String,
    /// Name of the release.
    pub name: String,
    /// Namespace of its objects.
    pub namespace: String,
    /// Number of the revision.
    pub version: i64,
    /// Helm's status of the revision.
    pub status: String,
    /// The last action on the revision.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub action: String,
    /// Name of the chart.
    pub chart_name: String,
    /// Version of the chart.
    pub chart_version: String,
    /// Version of its application.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub app_version: String,
    /// Hash of the values.
    pub config_digest: String,
    /// Time of the first revision.
    pub first_deployed: Timestamp,
    /// Time of this revision.
    pub last_deployed: Timestamp,
    /// Time of the uninstall.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleted: Option<Timestamp>,
    /// Tests by name.
    ///
    /// `None` until the revision has been tested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub test_hooks: Option<BTreeMap<String, TestHook>>,
    /// Digest of the chart's OCI artifact.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub oci_digest: String,
}

/// A test.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct TestHook {
    /// Start of the test.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_started: Option<Timestamp>,
    /// End of the test.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_completed: Option<Timestamp>,
    /// Result of the test.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub phase: String,
}
