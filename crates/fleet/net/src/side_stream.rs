//! Side streams: requests to a member next to the gossip frames, one for each stream.
//!
//! The first four bytes of a stream name its request. A member asks for another member's view of
//! the fleet, for a dial-back (see `reachability`), or for a connection to the hub or to a cluster
//! (see `relay`). A QUIC link carries many side streams. Without QUIC, each one is a TCP connection
//! of its own, which `spare` provides for a member that only dials. `side_server` answers the requests.

use std::{io, net::SocketAddr, pin::Pin, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// Requests the other member's view of the fleet.
pub(crate) const VIEW: &[u8; 4] = b"view";

/// Requests a dial-back to the requester's address. Its port follows, two bytes.
pub(crate) const DIAL: &[u8; 4] = b"dial";

/// Requests a connection to the hub.
pub(crate) const TO_HUB: &[u8; 4] = b"hub\n";

/// Requests a connection to a cluster's API. The address follows. Only hubs may send it.
pub(crate) const TO_CLUSTER: &[u8; 4] = b"api\n";

/// The longest view, in bytes.
const MAX_VIEW: u64 = 4 << 20;

/// The longest address of a member, in bytes of text.
const MAX_ADDRESS: u64 = 64;

/// The time to send a request, and also the time to read a view.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The time for a dial-back, its answer included.
pub(crate) const DIAL_BACK_TIMEOUT: Duration = Duration::from_secs(10);

/// A stream that can be read and written.
pub trait Duplex: AsyncRead + AsyncWrite + Send {}

impl<T: AsyncRead + AsyncWrite + Send> Duplex for T {}

/// A stream to a member, over QUIC or TCP.
pub(crate) type SideStream = Pin<Box<dyn Duplex>>;

/// Sends a request over a stream and reads the response.
type Exchange<T> = dyn Fn(SideStream) -> BoxFuture<'static, io::Result<T>> + Send + Sync;

/// A request to a member, and its time limit.
pub(crate) struct SideRequest<T> {
    pub exchange: Arc<Exchange<T>>,
    pub timeout: Duration,
}

impl<T> SideRequest<T> {
    pub fn new<F: Future<Output = io::Result<T>> + Send + 'static>(
        timeout: Duration,
        exchange: impl Fn(SideStream) -> F + Send + Sync + 'static,
    ) -> Self {
        Self { exchange: Arc::new(move |stream| Box::pin(exchange(stream))), timeout }
    }
}

/// Requests the other member's view of the fleet, as JSON.
pub(crate) fn view_request() -> SideRequest<Vec<u8>> {
    SideRequest::new(REQUEST_TIMEOUT, request_view)
}

/// Requests a dial-back to this member, which listens at `port`. The response is the address that
/// worked, or `None`.
pub(crate) fn dial_back_request(port: u16) -> SideRequest<Option<SocketAddr>> {
    SideRequest::new(DIAL_BACK_TIMEOUT, move |stream| request_dial_back(stream, port))
}

async fn request_view(mut stream: SideStream) -> io::Result<Vec<u8>> {
    stream.write_all(VIEW).await?;
    stream.flush().await?;
    let mut view = Vec::new();
    stream.take(MAX_VIEW).read_to_end(&mut view).await?;
    Ok(view)
}

async fn request_dial_back(mut stream: SideStream, port: u16) -> io::Result<Option<SocketAddr>> {
    stream.write_all(DIAL).await?;
    stream.write_u16(port).await?;
    stream.flush().await?;
    let mut answer = String::new();
    stream.take(MAX_ADDRESS).read_to_string(&mut answer).await?;
    match answer.strip_suffix('\n') {
        None => Err(io::Error::other("the answer to a dial-back was cut short")),
        Some("") => Ok(None),
        Some(address) => address.parse().map(Some).map_err(io::Error::other),
    }
}
