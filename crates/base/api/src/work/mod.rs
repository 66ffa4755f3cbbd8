//! Karmada's read-only kinds: bindings have the clusters of each template, works the objects of
//! each cluster.

mod binding;
mod compact;
mod groups;
mod manifest;
pub mod progress;
pub mod rating;
mod requirements;

pub use binding::{
    APPLICATION_FAILURE, AggregatedStatusItem, BindingSpec, BindingStatus, CapacityMove, DRAIN,
    DRAIN_ENDED, Dependent, EvictionTask, KeptObject, MoveReport, ObjectReference, PolicyReference,
    ResourceBinding, TAINT_UNTOLERATED, TargetCluster, WORKLOADS_LEFT, policy_key, policy_name,
    returned_clusters,
};
pub use groups::AffinityGroups;
pub use manifest::{ManifestIdentifier, ManifestStatus, Work, WorkSpec, WorkStatus, Workload};
pub use requirements::{Component, ReplicaRequirements};

pub use crate::policy::{SuspendedClusters, Suspension};
use crate::{Row, kind};

pub(crate) fn rows() -> Vec<Row> {
    vec![
        binding::row(kind::BINDING, &["rb"]),
        binding::row(kind::CLUSTER_BINDING, &["crb"]),
        manifest::row(),
    ]
}
