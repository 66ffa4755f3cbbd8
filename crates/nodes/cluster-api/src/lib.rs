//! The provider of nodes for Cluster API. It scales MachineDeployments, MachineSets and MachinePools
//! that have cluster-autoscaler's annotations. docs/reference/node-cluster-api.md describes its use.
//!
//! Reading order: `selection` (which groups), `machines`, `template` and `group` (one group), `decide`
//! (the writes of one call), `management` (the requests), `provider` (the calls of the driver).

mod decide;
mod group;
mod machines;
mod management;
mod provider;
mod selection;
mod template;

pub use provider::ClusterApi;
