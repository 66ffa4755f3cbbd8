//! The hub: the Kubernetes API of a fleet, and the controllers behind it.
//!
//! Reading order follows an object: `admission` -> the API server's store -> `hub/dispatch` ->
//! `controllers/placement` -> `works` -> the cluster's agent -> `reports` -> `controllers/status`.
//! `hub` starts all of them, and the controllers of Flux and of backups, which ask `fleet`. `pull`
//! and `routes` serve agents that dial the hub, and `connectors` reach the clusters that the hub
//! dials. `access` forwards users' requests to clusters, and `view` shows their pods on the hub.

mod access;
mod admission;
mod archive;
mod checks;
mod connectors;
mod context;
mod controllers;
mod fleet;
mod gossip;
mod hub;
mod metrics;
mod plan;
pub mod pull;
mod records;
mod reports;
mod routes;
mod sandbox;
mod standing;
mod state;
mod view;
mod works;

pub use controllers::placement::RUNS_EVERYWHERE;
pub use controllers::{
    cluster::member_client,
    federation::clean_member,
    placement::handover::{from_karmada as binding_from_karmada, handed_over},
    placement::replay::{InvalidCase, replay},
};
pub use gossip::{Admission, FleetGossip, GossipError, GossipOptions, uid_of};
pub use hub::{Follower, Hub, InProcess, Options, SourceCopies, StartError, Tunnel};
pub use metrics::SERIES_LIMIT;
pub use reports::peer_health::{FleetHealth, PeerHealth};
pub use routes::table::all as routes;
pub use sandbox::Sandbox;
