//! Serves the webhooks of Receivers on a port of their own.
//!
//! Git hosts have no credentials of the hub and do not trust its certificate authority. So this
//! port has plain HTTP, for an ingress in front of it, and serves nothing else.

use std::{collections::VecDeque, convert::Infallible, net::SocketAddr, time::Duration};

use anyhow::Context as _;
use hyper::{server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use kogge_hub::Webhooks;
use tokio::{
    net::{TcpListener, TcpStream},
    task::{AbortHandle, JoinSet},
    time::{sleep, timeout},
};

/// The number of open connections. A further one ends the oldest, so idle ones lock nobody out.
const CONNECTIONS: usize = 256;

/// The times for the head of a request, and for its whole connection. Both are Flux's.
const HEAD_TIMEOUT: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(30);

/// The size in bytes at which the hub stops reading the head of a request.
const LARGEST_HEAD: usize = 64 << 10;

#[derive(Clone, Debug, Default, clap::Args)]
pub struct WebhookArgs {
    /// Serve the webhooks of Receivers with plain HTTP, such as 0.0.0.0:9292 [default: off]
    #[arg(long, value_name = "IP:PORT")]
    webhook_address: Option<SocketAddr>,
}

/// The open port. It closes when this is dropped.
pub struct Listener {
    pub url: String,
    _task: JoinSet<()>,
}

impl WebhookArgs {
    /// `None` without the flag.
    pub async fn listen(&self, hub: &kogge_hub::Hub) -> anyhow::Result<Option<Listener>> {
        let Some(address) = self.webhook_address else { return Ok(None) };
        let listener = TcpListener::bind(address).await;
        let listener =
            listener.with_context(|| format!("could not listen on --webhook-address {address}"))?;
        let address = listener.local_addr().context("could not read the address of a listener")?;
        let mut task = JoinSet::new();
        task.spawn(accept(listener, hub.webhooks()));
        Ok(Some(Listener { url: format!("http://{address}"), _task: task }))
    }
}

async fn accept(listener: TcpListener, webhooks: Webhooks) {
    let (mut tasks, mut open) = (JoinSet::new(), VecDeque::<AbortHandle>::new());
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, "could not accept the connection of a webhook");
                sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        while tasks.try_join_next().is_some() {}
        open.retain(|it| !it.is_finished());
        if CONNECTIONS <= open.len()
            && let Some(oldest) = open.pop_front()
        {
            oldest.abort();
        }
        open.push_back(tasks.spawn(serve(stream, webhooks.clone())));
    }
}

/// Answers one request.
async fn serve(stream: TcpStream, webhooks: Webhooks) {
    let service =
        service_fn(|request| async { Ok::<_, Infallible>(webhooks.answer(request).await) });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT).max_buf_size(LARGEST_HEAD);
    // A sender may close its side before the response.
    builder.keep_alive(false).half_close(true);
    let served = timeout(TIMEOUT, builder.serve_connection(TokioIo::new(stream), service)).await;
    if !matches!(served, Ok(Ok(()))) {
        tracing::debug!("the connection of a webhook ended early");
    }
}
