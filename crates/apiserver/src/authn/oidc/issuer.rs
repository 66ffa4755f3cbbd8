//! Fetches the keys of an issuer over HTTPS, as OpenID Connect Discovery describes it.

use std::{net::IpAddr, thread, time::Duration};

use http::Uri;
use serde_json::Value;
use tokio::sync::oneshot;
use ureq::{
    Agent, Proxy,
    tls::{PemItem, RootCerts, TlsConfig, parse_pem},
};

use super::keys::Key;

/// The limits for one response.
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_BYTES: u64 = 1 << 20;

#[derive(Debug, thiserror::Error)]
pub enum IssuerError {
    #[error("the URL must start with https://, and have no user, query or fragment")]
    Url,
    #[error("the file contains no certificate in PEM format")]
    Authority,
}

#[derive(Clone)]
pub(super) struct Issuer {
    url: String,
    agent: Agent,
}

impl Issuer {
    pub fn new(url: &str, authority_pem: Option<&[u8]>) -> Result<Self, IssuerError> {
        let uri: Uri = url.parse().map_err(|_| IssuerError::Url)?;
        let has_host = uri.authority().is_some_and(|it| !it.as_str().contains('@'));
        if uri.scheme_str() != Some("https") || !has_host || url.contains(['?', '#']) {
            return Err(IssuerError::Url);
        }
        let roots = authority_pem.map_or(Ok(RootCerts::PlatformVerifier), roots)?;
        let config = Agent::config_builder()
            .https_only(true)
            .proxy(Proxy::try_from_env().filter(|_| !is_loopback(&uri)))
            .max_idle_connections(0)
            .user_agent(concat!("kogge/", env!("CARGO_PKG_VERSION")))
            .timeout_global(Some(TIMEOUT))
            .tls_config(TlsConfig::builder().root_certs(roots).build());
        Ok(Self { url: url.to_owned(), agent: config.build().into() })
    }

    /// Uses a thread of its own: with `spawn_blocking`, a silent issuer would delay the shutdown.
    pub async fn keys(&self) -> Result<Vec<Key>, String> {
        let (issuer, (send, receive)) = (self.clone(), oneshot::channel());
        let spawned = thread::Builder::new().spawn(move || drop(send.send(issuer.fetch())));
        spawned.map_err(|error| format!("could not start a thread: {error}"))?;
        receive.await.map_err(|_| "the fetch was interrupted")?
    }

    fn fetch(&self) -> Result<Vec<Key>, String> {
        let url = format!("{}/.well-known/openid-configuration", self.url.trim_end_matches('/'));
        let discovery = self.get(&url)?;
        let named = &discovery["issuer"];
        if *named != self.url {
            return Err(format!("{url} names the issuer {named}, not {:?}", self.url));
        }
        let url = discovery["jwks_uri"].as_str().ok_or_else(|| format!("{url} has no jwks_uri"))?;
        let set = self.get(url)?;
        let keys = set["keys"].as_array().ok_or_else(|| format!("{url} has no list of keys"))?;
        Ok(keys.iter().filter_map(Key::of).collect())
    }

    fn get(&self, url: &str) -> Result<Value, String> {
        let response = self.agent.get(url).call();
        let body =
            response.and_then(|mut it| it.body_mut().with_config().limit(MAX_BYTES).read_to_vec());
        let body = body.map_err(|error| format!("could not get {url}: {error}"))?;
        serde_json::from_slice(&body).map_err(|error| format!("{url} is not JSON: {error}"))
    }
}

fn roots(pem: &[u8]) -> Result<RootCerts, IssuerError> {
    let certificate = |item| match item {
        Ok(PemItem::Certificate(it)) => Some(it),
        _ => None,
    };
    let found: Vec<_> = parse_pem(pem).take_while(Result::is_ok).filter_map(certificate).collect();
    if found.is_empty() { Err(IssuerError::Authority) } else { Ok(found.into()) }
}

fn is_loopback(uri: &Uri) -> bool {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|it: IpAddr| it.is_loopback())
}
