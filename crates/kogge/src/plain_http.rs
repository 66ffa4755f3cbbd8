//! A small server of plain HTTP for the ports beside the API: webhooks, metrics, an agent's status.
//!
//! Each connection carries one request. These ports have no authentication, so the number of
//! connections and their time are limited.

use std::{collections::VecDeque, convert::Infallible, net::SocketAddr, time::Duration};

use anyhow::Context as _;
use bytes::Bytes;
use http::{HeaderValue, Request, Response, StatusCode, header};
use http_body_util::Full;
use hyper::{
    body::{Body, Incoming},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use kogge_apiserver::BoxError;
use kogge_metrics::Registry;
use tokio::{
    net::{TcpListener, TcpStream},
    task::{AbortHandle, JoinSet},
    time::{sleep, timeout},
};

/// The times for the head of a request, and for its whole connection. Both are Flux's.
const HEAD_TIMEOUT: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(30);

/// The size in bytes at which the server stops reading the head of a request.
const LARGEST_HEAD: usize = 64 << 10;

/// An open port. It closes when this is dropped.
pub struct Listener {
    pub url: String,
    _task: JoinSet<()>,
}

impl Listener {
    /// Runs the server that `serve` returns.
    pub fn start<F>(
        listener: TcpListener,
        serve: impl FnOnce(TcpListener) -> F,
    ) -> anyhow::Result<Self>
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let url = url(&listener)?;
        let mut task = JoinSet::new();
        task.spawn(serve(listener));
        Ok(Self { url, _task: task })
    }
}

pub fn url(listener: &TcpListener) -> anyhow::Result<String> {
    Ok(format!(
        "http://{}",
        listener.local_addr().context("could not read the address of a listener")?
    ))
}

/// Listens on the address that a user gave with `flag`.
pub async fn bind(flag: &str, address: SocketAddr) -> anyhow::Result<TcpListener> {
    let listener = TcpListener::bind(address).await;
    listener.with_context(|| format!("could not listen on {flag} {address}"))
}

/// Serves until the future is dropped. A connection beyond `connections` ends the oldest one, so
/// idle ones lock nobody out.
pub async fn serve<A, F, B>(listener: TcpListener, connections: usize, answer: A)
where
    A: Fn(Request<Incoming>) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = Response<B>> + Send + 'static,
    B: Body<Data = Bytes, Error: Into<BoxError>> + Send + 'static,
{
    let mut tasks = JoinSet::new();
    let mut open = VecDeque::<AbortHandle>::new();
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, "could not accept a connection");
                sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        while tasks.try_join_next().is_some() {}
        open.retain(|it| !it.is_finished());
        if connections <= open.len()
            && let Some(oldest) = open.pop_front()
        {
            oldest.abort();
        }
        open.push_back(tasks.spawn(serve_connection(stream, answer.clone())));
    }
}

async fn serve_connection<A, F, B>(stream: TcpStream, answer: A)
where
    A: Fn(Request<Incoming>) -> F,
    F: Future<Output = Response<B>>,
    B: Body<Data = Bytes, Error: Into<BoxError>> + 'static,
{
    let service = service_fn(move |request| {
        let response = answer(request);
        async move { Ok::<_, Infallible>(response.await) }
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT).max_buf_size(LARGEST_HEAD);
    // A client may close its side before the response.
    builder.keep_alive(false).half_close(true);
    let served = timeout(TIMEOUT, builder.serve_connection(TokioIo::new(stream), service)).await;
    if !matches!(served, Ok(Ok(()))) {
        tracing::debug!("a connection ended early");
    }
}

pub fn text(code: StatusCode, text: impl Into<Bytes>) -> Response<Full<Bytes>> {
    typed(code, "text/plain; charset=utf-8", text.into())
}

/// Answers a scrape.
pub async fn metrics(registry: &Registry) -> Response<Full<Bytes>> {
    match registry.scrape().await {
        Some(series) => typed(StatusCode::OK, kogge_metrics::CONTENT_TYPE, series.into()),
        None => text(StatusCode::SERVICE_UNAVAILABLE, "too many scrapes at the same time"),
    }
}

fn typed(code: StatusCode, content_type: &'static str, body: Bytes) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body));
    *response.status_mut() = code;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}
