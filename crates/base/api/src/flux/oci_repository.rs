//! `OCIRepository`: an artifact in a container registry that is pulled at an interval.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::source::{self, SourceStatus};
use crate::meta::{LocalReference, Object};
use crate::row::Row;
use crate::schema::{
    Schema, anything, boolean, duration, local_reference, object, one_of, root, text,
};

pub type OciRepository = Object<OciRepositorySpec, SourceStatus<OciObserved>>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OciRepositorySpec {
    /// `oci://HOST/PATH`, without a tag or a digest.
    pub url: String,
    /// Go duration.
    pub interval: String,
    #[serde(rename = "ref", skip_serializing_if = "Option::is_none")]
    pub reference: Option<OciRef>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub layer_selector: Option<LayerSelector>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<LocalReference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cert_secret_ref: Option<LocalReference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy_secret_ref: Option<LocalReference>,
    /// The ServiceAccount whose `imagePullSecrets` have the credentials.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_account_name: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub insecure: bool,
    /// Go duration. The default is 60s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
    /// Lines in the format of .gitignore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ignore: Option<String>,
    /// The default is `generic`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify: Option<Value>,
}

/// The artifact to pull. If several fields are set, the first of digest, semver and tag counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OciRef {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub digest: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub semver: String,
    /// A regular expression. `semver` selects among the tags that match it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub semver_filter: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub tag: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LayerSelector {
    /// The default is the first layer.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub media_type: String,
    /// `extract`, the default, or `copy`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub operation: String,
}

/// The settings with which the artifact of an OCIRepository was made.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OciObserved {
    #[serde(rename = "observedIgnore", skip_serializing_if = "Option::is_none")]
    pub ignore: Option<String>,
    #[serde(rename = "observedLayerSelector", skip_serializing_if = "Option::is_none")]
    pub layer_selector: Option<LayerSelector>,
}

pub(super) fn row() -> Row {
    let status = source::status().fields([
        ("observedLayerSelector", layer_selector()),
        ("url", text("URL of the last artifact.")),
    ]);
    Row {
        group: "source.toolkit.fluxcd.io",
        version: "v1",
        kind: "OCIRepository",
        plural: "ocirepositories",
        singular: "ocirepository",
        short_names: &["ocirepo"],
        categories: &["flux"],
        namespaced: true,
        has_status: true,
        read_only: false,
        schema: root(
            "An artifact in a container registry, with objects to apply or a Helm chart.",
            [("spec", spec()), ("status", status)],
        )
        .required(&["spec"])
        .build(),
        columns: source::columns(),
    }
}

fn spec() -> Schema {
    let providers = ["generic", "aws", "azure", "gcp"];
    object(
        "Address and version of the artifact.",
        [
            ("url", text("URL of the repository, without a tag.").pattern("^oci://.*$")),
            ("interval", duration("Time between two checks of the registry.")),
            ("ref", oci_ref()),
            ("layerSelector", layer_selector()),
            ("secretRef", local_reference("Secret of the type kubernetes.io/dockerconfigjson.")),
            ("certSecretRef", local_reference("Secret with ca.crt, or tls.crt and tls.key.")),
            ("proxySecretRef", local_reference("Secret with the address of a proxy.")),
            ("serviceAccountName", text("ServiceAccount with imagePullSecrets.")),
            ("insecure", boolean("Allow plain HTTP, and without certSecretRef any certificate.")),
            ("timeout", duration("Time limit for a request.").default("60s")),
            ("suspend", boolean("Stop pulling for now.")),
            ("ignore", text("Files to ignore, in the format of .gitignore.")),
            ("provider", one_of("Provider of credentials.", &providers).default("generic")),
            ("verify", verify()),
        ],
    )
    .required(&["interval", "url"])
}

/// The default makes an empty `verify` a field in use. For Flux it means cosign without a key.
fn verify() -> Schema {
    let provider = one_of("Tool that made the signature.", &["cosign", "notation"]);
    anything("Signature to verify.").fields([("provider", provider.default("cosign"))])
}

fn oci_ref() -> Schema {
    object(
        "Artifact to pull. The default is the tag latest.",
        [
            ("digest", text("A digest such as sha256:2c26b4.")),
            ("semver", text("A range of versions. The highest tag in it is used.")),
            ("semverFilter", text("A regular expression that the tags of semver must match.")),
            ("tag", text("A tag.")),
        ],
    )
}

fn layer_selector() -> Schema {
    object(
        "Layer of the artifact to use.",
        [
            ("mediaType", text("Media type of the layer. The default is the first layer.")),
            ("operation", one_of("With copy, no file is ignored.", &["extract", "copy"])),
        ],
    )
}
