//! Serves a hub's metrics and health on a port of their own, with plain HTTP.
//!
//! Prometheus and a kubelet's probes then need no credentials. Also collects the metrics of the
//! store's file, which only the binary can locate.

use std::{
    fmt,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
};

use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use kogge_hub::Hub;
use kogge_metrics::{DescriptorEncoder, Encode as _, Registration, Registry, from_fn};
use tokio::net::TcpListener;

use crate::{
    hub_identity,
    plain_http::{self, Listener},
    serving::{self, Port},
};

/// The port of `kogge up`. It is the one that OpenTelemetry's exporters use for Prometheus.
pub const PORT: u16 = 9464;

/// The number of open connections. Each can hold the text of one scrape.
const CONNECTIONS: usize = 32;

/// Serves on the address of `--metrics-address`.
pub async fn listen(hub: &Hub, address: SocketAddr) -> anyhow::Result<Listener> {
    start(hub, plain_http::bind("--metrics-address", address).await?)
}

/// Serves on localhost, on `port` or, if that is taken, on a free one.
pub async fn listen_locally(hub: &Hub, port: u16) -> anyhow::Result<Listener> {
    start(hub, serving::bind(Ipv4Addr::LOCALHOST.into(), Port::Preferred(port)).await?)
}

fn start(hub: &Hub, listener: TcpListener) -> anyhow::Result<Listener> {
    // The port has no authentication, and its series name the objects of all namespaces.
    let port = listener.local_addr()?.port();
    kogge_fetch::Gate::change(|it| it.own_ports.push(port));
    let registry = hub.server().metrics().clone();
    let answer = move |request| answer(request, registry.clone());
    Listener::start(listener, |it| plain_http::serve(it, CONNECTIONS, answer))
}

async fn answer(request: Request<Incoming>, registry: Registry) -> Response<Full<Bytes>> {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return plain_http::text(StatusCode::METHOD_NOT_ALLOWED, "the method must be GET or HEAD");
    }
    match request.uri().path() {
        "/metrics" => plain_http::metrics(&registry).await,
        // The port opens after the API. A hub in recovery is ready, since the administrator needs
        // its API to end the recovery.
        "/healthz" | "/livez" | "/readyz" => plain_http::text(StatusCode::OK, "ok"),
        _ => plain_http::text(
            StatusCode::NOT_FOUND,
            "not found; the paths are /metrics, /healthz, /livez and /readyz",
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
