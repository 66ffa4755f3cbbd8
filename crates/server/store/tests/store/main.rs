//! The store through its public interface.
#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod concurrency;
mod durability;
mod encryption;
mod model;
