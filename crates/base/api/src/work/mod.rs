//! Karmada's read-only kinds: bindings have the clusters of each template, works the objects of
//! each cluster.

mod binding;
mod manifest;

pub use binding::{
    APPLICATION_FAILURE, AggregatedStatusItem, BindingSpec, BindingStatus, EvictionTask,
    KeptObject, ObjectReference, ReplicaRequirements, ResourceBinding, SuspendedClusters,
    Suspension, TargetCluster,
};
pub use manifest::{ManifestIdentifier, ManifestStatus, Work, WorkSpec, WorkStatus, Workload};

use crate::Row;

pub(crate) fn rows() -> Vec<Row> {
    vec![
        binding::row("ResourceBinding", "resourcebindings", "resourcebinding", &["rb"], true),
        binding::row(
            "ClusterResourceBinding",
            "clusterresourcebindings",
            "clusterresourcebinding",
            &["crb"],
            false,
        ),
        manifest::row(),
    ]
}
