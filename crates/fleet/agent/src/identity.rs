//! The agent's identity file: its cluster's name in the fleet, its certificate and key, and its
//! hub. The functions for JSON files also serve the agent's other files.

use std::{fmt, fs, io, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_client::{
    command_error::{Context as _, Result},
    kubeconfig_files::Access,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::json;

const FILE: &str = "identity.json";

/// The identity of an agent. `Debug` leaves out the key.
#[derive(Clone, Serialize, Deserialize)]
pub struct Identity {
    /// The cluster's name in the fleet.
    pub name: String,
    /// The uid of the cluster's namespace kube-system.
    pub cluster_id: String,
    /// The URL of the hub.
    pub hub: String,
    /// The URLs of further replicas of the hub.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_hubs: Vec<String>,
    /// The id of the hub's store.
    pub hub_id: String,
    /// The id of the token with which the agent joined.
    pub token_id: String,
    /// The hub's certificate authority, PEM. The agent trusts no other.
    pub authority: String,
    /// PEM
    pub certificate: String,
    /// PEM
    pub key: String,
    pub issued: Timestamp,
    pub expires: Timestamp,
    /// The mode of the agent's last start, for `kogge doctor`. Only the agent's flag decides it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_read_only: bool,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Identity");
        shown.field("name", &self.name).field("hub_id", &self.hub_id).finish_non_exhaustive()
    }
}

impl Identity {
    pub fn read(dir: &Path) -> Result<Option<Self>> {
        read(&dir.join(FILE))
    }

    pub fn write(&self, dir: &Path) -> Result<()> {
        write(&dir.join(FILE), self)
    }

    pub fn renewal_is_due(&self) -> Timestamp {
        renewal_is_due(self.issued, self.expires)
    }

    /// Returns the hub's address and the agent's credentials as entries of a kubeconfig.
    pub fn access(&self) -> Access {
        let authority = STANDARD.encode(&self.authority);
        let hub = json!({"server": self.hub, "certificate-authority-data": authority});
        let user = json!({
            "client-certificate-data": STANDARD.encode(&self.certificate),
            "client-key-data": STANDARD.encode(&self.key),
        });
        Access { hub, user, namespace: None, cluster: None }
    }
}

/// Returns the time at two thirds of a certificate's lifetime.
pub fn renewal_is_due(issued: Timestamp, expires: Timestamp) -> Timestamp {
    let life = expires.duration_since(issued);
    issued.saturating_add(life * 2 / 3).unwrap_or(expires)
}

/// Reads a JSON file of the agent. `None` if it does not exist.
pub fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>> {
    let failed = || format!("could not read {}", path.display());
    match fs::read(path) {
        Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes).with_context(failed)?)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(failed),
    }
}

/// Removes a file of the agent, if it exists.
pub fn remove(path: &Path) -> Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("could not remove {}", path.display()))
        }
        _ => Ok(()),
    }
}

/// Writes a JSON file atomically, readable by its owner only.
pub fn write<T: Serialize>(path: &Path, value: &T) -> Result<()> {
    let failed = || format!("could not write {}", path.display());
    let text = serde_json::to_vec_pretty(value).with_context(failed)?;
    kogge_files::replace(path, &text).with_context(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity() -> Identity {
        serde_json::from_value(json!({
            "name": "eu", "cluster_id": "1", "hub": "https://hub", "hub_id": "one",
            "token_id": "abcdef", "authority": "", "certificate": "", "key": "s3cret",
            "issued": "2026-01-01T00:00:00Z", "expires": "2026-01-02T00:00:00Z",
        }))
        .expect("an identity")
    }

    #[test]
    fn debug_output_contains_no_key() {
        assert_eq!(format!("{:?}", identity()), r#"Identity { name: "eu", hub_id: "one", .. }"#);
    }

    #[test]
    fn certificate_is_renewed_at_two_thirds_of_its_lifetime() {
        let remaining = |now: &str| {
            let now: Timestamp = now.parse().expect("a time");
            identity().renewal_is_due().duration_since(now)
        };
        assert!(remaining("2026-01-01T15:59:59.999Z").is_positive());
        assert!(remaining("2026-01-01T16:00:00Z").is_zero());
    }
}
