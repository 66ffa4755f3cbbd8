//! The gossip protocol: failure detection, and replication of the records that members publish. It
//! has no IO and no clock. A driver passes events to [`Node::handle`] and applies the actions.
//!
//! docs/internals/gossip.md and failure-detection.md specify the algorithms, their invariants and
//! the reasons for the constants. Reading order: `record`, `info`, `links` and `services` (the
//! data), `table`, `ring` and `votes` (the rules), `event`, `node` and the files that it lists (the
//! state machine), `view`, `snapshot`. [`sim`] simulates whole fleets.
//!
//! ```
//! let update = kogge_gossip::sim::update(50, 300_000, 7);
//! assert_eq!(update.missed, 0, "30 % of all frames are lost, but no update");
//! ```

mod answer;
pub mod codec;
mod event;
pub mod frame;
mod health;
mod id;
pub mod info;
mod join;
pub mod keys;
pub mod links;
mod local;
mod merge;
mod node;
mod probe;
mod probe_schedule;
mod push;
mod queue;
mod rate_limit;
pub mod record;
mod repair;
mod ring;
mod services;
pub mod sim;
mod snapshot;
mod table;
mod view;
mod votes;

#[cfg(test)]
mod tests;

pub use event::{Action, Channel, Event, Setup};
pub use frame::{Frame, MAX_DATAGRAM, MAX_FRAME};
pub use id::{MAX_NAME, MS, Micros, Name, Rng, SECOND, hash};
pub use info::{Amount, Capacity, Health, MemberInfo};
pub use keys::{Claim, KEY, Keys, SIGNATURE, Signature};
pub use links::{Link, Links, Vote};
pub use node::{Counters, Node};
pub use queue::MAX_QUEUE;
pub use record::{Fence, MAX_RECORD, Record, RecordKind, RecordRef, Stamp};
pub use ring::{OBSERVERS, Part};
pub use services::Services;
pub use table::{MAX_INCARNATION, MAX_JUMP, MAX_MEMBERS, Refusal, State};
pub use view::{MemberView, View};
