//! The record of the API server to which the hub may send a Secret's credentials.

use kogge_api::fleet::Cluster;
use kogge_model::object::{self, secret_data};
use kogge_sync::canonical;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The annotation of a Secret that holds its [`Record`].
pub const ENDPOINT: &str = kogge_api::fleet::TOKEN_ENDPOINT;

/// The server that credentials may be sent to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Record {
    pub server: String,
    #[serde(rename = "insecureSkipTLSVerification")]
    pub insecure: bool,
    /// SHA-256 of the credentials, in hex. Other credentials are new and may be for another server.
    pub credentials: String,
}

impl Record {
    pub fn new(server: &str, insecure: bool, credentials: &[u8]) -> Self {
        let credentials = canonical::hash(credentials);
        Self { server: server.to_owned(), insecure, credentials }
    }

    /// The value of [`ENDPOINT`].
    pub fn text(&self) -> String {
        serde_json::to_string(self).expect("a record is plain JSON")
    }

    pub fn of(secret: &Value) -> Option<Self> {
        serde_json::from_str(object::annotation(secret, ENDPOINT)?).ok()
    }

    /// The record for a Cluster's endpoint and the Secret's current credentials.
    pub fn wanted(cluster: &Cluster, secret: &Value) -> Option<Self> {
        let credentials =
            secret_data(secret, "token").or_else(|| secret_data(secret, "kubeconfig"))?;
        let spec = &cluster.spec;
        Some(Self::new(&spec.api_endpoint, spec.insecure_skip_tls_verification, &credentials))
    }

    /// Whether credentials for this server may be sent to `wanted`. A server stays the same when
    /// certificate checks are turned on.
    pub fn fits(&self, wanted: &Self) -> bool {
        comparable_url(&self.server) == comparable_url(&wanted.server)
            && (self.insecure || !wanted.insecure)
    }
}

/// Strips a trailing slash and the default port, so that equal URLs compare equal.
pub fn comparable_url(url: &str) -> &str {
    let url = url.trim_end_matches('/');
    if url.starts_with("https://") { url.trim_end_matches(":443") } else { url }
}
