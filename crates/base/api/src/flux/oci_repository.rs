//! `OCIRepository`: an artifact in a container registry that is pulled at an interval.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::source::{self, SourceStatus};
use crate::{
    kind,
    meta::{LocalReference, Object},
    row::Row,
    schema::{HasSchema, Schema, anything, local_reference, object, one_of, text},
};

pub type OciRepository = Object<OciRepositorySpec, SourceStatus<OciObserved>>;

/// Address and version of the artifact.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["interval", "url"]))]
pub struct OciRepositorySpec {
    /// URL of the repository, without a tag.
    #[schema(pattern("^oci://.*$"))]
    pub url: String,
    /// Time between two checks of the registry.
    #[schema(duration)]
    pub interval: String,
    /// Artifact to pull. The default is the tag latest.
    #[serde(rename = "ref", skip_serializing_if = "Option::is_none")]
    pub reference: Option<OciRef>,
    /// Layer of the artifact to use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub layer_selector: Option<LayerSelector>,
    /// Secret of the type kubernetes.io/dockerconfigjson.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(local_reference))]
    pub secret_ref: Option<LocalReference>,
    /// Secret with ca.crt, or tls.crt and tls.key.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(local_reference))]
    pub cert_secret_ref: Option<LocalReference>,
    /// Secret with the address of a proxy.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(local_reference))]
    pub proxy_secret_ref: Option<LocalReference>,
    /// ServiceAccount with imagePullSecrets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_account_name: Option<String>,
    /// Allow plain HTTP, and without certSecretRef any certificate.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub insecure: bool,
    /// Time limit for a request.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(duration, default("60s"))]
    pub timeout: Option<String>,
    /// Stop pulling for now.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
    /// Files to ignore, in the format of .gitignore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ignore: Option<String>,
    /// Provider of credentials.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(words(&["generic", "aws", "azure", "gcp"]), default("generic"))]
    pub provider: Option<String>,
    /// Signature to verify.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(|_| verify()))]
    // Untyped, because the schema keeps any field, and takes a `secretRef` of any shape.
    pub verify: Option<Value>,
}

/// The artifact to pull. If several fields are set, the first of digest, semver and tag counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct OciRef {
    /// A digest such as sha256:2c26b4.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub digest: String,
    /// A range of versions. The highest tag in it is used.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub semver: String,
    /// A regular expression that the tags of semver must match.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub semver_filter: String,
    /// A tag.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub tag: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct LayerSelector {
    /// Media type of the layer. The default is the first layer.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub media_type: String,
    /// With copy, no file is ignored.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(words(&["extract", "copy"]))]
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
    let about = "An artifact in a container registry, with objects to apply or a Helm chart.";
    Row {
        short_names: &["ocirepo"],
        categories: &["flux"],
        columns: source::columns(),
        ..Row::new(kind::OCI_REPOSITORY, about, OciRepositorySpec::schema(), status)
    }
}

/// The default makes an empty `verify` a field in use. For Flux it means cosign without a key.
fn verify() -> Schema {
    let provider = one_of("Tool that made the signature.", &["cosign", "notation"]);
    anything("Signature to verify.").fields([("provider", provider.default("cosign"))])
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
