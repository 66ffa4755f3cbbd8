//! Explains the placement of an object, its state on each cluster, and its problems. No IO.
//!
//! `kogge why` and the console show the result. The reasons are the unchanged messages of
//! conditions and events on the hub. Reading order: `explain` evaluates the observed objects,
//! `cluster` does this for an object on one cluster, `fleet_cluster` for a cluster itself, and
//! `text` formats the result.

mod cluster;
mod explain;
pub mod fleet_cluster;
#[cfg(test)]
mod tests;
mod text;

pub use self::{
    cluster::{OnCluster, State},
    explain::{Event, Explanation, Observed, VolumeClaim, explain, volume_claims},
    text::text,
};
