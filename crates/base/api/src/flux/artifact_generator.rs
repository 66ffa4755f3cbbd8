//! `ArtifactGenerator`: copies files of sources into ExternalArtifacts.

use serde::{Deserialize, Serialize};

use super::Metadata;
use crate::{
    Condition, kind,
    meta::{Object, is_zero},
    row::{Column, Row},
    schema::{HasSchema, anything, text},
};

const SOURCE_KINDS: [&str; 5] =
    ["Bucket", "GitRepository", "OCIRepository", "HelmChart", "ExternalArtifact"];
const ALIAS: &str = "^@[a-z0-9]([a-z0-9_-]*[a-z0-9])?$";
const PATH_IN_SOURCE: &str = "^@[a-z0-9]([a-z0-9_-]*[a-z0-9])?/.*$";

pub type ArtifactGenerator = Object<ArtifactGeneratorSpec, ArtifactGeneratorStatus>;

impl ArtifactGenerator {
    /// The annotation that suspends a generator with the value `Disabled`.
    pub const RECONCILE: &str = "source.extensions.fluxcd.io/reconcile";

    pub fn is_suspended(&self) -> bool {
        let value = self.metadata.annotations.get(Self::RECONCILE);
        value.is_some_and(|it| it.eq_ignore_ascii_case("disabled"))
    }
}

/// Sources, and the artifacts to make from their files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["artifacts", "sources"]))]
#[schema(field(
    "serviceAccountName",
    text("Not supported: the ServiceAccount that may write the artifacts.")
))]
#[schema(field(
    "managedNamespaces",
    anything("Not supported: Namespaces to create for the artifacts.")
))]
pub struct ArtifactGeneratorSpec {
    /// Sources to copy from.
    #[schema(at_least_one)]
    pub sources: Vec<AliasedSource>,
    /// Directories that each get the artifacts, such as @repo/apps/{app}.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(pattern(PATH_IN_SOURCE))]
    pub path_pattern: String,
    /// ExternalArtifacts to make.
    #[schema(at_least_one)]
    pub artifacts: Vec<OutputArtifact>,
    /// Labels and annotations of all ExternalArtifacts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub common_metadata: Option<Metadata>,
}

/// A source with a short name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
#[schema(required(&["alias", "kind", "name"]))]
pub struct AliasedSource {
    /// Name of the source in this generator.
    #[schema(pattern("^[a-z0-9]([a-z0-9_-]*[a-z0-9])?$"))]
    pub alias: String,
    /// Kind of the source.
    #[schema(words(&SOURCE_KINDS))]
    pub kind: String,
    /// Name of the source.
    #[schema(not_empty)]
    pub name: String,
    /// Namespace of the source. The default is this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(not_empty)]
    pub namespace: Option<String>,
}

/// One ExternalArtifact, or one for each directory of pathPattern.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["copy", "name"]))]
#[schema(field("namespace", text("Not supported: another namespace for the ExternalArtifact.")))]
#[schema(field("inputsFrom", text("Not supported: a file with inputs for a ResourceSet.")))]
pub struct OutputArtifact {
    /// Name of the ExternalArtifact.
    #[schema(not_empty)]
    pub name: String,
    /// Source that gives the revision, as @ALIAS. The default is a digest of the files.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(pattern(ALIAS))]
    pub revision: String,
    /// Source that gives the origin revision, as @ALIAS.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(pattern(ALIAS))]
    pub origin_revision: String,
    /// Files to copy, in this order.
    #[schema(at_least_one)]
    pub copy: Vec<CopyOperation>,
}

/// Files of one source, and their place in the artifact.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
#[schema(required(&["from", "to"]))]
pub struct CopyOperation {
    /// A file, directory or glob, as @ALIAS/PATH.
    #[schema(pattern(PATH_IN_SOURCE))]
    pub from: String,
    /// Destination, as @artifact/PATH.
    #[schema(pattern("^@artifact/.*$"))]
    pub to: String,
    /// Files and directories to leave out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Glob."))]
    pub exclude: Vec<String>,
    /// Overwrite files, merge YAML files, or extract archives. The default is Overwrite.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub strategy: Option<CopyStrategy>,
    /// Copy nothing if `from` matches no file, instead of failing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub optional: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum CopyStrategy {
    #[default]
    Overwrite,
    Merge,
    Extract,
}

/// State of the last build.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ArtifactGeneratorStatus {
    /// Generation that this status is about.
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// ExternalArtifacts of the last successful build.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub inventory: Vec<GeneratedArtifact>,
    /// Revision of a staged rollout that has last run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stage: Option<crate::flux::StageRun>,
    /// Digest of the sources of the last successful build.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub observed_sources_digest: String,
    /// Last handled request to reconcile.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
}

/// An ExternalArtifact of this generator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
pub struct GeneratedArtifact {
    /// Name of the ExternalArtifact.
    pub name: String,
    /// Namespace of the ExternalArtifact.
    pub namespace: String,
    /// Digest of the tree.
    pub digest: String,
    /// Name of the archive in Flux. The hub stores no archive.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub filename: String,
}

pub(super) fn row() -> Row {
    let about = "Files of sources, combined or split into ExternalArtifacts.";
    let spec = ArtifactGeneratorSpec::schema();
    let status = ArtifactGeneratorStatus::schema();
    Row {
        short_names: &["ag"],
        categories: &["flux"],
        columns: vec![Column::age(), Column::ready(), Column::status()],
        ..Row::new(kind::ARTIFACT_GENERATOR, about, spec, status)
    }
}
