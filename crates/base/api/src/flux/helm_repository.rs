//! `HelmRepository`: a server or a registry with Helm charts.

use serde::{Deserialize, Serialize};

use super::{HelmChartStatus, source};
use crate::meta::{LocalReference, Object};
use crate::row::Row;
use crate::schema::{
    Schema, anything, boolean, duration, local_reference, object, one_of, root, text,
};

/// Its status has only the fields that all sources have.
pub type HelmRepository = Object<HelmRepositorySpec, HelmChartStatus>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HelmRepositorySpec {
    /// `https://`, `http://` or `oci://`.
    pub url: String,
    /// `default` or `oci`.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Go duration. The default is 1m.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval: Option<String>,
    /// Go duration. The default is 60s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<LocalReference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cert_secret_ref: Option<LocalReference>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub pass_credentials: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub insecure: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
}

impl HelmRepositorySpec {
    /// A registry has no index, so such a HelmRepository has no artifact and no Ready condition.
    pub fn is_oci(&self) -> bool {
        self.kind.as_deref() == Some("oci")
    }
}

pub(super) fn row() -> Row {
    let status = source::status().fields([("url", text("URL of the last artifact."))]);
    Row {
        group: "source.toolkit.fluxcd.io",
        version: "v1",
        kind: "HelmRepository",
        plural: "helmrepositories",
        singular: "helmrepository",
        short_names: &["helmrepo"],
        categories: &["flux"],
        namespaced: true,
        has_status: true,
        read_only: false,
        schema: root(
            "A server or a registry with Helm charts.",
            [("spec", spec()), ("status", status)],
        )
        .required(&["spec"])
        .build(),
        columns: source::columns(),
    }
}

fn spec() -> Schema {
    object(
        "Address and credentials of the repository.",
        [
            ("url", text("URL with https, http or oci.").pattern("^(http|https|oci)://.*$")),
            ("type", one_of("A server with an index.yaml, or a registry.", &["default", "oci"])),
            ("interval", duration("Time between two fetches of the index. The default is 1m.")),
            ("timeout", duration("Time limit for a request. The default is 60s.")),
            (
                "secretRef",
                local_reference("Secret with username and password, or .dockerconfigjson."),
            ),
            ("certSecretRef", local_reference("Secret with ca.crt, or tls.crt and tls.key.")),
            ("passCredentials", boolean("Send the credentials to other hosts of the index too.")),
            ("insecure", boolean("Allow plain HTTP for a registry.")),
            ("suspend", boolean("Stop fetching the index for now.")),
            (
                "provider",
                one_of("Provider of credentials.", &["generic", "aws", "azure", "gcp"])
                    .default("generic"),
            ),
            ("accessFrom", anything("Namespaces that may use the repository.")),
        ],
    )
    .required(&["url"])
}
