//! `GitRepository`: a Git repository that is fetched at an interval.

use serde::{Deserialize, Serialize};

use super::source::{self, Artifact, SourceStatus, VerificationMode};
use crate::meta::{LocalReference, Object};
use crate::row::Row;
use crate::schema::{
    Schema, anything, boolean, duration, list, local_reference, object, one_of, root, text,
};

pub type GitRepository = Object<GitRepositorySpec, SourceStatus<GitObserved>>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct GitRepositorySpec {
    /// `https://`, `ssh://` or `file://`.
    pub url: String,
    /// Go duration.
    pub interval: String,
    #[serde(rename = "ref", skip_serializing_if = "Option::is_none")]
    pub reference: Option<GitRef>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<LocalReference>,
    /// Go duration. The default is 60s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
    /// Lines in the format of .gitignore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ignore: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify: Option<Verification>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub recurse_submodules: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub include: Vec<Include>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sparse_checkout: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy_secret_ref: Option<LocalReference>,
    /// The default is `generic`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_account_name: Option<String>,
}

/// The revision to check out. If several fields are set, the first of commit, name, semver, tag and
/// branch counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct GitRef {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tag: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub semver: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Verification {
    pub mode: VerificationMode,
    /// The Secret with the public keys of the trusted authors.
    pub secret_ref: LocalReference,
}

/// Files of another GitRepository of the same namespace.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Include {
    pub repository: LocalReference,
    /// The default is the root.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub from_path: String,
    /// The default is the name of the GitRepository.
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
    Row {
        group: "source.toolkit.fluxcd.io",
        version: "v1",
        kind: "GitRepository",
        plural: "gitrepositories",
        singular: "gitrepository",
        short_names: &["gitrepo"],
        categories: &["flux"],
        namespaced: true,
        has_status: true,
        read_only: false,
        schema: root(
            "A Git repository with objects to apply.",
            [("spec", spec()), ("status", status())],
        )
        .required(&["spec"])
        .build(),
        columns: source::columns(),
    }
}

fn spec() -> Schema {
    object(
        "Address and revision of the repository.",
        [
            (
                "url",
                text("URL of the repository, with https, ssh or file.")
                    .pattern("^(https?|ssh|file)://.*$"),
            ),
            ("interval", duration("Time between two fetches.")),
            ("ref", git_ref()),
            (
                "secretRef",
                local_reference("Secret with username and password, or identity and known_hosts."),
            ),
            ("timeout", duration("Time limit for a fetch.").default("60s")),
            ("suspend", boolean("Stop fetching for now.")),
            ("ignore", text("Files to ignore, in the format of .gitignore.")),
            ("verify", verify()),
            ("recurseSubmodules", boolean("Also fetch submodules.")),
            ("include", list("Other repositories to copy into the tree.", include())),
            ("sparseCheckout", list("Directories to check out.", text("Directory."))),
            (
                "provider",
                one_of("Provider of credentials.", &["generic", "aws", "azure", "github"]),
            ),
            ("proxySecretRef", local_reference("Secret with the address of a proxy.")),
            ("serviceAccountName", text("ServiceAccount that gets the credentials.")),
        ],
    )
    .required(&["interval", "url"])
}

fn git_ref() -> Schema {
    object(
        "Revision to check out. The default is branch master.",
        [
            ("branch", text("A branch.")),
            ("tag", text("A tag.")),
            ("semver", text("A range of versions. The newest tag in it is used.")),
            ("name", text("A full reference such as refs/pull/1/head.")),
            ("commit", text("A commit.")),
        ],
    )
}

fn verify() -> Schema {
    let modes = ["head", "HEAD", "Tag", "TagAndHEAD"];
    object(
        "Signatures that a revision needs.",
        [
            ("mode", one_of("The commit, the tag, or both.", &modes).default("HEAD")),
            ("secretRef", local_reference("Secret with public keys of OpenPGP or SSH.")),
        ],
    )
    .required(&["secretRef"])
}

fn include() -> Schema {
    object(
        "A repository.",
        [
            ("repository", local_reference("GitRepository of the same namespace.")),
            ("fromPath", text("Path to copy. The default is the root.")),
            ("toPath", text("Path of the copy. The default is the name of the GitRepository.")),
        ],
    )
    .required(&["repository"])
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
