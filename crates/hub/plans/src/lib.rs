//! Predictions. A [`sandbox`] is a copy of the hub in memory, and a [`plan`] plays a change on it.

pub mod plan;
pub mod sandbox;
