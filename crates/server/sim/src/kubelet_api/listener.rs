//! Serves the kubelet's API and the metrics to a real API server, over TLS on loopback.
//!
//! All nodes share one port. The server does not authenticate its callers.

use std::{convert::Infallible, io, net::Ipv4Addr, sync::Arc, time::Duration};

use http::{Request, Response, StatusCode, header, request::Parts};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use jiff::Timestamp;
use kogge_apiserver::{Body, BoxError, pki::Authority, status::Failure};
use kogge_model::names;
use rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_rustls::TlsAcceptor;

use super::{Action, KubeletApi, Target};
use crate::metrics;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than the 90 s after which an API server closes an idle connection itself.
const IDLE_TIMEOUT: Duration = Duration::from_mins(2);
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    #[error("could not open a port for the kubelets")]
    Port(#[from] io::Error),
    #[error("could not create a certificate for the kubelets")]
    Certificate(#[source] BoxError),
}

/// The port of the simulated kubelets.
pub struct KubeletListener {
    socket: TcpListener,
    port: u16,
    acceptor: TlsAcceptor,
}

impl KubeletListener {
    /// Opens a free port of 127.0.0.1, with a certificate of a new authority.
    pub async fn bind(now: Timestamp) -> Result<Self, ListenError> {
        let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let acceptor = acceptor(now).map_err(ListenError::Certificate)?;
        Ok(Self { port: socket.local_addr()?.port(), socket, acceptor })
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// Serves until the future is dropped.
    pub(crate) async fn serve(self, api: Arc<KubeletApi>) {
        let mut connections = JoinSet::new();
        loop {
            match self.socket.accept().await {
                Ok((socket, _)) => {
                    connections.spawn(connection(socket, self.acceptor.clone(), api.clone()));
                }
                Err(_) => sleep(ACCEPT_RETRY).await,
            }
            while let Some(ended) = connections.try_join_next() {
                if let Ok(Err(error)) = ended {
                    tracing::debug!(%error, "a connection to the kubelets failed");
                }
            }
        }
    }
}

fn acceptor(now: Timestamp) -> Result<TlsAcceptor, BoxError> {
    let authority = Authority::create("kogge-sim-kubelet", now)?;
    let identity = authority.server(&[Ipv4Addr::LOCALHOST.to_string()], now)?;
    let certificate = CertificateDer::from_pem_slice(identity.certificate_pem.as_bytes())?;
    let key = PrivateKeyDer::from_pem_slice(identity.key_pem.as_bytes())?;
    let config =
        ServerConfig::builder_with_provider(rustls::crypto::ring::default_provider().into())
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(vec![certificate], key)?;
    Ok(Arc::new(config).into())
}

async fn connection(socket: TcpStream, tls: TlsAcceptor, api: Arc<KubeletApi>) -> io::Result<()> {
    socket.set_nodelay(true)?;
    let socket = TokioIo::new(timeout(HANDSHAKE_TIMEOUT, tls.accept(socket)).await??);
    let service = service_fn(move |request| respond(api.clone(), request));
    let mut server = http1::Builder::new();
    server.timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT);
    server.serve_connection(socket, service).with_upgrades().await.map_err(io::Error::other)
}

/// A kubelet reports errors as text, an aggregated API as a Status.
async fn respond(
    api: Arc<KubeletApi>,
    request: Request<Incoming>,
) -> Result<Response<Body>, Infallible> {
    let (request, _) = request.into_parts();
    if request.uri.path().starts_with("/apis") {
        let answer = metrics::answer(&api.metrics(), &request).await;
        let (code, body) = answer.map_or_else(|it| (it.code, it.to_status()), |it| (200, it));
        return Ok(response(code, "application/json", body.to_string()));
    }
    Ok(route(&api, &request).await.unwrap_or_else(|it| response(it.code, "text/plain", it.message)))
}

async fn route(api: &KubeletApi, request: &Parts) -> Result<Response<Body>, Failure> {
    let segments: Vec<&str> = request.uri.path().split('/').filter(|it| !it.is_empty()).collect();
    let (action, namespace, pod, container) = match segments[..] {
        ["containerLogs", namespace, pod, container] => (Action::Log, namespace, pod, container),
        ["exec", namespace, pod, container] => (Action::Exec, namespace, pod, container),
        ["attach", namespace, pod, container] => (Action::Attach, namespace, pod, container),
        ["portForward", namespace, pod] => (Action::PortForward, namespace, pod, ""),
        _ => return Err(Failure::no_such_resource()),
    };
    // Both names become part of a request with the simulator's credentials.
    names::dns_label(namespace).and(names::dns_subdomain(pod)).map_err(Failure::bad_request)?;
    api.answer(action, &Target { namespace, pod, container }, request).await
}

fn response(code: u16, content_type: &'static str, body: String) -> Response<Body> {
    let mut response = Response::new(Body::whole(body));
    *response.status_mut() = code.try_into().unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let content_type = header::HeaderValue::from_static(content_type);
    response.headers_mut().insert(header::CONTENT_TYPE, content_type);
    response
}
