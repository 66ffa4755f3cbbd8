//! The status that GitRepository and OCIRepository share.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    Condition,
    condition::conditions,
    meta::is_zero,
    row::Column,
    schema::{HasSchema, Schema, integer, object, text},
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

/// The last fetched revision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Artifact {
    /// Branch and commit, or tag and digest.
    ///
    /// In Flux's format: `main@sha1:<commit>` or `<tag>@sha256:<digest>`.
    pub revision: String,
    /// Digest of the tree.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub digest: String,
    /// Path of the artifact.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub path: String,
    /// URL of the artifact.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub url: String,
    /// Time of the fetch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_update_time: Option<Timestamp>,
    /// Size in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size: Option<i64>,
    /// Further properties of the artifact.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(each("Value."))]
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

pub(super) fn status() -> Schema {
    object(
        "State of the last fetch.",
        [
            ("observedGeneration", integer("Generation that this status is about.")),
            ("conditions", conditions()),
            ("artifact", Artifact::schema()),
            ("observedIgnore", text("Ignore rules in use.")),
            ("lastHandledReconcileAt", text("Last handled request to reconcile.")),
        ],
    )
}

pub(super) fn columns() -> Vec<Column> {
    vec![Column::text("URL", ".spec.url"), Column::age(), Column::ready(), Column::status()]
}
