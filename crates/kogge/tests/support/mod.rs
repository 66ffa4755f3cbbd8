//! Fixtures that both test binaries and the benches share.
#![allow(dead_code, reason = "each test binary uses a part of it")]

pub mod applications;
pub mod etcd;
#[cfg(target_os = "linux")]
pub mod hosts;
pub mod pulled;
pub mod scenarios;
pub mod tour;

pub fn path(path: &std::path::Path) -> &str {
    path.to_str().expect("temporary paths are text")
}
