//! Fixtures that both test binaries and the benches share.
#![allow(dead_code, reason = "each test binary uses a part of it")]

pub mod applications;
pub mod clusters;
pub mod common;
pub mod etcd;
#[cfg(target_os = "linux")]
pub mod hosts;
pub mod lines;
pub mod pulled;
pub mod scenarios;
pub mod tour;
pub mod wire;
