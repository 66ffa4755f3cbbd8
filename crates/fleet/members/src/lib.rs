//! The clusters of the fleet and their agents.
//!
//! The controller [`cluster`] runs an agent for each cluster that the hub dials, and [`federation`] keeps
//! the listed clusters joined. [`pull`] serves the agents that dial the hub, and [`signing`] issues their
//! certificates. [`gossip`] is the hub's part in the fleet's gossip.

pub mod cluster;
pub mod federation;
pub mod gossip;
pub mod pull;
pub mod reserved_users;
pub mod signing;
