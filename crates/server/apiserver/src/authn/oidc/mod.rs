//! Authentication by the ID tokens of an OpenID Connect issuer.
//!
//! One task fetches the issuer's keys. A request waits for that task only if no stored key fits
//! its token. The stored keys stay in use while the issuer is down.
//!
//! Reading order: this file, `issuer` (HTTPS), `keys` (signatures), `claims` (the user).

mod claims;
mod issuer;
mod keys;

use std::{sync::Arc, time::Duration};

use jiff::Timestamp;
use tokio::{
    sync::{Notify, watch},
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use self::keys::Key;
pub use self::{
    claims::ClaimRules,
    issuer::{Issuer, IssuerError},
    keys::Algorithm,
};
use super::jwt::Jwt;
use crate::user::User;

/// The time after which a key that the issuer has withdrawn is no longer accepted.
const REFRESH_AFTER: Duration = Duration::from_mins(5);
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// The shortest pause between two fetches, since any caller can send a token with an unknown key.
const MIN_PAUSE: Duration = Duration::from_secs(1);
/// The longest time that a request waits for new keys.
const MAX_WAIT: Duration = Duration::from_secs(5);

/// Verifies ID tokens. Fetches keys until it is dropped.
pub struct Oidc {
    issuer: Issuer,
    rules: ClaimRules,
    algorithms: Vec<Algorithm>,
    fetched: watch::Receiver<Fetched>,
    refresh: Arc<Notify>,
    _task: JoinSet<()>,
}

#[derive(Default)]
struct Fetched {
    /// The keys of the last successful fetch.
    keys: Vec<Key>,
    /// The start and the error of the last finished fetch.
    started: Option<Instant>,
    error: Option<String>,
}

impl Oidc {
    /// Returns without waiting for the issuer. `authority_pem` replaces the system's authorities.
    pub fn start(
        rules: ClaimRules,
        algorithms: Vec<Algorithm>,
        authority_pem: Option<&[u8]>,
    ) -> Result<Self, IssuerError> {
        let issuer = Issuer::new(&rules.issuer, authority_pem)?;
        let (publish, fetched) = watch::channel(Fetched::default());
        let refresh = Arc::new(Notify::new());
        let mut task = JoinSet::new();
        task.spawn(follow(issuer.separate(), publish, refresh.clone()));
        Ok(Self { issuer, rules, algorithms, fetched, refresh, _task: task })
    }

    pub fn issuer(&self) -> &Issuer {
        &self.issuer
    }

    /// Whether the last fetch of the keys failed.
    pub(crate) fn is_failing(&self) -> bool {
        self.fetched.borrow().error.is_some()
    }

    /// Returns the reason why the hub would refuse an ID token.
    pub async fn refusal(&self, token: &str, now: Timestamp) -> Option<String> {
        let Some(jwt) = Jwt::parse(token) else { return Some("it is not a JWT".to_owned()) };
        self.user(&jwt, now).await.err()
    }

    /// Returns the user of a token, or the reason for its refusal.
    pub(super) async fn user(&self, jwt: &Jwt<'_>, now: Timestamp) -> Result<User, String> {
        self.rules.check_validity(jwt, now)?;
        self.check_signature(jwt).await?;
        self.rules.user(jwt)
    }

    async fn check_signature(&self, jwt: &Jwt<'_>) -> Result<(), String> {
        let algorithm = self.algorithms.iter().find(|it| jwt.header["alg"] == it.name());
        let algorithm = *algorithm.ok_or("the token's signing algorithm is not allowed")?;
        if !jwt.header["crit"].is_null() {
            return Err("the token's header crit is not supported".into());
        }
        let is_signed = |it: &Fetched| it.keys.iter().any(|key| key.has_signed(jwt, algorithm));
        if is_signed(&self.fetched.borrow()) {
            return Ok(());
        }
        let asked = Some(Instant::now());
        let mut fetched = self.fetched.clone();
        self.refresh.notify_one();
        let newer = fetched.wait_for(|it| asked <= it.started || is_signed(it));
        match timeout(MAX_WAIT, newer).await {
            Ok(Ok(it)) if is_signed(&it) => Ok(()),
            Ok(Ok(it)) => Err(it
                .error
                .as_deref()
                .unwrap_or("no key of the issuer has signed the token")
                .into()),
            _ => Err("the issuer did not send its keys in time".into()),
        }
    }
}

async fn follow(issuer: Issuer, publish: watch::Sender<Fetched>, refresh: Arc<Notify>) {
    loop {
        let started = Some(Instant::now());
        let keys = issuer.keys().await;
        let error = keys.as_ref().err().cloned();
        if error != publish.borrow().error {
            if let Some(error) = &error {
                tracing::warn!(error, "could not fetch the keys of the OIDC issuer");
            } else {
                tracing::info!("fetched the keys of the OIDC issuer");
            }
        }
        let pause = if keys.is_ok() { REFRESH_AFTER } else { RETRY_AFTER };
        publish.send_modify(|fetched| {
            let keys = keys.unwrap_or_else(|_| std::mem::take(&mut fetched.keys));
            *fetched = Fetched { keys, started, error };
        });
        sleep(MIN_PAUSE).await;
        let _ = timeout(pause, refresh.notified()).await;
    }
}
