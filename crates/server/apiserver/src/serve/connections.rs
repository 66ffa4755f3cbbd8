//! The life of a connection: accept, TLS handshake, requests, shutdown.

use std::{convert::Infallible, future::pending, io, pin::pin, sync::Arc, time::Duration};

use http::{Request, Version};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto,
};
use socket2::{SockRef, TcpKeepalive};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{Notify, mpsc, watch},
    time::{sleep, timeout},
};

use super::{
    Context, answer,
    forwarder::Caller,
    idle::{self, Authenticated, IdleTimer},
    limits::{Slot, Slots},
    sending,
    tls::{Acceptor, Acceptors},
};
use crate::{audit, body::BoxError, metrics::Limit};

/// The time limit for a TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The time that requests have to finish when their connection shuts down.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The interval of HTTP/2 pings.
const PING_INTERVAL: Duration = Duration::from_secs(30);

/// The time limit for the answer to a ping.
const PING_TIMEOUT: Duration = Duration::from_secs(20);

/// The bytes of all headers of an HTTP/2 request. An ID token with 600 groups has 32 KB.
const MAX_HEADER_BYTES: u32 = 128 << 10;

/// Accepts connections until the server drains. Then waits until all of them have ended.
pub(super) async fn accept_all(
    listener: TcpListener,
    mut acceptors: Acceptors,
    contexts: watch::Receiver<Arc<Context>>,
) {
    let context = contexts.borrow().clone();
    let mut stop = context.draining.clone();
    // The channel closes when the last connection ends.
    let (open, mut all_ended) = mpsc::channel::<Infallible>(1);
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = stop.begun() => break,
        };
        match accepted {
            Ok((stream, _)) => {
                let server = contexts.borrow().server.clone();
                let acceptor = acceptors.current(&server);
                let contexts = contexts.clone();
                let slot = context.handshakes.enter();
                let open = open.clone();
                tokio::spawn(async move {
                    let _open = open;
                    if let Err(error) = connection(stream, &acceptor, contexts, slot).await {
                        tracing::debug!(%error, "a connection ended");
                    }
                });
            }
            Err(error) => {
                // The process has probably run out of file descriptors. Other connections may close
                // meanwhile.
                tracing::warn!(%error, "could not accept a connection");
                sleep(Duration::from_millis(100)).await;
            }
        }
    }
    drop((listener, open));
    let _ = timeout(DRAIN_TIMEOUT, all_ended.recv()).await;
}

async fn connection(
    stream: TcpStream,
    acceptor: &Acceptor,
    contexts: watch::Receiver<Arc<Context>>,
    slot: Slot,
) -> Result<(), BoxError> {
    let context = contexts.borrow().clone();
    stream.set_nodelay(true)?;
    // An upgraded connection has no pings of HTTP/2 that would reveal a vanished client.
    let keepalive = TcpKeepalive::new().with_time(PING_INTERVAL).with_interval(PING_TIMEOUT);
    SockRef::from(&stream).set_tcp_keepalive(&keepalive.with_retries(3))?;
    let address = stream.peer_addr()?.ip();
    let stream = tokio::select! {
        done = timeout(HANDSHAKE_TIMEOUT, acceptor.tls.accept(stream)) => {
            let done = done.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?;
            done.inspect_err(|it| audit::refused_handshake(context.server.audit(), address, it))?
        }
        () = slot.lost() => {
            context.server.state.metrics.listener.record_refusal(Limit::Handshakes);
            return Err("too many handshakes at once".into());
        }
    };
    let (_, session) = stream.get_ref();
    let peer =
        session.peer_certificates().and_then(|chain| acceptor.peer(chain.first()?)).map(Arc::new);
    let authenticated = Authenticated::default();
    if peer.is_some() {
        authenticated.set();
    }
    let idle_timer = IdleTimer(authenticated.clone());
    let slot_lost = slot_lost(context.anonymous.clone(), authenticated.clone());
    let mut stop = context.draining.clone();
    let limits = context.limits;
    let server = context.server.clone();
    // An HTTP/1.1 client that does not read its response would block the connection forever.
    let blocked = Arc::new(Notify::new());
    let gave_up = blocked.clone();
    let service = service_fn(move |request: Request<Incoming>| {
        let contexts = contexts.clone();
        let authenticated = authenticated.clone();
        let caller = Caller { address, peer: peer.clone() };
        let is_http2 = request.version() == Version::HTTP_2;
        let gave_up = if is_http2 { Arc::default() } else { gave_up.clone() };
        async move {
            let answer = answer(contexts, caller, &authenticated, request).await;
            Ok::<_, Infallible>(sending::send(answer, limits.request_timeout, gave_up))
        }
    });
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().timer(idle_timer).header_read_timeout(idle::ANONYMOUS_TIMEOUT);
    let streams = limits.http2_max_streams_per_connection;
    let mut http2 = builder.http2();
    http2.timer(TokioTimer::new()).max_concurrent_streams((streams > 0).then_some(streams));
    http2.max_header_list_size(MAX_HEADER_BYTES);
    http2.keep_alive_interval(PING_INTERVAL).keep_alive_timeout(PING_TIMEOUT);
    let mut connection =
        pin!(builder.serve_connection_with_upgrades(TokioIo::new(stream), service));
    tokio::select! {
        ended = connection.as_mut() => return ended,
        () = blocked.notified() => return Err("the client does not read its answer".into()),
        () = stop.begun() => {}
        () = slot_lost => server.state.metrics.listener.record_refusal(Limit::AnonymousConnections),
    }
    connection.as_mut().graceful_shutdown();
    timeout(DRAIN_TIMEOUT, connection).await.unwrap_or(Ok(()))
}

/// Returns when this is the oldest of too many anonymous connections. Never returns if the caller
/// authenticates first.
async fn slot_lost(anonymous: Slots, authenticated: Authenticated) {
    let slot = anonymous.enter();
    tokio::select! {
        biased;
        () = authenticated.wait() => {}
        () = slot.lost() => return,
    }
    pending::<()>().await;
}
