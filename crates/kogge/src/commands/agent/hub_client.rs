//! The agent's clients of its hub.

use anyhow::Context as _;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_agent::identity::Identity;
use kogge_client::{Address, Client};
use serde_json::{Value, json};

use super::hub_proxy::HubProxy;

/// Returns a client that uses the agent's certificate, and connects directly or through a relay.
pub async fn certified(identity: &Identity, proxy: &HubProxy) -> anyhow::Result<Client> {
    client_of(&identity.hub, &through_proxy(identity, proxy)?).await
}

/// Like [`certified`], for certificate requests.
pub async fn certified_signer(
    identity: &Identity,
    proxy: &HubProxy,
) -> anyhow::Result<kube::Client> {
    signer_of(&identity.hub, &through_proxy(identity, proxy)?).await
}

fn through_proxy(identity: &Identity, proxy: &HubProxy) -> anyhow::Result<String> {
    let mut access = identity.access();
    access.hub["server"] = format!("https://{}", proxy.address()).into();
    access.hub["tls-server-name"] = identity.hub.parse::<Address>()?.host.into();
    Ok(access.kubeconfig().to_string())
}

/// Returns a client that does not verify the hub, for agents without the hub's certificate
/// authority. It must not send secrets.
pub async fn unverified(hub: &str) -> anyhow::Result<Client> {
    let cluster = json!({"server": hub, "insecure-skip-tls-verify": true});
    client_of(hub, &kubeconfig(&cluster, &json!({}))).await
}

/// Returns the first of a hub's replicas that reports itself as ready.
pub async fn first_ready(hubs: &[String]) -> Option<&String> {
    for hub in hubs {
        let Ok(client) = unverified(hub).await else { continue };
        let asked =
            tokio::time::timeout(kogge_agent::remote_link::AGENT_HEARTBEAT, client.raw("/readyz"));
        if matches!(asked.await, Ok(Ok(_))) {
            return Some(hub);
        }
    }
    None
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
