//! A hub in memory through its API.
#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod accepted;
mod common;
mod deep;
mod rights;
mod stays;
