//! All that the hub serves beside its stored objects: its own [`routes`], the computed [`records`] of
//! works, and its [`metrics`].

pub mod metrics;
pub mod records;
pub mod routes;
