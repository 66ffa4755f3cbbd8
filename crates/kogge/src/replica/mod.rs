//! The store of a hub in etcd, for `kogge hub --etcd-servers` and `kogge migrate-store`.
//!
//! Reading order: `flags`, `open` (checks etcd against the data directory), `position`, `files` (the
//! hub's keys and marks, which all replicas need), `relay`, `metrics`.

pub mod files;
pub mod flags;
pub mod metrics;
pub mod open;
pub mod position;
pub mod relay;
