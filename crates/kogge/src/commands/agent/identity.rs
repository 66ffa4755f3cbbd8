//! The agent's identity file: its cluster's name in the fleet, its certificate and key, and its
//! hub.

use std::{fmt, fs, io, path::Path};

use anyhow::Context as _;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_apiserver::pki;
use kogge_client::{Address, Client};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use super::hub_proxy::HubProxy;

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
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Identity");
        shown.field("name", &self.name).field("hub_id", &self.hub_id).finish_non_exhaustive()
    }
}

impl Identity {
    pub fn read(dir: &Path) -> anyhow::Result<Option<Self>> {
        read(&dir.join(FILE))
    }

    pub fn write(&self, dir: &Path) -> anyhow::Result<()> {
        write(&dir.join(FILE), self)
    }

    /// Returns this identity with a new certificate and key.
    pub fn renewed(
        &self,
        certificate: String,
        key: String,
        now: Timestamp,
    ) -> anyhow::Result<Self> {
        let facts = pki::certificate_info(&certificate)?;
        Ok(Self { certificate, key, issued: now, expires: facts.expires, ..self.clone() })
    }

    pub fn renewal_is_due(&self) -> Timestamp {
        renewal_is_due(self.issued, self.expires)
    }

    /// Returns a client of the hub that uses the certificate and connects directly or through a
    /// relay.
    pub async fn client(&self, proxy: &HubProxy) -> anyhow::Result<Client> {
        client_of(&self.hub, &self.kubeconfig(proxy)?).await
    }

    /// Returns such a client for certificate requests.
    pub async fn signer(&self, proxy: &HubProxy) -> anyhow::Result<kube::Client> {
        signer_of(&self.hub, &self.kubeconfig(proxy)?).await
    }

    fn kubeconfig(&self, proxy: &HubProxy) -> anyhow::Result<String> {
        let user = json!({
            "client-certificate-data": STANDARD.encode(&self.certificate),
            "client-key-data": STANDARD.encode(&self.key),
        });
        let cluster = json!({
            "server": format!("https://{}", proxy.address()),
            "tls-server-name": self.hub.parse::<Address>()?.host,
            "certificate-authority-data": STANDARD.encode(&self.authority),
        });
        Ok(kubeconfig(&cluster, &user))
    }
}

/// Returns the time at two thirds of a certificate's lifetime.
pub fn renewal_is_due(issued: Timestamp, expires: Timestamp) -> Timestamp {
    let life = expires.duration_since(issued);
    issued.saturating_add(life * 2 / 3).unwrap_or(expires)
}

/// Returns a client that does not verify the hub, for agents without the hub's certificate
/// authority. It must not send secrets.
pub async fn unverified(hub: &str) -> anyhow::Result<Client> {
    let cluster = json!({"server": hub, "insecure-skip-tls-verify": true});
    client_of(hub, &kubeconfig(&cluster, &json!({}))).await
}

/// Returns a client for certificate requests.
pub async fn signer(hub: &str, authority: &str, user: &Value) -> anyhow::Result<kube::Client> {
    let authority = STANDARD.encode(authority);
    let cluster = json!({"server": hub, "certificate-authority-data": authority});
    signer_of(hub, &kubeconfig(&cluster, user)).await
}

fn kubeconfig(cluster: &Value, user: &Value) -> String {
    kogge_client::kubeconfig::single("hub", cluster, user).to_string()
}

fn unusable(hub: &str) -> String {
    format!("could not use the hub's address {hub}")
}

async fn client_of(hub: &str, kubeconfig: &str) -> anyhow::Result<Client> {
    kogge_client::from_kubeconfig(kubeconfig, None).await.with_context(|| unusable(hub))
}

/// Returns a client whose errors include the hub's `Retry-After`.
async fn signer_of(hub: &str, kubeconfig: &str) -> anyhow::Result<kube::Client> {
    kogge_client::kube_client(kubeconfig).await.with_context(|| unusable(hub))
}

/// Reads a JSON file of the agent. `None` if it does not exist.
pub fn read<T: DeserializeOwned>(path: &Path) -> anyhow::Result<Option<T>> {
    let failed = || format!("could not read {}", path.display());
    match fs::read(path) {
        Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes).with_context(failed)?)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(failed),
    }
}

/// Removes a file of the agent, if it exists.
pub fn remove(path: &Path) -> anyhow::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("could not remove {}", path.display()))
        }
        _ => Ok(()),
    }
}

/// Writes a JSON file atomically, readable by its owner only.
pub fn write<T: Serialize>(path: &Path, value: &T) -> anyhow::Result<()> {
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
