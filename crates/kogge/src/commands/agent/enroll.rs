//! Gets the agent's certificate: with a token the first time, with the present certificate later.
//!
//! The private key is generated here and never leaves the agent. The agent stores its pending
//! request, with its name and key, until the hub answers. So the token is not lost, and the hub
//! signs no request that the agent has abandoned.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_agent::identity::{self, Identity};
use kogge_apiserver::pki;
use kogge_model::chain;
use kogge_protocol::{AUTHORITY_PATH, CLUSTERS, INTRODUCTION, Introduction, SIGNER, user_of};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::timeout;
use uuid::Uuid;

use super::{
    hub_client,
    hub_proxy::HubProxy,
    request::{REQUEST_TIMEOUT, Refused, Signer, certificate},
};
use crate::clock;

pub const NEW_TOKEN: &str = "create a new one on the hub with: kogge token create";

/// A token as `kogge token create` prints it: `ID.SECRET.HASH`.
#[derive(Clone)]
pub struct Token {
    pub id: String,
    secret: String,
    /// The SHA-256 hash of the public key of the hub's certificate authority, in hex.
    pin: String,
}

impl std::str::FromStr for Token {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        match text.split('.').collect::<Vec<_>>()[..] {
            [id, secret, pin] if !id.is_empty() && pin.len() == 64 => {
                Ok(Self { id: id.into(), secret: secret.into(), pin: pin.into() })
            }
            _ => bail!("the token must have the form ID.SECRET.HASH, as from: kogge token create"),
        }
    }
}

/// A certificate request that the hub has not answered yet.
#[derive(Serialize, Deserialize)]
struct Pending {
    /// The id of the token, empty for a renewal.
    token_id: String,
    name: String,
    key: String,
    request: String,
}

impl Pending {
    /// Returns the stored request if it belongs to this token, else a new one. The request is on
    /// disk when this returns.
    fn open(dir: &Path, token_id: &str, cluster: &str) -> anyhow::Result<Self> {
        let stored: Option<Self> = identity::read(&Self::path(dir)).unwrap_or_else(|error| {
            tracing::warn!(error = chain(&error), "the agent creates a new certificate request");
            None
        });
        if let Some(stored) = stored.filter(|it| it.token_id == token_id) {
            return Ok(stored);
        }
        let new = Self::new(token_id, cluster)?;
        identity::write(&Self::path(dir), &new)?;
        Ok(new)
    }

    fn new(token_id: &str, cluster: &str) -> anyhow::Result<Self> {
        let made = pki::request(&user_of(cluster), CLUSTERS)?;
        Ok(Self {
            token_id: token_id.to_owned(),
            name: format!("kogge-agent-{}", Uuid::new_v4().simple()),
            key: made.key_pem,
            request: made.request_pem,
        })
    }

    fn object(&self, introduction: &Introduction) -> anyhow::Result<Value> {
        Ok(json!({
            "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
            "metadata": {"name": self.name, "annotations": {
                INTRODUCTION: serde_json::to_string(introduction)?}},
            "spec": {
                "request": STANDARD.encode(&self.request), "signerName": SIGNER,
                "usages": ["digital signature", "client auth", "server auth"],
            },
        }))
    }

    fn path(dir: &Path) -> PathBuf {
        dir.join("pending.json")
    }
}

/// Joins the fleet with a token. The identity is on disk when this returns.
pub async fn enroll(
    dir: &Path,
    hub: &str,
    token: &Token,
    introduction: &Introduction,
) -> anyhow::Result<Identity> {
    let authority = authority(hub, &token.pin).await?;
    let bearer = json!({"token": format!("{}.{}", token.id, token.secret)});
    let client = hub_client::signer(hub, &authority, &bearer).await?;
    let (certificate, key) = request(dir, &client, &token.id, introduction).await?;
    let facts = pki::certificate_info(&certificate)?;
    let hub_id = facts.uri.as_deref().and_then(|it| it.strip_prefix("kogge://"));
    let hub_id =
        hub_id.and_then(|it| it.split('/').next()).context("the certificate contains no hub id")?;
    let identity = Identity {
        other_hubs: Vec::new(),
        name: introduction.name.clone(),
        cluster_id: introduction.id.clone(),
        hub: hub.to_owned(),
        hub_id: hub_id.to_owned(),
        token_id: token.id.clone(),
        authority,
        certificate,
        key,
        issued: clock::now(),
        expires: facts.expires,
        is_read_only: introduction.is_read_only,
    };
    identity.write(dir)?;
    identity::remove(&Pending::path(dir))?;
    Ok(identity)
}

/// Gets a certificate for a new key, with the present certificate. The new identity is on disk when
/// this returns. It has the hub's present CA, for which the agent's own CA vouches in the
/// handshake.
pub async fn renew(dir: &Path, identity: &Identity, proxy: &HubProxy) -> anyhow::Result<Identity> {
    let failed = "could not get the hub's CA";
    let hub = hub_client::certified(identity, proxy).await?;
    let authority = timeout(REQUEST_TIMEOUT, hub.raw(AUTHORITY_PATH)).await.context(failed)?;
    let authority = authority.context(failed)?;
    pki::key_id(&authority).context(failed)?;
    let client = hub_client::certified_signer(identity, proxy).await?;
    let introduction = Introduction {
        name: identity.name.clone(),
        id: identity.cluster_id.clone(),
        ..Introduction::default()
    };
    let (certificate, key) = request(dir, &client, "", &introduction).await?;
    let issued = clock::now();
    let expires = pki::certificate_info(&certificate)?.expires;
    let renewed = Identity { authority, certificate, key, issued, expires, ..identity.clone() };
    renewed.write(dir)?;
    identity::remove(&Pending::path(dir))?;
    Ok(renewed)
}

/// Returns a certificate and its key. The request stays on disk until the caller has stored both,
/// or the hub refuses it.
async fn request(
    dir: &Path,
    hub: &impl Signer,
    token_id: &str,
    introduction: &Introduction,
) -> anyhow::Result<(String, String)> {
    let pending = Pending::open(dir, token_id, &introduction.name)?;
    let result = certificate(hub, &pending.object(introduction)?).await;
    if result.as_ref().is_err_and(anyhow::Error::is::<Refused>) {
        // The next attempt creates a new request, which needs a new name.
        identity::remove(&Pending::path(dir))?;
    }
    Ok((result?, pending.key))
}

/// Returns the hub's certificate authority, if its hash is that of the token.
async fn authority(hub: &str, pin: &str) -> anyhow::Result<String> {
    // The server is not verified yet. That is safe, since the request contains no secret and the
    // response is checked against the hash.
    let client = hub_client::unverified(hub).await?;
    let pem = client.raw(AUTHORITY_PATH).await;
    let pem = pem
        .with_context(|| format!("could not get the certificate authority of the hub at {hub}"))?;
    let is_pinned =
        pem.matches("-----BEGIN").count() == 1 && pki::key_id(&pem).is_ok_and(|it| it == pin);
    if !is_pinned {
        bail!(
            "the token is for another hub than the server at {hub}: their certificate authorities \
             differ; check --hub, or, also after a rotation of the CA, {NEW_TOKEN}"
        );
    }
    Ok(pem)
}

#[cfg(test)]
mod tests {
    use kogge_model::object;

    use super::{
        super::request::tests::{Busy, refusal, signed},
        *,
    };

    #[test]
    fn token_has_three_parts() {
        let pin = "0".repeat(64);
        let token: Token = format!("abcdef.0123.{pin}").parse().expect("well formed");
        assert_eq!((token.id.as_str(), token.pin), ("abcdef", pin));
        assert!("abcdef.0123".parse::<Token>().is_err());
    }

    #[tokio::test]
    async fn request_is_kept_until_the_hub_answers() {
        let dir = tempfile::tempdir().expect("a directory");
        let introduction = Introduction { name: "eu".into(), ..Introduction::default() };
        let request = async |hub: &Busy| request(dir.path(), hub, "", &introduction).await;
        let names = |hub: &Busy| -> Vec<String> {
            hub.created().iter().map(|it| object::name(it).to_owned()).collect()
        };
        // The hub does not answer the first attempt, and fails in the second.
        let busy = Busy::default();
        request(&busy).await.expect_err("no answer");
        let name = names(&busy).remove(0);
        let failed = Busy::new([refusal(500, 0)]);
        request(&failed).await.expect_err("it failed");
        let answers = [refusal(409, 0), Ok(signed())];
        let signing = Busy::new(answers);
        let (_, key) = request(&signing).await.expect("it is signed");
        for hub in [&busy, &failed, &signing] {
            assert_eq!(names(hub), [name.as_str()]);
        }
        // Until the caller has stored the key, it gets the same one again.
        let (_, again) =
            request(&Busy::new([refusal(409, 0), Ok(signed())])).await.expect("it is signed");
        assert_eq!(again, key);
        request(&Busy::new([refusal(403, 0)])).await.expect_err("refused");
        let new = Busy::new([Ok(signed())]);
        request(&new).await.expect("it is signed");
        assert_ne!(names(&new), [name]);
    }
}
