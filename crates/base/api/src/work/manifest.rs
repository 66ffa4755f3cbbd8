//! `Work`: an object for one cluster. Works are computed when read, in namespace
//! `karmada-es-<cluster>`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    Condition, kind,
    meta::Object,
    row::{Column, Row},
    schema::HasSchema,
};

pub type Work = Object<WorkSpec, WorkStatus>;

/// Desired state of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct WorkSpec {
    /// Objects for the cluster.
    pub workload: Workload,
    /// Whether the cluster gets no changes for now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspend_dispatching: Option<bool>,
    /// Whether the objects stay on the cluster when this Work is deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preserve_resources_on_deletion: Option<bool>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Workload {
    /// Objects.
    #[schema(each("An object."))]
    pub manifests: Vec<Value>,
}

/// Report of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct WorkStatus {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// State of each object.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub manifest_statuses: Vec<ManifestStatus>,
}

/// An object.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ManifestStatus {
    /// Identity of the object.
    pub identifier: ManifestIdentifier,
    /// Status of the object on the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<Value>,
    /// Healthy, Unhealthy or Unknown.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub health: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ManifestIdentifier {
    /// Index in the list of manifests.
    pub ordinal: u32,
    /// Group.
    pub group: String,
    /// Version.
    pub version: String,
    /// Kind.
    pub kind: String,
    /// Plural name.
    pub resource: String,
    /// Namespace.
    pub namespace: String,
    /// Name.
    pub name: String,
}

pub(super) fn row() -> Row {
    let about = "Objects for one cluster. Computed when read, never stored.";
    Row {
        short_names: &["wk"],
        categories: &["karmada-io", "fleet"],
        read_only: true,
        columns: vec![
            Column::text("Workload-Kind", ".spec.workload.manifests[*].kind"),
            Column::text("Workload-Name", ".spec.workload.manifests[*].metadata.name"),
            Column::text("Applied", r#".status.conditions[?(@.type=="Applied")].status"#),
            Column::age(),
        ],
        ..Row::new(kind::WORK, about, WorkSpec::schema(), WorkStatus::schema())
    }
}
