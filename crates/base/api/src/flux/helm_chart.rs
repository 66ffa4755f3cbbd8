//! `HelmChart`: one chart of a source, packaged for a HelmRelease.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Artifact, source};
use crate::Condition;
use crate::meta::{Object, is_zero};
use crate::row::{Column, Row};
use crate::schema::{Schema, anything, boolean, duration, list, object, one_of, root, text};

pub type HelmChart = Object<HelmChartSpec, HelmChartStatus>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HelmChartSpec {
    /// The name in a HelmRepository, or the path in a GitRepository.
    pub chart: String,
    /// A version or a range. Empty means `*`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub version: String,
    pub source_ref: ChartSourceRef,
    /// Go duration.
    pub interval: String,
    /// `ChartVersion` or `Revision`. Empty means the first.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reconcile_strategy: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub values_files: Vec<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ignore_missing_values_files: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify: Option<Value>,
}

/// A source in the namespace of the HelmChart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ChartSourceRef {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub api_version: Option<String>,
    pub kind: String,
    pub name: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HelmChartStatus {
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// Its revision is the version of the chart. Its digest is the SHA-256 of the archive.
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
    Row {
        group: "source.toolkit.fluxcd.io",
        version: "v1",
        kind: "HelmChart",
        plural: "helmcharts",
        singular: "helmchart",
        short_names: &["hc"],
        categories: &["flux"],
        namespaced: true,
        has_status: true,
        read_only: false,
        schema: root("A Helm chart from a source.", [("spec", spec()), ("status", status)])
            .required(&["spec"])
            .build(),
        columns: own.into_iter().chain(shared).collect(),
    }
}

fn spec() -> Schema {
    let source = object(
        "Source of the chart, in the same namespace.",
        [
            ("apiVersion", text("API version of the source.")),
            ("kind", one_of("Kind of the source.", &["HelmRepository", "GitRepository", "Bucket"])),
            ("name", text("Name of the source.")),
        ],
    );
    let strategy = one_of(
        "The change in a GitRepository that gives a new artifact.",
        &["ChartVersion", "Revision"],
    );
    object(
        "The chart and its source.",
        [
            ("chart", text("Name in a HelmRepository, or path in a GitRepository.")),
            ("version", text("Version or range of versions, for a HelmRepository.").default("*")),
            ("sourceRef", source.required(&["kind", "name"])),
            ("interval", duration("Time between two checks for a new version.")),
            ("reconcileStrategy", strategy.default("ChartVersion")),
            ("valuesFiles", list("Files that are merged and replace values.yaml.", text("Path."))),
            ("ignoreMissingValuesFiles", boolean("Skip values files that do not exist.")),
            ("suspend", boolean("Stop checking for now.")),
            ("verify", anything("Signature to verify.")),
        ],
    )
    .required(&["chart", "interval", "sourceRef"])
}
