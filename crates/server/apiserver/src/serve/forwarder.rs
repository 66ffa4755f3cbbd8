//! Sends requests from a follower to the leader, which authenticates and audits them.
//!
//! The leader cannot see the caller's connection. So a header has its address and the holder of its
//! certificate, sealed with the key of the server's authority. Only replicas have that key.
//! A request that was sent is never sent again.

use std::{
    io,
    net::IpAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode, Uri, Version, header};
use http_body_util::BodyExt as _;
use hyper::{
    body::Incoming,
    client::conn::http1::{self, SendRequest},
    upgrade::{self, OnUpgrade},
};
use hyper_util::rt::TokioIo;
use kogge_model::{chain, locks};
use kogge_store::replica::ReplicaState;
use rustls::{
    ClientConfig, RootCertStore,
    crypto::ring,
    pki_types::{CertificateDer, ServerName, pem::PemObject as _},
};
use serde::{Deserialize, Serialize};
use tokio::{
    net::TcpStream,
    sync::watch,
    time::{Instant, sleep, timeout},
};
use tokio_rustls::TlsConnector;

use super::Context;
use crate::{authn::CertifiedUser, body::Body, pki::CurrentAuthority, response, status::Failure};

const CALLER: &str = "kogge-caller";
const PURPOSE: &str = "caller of a replica";
/// Every server has this name. No agent can get a certificate for it, since it has a dot.
pub const REPLICA_NAME: &str = "kubernetes.default";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Shorter than the time after which the leader closes an idle connection.
const IDLE: Duration = Duration::from_secs(5);
/// The time that a former leader has to finish its answers.
const GRACE: Duration = Duration::from_millis(500);

/// The connection of a client.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Caller {
    pub address: IpAddr,
    pub peer: Option<Arc<CertifiedUser>>,
}

/// The leader of one term.
pub(super) struct Leader<'a> {
    pub address: &'a str,
    pub term: u64,
    /// This replica's leadership, which shows the end of the term.
    pub leadership: watch::Receiver<ReplicaState>,
}

pub(super) enum Sent {
    Answered(Response<Body>),
    /// Nothing has reached the leader, for this reason.
    Returned(Request<Incoming>, String),
}

pub(super) struct Forwarder {
    authority: Option<CurrentAuthority>,
    /// The newest comes last.
    idle: Arc<Mutex<Vec<Idle>>>,
    logged: Mutex<(u64, String)>,
}

struct Idle {
    term: u64,
    since: Instant,
    sender: SendRequest<Incoming>,
}

impl Forwarder {
    pub fn new(authority: Option<CurrentAuthority>) -> Self {
        Self { authority, idle: Arc::default(), logged: Mutex::default() }
    }

    /// Removes the header of a follower. Also returns the term whose leader it has meant. `None` if
    /// the request comes straight from its caller.
    pub fn take_caller(&self, headers: &mut HeaderMap) -> Result<Option<(Caller, u64)>, Failure> {
        let Some(sealed) = headers.remove(CALLER) else { return Ok(None) };
        let read = || {
            let text = self.authority.as_ref()?.get().unseal(PURPOSE, sealed.to_str().ok()?)?;
            serde_json::from_slice(&URL_SAFE_NO_PAD.decode(text).ok()?).ok()
        };
        read().map(Some).ok_or_else(|| {
            Failure::retry_soon(format!("the header {CALLER} is not from a replica of this hub"))
        })
    }

    fn seal(&self, caller: &Caller, term: u64) -> Option<HeaderValue> {
        let text = URL_SAFE_NO_PAD.encode(serde_json::to_vec(&(caller, term)).ok()?);
        self.authority.as_ref()?.get().seal(PURPOSE, &text).try_into().ok()
    }

    /// Sends a request to the leader of a term. Its answer ends with that term.
    pub async fn send(
        &self,
        leader: Leader<'_>,
        context: &Context,
        caller: &Caller,
        mut request: Request<Incoming>,
    ) -> Sent {
        let Leader { address, term, leadership } = leader;
        let Some(sealed) = self.seal(caller, term) else {
            return Sent::Returned(request, "the hub has no CA".to_owned());
        };
        let mut sender = match self.connection(address, term).await {
            Ok(sender) => sender,
            Err(error) => return Sent::Returned(request, error.to_string()),
        };
        let is_safe = request.method().is_safe();
        let upgrade = request.extensions_mut().remove::<OnUpgrade>();
        let mut deposed = deposed(leadership, term).boxed();
        prepare(&mut request, sealed);
        let sent = tokio::select! {
            sent = sender.try_send_request(request) => sent,
            () = &mut deposed => return lost(is_safe, "another replica has become the leader"),
            () = sleep(context.limits.request_timeout + IDLE) => return lost(is_safe, "it did not answer in time"),
        };
        let mut response = match sent {
            Ok(response) => response,
            Err(mut error) => {
                let Some(mut request) = error.take_message() else {
                    return lost(is_safe, &chain(&error.into_error()));
                };
                request.headers_mut().remove(CALLER);
                upgrade.map(|it| request.extensions_mut().insert(it));
                return Sent::Returned(request, chain(&error.into_error()));
            }
        };
        if let Some(upgrade) =
            upgrade.filter(|_| response.status() == StatusCode::SWITCHING_PROTOCOLS)
        {
            let both = splice(upgrade, upgrade::on(&mut response));
            tokio::spawn(futures::future::select(both.boxed(), deposed));
            return Sent::Answered(response.map(|_| Body::empty()));
        }
        self.keep(term, sender);
        let headers = response.headers_mut();
        headers.remove(header::CONNECTION);
        let mut draining =
            headers.remove(header::TRANSFER_ENCODING).map(|_| context.draining.clone());
        let interrupted = async move {
            match &mut draining {
                Some(draining) => {
                    drop(futures::future::select(draining.begun().boxed(), deposed).await);
                }
                None => deposed.await,
            }
        };
        Sent::Answered(response.map(|it| until(it, interrupted)))
    }

    async fn connection(&self, leader: &str, term: u64) -> io::Result<SendRequest<Incoming>> {
        let idle = {
            let mut all = locks::lock(&self.idle);
            all.retain(|it| it.term == term && it.since.elapsed() < IDLE && it.sender.is_ready());
            all.pop()
        };
        if let Some(idle) = idle {
            return Ok(idle.sender);
        }
        timeout(CONNECT_TIMEOUT, connect(self.authority.as_ref(), leader)).await?
    }

    /// Logs that a request has found no leader, once for each term and reason.
    pub fn log_refusal(&self, term: u64, error: &str) {
        let refusal = (term, error.to_owned());
        if std::mem::replace(&mut *locks::lock(&self.logged), refusal.clone()) != refusal {
            tracing::warn!(term, error, "this replica refuses requests that need the leader");
        }
    }

    /// Keeps a connection for further requests, once its response has been read.
    fn keep(&self, term: u64, mut sender: SendRequest<Incoming>) {
        let idle = self.idle.clone();
        tokio::spawn(async move {
            if sender.ready().await.is_ok() {
                locks::lock(&idle).push(Idle { term, since: Instant::now(), sender });
            }
        });
    }
}

/// Whether a follower could forward requests to this address.
pub async fn reaches_replica(
    authority: &CurrentAuthority,
    address: &str,
    patience: Duration,
) -> bool {
    timeout(patience, connect(Some(authority), address)).await.is_ok_and(|it| it.is_ok())
}

async fn connect(
    authority: Option<&CurrentAuthority>,
    leader: &str,
) -> io::Result<SendRequest<Incoming>> {
    let pem = authority.map(CurrentAuthority::certificate_pem).unwrap_or_default();
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
    let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(io::Error::other)?;
    let tls =
        TlsConnector::from(Arc::new(builder.with_root_certificates(roots).with_no_client_auth()));
    let stream = TcpStream::connect(leader).await?;
    stream.set_nodelay(true)?;
    let stream =
        tls.connect(ServerName::try_from(REPLICA_NAME).map_err(io::Error::other)?, stream).await?;
    let (mut sender, connection) =
        http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    tokio::spawn(connection.with_upgrades());
    sender.ready().await.map_err(io::Error::other)?;
    Ok(sender)
}

/// Makes a request of any version one of HTTP/1.1, which can be upgraded.
fn prepare(request: &mut Request<Incoming>, sealed: HeaderValue) {
    let host = request.uri().authority().and_then(|it| it.as_str().parse().ok());
    *request.uri_mut() = request.uri().path_and_query().cloned().map(Uri::from).unwrap_or_default();
    *request.version_mut() = Version::HTTP_11;
    let headers = request.headers_mut();
    headers.extend(host.map(|it| (header::HOST, it)));
    headers.insert(CALLER, sealed);
    headers.remove(header::EXPECT);
    if !headers.contains_key(header::UPGRADE) {
        headers.remove(header::CONNECTION);
    }
}

/// The answer to a request that the leader may have received.
fn lost(is_safe: bool, why: &str) -> Sent {
    let message = format!("the hub's leader has not answered: {why}");
    let failure = if is_safe {
        Failure::retry_soon(message)
    } else {
        Failure::new(
            504,
            "Timeout",
            format!("{message}; the request may or may not have been carried out"),
        )
    };
    Sent::Answered(response::failure(&failure, false))
}

/// Returns a moment after a later term has begun.
async fn deposed(mut leadership: watch::Receiver<ReplicaState>, term: u64) {
    // An error means that the store is gone.
    let _ = leadership.wait_for(|it| it.term != term).await;
    sleep(GRACE).await;
}

/// An interruption is an error, so that no client takes half a response for a whole one.
fn until(body: Incoming, interrupted: impl Future<Output = ()> + Send + 'static) -> Body {
    let chunks = body.into_data_stream().map_err(io::Error::other);
    Body::try_stream(stream::try_unfold(
        (chunks, interrupted.boxed()),
        async |(mut chunks, mut interrupted)| {
            let chunk = tokio::select! {
                biased;
                chunk = chunks.next() => chunk.transpose()?,
                () = &mut interrupted => return Err(io::ErrorKind::ConnectionAborted.into()),
            };
            Ok(chunk.map(|it| (it, (chunks, interrupted))))
        },
    ))
}

async fn splice(caller: OnUpgrade, leader: OnUpgrade) {
    let Ok((caller, leader)) = futures::try_join!(caller, leader) else { return };
    // An error ends both directions in the same way as a close.
    let _ =
        tokio::io::copy_bidirectional(&mut TokioIo::new(caller), &mut TokioIo::new(leader)).await;
}
