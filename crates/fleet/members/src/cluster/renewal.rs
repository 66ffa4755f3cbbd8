//! Replaces the hub's token for a cluster when `token` finds it due.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::fleet::Cluster;
use kogge_client::{Credentials, NamedWrite};
use kogge_model::{ObjectKey, Resource};
use kogge_protocol::endpoint::{ENDPOINT, Record};
use kogge_state::context::Shared;
use serde_json::{Value, json};

use super::{
    REQUEST_TIMEOUT,
    credentials::{Access, access, secret_key},
    token::Renewal,
};

/// The Secret that holds a cluster's token, and the renewal that is due.
struct Due {
    secret: ObjectKey,
    credentials: Credentials,
    renewal: Renewal,
}

fn due(hub: &Shared, key: &ObjectKey) -> Option<Due> {
    let cluster = hub.cache.shared::<Cluster>(key)?;
    let access = access(&cluster, |it| hub.cache.value(it)).ok()?;
    let Access::Token(credentials) = access else { return None };
    let renewal = Renewal::of(&credentials.token)?;
    let secret = secret_key(cluster.spec.secret_ref.as_ref()?);
    (renewal.due <= (hub.now)()).then_some(Due { secret, credentials, renewal })
}

/// Requests a new token from the cluster with the current one. The agent restarts with it.
pub(super) async fn renew(hub: &Shared, key: &ObjectKey) {
    let Some(Due { secret, credentials, renewal }) = due(hub, key) else { return };
    let renewed = renew_with(hub, &key.name, &secret, &credentials, &renewal);
    let renewed = tokio::time::timeout(REQUEST_TIMEOUT, renewed).await;
    if let Err(error) =
        renewed.unwrap_or_else(|_| Err("the cluster did not answer in time".to_owned()))
    {
        let cluster = key.name.as_str();
        tracing::warn!(target: "kogge_hub::controllers::cluster::renewal", cluster, error, "could not renew the cluster's token");
    }
}

async fn renew_with(
    hub: &Shared,
    cluster: &str,
    secret: &ObjectKey,
    credentials: &Credentials,
    renewal: &Renewal,
) -> Result<(), String> {
    let dial = hub.connectors.dial(cluster);
    let namespace = &renewal.namespace;
    let account = &renewal.account;
    let own = NamedWrite::Token { namespace: namespace.clone(), account: account.clone() };
    let open = Credentials { is_read_only: false, ..credentials.clone() };
    let member = kogge_client::from_token(&open, dial).await.map_err(|it| it.to_string())?;
    let member = member.read_only_except(vec![own]);
    let accounts = Resource::service_accounts();
    let request = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
            "spec": {"expirationSeconds": renewal.life.as_secs()}});
    let answer = member.post(&accounts, namespace, account, "token", &request).await;
    let answer = answer.map_err(|it| it.chain())?;
    let token = answer.pointer("/status/token").and_then(Value::as_str);
    let token = token.ok_or("the cluster's answer contains no token")?;
    // The new token is for the same server.
    let record = Record::new(
        &credentials.server,
        credentials.insecure_skip_tls_verification,
        token.as_bytes(),
    );
    let patch = json!({
        "metadata": {"annotations": {ENDPOINT: record.text()}},
        "data": {"token": STANDARD.encode(token)},
    });
    let secrets = Resource::secrets();
    let written = hub.client.merge(&secrets, &secret.namespace, &secret.name, None, &patch);
    written.await.map(|_| ()).map_err(|it| it.chain())
}
