//! Test fixtures: kogge's processes, real Kubernetes control planes, manifests, waiting.
//!
//! A test starts a [`Fleet`] or a [`Hub`], and uses it through an [`Api`]. The crate `rig` has the
//! same [`Api`] for a fleet in virtual time, which is cheaper.
//!
//! This crate depends only on `model` and `client`, so that every crate can use it. Everything that
//! a test starts here ends with the test, even if the test is killed. Read [`Api`], [`Fleet`],
//! [`process`], then [`kube`].

mod api;
pub mod apps;
pub mod browser;
pub mod cache;
mod fields;
mod fleet;
pub mod git;
pub mod golden;
pub mod kube;
pub mod kubectl;
pub mod manifests;
#[cfg(target_os = "linux")]
pub mod network;
pub mod ports;
pub mod process;
pub mod programs;
pub mod registry;
pub mod s3;
pub mod skip;
pub mod sources;
pub mod usage;
pub mod velero;
mod virtual_time;
pub mod wait;
mod wire;

pub use api::Api;
pub use fields::has_fields;
pub use fleet::{Fleet, Hub, Setup, agent};
pub use process::Process;
pub use programs::{Printed, kogge};
pub use tempfile::TempDir;
pub use virtual_time::VirtualTime;
pub use wait::{Deadline, SOON, wait_until, wait_until_async};
pub use wire::Wire;
