//! Events that links report to the gossip loop.

use std::net::SocketAddr;

use bytes::Bytes;
use kogge_gossip::Name;
use tokio::sync::oneshot;

pub(crate) enum LinkEvent {
    Frame {
        from: Name,
        bytes: Bytes,
    },
    /// A seed was dialled, and its certificate bears this name.
    SeedConnected(Name),
    /// No address of this member could be dialled.
    Undialable(Name),
    /// A peer requests this member's view of the fleet.
    ViewRequested {
        answer: oneshot::Sender<Vec<u8>>,
    },
    /// A peer asks whether it can be dialled at an address from here.
    DialBackRequested {
        from: Name,
        address: SocketAddr,
        answer: oneshot::Sender<bool>,
    },
}
