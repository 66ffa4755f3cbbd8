//! Test fixtures: a real Kubernetes control plane, kubectl, guarded processes, manifests, waiting.
//!
//! This crate depends on no other crate of kogge, so that each of them can use it. Everything that
//! a test starts here ends with the test, even if the test is killed. Read [`wait`], [`process`],
//! then [`kube`].

pub mod apps;
pub mod browser;
pub mod cache;
pub mod git;
pub mod kube;
pub mod kubectl;
pub mod manifests;
#[cfg(target_os = "linux")]
pub mod network;
pub mod ports;
pub mod process;
pub mod registry;
pub mod s3;
pub mod skip;
pub mod sources;
pub mod usage;
pub mod velero;
pub mod wait;

pub use process::Process;
pub use tempfile::TempDir;
pub use wait::{Deadline, wait_until, wait_until_async};
