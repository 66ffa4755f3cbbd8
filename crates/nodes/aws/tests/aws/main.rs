//! The provider against servers on loopback: a stand-in, canned answers, and moto.
//!
//! Each provider comes from `Aws::with_environment`, which reaches only the servers that a test names.

#![allow(clippy::unwrap_used)]

mod answers;
mod environment;
mod faults;
mod groups;
mod moto;
mod server;
mod suite;
