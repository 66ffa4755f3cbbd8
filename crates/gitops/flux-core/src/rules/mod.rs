//! Rules that users write into Flux's objects, such as [`HealthRules`] for `healthCheckExprs`, and
//! those for objects with several owners.

mod health;
pub mod ownership;
pub mod placeable;
pub mod released;
pub mod sharers;

pub use self::health::{HealthRules, Observed};
