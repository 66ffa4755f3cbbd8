//! Rules that users write into Flux's objects, such as [`HealthRules`] for `healthCheckExprs`, and
//! those for objects with several owners.

mod health;
pub(crate) mod ownership;
pub(crate) mod placeable;
pub(crate) mod released;
pub(crate) mod sharers;

pub(crate) use self::health::{HealthRules, Observed};
