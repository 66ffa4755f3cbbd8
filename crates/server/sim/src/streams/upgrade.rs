//! Negotiates a protocol, and upgrades an HTTP/1.1 connection to SPDY or WebSocket.

use std::io;

use http::{HeaderMap, Response, StatusCode, header, request::Parts};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use kogge_apiserver::{Body, status::Failure, websocket};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::protocol::{Role, WebSocketConfig},
};

const MESSAGE_BYTES: usize = 4 << 20;

pub(super) type WebSocket = WebSocketStream<TokioIo<Upgraded>>;

pub(super) enum Connection {
    Spdy(TokioIo<Upgraded>),
    WebSocket(Box<WebSocket>),
}

/// The protocols of an endpoint, the preferred one first.
pub(super) struct Protocols {
    pub spdy: &'static [&'static str],
    pub websocket: &'static [&'static str],
}

/// Returns the response that accepts an upgrade, and runs `session` in a task after it.
pub(super) fn accept<F: Future<Output = io::Result<()>> + Send>(
    request: &Parts,
    protocols: &Protocols,
    session: impl FnOnce(Connection) -> F + Send + 'static,
) -> Result<Response<Body>, Failure> {
    let is_websocket = websocket::is_requested(&request.headers);
    let upgrade = request.extensions.get::<OnUpgrade>().cloned();
    let upgrade = upgrade
        .filter(|_| is_websocket || contains(&request.headers, "upgrade", "SPDY/3.1"))
        .ok_or_else(|| Failure::bad_request("the header Upgrade must be websocket or SPDY/3.1"))?;
    let response = response(&request.headers, protocols, is_websocket)?;
    tokio::spawn(async move {
        let Ok(socket) = upgrade.await.map(TokioIo::new) else { return };
        let connection = if is_websocket {
            let limit = Some(MESSAGE_BYTES);
            let config = WebSocketConfig::default().max_message_size(limit).max_frame_size(limit);
            let socket = WebSocket::from_raw_socket(socket, Role::Server, Some(config)).await;
            Connection::WebSocket(Box::new(socket))
        } else {
            Connection::Spdy(socket)
        };
        if let Err(error) = session(connection).await {
            tracing::debug!(%error, "a stream to a pod ended");
        }
    });
    Ok(response)
}

fn response(
    headers: &HeaderMap,
    protocols: &Protocols,
    is_websocket: bool,
) -> Result<Response<Body>, Failure> {
    let (transport, name, supported) = if is_websocket {
        ("websocket", "Sec-WebSocket-Protocol", protocols.websocket)
    } else {
        ("SPDY/3.1", "X-Stream-Protocol-Version", protocols.spdy)
    };
    let protocol = supported.iter().find(|it| contains(headers, name, it)).ok_or_else(|| {
        Failure::bad_request(format!("the header {name} must offer {}", supported.join(" or ")))
    })?;
    let mut response = Response::builder()
        .status(StatusCode::SWITCHING_PROTOCOLS)
        .header(header::CONNECTION, "Upgrade")
        .header(header::UPGRADE, transport)
        .header(name, *protocol);
    if is_websocket {
        response = response.header(header::SEC_WEBSOCKET_ACCEPT, websocket::accept_key(headers)?);
    }
    Ok(response.body(Body::empty()).expect("constants and base64 are valid in headers"))
}

/// Whether a header with a list of values has this one.
fn contains(headers: &HeaderMap, name: &str, value: &str) -> bool {
    let lines = headers.get_all(name).iter().filter_map(|it| it.to_str().ok());
    lines.flat_map(|it| it.split(',')).any(|it| it.trim().eq_ignore_ascii_case(value))
}
