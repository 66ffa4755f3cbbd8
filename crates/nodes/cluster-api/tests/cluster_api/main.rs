//! Tests of the provider for Cluster API. Only `real` needs more than loopback.

#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod answers;
mod listing;
mod objects;
mod real;
mod removal;
mod server;
mod suite;
