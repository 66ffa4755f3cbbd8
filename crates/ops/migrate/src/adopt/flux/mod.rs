//! Moves the objects of each cluster's Flux to the hub while its pods keep running.
//!
//! The hub first gets the objects as they run. Its Kustomizations and HelmReleases start last, and
//! find nothing to change. The plan proves that: its hub in memory also fetches and applies Git.
//!
//! Reading order: `installation` reads one cluster, and `marks` and `manifest` one object.
//! `combined` merges the clusters, with `edits`, `policies`, `rights` and `risks`. `stop` ends
//! Flux's work on a cluster, and `start` begins that of a hub. Clusters that differ get
//! `instances` in place of templates, and their plan is a `trial` for each cluster.

mod combined;
mod edits;
mod installation;
mod instances;
mod manifest;
mod marks;
pub mod plan;
mod policies;
mod rights;
mod risks;
pub mod start;
pub mod stop;
#[cfg(test)]
mod tests;
mod trial;
