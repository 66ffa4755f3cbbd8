//! A tunnel to a cluster's API, inside one connection that the cluster's side has opened.
//!
//! The tunnel is HTTP/2 with reversed roles: the side that dialled [`serve`]s. Each CONNECT stream
//! carries one HTTP/1.1 connection, so upgrades work as on a socket. The serving side adds its own
//! credentials, which never leave it. [`only_reads`] is the filter for a read-only cluster.

mod reads;

use std::{convert::Infallible, io, sync::Arc, time::Duration};

use bytes::Bytes;
use http::{HeaderValue, Request, Response, StatusCode, header};
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::{
    body::Incoming,
    client::conn::http2::{self as client, SendRequest},
    server::conn::{http1, http2},
    service::service_fn,
    upgrade::{self, OnUpgrade, Upgraded},
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use serde_json::json;

pub use self::reads::only_reads;
use crate::{
    client::{Client, JSON},
    dial::{self, Dial, Stream},
    error::{Error, Fault},
    forward::{ResponseBody, splice},
};

/// The value of the header `Upgrade` that opens a tunnel.
pub const PROTOCOL: &str = "kogge-tunnel/1";

/// The bytes in transit on one stream.
const STREAM_WINDOW: u32 = 256 << 10;

const MAX_STREAMS: u32 = 8000;

/// Covers all streams, so that streams without a reader never block the others.
const CONNECTION_WINDOW: u32 = STREAM_WINDOW * MAX_STREAMS;

const PING_INTERVAL: Duration = Duration::from_secs(10);
const PING_TIMEOUT: Duration = Duration::from_secs(15);

/// The largest request body, as in Kubernetes.
const MAX_BODY: usize = 3 << 20;

/// Each group of the user is a header.
const MAX_HEADERS: usize = 2000;

/// Returns the reason why a request may not leave the tunnel. It may narrow one that passes.
pub type Filter = Arc<dyn Fn(&mut Request<Bytes>) -> Result<(), &'static str> + Send + Sync>;

/// Upgrades a request to `path` of a server to a tunnel.
pub async fn open(server: &Client, path: &str) -> Result<Upgraded, Error> {
    let failed = |why: String| Error::new("upgrade", path, Fault::Server(why));
    let request = Request::get(path).header(header::CONNECTION, "upgrade");
    let request = request.header(header::UPGRADE, PROTOCOL).body(Bytes::new());
    let response = server.forward(request.map_err(|it| failed(it.to_string()))?).await?;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return Err(failed(response.status().to_string()));
    }
    upgrade::on(response).await.map_err(|it| failed(it.to_string()))
}

/// Forwards the requests of a tunnel to a cluster, until the tunnel closes.
pub async fn serve(tunnel: Upgraded, cluster: Client, filter: Filter) -> hyper::Result<()> {
    let accept = service_fn(move |request: Request<Incoming>| {
        tokio::spawn(serve_stream(upgrade::on(request), cluster.clone(), filter.clone()));
        std::future::ready(Ok::<_, Infallible>(Response::new(Empty::<Bytes>::new())))
    });
    http2::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_concurrent_streams(MAX_STREAMS)
        // Many clients may give up at once. That must not close the tunnel.
        .max_pending_accept_reset_streams(MAX_STREAMS as usize)
        .max_local_error_reset_streams(None)
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .serve_connection(tunnel, accept)
        .await
}

async fn serve_stream(stream: OnUpgrade, cluster: Client, filter: Filter) -> hyper::Result<()> {
    let answer = service_fn(|request| {
        let cluster = cluster.clone();
        let filter = filter.clone();
        async move { Ok::<_, Infallible>(answer(request, &cluster, filter).await) }
    });
    let stream = stream.await?;
    http1::Builder::new()
        .max_headers(MAX_HEADERS)
        .serve_connection(stream, answer)
        .with_upgrades()
        .await
}

async fn answer(
    mut request: Request<Incoming>,
    cluster: &Client,
    filter: Filter,
) -> Response<ResponseBody> {
    let caller = upgrade::on(&mut request);
    let (parts, body) = request.into_parts();
    let mut request = match Limited::new(body, MAX_BODY).collect().await {
        Ok(body) => Request::from_parts(parts, body.to_bytes()),
        Err(error) => return failure(StatusCode::BAD_REQUEST, &error.to_string()),
    };
    if let Err(why) = filter(&mut request) {
        return failure(StatusCode::FORBIDDEN, why);
    }
    match cluster.forward(request).await {
        Ok(mut response) => {
            if response.status() == StatusCode::SWITCHING_PROTOCOLS {
                tokio::spawn(splice(caller, upgrade::on(&mut response)));
            }
            response
        }
        Err(error) => failure(StatusCode::SERVICE_UNAVAILABLE, &error.fault.to_string()),
    }
}

fn failure(code: StatusCode, message: &str) -> Response<ResponseBody> {
    let status = json!({
        "apiVersion": "v1", "kind": "Status", "metadata": {}, "status": "Failure",
        "code": code.as_u16(), "message": message,
        "reason": code.canonical_reason().unwrap_or_default().replace(' ', ""),
    });
    let mut response = Response::new(status.to_string().into_bytes().into());
    *response.status_mut() = code;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(JSON));
    response
}

/// Creates a client for the cluster behind a tunnel. The future ends when the tunnel closes.
pub async fn connect(
    tunnel: Upgraded,
) -> hyper::Result<(Client, impl Future<Output = hyper::Result<()>>)> {
    let (streams, closed) = client::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .keep_alive_while_idle(true)
        .handshake(tunnel)
        .await?;
    let dial: Dial = Arc::new(move || Box::pin(open_stream(streams.clone())));
    Ok((crate::from_service(dial::plain_service(dial)), closed))
}

async fn open_stream(mut streams: SendRequest<Empty<Bytes>>) -> io::Result<Box<dyn Stream>> {
    let request = Request::connect("cluster:80").body(Empty::new()).map_err(io::Error::other)?;
    let response = streams.send_request(request).await.map_err(io::Error::other)?;
    Ok(Box::new(TokioIo::new(upgrade::on(response).await.map_err(io::Error::other)?)))
}
