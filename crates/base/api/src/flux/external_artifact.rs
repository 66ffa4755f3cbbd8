//! `ExternalArtifact`: a source whose files an ArtifactGenerator makes.

use serde::{Deserialize, Serialize};

use super::Artifact;
use crate::{
    Condition, kind,
    meta::Object,
    row::{Column, Row},
    schema::HasSchema,
};

pub type ExternalArtifact = Object<ExternalArtifactSpec, ExternalArtifactStatus>;

/// Origin of the artifact.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ExternalArtifactSpec {
    /// Object that makes the artifact.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_ref: Option<Producer>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["kind", "name"]))]
pub struct Producer {
    /// API version of the object.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub api_version: String,
    /// Kind of the object.
    pub kind: String,
    /// Name of the object.
    pub name: String,
    /// Namespace of the object. The default is this one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
}

/// State of the artifact.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
pub struct ExternalArtifactStatus {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// The last built revision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub artifact: Option<Artifact>,
}

pub(super) fn row() -> Row {
    let about = "Files that an ArtifactGenerator has made, with objects to apply or a Helm chart.";
    let spec = ExternalArtifactSpec::schema();
    let status = ExternalArtifactStatus::schema();
    let source = Column::text("Source", ".spec.sourceRef.name");
    Row {
        short_names: &["ea"],
        categories: &["flux"],
        columns: vec![Column::age(), Column::ready(), Column::status(), source],
        ..Row::new(kind::EXTERNAL_ARTIFACT, about, spec, status)
    }
}
