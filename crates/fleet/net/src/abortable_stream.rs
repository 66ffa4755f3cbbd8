//! A stream that its connector can abort.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use futures::{FutureExt as _, future::BoxFuture};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::watch,
};

use crate::relay::RelayedStream;

/// A stream over the current route. It is aborted when a better route is found.
pub struct AbortableStream {
    stream: RelayedStream,
    abort: BoxFuture<'static, ()>,
    is_aborted: bool,
}

impl AbortableStream {
    /// The stream is aborted when `aborted` changes or its sender is dropped.
    pub fn new(stream: RelayedStream, mut aborted: watch::Receiver<()>) -> Self {
        let abort = async move { drop(aborted.changed().await) };
        Self { stream, abort: abort.boxed(), is_aborted: false }
    }
}

impl AsyncRead for AbortableStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.is_aborted && self.abort.as_mut().poll(context).is_pending() {
            return self.stream.as_mut().poll_read(context, into);
        }
        self.is_aborted = true;
        let error = io::Error::new(io::ErrorKind::ConnectionAborted, "the route has changed");
        Poll::Ready(Err(error))
    }
}

impl AsyncWrite for AbortableStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.stream.as_mut().poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.as_mut().poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.as_mut().poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    #[tokio::test]
    async fn abort_ends_a_pending_read() {
        let abort = watch::Sender::new(());
        let (near, mut far) = tokio::io::duplex(64);
        let mut stream = AbortableStream::new(Box::pin(near), abort.subscribe());
        far.write_all(b"a").await.unwrap();
        assert_eq!(stream.read_u8().await.unwrap(), b'a');
        let aborting = async {
            tokio::task::yield_now().await;
            abort.send_replace(());
        };
        let (read, ()) = tokio::join!(stream.read_u8(), aborting);
        assert_eq!(read.unwrap_err().kind(), io::ErrorKind::ConnectionAborted);
        assert!(stream.read_u8().await.is_err(), "later reads fail too");
    }
}
