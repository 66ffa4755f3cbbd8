//! Explains the placement of an object, its state on each cluster, and its problems. No IO.
//!
//! `kogge why` and the console show the result. The reasons are the unchanged messages of
//! conditions and events on the hub. Reading order: `observed` is the input, `explain` evaluates it,
//! `cluster` does this for an object on one cluster, `fleet_cluster` for a cluster itself, and
//! `text` formats the result. `nodes` explains the decisions of node autoscalers, `instances`
//! the Kustomizations and HelmReleases that run once for each cluster, and `owner` the others.
//! `dns` has the names of an object, and `logs` finds its failing pods. `foreign` has the
//! applications that Argo CD and Flux run on the clusters.

mod cluster;
pub mod dns;
mod explain;
pub mod fleet_cluster;
pub mod foreign;
pub mod instances;
pub mod logs;
pub mod nodes;
mod observed;
mod owner;
pub mod reasons;
#[cfg(test)]
mod tests;
mod text;

pub use self::{
    cluster::{OnCluster, State},
    explain::{Event, Explanation, Wait, explain},
    observed::{Observed, VolumeClaim, volume_claims},
    owner::explain_owner,
    text::text,
};
