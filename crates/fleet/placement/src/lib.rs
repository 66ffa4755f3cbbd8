//! Chooses the clusters of a template and their replicas, with a reason for each cluster. Pure.
//!
//! The input is `kogge_api::policy` and `cluster`. Reading order: `select` (the policy of a
//! template), `filter` and `spread` (the clusters), `webster` and `divide` (the replicas),
//! `decide` (the whole decision), `dependencies` (ConfigMaps and other objects that a template
//! needs), `failover` (moves off failed clusters), `audit` (mistakes in a policy).
//! `workload_affinity` is a further filter. `changes` finds the changes that affect a decision.
//! `overrides` changes a template for each cluster, and `stages` orders the clusters of a rollout.
//! `instances` chooses the clusters of an add-on, and `variables` fills in their names and labels.
//! `claims` counts free capacity, and `spill` moves replicas off full clusters. `follow` keeps objects
//! without pods beside their workloads, and `surplus` keeps old replicas until new ones are ready. `hazards`
//! has the settings that division breaks, `tenants` the limits of a tenant, and `trust` the clusters that count.
//! The invariants are in docs/internals/placement.md.

pub mod audit;
pub mod changes;
pub mod claims;
pub mod cluster;
pub mod cordon;
pub mod decide;
pub mod declared;
pub mod dependencies;
pub mod destination;
mod divide;
pub mod failover;
pub mod filter;
pub mod follow;
pub mod hazards;
pub mod instances;
pub mod overrides;
pub mod reserved;
pub mod select;
pub mod spill;
mod spread;
pub mod stages;
pub mod surplus;
pub mod tenants;
pub mod trust;
pub mod variables;
pub mod verification;
pub mod webster;
pub mod workload_affinity;

pub use cluster::Cluster;
pub use cordon::has_movable_pods;
pub use decide::{Decision, Mode, Reason, Request, Target, decide};
pub use select::{LastPolicy, Policy, PolicyIndex, Template};
