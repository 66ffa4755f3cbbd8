//! The status that GitRepository and OCIRepository share.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    Condition,
    condition::conditions,
    meta::is_zero,
    row::Column,
    schema::{HasSchema, Schema, integer, map, object, text, time},
};

/// The status of a source. `Observed` has the settings with which the artifact was made.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SourceStatus<Observed> {
    #[serde(default, skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub artifact: Option<Artifact>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
    /// The signatures that were verified for the artifact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_verification_mode: Option<VerificationMode>,
    #[serde(flatten)]
    pub observed: Observed,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Artifact {
    /// In Flux's format: `main@sha1:<commit>` or `<tag>@sha256:<digest>`.
    pub revision: String,
    /// Digest of the tree.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub digest: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub path: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub url: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_update_time: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size: Option<i64>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

/// The Git objects whose signatures are verified.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum VerificationMode {
    #[default]
    #[serde(rename = "HEAD", alias = "head")]
    Head,
    Tag,
    #[serde(rename = "TagAndHEAD")]
    TagAndHead,
}

impl VerificationMode {
    /// Whether this mode makes all checks of `other`.
    pub fn covers(self, other: Self) -> bool {
        self == other || self == Self::TagAndHead
    }
}

fn artifact() -> Schema {
    object(
        "The last fetched revision.",
        [
            ("revision", text("Branch and commit, or tag and digest.")),
            ("digest", text("Digest of the tree.")),
            ("path", text("Path of the artifact.")),
            ("url", text("URL of the artifact.")),
            ("lastUpdateTime", time("Time of the fetch.")),
            ("size", integer("Size in bytes.")),
            ("metadata", map("Further properties of the artifact.", text("Value."))),
        ],
    )
}

pub(super) fn status() -> Schema {
    object(
        "State of the last fetch.",
        [
            ("observedGeneration", integer("Generation that this status is about.")),
            ("conditions", conditions()),
            ("artifact", artifact()),
            ("observedIgnore", text("Ignore rules in use.")),
            ("lastHandledReconcileAt", text("Last handled request to reconcile.")),
        ],
    )
}

pub(super) fn columns() -> Vec<Column> {
    vec![
        Column::text("URL", ".spec.url"),
        Column::age(),
        Column::text("Ready", r#".status.conditions[?(@.type=="Ready")].status"#),
        Column::text("Status", r#".status.conditions[?(@.type=="Ready")].message"#),
    ]
}
