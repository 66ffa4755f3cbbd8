//! A whole fleet in one thread, in virtual time: the real hub with all its controllers, Flux's too,
//! real agents, and simulated clusters. An hour of its time takes seconds, and no test misses a
//! deadline because the machine is busy.
//!
//! Time passes in [`Rig::pass`], in the waits of an [`Api`](kogge_testkit::Api), and in
//! `wait_until`. While kubectl or a command of `kogge` runs, it follows real time. The rig has no
//! gossip, and cannot run Helm. Its agents dial the hub without a socket.
//!
//! Reading order: [`Rig`], `clock`, `hub` and `agent` (the processes), `clusters`, `sockets`, [`Repository`],
//! [`Cost`].
#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod agent;
mod api_link;
mod clock;
mod clusters;
mod cost;
mod counter;
mod dice;
mod disk;
pub mod dns;
mod hub;
pub mod instances;
mod repository;
mod rig;
mod sockets;

pub use cost::Cost;
pub use counter::Counts;
pub use dice::Dice;
pub use repository::Repository;
pub use rig::Rig;
