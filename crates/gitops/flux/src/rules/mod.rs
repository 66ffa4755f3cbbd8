//! Rules that users write into Flux's objects: [`HealthRules`] for `healthCheckExprs`,
//! [`IgnoreRules`] for fields that may drift, and [`Target`] for the objects that a rule selects.

mod health;
pub(crate) mod ignore;
pub(crate) mod ownership;
pub(crate) mod placeable;
pub(crate) mod released;
pub(crate) mod sharers;
mod target;

pub(crate) use self::{
    health::{HealthRules, Observed},
    ignore::{IgnoreRules, Owner, preserving, without},
    target::Target,
};
