//! The events that a [`crate::Node`] handles, and the actions that it returns.

use std::sync::Arc;

use crate::id::Name;
use crate::info::MemberInfo;
use crate::keys::Keys;
use crate::record::{Fence, RecordKind, Stamp};
use crate::services::Services;
use crate::table::State;

/// The identity and the initial state of a node.
#[derive(Clone)]
pub struct Setup {
    /// The id of the fleet. Members of different fleets share nothing.
    pub fleet: String,
    /// The name on this member's certificate.
    pub name: Name,
    /// The initial info. Later ones arrive as [`Event::Publish`].
    pub info: MemberInfo,
    /// The incarnation on disk, used by an earlier start. 0 if there is none.
    pub incarnation: u64,
    /// Signs and verifies records.
    pub keys: Arc<dyn Keys>,
    /// The seed of the random numbers.
    pub seed: u64,
}

/// The transport of a frame. The driver authenticates and encrypts both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Channel {
    /// Unreliable, for frames of at most [`crate::MAX_DATAGRAM`] bytes.
    Datagram,
    /// Reliable while the connection lasts, but not ordered.
    Stream,
}

/// An input of the state machine.
#[derive(Clone, Debug)]
pub enum Event<'a> {
    /// A frame arrived.
    Frame {
        /// The name on the peer's certificate.
        from: &'a Name,
        /// The frame.
        bytes: &'a [u8],
    },
    /// The time is [`crate::Node::wakes_at`]. Other times do no harm.
    Timer,
    /// This member's current info. The driver may publish as often as it likes: small changes are
    /// delayed or ignored.
    Publish(Box<MemberInfo>),
    /// All services that this cluster exports. The driver may send this as often as it likes.
    Export(&'a Services),
    /// A fence from the hub itself, see [`crate::Fence::seal`].
    Fence(&'a [u8]),
    /// The driver connected to a seed, whose certificate contains this name.
    SeedConnected(Name),
    /// A frame to this member could not be sent: there is no connection, and none can be opened.
    Undialable(Name),
    /// This member leaves the fleet. The driver should continue for about a second, until the
    /// frames are sent.
    Leave,
}

/// An action for the driver. Actions must be applied in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Write this to disk before any later action. [`Setup`] takes it at the next start.
    Persist {
        /// The current incarnation.
        incarnation: u64,
    },
    /// Send a frame.
    Send {
        /// The recipient.
        to: Name,
        /// The transport.
        channel: Channel,
        /// The frame.
        bytes: Vec<u8>,
    },
    /// A member has a new state or a new incarnation.
    Member {
        /// The member. It may be this member itself, when it is removed.
        name: Name,
        /// The member's new state.
        state: State,
        /// The member's incarnation.
        incarnation: u64,
    },
    /// The table contains a new record. This member's own records are reported too.
    Record {
        /// The owner.
        name: Name,
        /// The kind of record.
        kind: RecordKind,
        /// The record's stamp.
        stamp: Stamp,
    },
    /// The hub fenced another member. From now on only peers that [`Fence::admits`] accepts may
    /// link under this name: close all other links and open none.
    Fence {
        /// The fenced member.
        name: Name,
        /// The fence.
        fence: Fence,
    },
    /// Dial the configured seeds. This is frequent while no live member is known, and rare
    /// otherwise. Each success is reported with [`Event::SeedConnected`]. Failures need no report.
    DialSeeds,
}
