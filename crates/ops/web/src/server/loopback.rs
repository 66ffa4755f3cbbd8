//! Serves the console over plain HTTP, for a browser on the same machine.

use std::{convert::Infallible, sync::Arc, time::Duration};

use futures::StreamExt as _;
use http_body::Frame;
use http_body_util::{Either, Full, StreamBody};
use hyper::{server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::sleep,
};

use super::{Body, Console};

impl Console {
    /// Serves until the future is dropped.
    pub async fn serve_on(self, listener: TcpListener) {
        let console = Arc::new(self);
        let mut connections = JoinSet::new();
        loop {
            while connections.try_join_next().is_some() {}
            match listener.accept().await {
                Ok((stream, _)) => drop(connections.spawn(connection(console.clone(), stream))),
                Err(error) => {
                    tracing::warn!(%error, "could not accept a connection to the console");
                    sleep(Duration::from_millis(100)).await;
                }
            }
        }
    }
}

async fn connection(console: Arc<Console>, stream: TcpStream) {
    // Without the option, small events only arrive later.
    let _ = stream.set_nodelay(true);
    let service = service_fn(|request| async {
        let frame = |it| Ok::<_, Infallible>(Frame::data(it));
        Ok::<_, Infallible>(console.answer(request).await.map(|body| match body {
            Body::Whole(bytes) => Either::Left(Full::new(bytes)),
            Body::Events(events) => Either::Right(StreamBody::new(events.map(frame))),
        }))
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new());
    if let Err(error) = builder.serve_connection(TokioIo::new(stream), service).await {
        tracing::debug!(%error, "a connection to the console ended");
    }
}
