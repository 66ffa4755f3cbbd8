//! Staged rollouts, which give templates and instances their revisions.
//!
//! [`rollout`] is the controller. [`fleet`] answers Flux's controllers, which run each instance with the
//! revision of its cluster.

pub mod fleet;
pub mod rollout;
