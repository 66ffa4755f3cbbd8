//! The links to one peer, the best first, and the frames and requests that wait for a link.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use kogge_gossip::Channel;
use tokio::{task::JoinSet, time::Instant};

use crate::{
    link::{Delivery, Link},
    side_stream::SideStream,
    spare::Spare,
};

/// The most links to one peer. There may be several, since both ends dial.
const MAX_LINKS: usize = 4;

/// A peer that opens a TCP link could not use QUIC. Frames to it go over both for this long.
const DUPLICATE_FOR: Duration = Duration::from_secs(3);

/// The time between attempts at QUIC while there are only TCP links.
const QUIC_RETRY: Duration = Duration::from_mins(1);

/// The pause after a peer could not be dialled.
const DIAL_PAUSE: Duration = Duration::from_secs(1);

/// The most frames and requests that wait for a link. More are dropped: gossip repairs lost frames.
const MAX_WAITING: usize = 128;

/// A command to a peer's task.
pub(crate) enum PeerCommand {
    /// Use a link, or dial the peer for it.
    Use(LinkUse),
    /// Add a new link, dialled or accepted.
    Adopt(Link),
    /// Add a link to a seed, which may have other links already.
    AdoptSeed(Link),
    /// The peer could not be dialled.
    Undialable,
    /// QUIC delivers this frame too late. Send it over TCP.
    Delayed(Bytes),
    /// Add a TCP link because QUIC delivers too late, and send the late frame on it.
    Detour { link: Link, bytes: Bytes },
    /// This link has delivered its late frame after all.
    Recovered(Link),
    /// Keep this connection of the peer for the next request.
    Spare(SideStream),
    /// Close all links.
    Close,
}

/// A use for a link.
pub(crate) enum LinkUse {
    Send {
        channel: Channel,
        bytes: Bytes,
    },
    /// A request over the best link.
    Request(Box<dyn FnOnce(Routes) + Send>),
    /// Keeps a link open for a peer that cannot dial.
    KeepOpen,
}

/// The ways of a request to a peer, beside a new connection.
pub(crate) struct Routes {
    pub best: Option<Link>,
    pub spare: Option<Arc<Spare>>,
}

#[derive(Default)]
pub(crate) struct Peer {
    open: Vec<Link>,
    /// `None` until the peer has offered a spare connection.
    spare: Option<Arc<Spare>>,
    /// The task that offers spare connections to this peer.
    offering: JoinSet<()>,
    waiting: Vec<LinkUse>,
    /// The peer is not dialled before this time.
    pause_until: Option<Instant>,
    /// Until this time QUIC may not work, and frames go over TCP as well.
    duplicate_until: Option<Instant>,
    /// The last attempt at QUIC while there were only TCP links.
    quic_tried_at: Option<Instant>,
    dialling: JoinSet<()>,
    writing: JoinSet<()>,
}

impl Peer {
    pub fn has_link(&mut self) -> bool {
        self.open.retain(Link::is_open);
        !self.open.is_empty()
    }

    pub fn routes(&self) -> Routes {
        Routes { best: self.open.first().cloned(), spare: self.spare.clone() }
    }

    pub fn keep_spare(&mut self, stream: SideStream) {
        self.spare.get_or_insert_default().replace(stream);
    }

    /// Runs the task of `offer` while there are only TCP links.
    pub fn offer_spares<F: Future<Output = ()> + Send + 'static>(
        &mut self,
        offer: impl FnOnce() -> F,
    ) {
        if !self.has_link() || self.open.iter().any(Link::is_quic) {
            self.offering = JoinSet::new();
        } else if self.offering.is_empty() {
            self.offering.spawn(offer());
        }
    }

    /// Queues a use until a link opens or dialling fails.
    pub fn enqueue(&mut self, link_use: LinkUse) {
        if self.waiting.len() < MAX_WAITING {
            self.waiting.push(link_use);
        }
    }

    pub fn take_waiting(&mut self) -> Vec<LinkUse> {
        std::mem::take(&mut self.waiting)
    }

    /// Dials unless a dial is in progress. Returns false during the pause after a failed dial.
    pub fn dial(&mut self, dialling: impl Future<Output = ()> + Send + 'static) -> bool {
        while self.dialling.try_join_next().is_some() {}
        if self.dialling.is_empty() && self.is_paused() {
            return false;
        }
        if self.dialling.is_empty() {
            self.dialling.spawn(dialling);
        }
        true
    }

    fn is_paused(&self) -> bool {
        self.pause_until.is_some_and(|it| Instant::now() < it)
    }

    /// Drops all waiting uses and pauses dialling.
    pub fn undialable(&mut self) {
        self.pause_until = Some(Instant::now() + DIAL_PAUSE);
        self.waiting.clear();
    }

    /// Returns whether a TCP link may be dialled now for a late frame. If so, the pause begins.
    pub fn may_detour(&mut self) -> bool {
        let may = !self.is_paused();
        if may {
            self.pause_until = Some(Instant::now() + DIAL_PAUSE);
        }
        may
    }

    /// Adds a link: QUIC before TCP, and the newest first. Closes the oldest if there are too many.
    pub fn adopt(&mut self, link: Link) {
        // The spare connection may have ended with the last link, without a notice.
        self.offering = JoinSet::new();
        let is_tcp = |it: &Link| !it.is_quic();
        let first_tcp = self.open.iter().position(is_tcp).unwrap_or(self.open.len());
        let at = if link.is_quic() { 0 } else { first_tcp };
        if at > 0 {
            self.duplicate_until = Some(Instant::now() + DUPLICATE_FOR);
        }
        self.open.insert(at, link);
        if self.open.len() > MAX_LINKS {
            let last = self.open.len() - 1;
            let oldest = if at == last { last - 1 } else { last };
            self.open.remove(oldest).close();
        }
    }

    /// Adds a link to a seed, or closes it if there is a QUIC link already. That one may carry side
    /// streams.
    pub fn adopt_seed(&mut self, link: Link) {
        if self.open.iter().any(Link::is_quic) {
            link.close();
        } else {
            self.adopt(link);
        }
    }

    /// Returns whether to try QUIC now. That is once a minute while there are only TCP links.
    pub fn may_try_quic(&mut self) -> bool {
        let now = Instant::now();
        let due = !self.open.is_empty() && !self.open.iter().any(Link::is_quic);
        let due = due && self.quic_tried_at.is_none_or(|it| it + QUIC_RETRY < now);
        if due {
            self.quic_tried_at = Some(now);
        }
        due
    }

    /// Sends over the best link, and over TCP as well while QUIC may not work.
    pub fn send<S: Fn(Delivery) + Send + 'static>(
        &mut self,
        channel: Channel,
        bytes: &Bytes,
        on_delivery: impl Fn() -> S,
    ) {
        let duplicate = self.duplicate_until.is_some_and(|it| Instant::now() < it);
        let mut links = self.open.iter();
        if let Some(link) = links.next() {
            link.send(channel, bytes.clone(), &mut self.writing, on_delivery());
            let other = links.find(|it| duplicate && link.is_quic() && !it.is_quic());
            if let Some(other) = other {
                other.send(channel, bytes.clone(), &mut self.writing, on_delivery());
            }
        }
    }

    /// Prefers a TCP link from now on, and sends the frame on it. Returns false if there is none.
    pub fn detour(&mut self, bytes: &Bytes) -> bool {
        let Some(at) = self.open.iter().position(|it| !it.is_quic()) else { return false };
        self.open[..=at].rotate_right(1);
        self.open[0].send(Channel::Stream, bytes.clone(), &mut self.writing, |_| {});
        true
    }

    /// Prefers a QUIC link that has delivered again.
    pub fn prefer(&mut self, link: &Link) {
        if let Some(at) = self.open.iter().position(|it| it.is_same(link)) {
            self.open[..=at].rotate_right(1);
        }
    }

    pub fn close(&mut self) {
        self.open.drain(..).for_each(|it| it.close());
        self.spare = None;
    }
}
