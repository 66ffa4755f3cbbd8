//! Gossip on real sockets: identities, links over QUIC or TLS on TCP, and the loop that runs a
//! [`kogge_gossip::Node`].
//!
//! Reading order: `identity` and `authority` (keys and certificates), `tls`, `link`, `peer` and
//! `links` (gossip frames), `side_stream`, `spare` and `relay` (everything else), `disk`, `gossip`
//! (the loop), `reachability` (a member's own addresses), `hub_connector` (streams to the hub),
//! `report`.
//!
//! Invariants: The node gets each frame with the name on its sender's certificate. An incarnation
//! is on disk before records signed with it are sent, unless the disk is too slow. All queues are
//! bounded.

mod abortable_stream;
mod advertise;
mod authority;
mod certificate;
mod disk;
mod find_relay;
mod gossip;
mod hub_connector;
mod identity;
mod link;
mod link_event;
mod links;
mod patience;
mod peer;
mod reachability;
mod relay;
mod report;
mod side_server;
mod side_stream;
mod spare;
mod tcp;
mod tls;

pub use abortable_stream::AbortableStream;
pub use authority::{Authority, AuthorityError, KeyReport, check_keys, compare_keys, keys_file};
pub use find_relay::{RelaySearch, find_relay};
pub use gossip::{Gossip, Options, StartError};
pub use hub_connector::{GossipReceiver, HubAddress, HubConnector, HubRoute, Tunnel};
pub use identity::{Identity, Issued, MemberKey, Trust};
pub use relay::{Destination, RelayResponse, RelayedStream, connect_elsewhere};
pub use report::report;
pub use tcp::connect;
