//! Opens links: dials peers, and accepts their connections.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::Arc,
    time::Duration,
};

use futures::{FutureExt as _, StreamExt as _, future::select_ok, stream::FuturesUnordered};
use kogge_gossip::Name;
use quinn::{
    Runtime as _,
    crypto::rustls::{QuicClientConfig, QuicServerConfig},
};
use quinn_proto::RandomConnectionIdGenerator;
use rustls::pki_types::ServerName;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::Semaphore,
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::{HANDSHAKE_TIMEOUT, Links, socket::Socket};
use crate::{
    certificate::{PeerIdentity, peer_identity},
    link::{
        CONCURRENT_STREAMS, INITIAL_SIDE_STREAMS, Link, SILENCE_TIMEOUT, open_tcp, peer_of,
        read_quic,
    },
    peer::PeerCommand,
    side_server::Requester,
    side_stream::SideStream,
    tcp::{self, STAGGER},
    tls::{self, Tls},
};

/// QUIC is tried alone for this long, then TCP as well.
const HEAD_START: Duration = Duration::from_millis(600);

/// Incoming handshakes at a time.
const MAX_HANDSHAKES: usize = 64;

/// With more QUIC handshakes than this, new peers must first prove their source address.
const UNVALIDATED_HANDSHAKES: usize = 16;

/// The length of a QUIC connection id in bytes. It is part of each datagram, so it is short. A
/// member has some hundred connections, and datagrams for the wrong one fail authentication.
const CONNECTION_ID: usize = 4;

/// The dials of this process that are within their head start. More of them would only delay each
/// other, until all fall back to TCP.
static DIALS: Semaphore = Semaphore::const_new(64);

impl Links {
    /// Whether dials wait for their turn. One member alone has too few peers for that.
    pub fn is_congested() -> bool {
        DIALS.available_permits() == 0
    }

    /// Opens a link to the first address at which the wanted member answers, or any member if
    /// `wanted` is `None`.
    pub(super) async fn dial(
        &self,
        addresses: &[String],
        wanted: Option<&Name>,
    ) -> Option<(PeerIdentity, Link)> {
        // Some addresses may not work from here, so they are tried side by side.
        let mut tries: FuturesUnordered<_> = resolve(addresses)
            .await
            .into_iter()
            .zip(0..)
            .map(async |(address, turn): (SocketAddr, u32)| {
                tokio::time::sleep(STAGGER * turn).await;
                (address, self.dial_from(&self.inner.quic, address).await)
            })
            .collect();
        while let Some((address, dialled)) = tries.next().await {
            match dialled {
                Ok((peer, link)) if wanted.is_none_or(|it| *it == peer.name) => {
                    return Some((peer, link));
                }
                Ok((_, link)) => link.close(),
                Err(error) => tracing::debug!(%address, %error, "could not dial"),
            }
        }
        None
    }

    /// Returns whether a member accepts links at an address. Dials from a new port: the member's
    /// firewall may let datagrams from the usual port in as answers.
    pub async fn reaches(&self, member: &Name, address: SocketAddr) -> bool {
        let Ok(endpoint) = dialling_endpoint() else { return false };
        let answered = self.dial_from(&endpoint, address).await;
        answered.is_ok_and(|(peer, link)| {
            link.close();
            peer.name == *member
        })
    }

    /// Dials over QUIC, and soon over TCP as well. The first link wins.
    async fn dial_from(
        &self,
        endpoint: &quinn::Endpoint,
        address: SocketAddr,
    ) -> io::Result<(PeerIdentity, Link)> {
        let turn = DIALS.acquire().await;
        let quic = timeout(HANDSHAKE_TIMEOUT, self.dial_quic(endpoint, address)).map(flat).boxed();
        let tcp = async {
            crate::patience::wait(HEAD_START).await;
            drop(turn);
            timeout(HANDSHAKE_TIMEOUT, self.dial_tcp(address)).map(flat).await
        };
        Ok(select_ok([quic, tcp.boxed()]).await?.0)
    }

    pub(super) async fn dial_only_quic(
        &self,
        address: SocketAddr,
    ) -> io::Result<(PeerIdentity, Link)> {
        timeout(HANDSHAKE_TIMEOUT, self.dial_quic(&self.inner.quic, address)).map(flat).await
    }

    async fn dial_quic(
        &self,
        endpoint: &quinn::Endpoint,
        address: SocketAddr,
    ) -> io::Result<(PeerIdentity, Link)> {
        let config = QuicClientConfig::try_from(self.tls().client).map_err(io::Error::other)?;
        let mut config = quinn::ClientConfig::new(Arc::new(config));
        config.transport_config(transport());
        let connecting = endpoint.connect_with(config, address, tls::ANY_NAME);
        let connection = connecting.map_err(io::Error::other)?.await?;
        self.opened(connection).ok_or_else(|| io::Error::other("the peer is not a member"))
    }

    fn opened(&self, connection: quinn::Connection) -> Option<(PeerIdentity, Link)> {
        let peer = peer_of(&connection)?;
        if !self.admits(&peer) {
            connection.close(2u8.into(), b"removed");
            return None;
        }
        let events = self.inner.events.clone();
        let answers = self.inner.answers.clone();
        tokio::spawn(read_quic(connection.clone(), peer.name.clone(), events, answers));
        Some((peer, Link::Quic(connection)))
    }

    pub(super) async fn dial_tcp(&self, address: SocketAddr) -> io::Result<(PeerIdentity, Link)> {
        let stream = TcpStream::connect(address).await?;
        let (peer, stream) = self.tls_over(stream, self.tls().client).await?;
        if !self.admits(&peer) {
            return Err(io::Error::other("the peer is not a member"));
        }
        let link = open_tcp(stream, peer.name.clone(), self.inner.events.clone());
        Ok((peer, link))
    }

    async fn tls_over(
        &self,
        stream: TcpStream,
        config: Arc<rustls::ClientConfig>,
    ) -> io::Result<(PeerIdentity, ClientStream)> {
        stream.set_nodelay(true)?;
        let name = ServerName::try_from(tls::ANY_NAME).map_err(io::Error::other)?;
        let stream = TlsConnector::from(config).connect(name, stream).await?;
        let (_, session) = stream.get_ref();
        Ok((peer_in(session.peer_certificates())?, stream))
    }

    pub(super) async fn accept_quic(self) {
        let handshakes = Arc::new(Semaphore::new(MAX_HANDSHAKES));
        while let Some(incoming) = self.inner.quic.accept().await {
            if handshakes.available_permits() < MAX_HANDSHAKES - UNVALIDATED_HANDSHAKES
                && incoming.may_retry()
            {
                // The peer starts again and proves its address, unless that was forged.
                let _ = incoming.retry();
                continue;
            }
            let Ok(permit) = handshakes.clone().try_acquire_owned() else {
                incoming.ignore();
                continue;
            };
            let links = self.clone();
            tokio::spawn(async move {
                let Ok(Ok(connection)) = timeout(HANDSHAKE_TIMEOUT, incoming).await else { return };
                drop(permit);
                if let Some((peer, link)) = links.opened(connection) {
                    links.hand_over(&peer, &link, PeerCommand::Adopt);
                }
            });
        }
    }

    pub(super) async fn accept_tcp(self, listener: TcpListener) {
        let handshakes = Arc::new(Semaphore::new(MAX_HANDSHAKES));
        loop {
            let Ok(permit) = handshakes.clone().acquire_owned().await else { return };
            let Ok((stream, _)) = listener.accept().await else {
                // Most likely there are no free file descriptors. Wait until some are closed.
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            };
            let links = self.clone();
            tokio::spawn(async move {
                let accepted = timeout(HANDSHAKE_TIMEOUT, links.accepted_tcp(stream)).await;
                drop(permit);
                match accepted {
                    Ok(Ok((peer, stream))) => links.opened_tcp(&peer, stream).await,
                    Ok(Err(error)) => tracing::debug!(%error, "could not accept a link"),
                    Err(_) => {}
                }
            });
        }
    }

    async fn accepted_tcp(&self, stream: TcpStream) -> io::Result<(PeerIdentity, ServerStream)> {
        stream.set_nodelay(true)?;
        let stream = TlsAcceptor::from(self.tls().server).accept(stream).await?;
        let (_, session) = stream.get_ref();
        Ok((peer_in(session.peer_certificates())?, stream))
    }

    /// Serves an accepted TCP connection: a link for frames, one side stream, or a spare one.
    async fn opened_tcp(&self, peer: &PeerIdentity, stream: ServerStream) {
        let name = &peer.name;
        let (socket, session) = stream.get_ref();
        if session.alpn_protocol() == Some(tls::SPARE) {
            self.send_if_admitted(peer, PeerCommand::Spare(Box::pin(stream)));
            return;
        }
        if session.alpn_protocol() != Some(tls::SIDE_STREAM) {
            let link = open_tcp(stream, name.clone(), self.inner.events.clone());
            return self.hand_over(peer, &link, PeerCommand::Adopt);
        }
        let Ok(address) = socket.peer_addr() else { return };
        let asker =
            Requester { name: name.clone(), is_member: self.admits(peer), address: address.ip() };
        if let Err(error) = self.inner.answers.serve(&asker, Box::pin(stream)).await {
            tracing::debug!(member = %name, %error, "a peer's question was not answered");
        }
    }

    /// Opens a TCP connection for one side stream.
    pub(super) async fn side_stream_by_tcp(&self, to: &Name) -> io::Result<SideStream> {
        let (_, stream) = self.connect_by_tcp(to, self.tls().side_client).await?;
        Ok(Box::pin(stream))
    }

    pub(super) async fn connect_by_tcp(
        &self,
        to: &Name,
        config: Arc<rustls::ClientConfig>,
    ) -> io::Result<(PeerIdentity, ClientStream)> {
        let stream =
            tcp::connect_any(resolve(&self.addresses(to)).await, HANDSHAKE_TIMEOUT).await?;
        let (peer, stream) = self.tls_over(stream, config).await?;
        if peer.name != *to {
            return Err(io::Error::other("another member has this address"));
        }
        Ok((peer, stream))
    }
}

type ClientStream = tokio_rustls::client::TlsStream<TcpStream>;
type ServerStream = tokio_rustls::server::TlsStream<TcpStream>;

/// Looks up host names. Omits those that cannot be resolved.
pub(super) async fn resolve(addresses: &[String]) -> Vec<SocketAddr> {
    let mut found = Vec::new();
    for address in addresses {
        found.extend(tokio::net::lookup_host(address).await.into_iter().flatten());
    }
    found
}

pub(super) fn flat<T>(result: Result<io::Result<T>, tokio::time::error::Elapsed>) -> io::Result<T> {
    result.unwrap_or_else(|it| Err(it.into()))
}

fn peer_in(chain: Option<&[rustls::pki_types::CertificateDer<'_>]>) -> io::Result<PeerIdentity> {
    let peer = chain.and_then(<[_]>::first).and_then(peer_identity);
    peer.ok_or_else(|| io::Error::other("the certificate names no member"))
}

/// Creates an endpoint that only dials, over IPv4 and, if the machine has it, over IPv6.
pub(super) fn dialling_endpoint() -> io::Result<quinn::Endpoint> {
    let both = quic_endpoint((Ipv6Addr::UNSPECIFIED, 0).into(), None);
    both.or_else(|_| quic_endpoint((Ipv4Addr::UNSPECIFIED, 0).into(), None))
}

/// Creates an endpoint that dials. With `server` it also accepts connections.
pub(super) fn quic_endpoint(
    address: SocketAddr,
    server: Option<quinn::ServerConfig>,
) -> io::Result<quinn::Endpoint> {
    let mut config = quinn::EndpointConfig::default();
    config.cid_generator(|| Box::new(RandomConnectionIdGenerator::new(CONNECTION_ID)));
    let runtime = Arc::new(quinn::TokioRuntime);
    let socket = runtime.wrap_udp_socket(UdpSocket::bind(address)?)?;
    let max_datagram = usize::try_from(config.get_max_udp_payload_size()).unwrap_or(usize::MAX);
    let socket = Arc::new(Socket::new(socket, max_datagram));
    quinn::Endpoint::new_with_abstract_socket(config, server, socket, runtime)
}

pub(super) fn quic_server(tls: &Tls) -> io::Result<quinn::ServerConfig> {
    let config = QuicServerConfig::try_from(tls.server.clone()).map_err(io::Error::other)?;
    let mut config = quinn::ServerConfig::with_crypto(Arc::new(config));
    config.transport_config(transport());
    Ok(config)
}

fn transport() -> Arc<quinn::TransportConfig> {
    let mut config = quinn::TransportConfig::default();
    let streams = u32::try_from(CONCURRENT_STREAMS).unwrap_or(u32::MAX);
    config.max_concurrent_uni_streams(streams.into());
    config.max_concurrent_bidi_streams(INITIAL_SIDE_STREAMS.into());
    // MTU discovery costs each new link more bytes than larger datagrams would save.
    config.mtu_discovery_config(None);
    config
        .max_idle_timeout(Some(SILENCE_TIMEOUT.try_into().expect("30 s fit into a QUIC timeout")));
    Arc::new(config)
}
