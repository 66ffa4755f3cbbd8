//! The hub's way to the API of each cluster, and all that it reads through it.
//!
//! [`access`] forwards requests to a cluster. [`view`] shows the clusters' pods and nodes on the hub, and
//! [`archive`] follows their Events.

pub mod access;
pub mod archive;
pub mod view;

pub const CLUSTER_API_VERSION: &str = "cluster.karmada.io/v1alpha1";

/// The largest fleet in which each binding explains every cluster, and usage is written at once.
/// In larger ones, that work would grow with the product of clusters and templates.
pub const SMALL_FLEET: usize = 32;
