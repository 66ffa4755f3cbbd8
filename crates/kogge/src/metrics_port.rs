//! Serves a hub's metrics and health on a port of their own, with plain HTTP.
//!
//! Prometheus and a kubelet's probes then need no credentials. Also collects the metrics of the
//! store's file, which only the binary can locate.

use std::{
    fmt,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    sync::Arc,
};

use bytes::Bytes;
use futures::future::OptionFuture;
use http::{Method, Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use kogge_hub::Hub;
use kogge_metrics::{DescriptorEncoder, Encode as _, Registration, Registry, from_fn};
use kogge_store::replica::Replica;
use tokio::{net::TcpListener, sync::watch};

use crate::{
    hub_identity,
    plain_http::{self, Listener},
    serving::{self, Port},
};

/// The port of `kogge up`. It is the one that OpenTelemetry's exporters use for Prometheus.
pub const PORT: u16 = 9464;

/// The number of open connections. Each can hold the text of one scrape.
const CONNECTIONS: usize = 32;

/// The hub whose state a port shows.
#[derive(Clone)]
pub struct Source {
    /// A replica gets another one when it becomes the leader.
    pub registry: watch::Receiver<Registry>,
    pub replica: Option<Arc<Replica>>,
}

impl From<&Hub> for Source {
    fn from(hub: &Hub) -> Self {
        let (_, registry) = watch::channel(hub.server().metrics().clone());
        Self { registry, replica: None }
    }
}

/// Serves on the address of `--metrics-address`.
pub async fn listen(source: Source, address: SocketAddr) -> anyhow::Result<Listener> {
    start(source, plain_http::bind("--metrics-address", address).await?)
}

pub async fn listen_if_set(
    source: Source,
    address: Option<SocketAddr>,
) -> anyhow::Result<Option<Listener>> {
    OptionFuture::from(address.map(|it| listen(source, it))).await.transpose()
}

/// Serves on localhost, on `port` or, if that is taken, on a free one.
pub async fn listen_locally(hub: &Hub, port: u16) -> anyhow::Result<Listener> {
    start(hub.into(), serving::bind(Ipv4Addr::LOCALHOST.into(), Port::Preferred(port)).await?)
}

fn start(source: Source, listener: TcpListener) -> anyhow::Result<Listener> {
    // The port has no authentication, and its series name the objects of all namespaces.
    let port = listener.local_addr()?.port();
    kogge_fetch::Gate::change(|it| it.own_ports.push(port));
    let answer = move |request| answer(request, source.clone());
    Listener::start(listener, |it| plain_http::serve(it, CONNECTIONS, answer))
}

async fn answer(
    request: Request<Incoming>,
    Source { registry, replica }: Source,
) -> Response<Full<Bytes>> {
    let registry = registry.borrow().clone();
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return plain_http::text(StatusCode::METHOD_NOT_ALLOWED, "the method must be GET or HEAD");
    }
    match request.uri().path() {
        "/metrics" => plain_http::metrics(&registry).await,
        "/readyz" if replica.as_ref().is_some_and(|it| !it.is_ready()) => plain_http::text(
            StatusCode::SERVICE_UNAVAILABLE,
            "this replica is stopping, or has lost etcd",
        ),
        "/leader" if replica.is_some_and(|it| !it.has_permit()) => {
            plain_http::text(StatusCode::SERVICE_UNAVAILABLE, "this replica is not the leader")
        }
        // The port opens after the API. A hub in recovery is ready, since the administrator needs
        // its API to end the recovery.
        "/healthz" | "/livez" | "/readyz" | "/leader" => plain_http::text(StatusCode::OK, "ok"),
        _ => plain_http::text(
            StatusCode::NOT_FOUND,
            "not found; the paths are /metrics, /healthz, /livez, /readyz and /leader",
        ),
    }
}

/// Adds the sizes of the store in the data directory `dir`, and of its disk.
pub fn register_disk(hub: &Hub, dir: &Path) -> Registration {
    let store = dir.join(hub_identity::STORE);
    hub.server().metrics().register(from_fn(move |out| collect_disk(&store, out)))
}

fn collect_disk(store: &Path, out: &mut DescriptorEncoder) -> fmt::Result {
    if let Ok(file) = store.metadata() {
        out.gauge("apiserver_storage_size_bytes", "Size of the store's file.", file.len())?;
    }
    let Ok(disk) = rustix::fs::statvfs(store) else { return Ok(()) };
    let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
    out.gauge("kogge_store_disk_size_bytes", "Size of the store's disk.", bytes(disk.f_blocks))?;
    let help = "Free space on the store's disk.";
    out.gauge("kogge_store_disk_available_bytes", help, bytes(disk.f_bavail))
}
