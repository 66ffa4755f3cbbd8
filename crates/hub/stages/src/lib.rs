//! Staged rollouts, which give templates and instances their revisions.
//!
//! [`rollout`] is the controller. [`fleet`] answers Flux's controllers, which run each instance with the
//! revision of its cluster. `delivery` is its answer to a release for the fleet.

mod delivery;
pub mod fleet;
mod rating;
pub mod rollout;
