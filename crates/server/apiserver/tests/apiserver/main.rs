//! The API server through its clients.
#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod authorization;
mod common;
mod controllers;
mod depth;
mod events;
mod examples;
mod following;
mod kubectl;
mod ordinary;
mod restoring;
mod sockets;
mod verbs;
mod watch;
