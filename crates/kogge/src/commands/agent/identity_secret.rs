//! A copy of the agent's identity in a Secret of its cluster. With it, a pod needs no persistent
//! volume, and its successor needs no token.

use std::{collections::BTreeSet, path::Path, str::FromStr, time::Duration};

use anyhow::Context as _;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_agent::identity::Identity;
use kogge_client::{Apply, Client};
use kogge_model::Resource;
use serde_json::{Value, json};
use tokio::time::sleep;

const IDENTITY: &str = "identity.json";

/// The key with the ids of all tokens that the agent has used. A rollback brings an old one back.
const USED_TOKENS: &str = "used-tokens";

const APPLY: Apply<'_> = Apply { manager: "kogge-agent", force: true, dry_run: false };

/// The pause between two comparisons of the file with the Secret's last content.
const INTERVAL: Duration = Duration::from_secs(5);

/// `NAMESPACE/NAME`
#[derive(Clone, Debug)]
pub struct ObjectName {
    pub namespace: String,
    pub name: String,
}

impl FromStr for ObjectName {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.split('/').collect::<Vec<_>>()[..] {
            [namespace, name] if !namespace.is_empty() && !name.is_empty() => {
                Ok(Self { namespace: namespace.to_owned(), name: name.to_owned() })
            }
            _ => Err("it must be NAMESPACE/NAME"),
        }
    }
}

pub struct IdentitySecret {
    cluster: Client,
    secret: ObjectName,
    used_tokens: BTreeSet<String>,
    /// The identity that the Secret has, as JSON.
    saved: Vec<u8>,
}

impl IdentitySecret {
    /// Copies the Secret's identity to the data directory, unless that has a newer one. Fails if
    /// the Secret cannot be written, so that no token is spent on an identity that would be lost.
    pub async fn restore(cluster: &Client, name: &ObjectName, dir: &Path) -> anyhow::Result<Self> {
        let failed = || format!("could not use Secret {}/{}", name.namespace, name.name);
        let found = match cluster.get(&Resource::secrets(), &name.namespace, &name.name).await {
            Err(error) if error.is_not_found() => Value::Null,
            found => found.with_context(failed)?,
        };
        let read = |key: &str| STANDARD.decode(found["data"][key].as_str().unwrap_or_default());
        let saved = read(IDENTITY)?;
        let tokens = String::from_utf8(read(USED_TOKENS)?)?;
        let used_tokens = tokens.lines().map(str::to_owned).collect();
        let secret = Self { cluster: cluster.clone(), secret: name.clone(), used_tokens, saved };
        if secret.saved.is_empty() {
            secret.write(&[], Apply { dry_run: true, ..APPLY }).await.with_context(failed)?;
            return Ok(secret);
        }
        // The parser's error may quote the key.
        let copy = serde_json::from_slice::<Identity>(&secret.saved).ok();
        let copy = copy.context("its identity.json is not valid").with_context(failed)?;
        if Identity::read(dir)?.is_none_or(|it| it.issued < copy.issued) {
            copy.write(dir)?;
        }
        Ok(secret)
    }

    pub fn has_used(&self, token_id: &str) -> bool {
        self.used_tokens.contains(token_id)
    }

    /// Saves the identity of the data directory, at once and after each renewal. Never returns.
    pub async fn follow(mut self, dir: &Path) {
        loop {
            if let Err(error) = self.save(dir).await {
                tracing::warn!("could not save the agent's identity in its Secret: {error:#}");
            }
            sleep(INTERVAL).await;
        }
    }

    async fn save(&mut self, dir: &Path) -> anyhow::Result<()> {
        let identity = Identity::read(dir)?.context("the identity file is missing")?;
        let text = serde_json::to_vec(&identity)?;
        if text != self.saved {
            self.used_tokens.insert(identity.token_id);
            self.write(&text, APPLY).await?;
            self.saved = text;
        }
        Ok(())
    }

    async fn write(&self, identity: &[u8], options: Apply<'_>) -> Result<(), kogge_client::Error> {
        let tokens = self.used_tokens.iter().map(String::as_str).collect::<Vec<_>>().join("\n");
        let object = json!({
            "apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": self.secret.name, "namespace": self.secret.namespace},
            "data": {IDENTITY: STANDARD.encode(identity), USED_TOKENS: STANDARD.encode(tokens)},
        });
        self.cluster.apply(&Resource::secrets(), &object, options).await.map(drop)
    }
}
