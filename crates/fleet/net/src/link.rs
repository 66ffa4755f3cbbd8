//! One link to a peer: QUIC, or TLS on TCP where UDP does not get through.

use std::{io, sync::Arc, time::Duration};

use bytes::Bytes;
use kogge_gossip::{Channel, MAX_FRAME, Name};
use rustls::pki_types::CertificateDer;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadHalf, WriteHalf, join},
    sync::mpsc,
    task::JoinSet,
};

use crate::{
    certificate::{PeerIdentity, peer_identity},
    link_event::LinkEvent,
    side_server::{Requester, SideStreamServer},
    side_stream::SideStream,
};

/// A stream that takes longer is given up. Gossip repairs the lost frame.
const STREAM_TIMEOUT: Duration = Duration::from_secs(5);

/// A frame is late if the peer has not acknowledged it after this time and four round trips. UDP
/// may be blocked since the link was opened. A suspected member has little more than a second to
/// answer.
const ACKNOWLEDGE_TIMEOUT: Duration = Duration::from_millis(250);

/// Frame streams that one link reads or writes at a time.
pub(crate) const CONCURRENT_STREAMS: usize = 32;

/// Side streams on one link at a time; each kind of request has a limit of its own. A link begins
/// with the lower number and allows more as they are used: quinn keeps 70 bytes for each allowed
/// stream.
const MAX_SIDE_STREAMS: u32 = 600;
pub(crate) const INITIAL_SIDE_STREAMS: u32 = 8;

/// Frames that wait for a TCP link's socket.
const FRAME_QUEUE: usize = 64;

/// A link that receives nothing for this long is dead, over TCP and over QUIC.
pub(crate) const SILENCE_TIMEOUT: Duration = Duration::from_secs(30);

/// The sending end. Cheap to clone.
#[derive(Clone)]
pub(crate) enum Link {
    Quic(quinn::Connection),
    Tcp(mpsc::Sender<Bytes>),
}

/// The news about a frame that the peer did not acknowledge in time.
pub(crate) enum Delivery {
    /// The frame is late.
    Delayed(Bytes),
    /// The late frame arrived, so the link works.
    Recovered(Link),
}

impl Link {
    pub fn is_quic(&self) -> bool {
        matches!(self, Self::Quic(_))
    }

    pub fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Quic(one), Self::Quic(other)) => one.stable_id() == other.stable_id(),
            (Self::Tcp(one), Self::Tcp(other)) => one.same_channel(other),
            _ => false,
        }
    }

    pub fn is_open(&self) -> bool {
        match self {
            Self::Quic(connection) => connection.close_reason().is_none(),
            Self::Tcp(queue) => !queue.is_closed(),
        }
    }

    /// Sends a frame, or drops it: gossip repairs lost frames. Calls `on_delivery` if the peer does
    /// not acknowledge a frame in time, and again if it does so later.
    pub fn send(
        &self,
        channel: Channel,
        bytes: Bytes,
        writing: &mut JoinSet<()>,
        on_delivery: impl Fn(Delivery) + Send + 'static,
    ) {
        match self {
            Self::Quic(connection) => {
                if channel == Channel::Datagram && connection.send_datagram(bytes.clone()).is_ok() {
                    return;
                }
                while writing.try_join_next().is_some() {}
                if writing.len() < CONCURRENT_STREAMS {
                    writing.spawn(write_watched(connection.clone(), bytes, on_delivery));
                }
            }
            Self::Tcp(queue) => {
                // A full queue means that the link does not deliver.
                let _ = queue.try_send(bytes);
            }
        }
    }

    /// Opens a side stream. Fails on a TCP link.
    pub async fn open_side_stream(self) -> io::Result<SideStream> {
        let Self::Quic(connection) = self else {
            return Err(io::Error::other("a TCP link carries frames only"));
        };
        let (send, receive) = connection.open_bi().await?;
        Ok(Box::pin(join(receive, send)))
    }

    pub fn close(&self) {
        match self {
            Self::Quic(connection) => connection.close(1u8.into(), b"not needed"),
            // An empty frame ends the link.
            Self::Tcp(queue) => drop(queue.try_send(Bytes::new())),
        }
    }
}

/// Writes a frame, and reports if the peer acknowledges it late.
async fn write_watched(
    connection: quinn::Connection,
    bytes: Bytes,
    on_delivery: impl Fn(Delivery),
) {
    let limit = ACKNOWLEDGE_TIMEOUT + 4 * connection.rtt();
    let mut written = std::pin::pin!(write(&connection, &bytes));
    tokio::select! {
        biased;
        // If the link broke, the peer's task notices by itself.
        _ = &mut written => return,
        () = crate::patience::wait(limit) => {}
    }
    on_delivery(Delivery::Delayed(bytes.clone()));
    if let Ok(Ok(())) = tokio::time::timeout(STREAM_TIMEOUT, written).await {
        on_delivery(Delivery::Recovered(Link::Quic(connection.clone())));
    }
}

/// Writes a frame and waits until the peer has acknowledged all of it.
async fn write(connection: &quinn::Connection, bytes: &[u8]) -> io::Result<()> {
    let mut stream = connection.open_uni().await?;
    stream.write_all(bytes).await?;
    stream.finish()?;
    stream.stopped().await?;
    Ok(())
}

/// Returns the name and key on the peer's certificate.
pub(crate) fn peer_of(connection: &quinn::Connection) -> Option<PeerIdentity> {
    let chain = connection.peer_identity()?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
    peer_identity(chain.first()?)
}

/// Reads a QUIC link until it ends.
pub(crate) async fn read_quic(
    connection: quinn::Connection,
    from: Name,
    events: mpsc::Sender<LinkEvent>,
    answers: Arc<SideStreamServer>,
) {
    let mut reading = JoinSet::new();
    // QUIC limits their number.
    let mut answering = JoinSet::new();
    let mut allowed = INITIAL_SIDE_STREAMS;
    loop {
        while reading.try_join_next().is_some() || answering.try_join_next().is_some() {}
        let bytes = tokio::select! {
            datagram = connection.read_datagram() => match datagram {
                Ok(bytes) => bytes,
                Err(_) => return,
            },
            stream = connection.accept_uni(), if reading.len() < CONCURRENT_STREAMS => {
                let Ok(mut stream) = stream else { return };
                let from = from.clone();
                let events = events.clone();
                reading.spawn(async move {
                    let reading = stream.read_to_end(MAX_FRAME);
                    if let Ok(Ok(bytes)) = tokio::time::timeout(STREAM_TIMEOUT, reading).await {
                        let _ = events.send(LinkEvent::Frame { from, bytes: bytes.into() }).await;
                    }
                });
                continue;
            }
            side_stream = connection.accept_bi() => {
                let Ok((send, receive)) = side_stream else { return };
                let answers = answers.clone();
                let address = connection.remote_address().ip();
                let asker = Requester { name: from.clone(), is_member: true, address };
                answering.spawn(async move {
                    // The peer sees that its stream ends too soon.
                    if let Err(error) = answers.serve(&asker, Box::pin(join(receive, send))).await {
                        tracing::debug!(%error, "a peer's question was not answered");
                    }
                });
                if allowed < MAX_SIDE_STREAMS && allowed as usize <= 2 * answering.len() {
                    allowed = (2 * allowed).min(MAX_SIDE_STREAMS);
                    connection.set_max_concurrent_bi_streams(allowed.into());
                }
                continue;
            }
            _ = reading.join_next(), if reading.len() == CONCURRENT_STREAMS => continue,
        };
        if events.send(LinkEvent::Frame { from: from.clone(), bytes }).await.is_err() {
            return;
        }
    }
}

/// Starts the task that reads and writes a TCP link. If one direction ends, so does the other.
pub(crate) fn open_tcp<S>(stream: S, from: Name, events: mpsc::Sender<LinkEvent>) -> Link
where
    S: AsyncRead + AsyncWrite + Send + 'static,
{
    let (read, write) = tokio::io::split(stream);
    let (send, queue) = mpsc::channel(FRAME_QUEUE);
    tokio::spawn(async move {
        tokio::select! {
            () = read_tcp(read, from, events) => {}
            _ = write_tcp(write, queue) => {}
        }
    });
    Link::Tcp(send)
}

async fn read_tcp<S: AsyncRead>(
    mut stream: ReadHalf<S>,
    from: Name,
    events: mpsc::Sender<LinkEvent>,
) {
    loop {
        let Ok(Ok(bytes)) = tokio::time::timeout(SILENCE_TIMEOUT, read_frame(&mut stream)).await
        else {
            return;
        };
        if events.send(LinkEvent::Frame { from: from.clone(), bytes }).await.is_err() {
            return;
        }
    }
}

async fn read_frame<S: AsyncRead>(stream: &mut ReadHalf<S>) -> io::Result<Bytes> {
    let length = usize::try_from(stream.read_u32().await?).unwrap_or(usize::MAX);
    if length > MAX_FRAME {
        return Err(io::Error::other("the frame is too long"));
    }
    let mut bytes = vec![0; length];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes.into())
}

async fn write_tcp<S: AsyncWrite>(
    mut stream: WriteHalf<S>,
    mut queue: mpsc::Receiver<Bytes>,
) -> io::Result<()> {
    while let Some(bytes) = queue.recv().await.filter(|it| !it.is_empty()) {
        let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
        stream.write_u32(length).await?;
        stream.write_all(&bytes).await?;
        stream.flush().await?;
    }
    stream.shutdown().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;
    use proptest::prelude::*;

    /// Reads a frame from these bytes. The stream stays open after them.
    fn read(bytes: &[u8]) -> Option<io::Result<Bytes>> {
        let (near, mut far) = tokio::io::duplex(1 << 20);
        far.write_all(bytes).now_or_never()?.ok()?;
        let (mut read, _write) = tokio::io::split(near);
        read_frame(&mut read).now_or_never()
    }

    #[test]
    fn huge_frames_are_refused_by_their_length() {
        let most = u32::try_from(MAX_FRAME).unwrap();
        for claimed in [most + 1, u32::MAX] {
            let error = read(&claimed.to_be_bytes()).unwrap().unwrap_err();
            assert_eq!(error.to_string(), "the frame is too long");
        }
        assert!(read(&most.to_be_bytes()).is_none(), "the rest is waited for");
    }

    proptest! {
        #[test]
        fn any_bytes_are_a_frame_or_are_waited_for_or_refused(
            bytes in prop::collection::vec(any::<u8>(), 0..64)
        ) {
            let claimed = bytes.first_chunk().map(|it| u32::from_be_bytes(*it) as usize);
            let rest = bytes.get(4..).unwrap_or_default();
            match (claimed, read(&bytes)) {
                (Some(claimed), Some(Ok(frame))) => prop_assert_eq!(&rest[..claimed], &frame[..]),
                (Some(claimed), Some(Err(_))) => prop_assert!(claimed > MAX_FRAME),
                (Some(claimed), None) => prop_assert!(rest.len() < claimed && claimed <= MAX_FRAME),
                (None, read) => prop_assert!(read.is_none()),
            }
        }
    }
}
