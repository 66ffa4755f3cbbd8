//! The controllers of Flux's sources.
//!
//! Reading order: `source` fetches repositories and OCI artifacts, and `charts` the indexes and archives of
//! Helm. `on_cluster` copies a source to a cluster where Flux's own controllers need it.

pub mod charts;
pub mod on_cluster;
pub mod source;
