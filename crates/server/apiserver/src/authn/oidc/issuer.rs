//! Requests to an issuer over HTTPS. OpenID Connect Discovery supplies their URLs.

use std::{net::IpAddr, sync::Arc, thread, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::{Response, Uri};
use serde_json::Value;
use tokio::sync::{Semaphore, oneshot};
use ureq::{
    Agent, Body, Proxy,
    tls::{PemItem, RootCerts, TlsConfig, parse_pem},
};

use super::keys::Key;

/// The limits for one response.
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_BYTES: u64 = 1 << 20;

/// Any caller can start a sign-in, so the requests at the same time have a limit.
const MAX_THREADS: usize = 8;

#[derive(Debug, thiserror::Error)]
pub enum IssuerError {
    #[error("the URL must start with https://, and have no user, query or fragment")]
    Url,
    #[error("the file contains no certificate in PEM format")]
    Authority,
}

#[derive(Clone)]
pub struct Issuer {
    url: String,
    agent: Agent,
    threads: Arc<Semaphore>,
}

impl Issuer {
    pub(super) fn new(url: &str, authority_pem: Option<&[u8]>) -> Result<Self, IssuerError> {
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
        Ok(Self {
            url: url.to_owned(),
            agent: kogge_fetch::agent(config.build(), kogge_fetch::Access::Machine),
            threads: Arc::new(Semaphore::new(MAX_THREADS)),
        })
    }

    pub(super) async fn keys(&self) -> Result<Vec<Key>, String> {
        self.in_thread(|issuer| {
            let discovery = issuer.discover()?;
            let url = endpoint(&discovery, "jwks_uri")?;
            let set = json(url, issuer.agent.get(url).call())?;
            let keys =
                set["keys"].as_array().ok_or_else(|| format!("{url} has no list of keys"))?;
            Ok(keys.iter().filter_map(Key::of).collect())
        })
        .await
    }

    /// Returns the URL of the issuer's page for signing in.
    pub async fn authorization_endpoint(&self) -> Result<String, String> {
        self.in_thread(|it| Ok(endpoint(&it.discover()?, "authorization_endpoint")?.to_owned()))
            .await
    }

    /// Sends a form with an authorization code to the token endpoint. Returns the unverified ID
    /// token. A public client has no `secret`.
    pub async fn redeem(
        &self,
        mut form: Vec<(&'static str, String)>,
        client_id: String,
        secret: Option<String>,
    ) -> Result<String, String> {
        self.in_thread(move |issuer| {
            let discovery = issuer.discover()?;
            let url = endpoint(&discovery, "token_endpoint")?;
            let mut request = issuer.agent.post(url).config().http_status_as_error(false).build();
            let methods = discovery["token_endpoint_auth_methods_supported"].as_array();
            let takes_basic = methods.is_none_or(|it| it.contains(&"client_secret_basic".into()));
            match secret {
                Some(secret) if takes_basic => {
                    request = request.header("authorization", basic(&client_id, &secret));
                }
                Some(secret) => form.extend([("client_id", client_id), ("client_secret", secret)]),
                None => form.push(("client_id", client_id)),
            }
            let tokens = json(url, request.send_form(form))?;
            let error = tokens["error"].as_str().unwrap_or("no ID token");
            let reason = tokens["error_description"].as_str().unwrap_or_default();
            let token = tokens["id_token"].as_str().map(str::to_owned);
            token.ok_or_else(|| {
                format!("{url} responded with {error} {reason:.300}").trim_end().to_owned()
            })
        })
        .await
    }

    /// Uses a thread of its own: with `spawn_blocking`, a silent issuer would delay the shutdown.
    async fn in_thread<T: Send + 'static>(
        &self,
        fetch: impl FnOnce(&Self) -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        let permit = self.threads.clone().acquire_owned().await;
        let issuer = self.clone();
        let (send, receive) = oneshot::channel();
        let spawned =
            thread::Builder::new().spawn(move || drop((send.send(fetch(&issuer)), permit)));
        spawned.map_err(|error| format!("could not start a thread: {error}"))?;
        receive.await.map_err(|_| "the fetch was interrupted")?
    }

    /// Returns a copy with threads of its own. So sign-ins cannot delay the fetch of keys.
    pub(super) fn separate(&self) -> Self {
        Self { threads: Arc::new(Semaphore::new(MAX_THREADS)), ..self.clone() }
    }

    fn discover(&self) -> Result<Value, String> {
        let url = format!("{}/.well-known/openid-configuration", self.url.trim_end_matches('/'));
        let discovery = json(&url, self.agent.get(&url).call())?;
        let named = &discovery["issuer"];
        if *named != self.url {
            return Err(format!("{url} names the issuer {named}, not {:?}", self.url));
        }
        Ok(discovery)
    }
}

fn endpoint<'a>(discovery: &'a Value, field: &str) -> Result<&'a str, String> {
    let url = discovery[field].as_str().filter(|it| it.starts_with("https://"));
    url.ok_or_else(|| format!("the issuer's configuration has no {field} with https://"))
}

fn json(url: &str, response: Result<Response<Body>, ureq::Error>) -> Result<Value, String> {
    let body =
        response.and_then(|mut it| it.body_mut().with_config().limit(MAX_BYTES).read_to_vec());
    let body = body.map_err(|error| format!("could not get {url}: {error}"))?;
    serde_json::from_slice(&body).map_err(|error| format!("{url} is not JSON: {error}"))
}

/// The credentials of a client, as in RFC 6749, section 2.3.1.
fn basic(client_id: &str, secret: &str) -> String {
    let encode = |it: &str| form_urlencoded::byte_serialize(it.as_bytes()).collect::<String>();
    format!("Basic {}", STANDARD.encode([client_id, secret].map(encode).join(":")))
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
