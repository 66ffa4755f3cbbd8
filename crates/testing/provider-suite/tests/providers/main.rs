//! Tests of the driver and of the program provider. The other providers have theirs in their crates.

#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod cluster;
mod driver;
mod messages;
mod program;
