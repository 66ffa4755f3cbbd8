//! Karmada's read-only kinds: bindings have the clusters of each template, works the objects of
//! each cluster.

mod binding;
mod manifest;

pub use binding::{
    APPLICATION_FAILURE, AggregatedStatusItem, BindingSpec, BindingStatus, CapacityMove, Component,
    DRAIN, DRAIN_ENDED, EvictionTask, KeptObject, ObjectReference, ReplicaRequirements,
    ResourceBinding, SuspendedClusters, Suspension, TargetCluster, policy_key, policy_name,
};
pub use manifest::{ManifestIdentifier, ManifestStatus, Work, WorkSpec, WorkStatus, Workload};

use crate::{Row, kind};

pub(crate) fn rows() -> Vec<Row> {
    vec![
        binding::row(kind::BINDING, &["rb"]),
        binding::row(kind::CLUSTER_BINDING, &["crb"]),
        manifest::row(),
    ]
}
