//! The hub's controllers, a folder for each. `mod.rs` reads and writes, `decide.rs` holds the
//! rules.

pub(crate) mod autoscaler;
pub(crate) mod cluster;
pub(crate) mod deletions;
pub(crate) mod failover;
pub(crate) mod federation;
pub(crate) mod history;
pub(crate) mod placement;
pub(crate) mod quota;
pub(crate) mod rebalancer;
pub(crate) mod rollout;
pub(crate) mod scaling;
pub(crate) mod services;
pub(crate) mod signing;
pub(crate) mod status;
pub(crate) mod works;
