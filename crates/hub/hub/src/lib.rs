//! Starts a hub: the API server, and the controllers of all features.
//!
//! Reading order follows an object: the crate `admission`, the API server's store, `hub/dispatch`,
//! `placement` and `works` in the crate `controllers`, the cluster's agent, `reports` in the crate `state`,
//! and `status` in `controllers`.

mod hub;

pub use kogge_controllers::placement::{
    handover::handed_over,
    karmada::from_karmada as binding_from_karmada,
    replay::{InvalidCase, replay},
};
pub use kogge_members::{
    cluster::member_client,
    federation::clean_member,
    gossip::{Admission, FleetGossip, GossipError, GossipOptions, uid_of},
};
pub use kogge_plans::sandbox::Sandbox;
pub use kogge_serving::{metrics::SERIES_LIMIT, routes::table::all as routes};
pub use kogge_state::reports::peer_health::{FleetHealth, PeerHealth};

pub use crate::hub::{Follower, Hub, InProcess, Options, SourceCopies, StartError, Tunnel};
