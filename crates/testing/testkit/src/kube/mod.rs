//! A real Kubernetes control plane on loopback: etcd, API server, controllers, scheduler.
//!
//! `cargo xtask kube` builds it from `tests/kube` as one Go binary, and puts that into the cache.
//! [`binary`] finds it, [`Cluster::start`] runs it. Reading order: `certs` (keys and certificates),
//! `components` (the flags), `probe` (a small HTTPS client), `cluster` (start and stop), `audit` (its audit log).
//! A start takes seconds of CPU time, so a test uses a [`SharedCluster`] or a [`SharedFleet`] where it can.

mod audit;
mod certs;
mod cluster;
mod components;
mod probe;
mod shared;

use std::env;
use std::fmt::Write as _;
use std::path::PathBuf;

use sha2::{Digest as _, Sha256};

pub use audit::{AuditLog, Audited};
pub use certs::{Identity, authority, sign, sign_client};
pub use cluster::{Cluster, Options};
pub use shared::{Plane, SharedCluster, SharedFleet, SharedPlanes};

/// Environment variable with a binary to use instead of the one in the cache.
pub const BINARY: &str = "KOGGE_KUBE";

/// The Kubernetes release that `tests/kube/go.mod` names.
pub const VERSION: &str = crate::kubectl::Version::V1_37.release();

/// Sources of the binary. Its name in the cache contains their hash.
const SOURCES: [&str; 4] = [
    include_str!("../../../../../tests/kube/go.mod"),
    include_str!("../../../../../tests/kube/go.sum"),
    include_str!("../../../../../tests/kube/main.go"),
    include_str!("../../../../../tests/kube/informer.go"),
];

/// The path at which `cargo xtask kube` stores the binary: `CACHE/kube-HASH/kube`.
pub fn cached() -> PathBuf {
    let digest = SOURCES.iter().fold(Sha256::new(), Sha256::chain_update).finalize();
    let mut name = String::from("kube-");
    for byte in &digest[..8] {
        write!(name, "{byte:02x}").expect("a String takes all that is written to it");
    }
    crate::cache::root().join(name).join("kube")
}

/// The control plane's binary, if it was built.
pub fn binary() -> Option<PathBuf> {
    let named = env::var_os(BINARY).filter(|it| !it.is_empty()).map(PathBuf::from);
    Some(named.unwrap_or_else(cached)).filter(|it| it.is_file())
}

/// The binary. On `None` the test returns: see [`crate::skip::unless`].
#[track_caller]
pub fn or_skip() -> Option<PathBuf> {
    crate::skip::unless(
        binary(),
        "the Kubernetes testbed is not built; cargo xtask kube builds it with Go, once",
    )
}
