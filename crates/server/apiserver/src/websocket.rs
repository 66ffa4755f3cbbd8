//! Sends watches and logs over a WebSocket, as Kubernetes does for clients in browsers.

use std::pin::pin;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use futures::{SinkExt as _, Stream, StreamExt as _, stream};
use http::{HeaderMap, Response, StatusCode, header, request::Parts};
use http_body_util::BodyExt as _;
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        self, Message,
        protocol::{Role, WebSocketConfig},
    },
};

use crate::{body::Body, status::Failure};

/// Browsers cannot set headers, so they send a token as a protocol with this prefix.
pub(crate) const TOKEN_PROTOCOL: &str = "base64url.bearer.authorization.k8s.io.";

/// The protocol for bytes as base64 in text messages.
const BASE64_PROTOCOL: &str = "base64.binary.k8s.io";

/// RFC 6455, section 1.3.
const GUID: &[u8] = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

/// Clients of these streams send only pings and the close.
const MAX_RECEIVED: usize = 4096;

pub fn is_requested(headers: &HeaderMap) -> bool {
    headers.get(header::UPGRADE).is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// The protocols that a client offers, without its token.
pub fn protocols(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let values = headers.get_all(header::SEC_WEBSOCKET_PROTOCOL).into_iter();
    let offered = values.filter_map(|it| it.to_str().ok()).flat_map(|it| it.split(','));
    offered.map(str::trim).filter(|it| !it.starts_with(TOKEN_PROTOCOL))
}

/// The value of `Sec-WebSocket-Accept` for a request.
pub fn accept_key(headers: &HeaderMap) -> Result<String, Failure> {
    let missing = || Failure::bad_request("the header Sec-WebSocket-Key is missing");
    let key = headers.get(header::SEC_WEBSOCKET_KEY).ok_or_else(missing)?;
    Ok(STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, &[key.as_bytes(), GUID].concat())))
}

/// Sends each line as a text message. Each chunk of `body` must contain whole lines.
pub(crate) fn send_lines(request: &Parts, body: Body) -> Result<Response<Body>, Failure> {
    let lines = chunks(body).flat_map(|chunk| {
        let text = String::from_utf8_lossy(&chunk);
        stream::iter(text.split_inclusive('\n').map(Message::text).collect::<Vec<_>>())
    });
    accept(request, lines)
}

/// Sends bytes, such as a log, as binary messages or as base64. The first message is empty.
pub fn send_bytes(request: &Parts, body: Body) -> Result<Response<Body>, Failure> {
    let is_base64 = protocols(&request.headers).next() == Some(BASE64_PROTOCOL);
    let message = move |chunk: Bytes| {
        if is_base64 { Message::text(STANDARD.encode(chunk)) } else { Message::binary(chunk) }
    };
    accept(request, stream::iter([Bytes::new()]).chain(chunks(body)).map(message))
}

fn chunks(body: Body) -> impl Stream<Item = Bytes> {
    body.into_data_stream().scan((), |(), chunk| std::future::ready(chunk.ok()))
}

/// Returns the response that accepts the upgrade, and sends the messages in a task after it.
fn accept(
    request: &Parts,
    messages: impl Stream<Item = Message> + Send + 'static,
) -> Result<Response<Body>, Failure> {
    let upgrade = request.extensions.get::<OnUpgrade>().cloned();
    let upgrade = upgrade.ok_or_else(|| Failure::bad_request("a WebSocket needs HTTP/1.1"))?;
    let mut response = Response::builder()
        .status(StatusCode::SWITCHING_PROTOCOLS)
        .header(header::CONNECTION, "Upgrade")
        .header(header::UPGRADE, "websocket")
        .header(header::SEC_WEBSOCKET_ACCEPT, accept_key(&request.headers)?);
    if let Some(protocol) = protocols(&request.headers).next() {
        response = response.header(header::SEC_WEBSOCKET_PROTOCOL, protocol);
    }
    tokio::spawn(async move {
        if let Ok(connection) = upgrade.await
            && let Err(error) = send(connection, messages).await
        {
            tracing::debug!(%error, "a WebSocket ended");
        }
    });
    Ok(response.body(Body::empty()).expect("base64 and parts of a header are valid in headers"))
}

/// Sends until the messages end or the client closes.
async fn send(
    connection: Upgraded,
    messages: impl Stream<Item = Message>,
) -> tungstenite::Result<()> {
    let limit = Some(MAX_RECEIVED);
    let config = WebSocketConfig::default().read_buffer_size(MAX_RECEIVED);
    let config = Some(config.max_message_size(limit).max_frame_size(limit));
    let socket = WebSocketStream::from_raw_socket(TokioIo::new(connection), Role::Server, config);
    let mut socket = socket.await;
    let mut messages = pin!(messages);
    loop {
        tokio::select! {
            message = messages.next() => match message {
                Some(message) => socket.send(message).await?,
                None => return socket.close(None).await,
            },
            received = socket.next() => if received.transpose()?.is_none() {
                return Ok(());
            },
        }
    }
}
