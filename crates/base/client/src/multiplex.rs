//! Carries the watches of a client in one HTTP/2 connection, if its server offers that.
//!
//! Other requests keep connections of their own. So a request that has timed out on a dead
//! connection is never repeated on it. A further connection opens when the server allows no more
//! streams, and a connection closes with its last watch.

use std::{
    io,
    pin::pin,
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use futures::{future::BoxFuture, stream};
use h2::{Ping, PingPong, RecvStream, client::SendRequest};
use http::{Request, Response};
use http_body::Frame;
use http_body_util::{BodyExt as _, StreamBody, combinators::UnsyncBoxBody};
use tokio::{
    sync::Mutex,
    task::JoinSet,
    time::{sleep, timeout},
};
use tower::BoxError;

use crate::stream::Stream;

/// The bytes in transit for one watch.
const STREAM_WINDOW: u32 = 256 << 10;

/// Covers 4,000 watches, so that those without a reader do not block the others.
const CONNECTION_WINDOW: u32 = 1 << 30;

/// As in client-go.
const PING_INTERVAL: Duration = Duration::from_secs(30);
const PING_TIMEOUT: Duration = Duration::from_secs(15);

/// It includes the wait for the dials of other watches.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// A watch gets a bookmark about once a minute. After a much longer silence it is dead.
pub(crate) const SILENCE: Duration = Duration::from_mins(5);

pub(crate) type Body = UnsyncBoxBody<Bytes, BoxError>;

/// Opens a stream for HTTP/2. Returns `None` if the server does not offer that.
pub(crate) type DialHttp2 =
    Box<dyn Fn() -> BoxFuture<'static, io::Result<Option<Box<dyn Stream>>>> + Send + Sync>;

pub(crate) struct Watches {
    dial: DialHttp2,
    /// `None` if the server has refused HTTP/2.
    connections: Mutex<Option<Vec<Weak<Connection>>>>,
}

/// Each watch holds one reference.
struct Connection {
    requests: SendRequest<Bytes>,
    _task: JoinSet<()>,
}

impl Watches {
    pub fn new(dial: DialHttp2) -> Self {
        Self { dial, connections: Mutex::new(Some(Vec::new())) }
    }

    /// Opens a watch. Returns `None` for other requests and after a failure, so that the caller uses
    /// HTTP/1.1.
    pub async fn open(&self, request: &Request<()>) -> Option<Response<Body>> {
        request.uri().query().filter(|it| it.starts_with("watch=true"))?;
        // The server may have closed a known connection, so a failure gets a second attempt.
        for _ in 0..2 {
            let connection = timeout(CONNECT_TIMEOUT, self.connection()).await.ok()??;
            if let Ok(response) = timeout(SILENCE, connection.send(request.clone())).await.ok()? {
                return Some(response.map(|it| body(it, connection)));
            }
            let mut all = timeout(CONNECT_TIMEOUT, self.connections.lock()).await.ok()?;
            all.as_mut()?.retain(|it| it.as_ptr() != Arc::as_ptr(&connection));
        }
        None
    }

    /// Returns a connection that has a stream left.
    async fn connection(&self) -> Option<Arc<Connection>> {
        let mut connections = self.connections.lock().await;
        let all = connections.as_mut()?;
        all.retain(|it| it.strong_count() > 0);
        let is_free =
            |it: &Arc<Connection>| Arc::strong_count(it) <= it.requests.current_max_send_streams();
        if let Some(free) = all.iter().filter_map(Weak::upgrade).find(is_free) {
            return Some(free);
        }
        let Some(stream) = (self.dial)().await.ok()? else {
            *connections = None;
            return None;
        };
        let connection = Arc::new(Connection::start(stream).await.ok()?);
        all.push(Arc::downgrade(&connection));
        Some(connection)
    }
}

impl Connection {
    async fn start(stream: Box<dyn Stream>) -> Result<Self, h2::Error> {
        let (requests, mut connection) = h2::client::Builder::new()
            .initial_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .enable_push(false)
            .handshake(stream)
            .await?;
        let mut pings = connection.ping_pong().expect("nothing has taken it yet");
        // The server's limit of streams arrives before its answer to a ping.
        tokio::select! {
            answer = pings.ping(Ping::opaque()) => { answer?; }
            ended = &mut connection => return Err(ended.err().unwrap_or(h2::Reason::CANCEL.into())),
        }
        let mut task = JoinSet::new();
        task.spawn(async move {
            futures::future::select(connection, pin!(until_silent(pings))).await;
        });
        Ok(Self { requests, _task: task })
    }

    async fn send(&self, request: Request<()>) -> Result<Response<RecvStream>, h2::Error> {
        let (response, _) = self.requests.clone().ready().await?.send_request(request, true)?;
        response.await
    }
}

/// Returns when the server has not answered a ping in time.
async fn until_silent(mut pings: PingPong) {
    loop {
        sleep(PING_INTERVAL).await;
        if !matches!(timeout(PING_TIMEOUT, pings.ping(Ping::opaque())).await, Ok(Ok(_))) {
            return;
        }
    }
}

/// An error ends the body as the server would. The watch then goes on from its last event.
fn body(received: RecvStream, connection: Arc<Connection>) -> Body {
    let frames = stream::unfold((received, connection), async |(mut received, connection)| {
        let data = timeout(SILENCE, received.data()).await.ok()??.ok()?;
        received.flow_control().release_capacity(data.len()).ok()?;
        Some((Ok(Frame::data(data)), (received, connection)))
    });
    StreamBody::new(frames).boxed_unsync()
}
