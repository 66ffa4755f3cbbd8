//! Answers the requests that peers send over side streams.

use std::{
    io,
    net::{IpAddr, SocketAddr},
};

use kogge_gossip::Name;
use kogge_model::names::is_hub;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    sync::{Semaphore, mpsc, oneshot},
    time::timeout,
};

use crate::{
    link_event::LinkEvent,
    relay::{Destination, Relay},
    side_stream::{DIAL, DIAL_BACK_TIMEOUT, REQUEST_TIMEOUT, SideStream, TO_CLUSTER, TO_HUB, VIEW},
};

/// Views that are sent at a time. Each may be a megabyte, and its reader may be slow.
const CONCURRENT_VIEWS: usize = 2;

/// Dial-backs at a time.
const CONCURRENT_DIAL_BACKS: usize = 4;

/// The peer that sent a request.
pub(crate) struct Requester {
    pub name: Name,
    /// False once the hub has removed the peer from the fleet.
    pub is_member: bool,
    /// The source address of its connection.
    pub address: IpAddr,
}

pub(crate) struct SideStreamServer {
    events: mpsc::Sender<LinkEvent>,
    relay: Relay,
    views: Semaphore,
    dial_backs: Semaphore,
}

impl SideStreamServer {
    pub fn new(events: mpsc::Sender<LinkEvent>, relay: Relay) -> Self {
        let views = Semaphore::new(CONCURRENT_VIEWS);
        let dial_backs = Semaphore::new(CONCURRENT_DIAL_BACKS);
        Self { events, relay, views, dial_backs }
    }

    /// Reads the request of a stream and serves it to its end. A removed member gets no view, but
    /// its streams to the hub are relayed: only the hub can tell it that it was removed.
    pub async fn serve(&self, from: &Requester, mut stream: SideStream) -> io::Result<()> {
        let mut request = [0; 4];
        timeout(REQUEST_TIMEOUT, stream.read_exact(&mut request)).await??;
        match &request {
            VIEW if from.is_member => timeout(REQUEST_TIMEOUT, self.send_view(stream)).await?,
            DIAL if from.is_member => {
                timeout(DIAL_BACK_TIMEOUT, self.dial_back(from, stream)).await?
            }
            TO_HUB => self.relay.relay(&from.name, Destination::Hub, stream).await,
            TO_CLUSTER if from.is_member && is_hub(from.name.as_str()) => {
                let address = timeout(REQUEST_TIMEOUT, Destination::read(&mut stream)).await??;
                self.relay.relay(&from.name, address, stream).await
            }
            _ => Err(io::Error::other("the request is unknown or not allowed")),
        }
    }

    async fn send_view(&self, mut stream: SideStream) -> io::Result<()> {
        let _permit = self.views.acquire().await.map_err(io::Error::other)?;
        let (answer, view) = oneshot::channel();
        self.events.send(LinkEvent::ViewRequested { answer }).await.map_err(io::Error::other)?;
        stream.write_all(&view.await.map_err(io::Error::other)?).await?;
        stream.shutdown().await
    }

    /// Dials the requester. Answers with the address if that worked, otherwise with an empty line.
    async fn dial_back(&self, from: &Requester, mut stream: SideStream) -> io::Result<()> {
        let address = SocketAddr::new(from.address.to_canonical(), stream.read_u16().await?);
        let _permit = self.dial_backs.acquire().await.map_err(io::Error::other)?;
        let (answer, is_reachable) = oneshot::channel();
        let event = LinkEvent::DialBackRequested { from: from.name.clone(), address, answer };
        self.events.send(event).await.map_err(io::Error::other)?;
        if is_reachable.await.map_err(io::Error::other)? {
            stream.write_all(address.to_string().as_bytes()).await?;
        }
        stream.write_all(b"\n").await?;
        stream.shutdown().await
    }
}
