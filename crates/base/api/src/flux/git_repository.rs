//! `GitRepository`: a Git repository that is fetched at an interval.

use serde::{Deserialize, Serialize};

use super::source::{self, Artifact, SourceStatus, VerificationMode};
use crate::{
    kind,
    meta::{LocalReference, Object},
    row::Row,
    schema::{HasSchema, Schema, anything, boolean, list, local_reference, text},
};

pub type GitRepository = Object<GitRepositorySpec, SourceStatus<GitObserved>>;

/// Address and revision of the repository.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["interval", "url"]))]
pub struct GitRepositorySpec {
    /// URL of the repository, with https, ssh or file.
    #[schema(pattern("^(https?|ssh|file)://.*$"))]
    pub url: String,
    /// Time between two fetches.
    #[schema(duration)]
    pub interval: String,
    /// Revision to check out. The default is branch master.
    #[serde(rename = "ref", skip_serializing_if = "Option::is_none")]
    pub reference: Option<GitRef>,
    /// Secret with username and password, or identity and known_hosts.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(local_reference))]
    pub secret_ref: Option<LocalReference>,
    /// Time limit for a fetch.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(duration, default("60s"))]
    pub timeout: Option<String>,
    /// Stop fetching for now.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
    /// Files to ignore, in the format of .gitignore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ignore: Option<String>,
    /// Signatures that a revision needs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify: Option<Verification>,
    /// Also fetch submodules.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub recurse_submodules: bool,
    /// Other repositories to copy into the tree.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub include: Vec<Include>,
    /// Directories to check out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Directory."))]
    pub sparse_checkout: Vec<String>,
    /// Secret with the address of a proxy.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(local_reference))]
    pub proxy_secret_ref: Option<LocalReference>,
    /// Provider of credentials.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(words(&["generic", "aws", "azure", "github"]))]
    pub provider: Option<String>,
    /// ServiceAccount that gets the credentials.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_account_name: Option<String>,
}

/// The revision to check out. If several fields are set, the first of commit, name, semver, tag and
/// branch counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct GitRef {
    /// A branch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    /// A tag.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tag: Option<String>,
    /// A range of versions. The newest tag in it is used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub semver: Option<String>,
    /// A full reference such as refs/pull/1/head.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// A commit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["secretRef"]))]
pub struct Verification {
    /// The commit, the tag, or both.
    #[schema(words(&["head", "HEAD", "Tag", "TagAndHEAD"]), default("HEAD"))]
    pub mode: VerificationMode,
    /// Secret with public keys of OpenPGP or SSH.
    #[schema(with(local_reference))]
    pub secret_ref: LocalReference,
}

/// A repository.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["repository"]))]
pub struct Include {
    /// GitRepository of the same namespace.
    #[schema(with(local_reference))]
    pub repository: LocalReference,
    /// Path to copy. The default is the root.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub from_path: String,
    /// Path of the copy. The default is the name of the GitRepository.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub to_path: String,
}

/// The settings with which the artifact of a GitRepository was made.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct GitObserved {
    #[serde(rename = "observedIgnore", skip_serializing_if = "Option::is_none")]
    pub ignore: Option<String>,
    #[serde(rename = "observedInclude", skip_serializing_if = "Vec::is_empty")]
    pub include: Vec<Include>,
    #[serde(rename = "includedArtifacts", skip_serializing_if = "Vec::is_empty")]
    pub included_artifacts: Vec<Artifact>,
    #[serde(rename = "observedRecurseSubmodules", skip_serializing_if = "std::ops::Not::not")]
    pub recurse_submodules: bool,
    #[serde(rename = "observedSparseCheckout", skip_serializing_if = "Vec::is_empty")]
    pub sparse_checkout: Vec<String>,
}

pub(super) fn row() -> Row {
    let about = "A Git repository with objects to apply.";
    Row {
        short_names: &["gitrepo"],
        categories: &["flux"],
        columns: source::columns(),
        ..Row::new(kind::GIT_REPOSITORY, about, GitRepositorySpec::schema(), status())
    }
}

fn status() -> Schema {
    source::status().fields([
        ("includedArtifacts", list("Artifacts copied into the tree.", anything("An artifact."))),
        ("observedInclude", list("Includes in use.", anything("An include."))),
        ("observedRecurseSubmodules", boolean("Whether submodules are in use.")),
        ("observedSparseCheckout", list("Directories in use.", text("Directory."))),
        ("sourceVerificationMode", text("Verification in use.")),
    ])
}
