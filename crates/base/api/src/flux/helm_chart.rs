//! `HelmChart`: one chart of a source, packaged for a HelmRelease.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Artifact, source};
use crate::{
    Condition, kind,
    meta::{Object, is_zero},
    row::{Column, Row},
    schema::{HasSchema, list, text},
};

pub type HelmChart = Object<HelmChartSpec, HelmChartStatus>;

/// The chart and its source.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["chart", "interval", "sourceRef"]))]
pub struct HelmChartSpec {
    /// Name in a HelmRepository, or path in a GitRepository.
    pub chart: String,
    /// Version or range of versions, for a HelmRepository.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(default("*"))]
    pub version: String,
    /// Source of the chart, in the same namespace.
    pub source_ref: ChartSourceRef,
    /// Time between two checks for a new version.
    #[schema(duration)]
    pub interval: String,
    /// The change in a GitRepository that gives a new artifact.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(words(&["ChartVersion", "Revision"]), default("ChartVersion"))]
    pub reconcile_strategy: String,
    /// Files that are merged and replace values.yaml.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Path."))]
    pub values_files: Vec<String>,
    /// Skip values files that do not exist.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ignore_missing_values_files: bool,
    /// Stop checking for now.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
    /// Signature to verify.
    #[serde(skip_serializing_if = "Option::is_none")]
    // Untyped, because the schema keeps any field, and takes a `secretRef` of any shape.
    pub verify: Option<Value>,
}

/// A source in the namespace of the HelmChart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["kind", "name"]))]
pub struct ChartSourceRef {
    /// API version of the source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub api_version: Option<String>,
    /// Kind of the source.
    #[schema(words(&["HelmRepository", "GitRepository", "Bucket"]))]
    pub kind: String,
    /// Name of the source.
    pub name: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HelmChartStatus {
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// The artifact's revision is the version of the chart. Its digest is the SHA-256 of the archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub artifact: Option<Artifact>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub observed_chart_name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub observed_source_artifact_revision: String,
    /// The values files that exist, if `ignoreMissingValuesFiles` is set.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub observed_values_files: Vec<String>,
}

pub(super) fn row() -> Row {
    let status = source::status().fields([
        ("observedChartName", text("Name of the chart in the artifact.")),
        ("observedSourceArtifactRevision", text("Last revision of the source that was read.")),
        ("observedValuesFiles", list("Values files that were found.", text("Path."))),
        ("url", text("URL of the last artifact.")),
    ]);
    let own = [
        Column::text("Chart", ".spec.chart"),
        Column::text("Version", ".spec.version"),
        Column::text("Source Kind", ".spec.sourceRef.kind"),
        Column::text("Source Name", ".spec.sourceRef.name"),
    ];
    let shared = source::columns().into_iter().filter(|it| it.name != "URL");
    let about = "A Helm chart from a source.";
    Row {
        short_names: &["hc"],
        categories: &["flux"],
        columns: own.into_iter().chain(shared).collect(),
        ..Row::new(kind::HELM_CHART, about, HelmChartSpec::schema(), status)
    }
}
