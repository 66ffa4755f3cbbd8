//! The agent's status server, plain HTTP: health checks, metrics, and the agent's view of the
//! fleet.
//!
//! It answers from the start of the process, before the agent has joined and without a hub.

use std::{
    net::SocketAddr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::Context as _;
use bytes::Bytes;
use http::{Response, StatusCode};
use http_body_util::Full;
use kogge_metrics::{Encode as _, Process, Registry, from_fn};
use tokio::{net::TcpListener, time::sleep};

use super::{gossip::Listen, metrics::AgentMetrics};
use crate::plain_http::{self, text};

/// The default address.
pub const ADDRESS: &str = "127.0.0.1:7948";

/// The largest number of connections at the same time.
const MAX_CONNECTIONS: usize = 32;

/// The pause between attempts to listen.
const LISTEN_RETRY: Duration = Duration::from_secs(10);

const PATHS: &str = "not found; the paths are /healthz, /livez, /readyz, /metrics and /gossip";

/// Cheap to clone. All clones share their state.
#[derive(Clone, Default)]
pub struct Status {
    /// Set when the agent has its certificate and runs.
    agent: Arc<OnceLock<Arc<AgentMetrics>>>,
    /// A standby is ready, so that `helm --wait` and rollouts end.
    is_standby: Arc<AtomicBool>,
    registry: Registry,
}

impl Status {
    pub(super) fn set_running(&self, agent: Arc<AgentMetrics>) {
        self.agent.get_or_init(|| agent);
    }

    pub(super) fn set_standby(&self, is_standby: bool) {
        self.is_standby.store(is_standby, Ordering::Relaxed);
    }

    /// Never returns. The agent also works while its address is in use.
    pub(super) async fn serve(&self, address: Option<Listen>) {
        let address = match address {
            Some(Listen::Disabled) => return std::future::pending().await,
            Some(Listen::At(address)) => Some(address),
            None => None,
        };
        let listener = loop {
            match listen(address).await {
                Ok(listener) => break listener,
                Err(error) => tracing::warn!("the status server has not started: {error:#}"),
            }
            sleep(LISTEN_RETRY).await;
        };
        let agent = self.agent.clone();
        let _process = self.registry.register(Process);
        let _agent = self.registry.register(from_fn(move |out| {
            let help = "Whether the agent has its certificate and has reached its cluster.";
            out.gauge("kogge_agent_enrolled", help, u32::from(agent.get().is_some()))?;
            agent.get().map_or(Ok(()), |it| it.encode(out))
        }));
        let status = self.clone();
        plain_http::serve(listener, MAX_CONNECTIONS, move |request| {
            let status = status.clone();
            let path = request.uri().path().to_owned();
            async move { status.answer(&path).await }
        })
        .await;
    }

    async fn answer(&self, path: &str) -> Response<Full<Bytes>> {
        match path {
            "/readyz" if self.is_standby.load(Ordering::Relaxed) => text(StatusCode::OK, "standby"),
            "/readyz" if self.agent.get().is_none() => text(
                StatusCode::SERVICE_UNAVAILABLE,
                "the agent waits for its cluster, or for its certificate from the hub",
            ),
            "/healthz" | "/livez" | "/readyz" => text(StatusCode::OK, "ok"),
            "/metrics" => plain_http::metrics(&self.registry).await,
            "/gossip" => self.fleet().await,
            _ => text(StatusCode::NOT_FOUND, PATHS),
        }
    }

    async fn fleet(&self) -> Response<Full<Bytes>> {
        let view = async { self.agent.get()?.gossip()?.view().await };
        let Some(view) = view.await else {
            return text(StatusCode::SERVICE_UNAVAILABLE, "the agent does not gossip yet");
        };
        match serde_json::to_string(&kogge_net::report(&view)) {
            Ok(report) => text(StatusCode::OK, report),
            Err(error) => text(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()),
        }
    }
}

async fn listen(address: Option<SocketAddr>) -> anyhow::Result<TcpListener> {
    let listener = match address {
        Some(address) => TcpListener::bind(address)
            .await
            .with_context(|| format!("could not listen on {address}"))?,
        None => match TcpListener::bind(ADDRESS).await {
            Ok(listener) => listener,
            Err(_) => TcpListener::bind("127.0.0.1:0").await.context("no port is free")?,
        },
    };
    let address = listener.local_addr()?;
    let command = kogge_model::command!("kogge gossip --agent {}", address.to_string());
    tracing::info!("to see the fleet as this agent does: {command}");
    Ok(listener)
}
