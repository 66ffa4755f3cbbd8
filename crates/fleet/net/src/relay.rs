//! Relayed streams: one member forwards another's stream to the hub, or a hub's stream to a
//! cluster's API.
//!
//! The two ends speak TLS inside the stream. The relay can neither read nor change it, only drop
//! it.
//!
//! Members are relayed to the hub that the relay itself uses, and nowhere else. This includes
//! removed members while their certificate is accepted, since only the hub can tell them that they
//! were removed. Hubs are relayed to any address, except those that only the relay's machine can
//! reach.

use std::{
    collections::BTreeMap,
    io,
    net::IpAddr,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use kogge_gossip::Name;
use kogge_model::locks;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy, split},
    net::{TcpStream, lookup_host},
    sync::Semaphore,
};

use crate::{
    side_stream::{SideRequest, SideStream, TO_CLUSTER, TO_HUB},
    tcp,
};

/// The response once the destination is connected. If the stream ends before any response, the
/// relay itself has refused.
const CONNECTED: u8 = 1;

/// The response if the destination does not answer.
const UNREACHABLE: u8 = 0;

/// The response if the destination refuses the connection. So its machine is up.
const REFUSED: u8 = 2;

/// The time to connect to the destination.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The time for a whole request to a relay.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Streams to the hub that one member relays at a time.
const MAX_TO_HUB: usize = 96;

/// Streams to the hub that are relayed for one peer at a time.
const MAX_PER_PEER: usize = 12;

/// Streams to clusters that one member relays at a time. Each watch of a cluster needs one. See also
/// `link::MAX_SIDE_STREAMS`, the limit for all streams of one QUIC link.
const MAX_TO_CLUSTERS: usize = 512;

/// A stream through a relay. Its ends must encrypt it themselves.
pub type RelayedStream = SideStream;

/// The destination of a relayed stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// The API of the hub that the relay uses.
    Hub,
    /// The API of a cluster, `host:port`. Only for hubs.
    Cluster(String),
}

/// The response of a relay.
pub enum RelayResponse {
    Connected(RelayedStream),
    /// The destination does not answer.
    Unreachable,
    /// The destination refuses the connection.
    Refused,
}

/// Forwards streams of other members.
pub(crate) struct Relay {
    hub: Option<String>,
    to_hub: Semaphore,
    to_clusters: Semaphore,
    /// The number of streams to the hub, for each peer that has any.
    peers: Mutex<BTreeMap<Name, usize>>,
}

impl Relay {
    /// `hub` is the address of the hub's API as this member reaches it, `host:port`. Without it,
    /// streams to the hub are refused.
    pub fn new(hub: Option<String>) -> Self {
        let to_hub = Semaphore::new(MAX_TO_HUB);
        let to_clusters = Semaphore::new(MAX_TO_CLUSTERS);
        Self { hub, to_hub, to_clusters, peers: Mutex::default() }
    }

    /// Forwards a peer's stream until either end closes it. The caller has read its request.
    pub async fn relay(&self, peer: &Name, to: Destination, stream: SideStream) -> io::Result<()> {
        let full = || io::Error::other("too many relayed streams");
        match to {
            Destination::Cluster(address) => {
                let _permit = self.to_clusters.try_acquire().map_err(|_| full())?;
                forward(connect_elsewhere(&address), stream).await
            }
            Destination::Hub => {
                let _permit = self.to_hub.try_acquire().map_err(|_| full())?;
                let _slot = self.acquire_slot(peer).ok_or_else(full)?;
                let hub = self.hub.as_ref();
                let hub = hub.ok_or_else(|| io::Error::other("this member has no hub address"))?;
                forward(tcp::connect(hub, CONNECT_TIMEOUT), stream).await
            }
        }
    }

    fn acquire_slot(&self, peer: &Name) -> Option<Slot<'_>> {
        let mut peers = self.peers();
        let streams = peers.entry(peer.clone()).or_default();
        if *streams == MAX_PER_PEER {
            return None;
        }
        *streams += 1;
        Some(Slot { relay: self, peer: peer.clone() })
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<Name, usize>> {
        locks::lock(&self.peers)
    }
}

/// Counts as one stream of its peer until it is dropped.
struct Slot<'a> {
    relay: &'a Relay,
    peer: Name,
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let mut peers = self.relay.peers();
        if let Some(streams) = peers.get_mut(&self.peer) {
            *streams -= 1;
            if *streams == 0 {
                peers.remove(&self.peer);
            }
        }
    }
}

/// Connects to `host:port`, which another member has named. Refuses the addresses that only this
/// machine has.
pub async fn connect_elsewhere(address: &str) -> io::Result<TcpStream> {
    let addresses = lookup_host(address).await?.filter(|it| is_elsewhere(it.ip()));
    tcp::connect_any(addresses, CONNECT_TIMEOUT).await
}

/// Returns whether an address may be another machine's. Services that listen only for this machine
/// must stay private to it.
fn is_elsewhere(address: IpAddr) -> bool {
    let address = address.to_canonical();
    let is_link_local = match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    !(address.is_loopback() || address.is_unspecified() || address.is_multicast() || is_link_local)
}

async fn forward(
    connecting: impl Future<Output = io::Result<TcpStream>>,
    stream: SideStream,
) -> io::Result<()> {
    let (mut from_peer, mut to_peer) = split(stream);
    let destination = match connecting.await {
        Ok(destination) => destination,
        Err(error) => {
            if let Some(response) = response_to(&error) {
                to_peer.write_u8(response).await?;
            }
            to_peer.shutdown().await?;
            return Err(error);
        }
    };
    to_peer.write_u8(CONNECTED).await?;
    to_peer.flush().await?;
    let (mut from_destination, mut to_destination) = destination.into_split();
    // If one direction closes, both end. TLS inside the stream has its own close messages.
    tokio::select! {
        out = copy(&mut from_peer, &mut to_destination) => out?,
        back = copy(&mut from_destination, &mut to_peer) => back?,
    };
    to_peer.shutdown().await
}

/// Returns the response after a failed connection. `None` if the cause may be this machine.
fn response_to(error: &io::Error) -> Option<u8> {
    match error.kind() {
        io::ErrorKind::TimedOut | io::ErrorKind::HostUnreachable => Some(UNREACHABLE),
        io::ErrorKind::ConnectionRefused | io::ErrorKind::ConnectionReset => Some(REFUSED),
        _ => None,
    }
}

/// Requests a relayed stream.
pub(crate) fn relay_request(to: Destination) -> SideRequest<RelayResponse> {
    SideRequest::new(REQUEST_TIMEOUT, move |stream| request_relay(stream, to.clone()))
}

async fn request_relay(mut stream: SideStream, to: Destination) -> io::Result<RelayResponse> {
    to.write(&mut stream).await?;
    match stream.read_u8().await? {
        CONNECTED => Ok(RelayResponse::Connected(stream)),
        UNREACHABLE => Ok(RelayResponse::Unreachable),
        REFUSED => Ok(RelayResponse::Refused),
        _ => Err(io::Error::other("the relay sent an unknown response")),
    }
}

impl Destination {
    async fn write(&self, stream: &mut SideStream) -> io::Result<()> {
        match self {
            Self::Hub => stream.write_all(TO_HUB).await?,
            Self::Cluster(address) => {
                let length = u8::try_from(address.len()).map_err(io::Error::other)?;
                stream.write_all(TO_CLUSTER).await?;
                stream.write_u8(length).await?;
                stream.write_all(address.as_bytes()).await?;
            }
        }
        stream.flush().await
    }

    /// Reads a cluster's address, which follows the request.
    pub(crate) async fn read(stream: &mut SideStream) -> io::Result<Self> {
        let mut address = vec![0; usize::from(stream.read_u8().await?)];
        stream.read_exact(&mut address).await?;
        String::from_utf8(address).map(Self::Cluster).map_err(io::Error::other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;
    use proptest::prelude::*;

    /// Reads a destination from exactly these bytes.
    fn read(bytes: &[u8]) -> io::Result<Destination> {
        let (near, mut far) = tokio::io::duplex(1_024);
        far.write_all(bytes)
            .now_or_never()
            .expect("there is space")
            .expect("the other end is there");
        drop(far);
        let mut near: SideStream = Box::pin(near);
        Destination::read(&mut near).now_or_never().expect("nothing is waited for")
    }

    proptest! {
        #[test]
        fn any_bytes_are_an_address_or_refused(
            bytes in prop::collection::vec(any::<u8>(), 0..300)
        ) {
            let length = bytes.first().map_or(0, |it| usize::from(*it));
            match read(&bytes) {
                Ok(Destination::Cluster(address)) => {
                    prop_assert_eq!(address.as_bytes(), &bytes[1..=length]);
                }
                Ok(Destination::Hub) => prop_assert!(false, "the request was for a cluster"),
                Err(_) => {
                    let whole = bytes.get(1..=length).filter(|_| !bytes.is_empty());
                    prop_assert!(whole.is_none_or(|it| std::str::from_utf8(it).is_err()));
                }
            }
        }
    }

    #[test]
    fn addresses_of_the_relays_own_machine_are_refused() {
        for (address, is_elsewhere) in [
            ("10.0.0.1", true),
            ("2001:db8::1", true),
            ("127.0.0.1", false),
            ("::1", false),
            ("::ffff:127.0.0.1", false),
            ("0.0.0.0", false),
            ("169.254.169.254", false),
            ("fe80::1", false),
            ("224.0.0.1", false),
        ] {
            assert_eq!(super::is_elsewhere(address.parse().unwrap()), is_elsewhere, "{address}");
        }
    }
}
