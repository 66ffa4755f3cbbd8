//! All links of one member. A link is dialled when there is something to send, or accepted from a
//! peer. Each peer has one task.

mod exchange;
mod offer;
mod open;
mod socket;

use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    sync::{Arc, Mutex, RwLock, RwLockReadGuard},
    time::Duration,
};

use bytes::Bytes;
use futures::FutureExt as _;
use jiff::Timestamp;
use kogge_gossip::{Channel, Fence, Name};
use kogge_model::{locks, names::is_hub};
use tokio::{
    net::TcpListener,
    sync::{mpsc, oneshot},
    task::JoinSet,
    time::timeout,
};

use self::open::{flat, quic_endpoint, quic_server};
use crate::{
    certificate::PeerIdentity,
    identity::Identity,
    link::{Delivery, Link},
    link_event::LinkEvent,
    peer::{LinkUse, Peer, PeerCommand},
    relay::Relay,
    side_server::SideStreamServer,
    side_stream::SideRequest,
    tls::Tls,
};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);

/// A peer's task ends after this time without a command, unless it has an open link.
const IDLE_TIMEOUT: Duration = Duration::from_mins(2);

/// Commands that wait for a peer's task.
const COMMAND_QUEUE: usize = 128;

/// Cheap to clone. [`Links::close`] ends all clones.
#[derive(Clone)]
pub(crate) struct Links {
    inner: Arc<Inner>,
}

struct Inner {
    tls: RwLock<Tls>,
    members: RwLock<BTreeMap<Name, Member>>,
    now: fn() -> Timestamp,
    quic: quinn::Endpoint,
    listens: bool,
    address: SocketAddr,
    events: mpsc::Sender<LinkEvent>,
    answers: Arc<SideStreamServer>,
    peers: Mutex<BTreeMap<Name, mpsc::Sender<PeerCommand>>>,
}

#[derive(Default)]
struct Member {
    /// Addresses to dial, `host:port`. Empty if the member cannot be dialled.
    addresses: Vec<String>,
    /// Limits the name to one key, or to none. Links with frames to other keys are closed and
    /// refused.
    fence: Option<Fence>,
}

impl Links {
    /// Listens on the same port of UDP and TCP. Without an address it only dials.
    pub async fn open(
        identity: &Identity,
        listen: Option<SocketAddr>,
        now: fn() -> Timestamp,
        events: mpsc::Sender<LinkEvent>,
        relay: Relay,
        tasks: &mut JoinSet<()>,
    ) -> io::Result<Self> {
        let tls = Tls::new(identity, now).map_err(io::Error::other)?;
        let (tcp, quic) = match listen {
            Some(address) => {
                let tcp = TcpListener::bind(address).await?;
                let quic = quic_endpoint(tcp.local_addr()?, Some(quic_server(&tls)?))?;
                (Some(tcp), quic)
            }
            None => (None, open::dialling_endpoint()?),
        };
        let address = quic.local_addr()?;
        let inner = Inner {
            tls: RwLock::new(tls),
            members: RwLock::default(),
            now,
            quic,
            listens: listen.is_some(),
            address,
            events: events.clone(),
            answers: Arc::new(SideStreamServer::new(events, relay)),
            peers: Mutex::default(),
        };
        let links = Self { inner: Arc::new(inner) };
        if let Some(tcp) = tcp {
            tasks.spawn(links.clone().accept_quic());
            tasks.spawn(links.clone().accept_tcp(tcp));
        }
        Ok(links)
    }

    pub fn address(&self) -> SocketAddr {
        self.inner.address
    }

    /// Uses this certificate for new links.
    pub fn renew(&self, identity: &Identity) -> io::Result<()> {
        let tls = Tls::new(identity, self.inner.now).map_err(io::Error::other)?;
        if self.inner.listens {
            self.inner.quic.set_server_config(Some(quic_server(&tls)?));
        }
        *locks::write(&self.inner.tls) = tls;
        Ok(())
    }

    /// Sends a frame over an open link, or opens one. Never waits: if too many frames are queued,
    /// the frame is dropped.
    pub fn send(&self, to: &Name, channel: Channel, bytes: Vec<u8>) {
        self.use_link(to, LinkUse::Send { channel, bytes: bytes.into() });
    }

    /// Sends a request to a member. Returns `None` if that fails or the time is up.
    pub async fn request<T: Send + 'static>(
        &self,
        to: &Name,
        request: SideRequest<T>,
    ) -> Option<T> {
        let links = self.clone();
        let name = to.clone();
        let (answer, response) = oneshot::channel();
        let exchange = move |routes| links.exchange(name, routes, request, answer);
        self.use_link(to, LinkUse::Request(Box::new(exchange)));
        response.await.ok()
    }

    /// Opens a link if there is none, for a peer that cannot dial this member.
    pub fn keep_open(&self, to: &Name) {
        self.use_link(to, LinkUse::KeepOpen);
    }

    fn use_link(&self, peer: &Name, link_use: LinkUse) {
        // If the queue is full, gossip repairs the lost frame, and callers repeat their request.
        let _ = self.peer(peer).try_send(PeerCommand::Use(link_use));
    }

    /// Sets the addresses at which a member is dialled, `host:port`.
    pub fn set_addresses(&self, name: &Name, addresses: Vec<String>) {
        let mut members = locks::write(&self.inner.members);
        members.entry(name.clone()).or_default().addresses = addresses;
    }

    pub fn addresses(&self, member: &Name) -> Vec<String> {
        self.members().get(member).map(|it| it.addresses.clone()).unwrap_or_default()
    }

    /// Applies the hub's fence to a name. Closes the links if it admits another key than before.
    pub fn set_fence(&self, name: &Name, fence: Fence) {
        let mut members = locks::write(&self.inner.members);
        let admits = |it: Fence| (it.incarnation == Fence::REMOVED, it.key);
        let before = members.entry(name.clone()).or_default().fence.replace(fence);
        if before.map_or((false, None), admits) != admits(fence) {
            let peer = self.peer(name);
            // Waits for a place in the queue, which may be full. Earlier commands come first.
            tokio::spawn(async move { drop(peer.send(PeerCommand::Close).await) });
        }
    }

    fn members(&self) -> RwLockReadGuard<'_, BTreeMap<Name, Member>> {
        locks::read(&self.inner.members)
    }

    /// Returns whether the hub admits a peer with this name and key.
    fn admits(&self, peer: &PeerIdentity) -> bool {
        admits(&self.members(), peer)
    }

    /// Dials an address whose member is not known yet.
    pub fn dial_seed(&self, address: String) {
        let links = self.clone();
        tokio::spawn(async move {
            if let Some((peer, link)) = links.dial(&[address], None).await {
                links.hand_over(&peer, &link, PeerCommand::AdoptSeed);
                let _ = links.inner.events.send(LinkEvent::SeedConnected(peer.name)).await;
            }
        });
    }

    /// Closes all links and frees the ports.
    pub fn close(&self) {
        self.inner.quic.close(0u8.into(), b"stopped");
        locks::lock(&self.inner.peers).clear();
    }

    fn tls(&self) -> Tls {
        locks::read(&self.inner.tls).clone()
    }

    fn peer(&self, name: &Name) -> mpsc::Sender<PeerCommand> {
        let mut peers = locks::lock(&self.inner.peers);
        if let Some(peer) = peers.get(name).filter(|it| !it.is_closed()) {
            return peer.clone();
        }
        let (send, receive) = mpsc::channel(COMMAND_QUEUE);
        peers.insert(name.clone(), send.clone());
        tokio::spawn(self.clone().serve(name.clone(), receive));
        send
    }

    /// Gives a link to its peer's task, or closes it if the hub no longer admits the peer.
    fn hand_over(
        &self,
        peer: &PeerIdentity,
        link: &Link,
        command: impl FnOnce(Link) -> PeerCommand,
    ) {
        if !self.send_if_admitted(peer, command(link.clone())) {
            link.close();
        }
    }

    /// Returns whether the peer's task has got the command.
    fn send_if_admitted(&self, peer: &PeerIdentity, command: PeerCommand) -> bool {
        // With this lock held, a new fence closes the peer's links only after it got this one.
        let members = self.members();
        admits(&members, peer) && self.peer(&peer.name).try_send(command).is_ok()
    }

    /// Runs one peer's task. It never waits for the peer, so it can use a link that the peer opens
    /// while its own dialling still hangs.
    async fn serve(self, name: Name, mut receive: mpsc::Receiver<PeerCommand>) {
        let mut peer = Peer::default();
        loop {
            match timeout(IDLE_TIMEOUT, receive.recv()).await {
                Ok(Some(command)) => self.handle(&name, &mut peer, command),
                // Side streams may use a link that carries no frames.
                Err(_) if peer.has_link() => {}
                _ => break,
            }
        }
        peer.close();
        // Later senders find a closed queue, or none, and start a new task.
        receive.close();
        let mut peers = locks::lock(&self.inner.peers);
        if peers.get(&name).is_some_and(mpsc::Sender::is_closed) {
            peers.remove(&name);
        }
    }

    fn handle(&self, name: &Name, peer: &mut Peer, command: PeerCommand) {
        match command {
            PeerCommand::Use(link_use) if peer.has_link() => self.apply(name, peer, link_use),
            PeerCommand::Use(link_use) => {
                if peer.dial(self.clone().dial_peer(name.clone())) {
                    peer.enqueue(link_use);
                }
            }
            PeerCommand::Adopt(link) => peer.adopt(link),
            PeerCommand::AdoptSeed(link) => peer.adopt_seed(link),
            PeerCommand::Undialable => peer.undialable(),
            PeerCommand::Delayed(bytes) => {
                if !peer.detour(&bytes) && peer.may_detour() {
                    tokio::spawn(self.clone().dial_detour(name.clone(), bytes));
                }
            }
            PeerCommand::Detour { link, bytes } => {
                peer.adopt(link);
                peer.detour(&bytes);
            }
            PeerCommand::Recovered(link) => peer.prefer(&link),
            PeerCommand::Spare(stream) => peer.keep_spare(stream),
            PeerCommand::Close => peer.close(),
        }
        if is_hub(name.as_str()) {
            peer.offer_spares(|| self.clone().offer_spares(name.clone()));
        }
        if peer.has_link() {
            for link_use in peer.take_waiting() {
                self.apply(name, peer, link_use);
            }
        }
    }

    fn apply(&self, name: &Name, peer: &mut Peer, link_use: LinkUse) {
        if peer.may_try_quic() {
            tokio::spawn(self.clone().try_quic(name.clone()));
        }
        match link_use {
            LinkUse::Send { channel, bytes } => {
                peer.send(channel, &bytes, || self.on_delivery(name));
            }
            LinkUse::Request(send) => send(peer.routes()),
            LinkUse::KeepOpen => {}
        }
    }

    /// Forwards reports of late frames to the peer's task.
    fn on_delivery(&self, name: &Name) -> impl Fn(Delivery) + Send + 'static {
        let links = self.clone();
        let name = name.clone();
        move |delivery| {
            let command = match delivery {
                Delivery::Delayed(bytes) => PeerCommand::Delayed(bytes),
                Delivery::Recovered(link) => PeerCommand::Recovered(link),
            };
            let _ = links.peer(&name).try_send(command);
        }
    }

    async fn dial_peer(self, name: Name) {
        if let Some((peer, link)) = self.dial(&self.addresses(&name), Some(&name)).await {
            self.hand_over(&peer, &link, PeerCommand::Adopt);
        } else {
            let _ = self.peer(&name).send(PeerCommand::Undialable).await;
            let _ = self.inner.events.send(LinkEvent::Undialable(name)).await;
        }
    }

    /// Opens a TCP link next to a QUIC link that delivers too late, and resends the late frame on
    /// it.
    async fn dial_detour(self, name: Name, bytes: Bytes) {
        for address in open::resolve(&self.addresses(&name)).await {
            match timeout(HANDSHAKE_TIMEOUT, self.dial_tcp(address)).map(flat).await {
                Ok((peer, link)) if peer.name == name => {
                    return self
                        .hand_over(&peer, &link, |link| PeerCommand::Detour { link, bytes });
                }
                Ok((_, link)) => link.close(),
                Err(error) => tracing::debug!(%address, %error, "could not dial over TCP"),
            }
        }
    }

    async fn try_quic(self, name: Name) {
        for address in open::resolve(&self.addresses(&name)).await {
            if let Ok((peer, link)) = self.dial_only_quic(address).await {
                if peer.name == name {
                    return self.hand_over(&peer, &link, PeerCommand::Adopt);
                }
                link.close();
            }
        }
    }
}

fn admits(members: &BTreeMap<Name, Member>, peer: &PeerIdentity) -> bool {
    let fence = members.get(&peer.name).and_then(|it| it.fence);
    fence.is_none_or(|it| it.admits(&peer.key))
}
