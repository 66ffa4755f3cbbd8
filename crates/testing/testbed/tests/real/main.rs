//! Tests on real clusters with real containers. They need root, and `cargo xtask cluster fetch`.
//!
//! `main_job` is kogge's main use from end to end, and `machine` tests the testbed itself. The long
//! scenarios of `judge` are compiled only for `cargo xtask judge real`, and `operators` for
//! `cargo xtask judge operators`.

#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod add_on;
#[cfg(feature = "judge")]
mod argocd;
mod environments;
mod fleet;
#[cfg(feature = "judge")]
mod gatekeeper;
#[cfg(feature = "judge")]
mod judge;
mod machine;
mod main_job;
#[cfg(feature = "judge")]
mod operators;
#[cfg(feature = "judge")]
mod other_tools;
mod pool;
#[cfg(feature = "judge")]
mod traffic;
#[cfg(feature = "judge")]
mod volumes;
