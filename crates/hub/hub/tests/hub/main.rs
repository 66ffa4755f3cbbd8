//! A hub in memory through its API.
#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod accepted;
mod deep;
mod judged;
mod local;
mod rights;
mod stays;
