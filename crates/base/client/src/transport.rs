//! Sends requests to one API server, with TLS and the current credentials of its user.

use std::sync::{Arc, Mutex};

use http::{HeaderValue, Request, Response, StatusCode, header};
use kogge_model::locks;
use kube::{Config, client::Body};
use rustls::sign::CertifiedKey;
use tower::BoxError;

use crate::{
    dial::{self, Dial},
    login::Login,
    multiplex::{SILENCE, Watches},
    tls,
};

/// An API server takes the text before the slash as the field manager of a request that names none.
/// That must not be `kogge`, the manager of the objects that an agent has applied.
const USER_AGENT: &str = concat!("kogge-client/", env!("CARGO_PKG_VERSION"));

pub(crate) struct Transport {
    config: Config,
    dial: Dial,
    server: Option<tls::Server>,
    login: Arc<Login>,
    /// Watches share an HTTP/2 connection.
    multiplexes: bool,
    /// Created at the first request.
    pool: Mutex<Option<Pool>>,
}

/// The connections with one client certificate.
struct Pool {
    identity: Option<Arc<CertifiedKey>>,
    client: kube::Client,
}

impl Transport {
    pub fn new(config: Config, dial: Dial, server: Option<tls::Server>, login: Login) -> Self {
        Self {
            config,
            dial,
            server,
            login: Arc::new(login),
            multiplexes: false,
            pool: Mutex::default(),
        }
    }

    /// Returns a transport with the same credentials, for kogge's own requests and watches.
    pub fn for_own_requests(&self) -> Self {
        let mut config = self.config.clone();
        config.read_timeout = Some(SILENCE);
        config.write_timeout = Some(SILENCE);
        let dial = self.dial.clone();
        let server = self.server.clone();
        let login = self.login.clone();
        Self { config, dial, server, login, multiplexes: true, pool: Mutex::default() }
    }

    pub fn without_timeout(mut self) -> Self {
        self.config.read_timeout = None;
        self.config.write_timeout = None;
        self
    }

    pub fn config(&self) -> &Config {
        &self.config
    }

    pub fn is_signing_in(&self) -> bool {
        self.login.is_renewing()
    }

    /// Closes the idle connections. Later requests use none of the others.
    pub fn reset(&self) {
        locks::lock(&self.pool).take();
    }

    pub async fn send(&self, mut request: Request<Body>) -> Result<Response<Body>, BoxError> {
        let credential = self.login.credential().await?;
        let headers = request.headers_mut();
        headers.entry(header::USER_AGENT).or_insert(HeaderValue::from_static(USER_AGENT));
        if let Some(authorization) = credential.authorization {
            headers.insert(header::AUTHORIZATION, authorization);
        }
        let response = self.pool(credential.identity)?.send(request).await?;
        if response.status() == StatusCode::UNAUTHORIZED {
            self.login.refused().await;
        }
        Ok(response)
    }

    /// A connection keeps the certificate of its handshake, so a new one needs new connections.
    fn pool(&self, identity: Option<Arc<CertifiedKey>>) -> kube::Result<kube::Client> {
        let mut pool = locks::lock(&self.pool);
        let certificates = |it: &Option<Arc<CertifiedKey>>| it.as_ref().map(Arc::as_ptr);
        match &*pool {
            Some(it) if certificates(&it.identity) == certificates(&identity) => {
                Ok(it.client.clone())
            }
            _ => {
                let dial = match &self.server {
                    Some(server) => server.secure(self.dial.clone(), identity.clone()),
                    None => self.dial.clone(),
                };
                let server = self.server.as_ref().filter(|_| self.multiplexes);
                let http2 = server.map(|it| it.secure_http2(self.dial.clone(), identity.clone()));
                let client = dial::client(&self.config, dial, http2.map(Watches::new))?;
                Ok(pool.insert(Pool { identity, client }).client.clone())
            }
        }
    }
}
