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
use crate::{Kind, Row, kind, row::Column, schema::HasSchema as _};

pub(crate) fn rows() -> Vec<Row> {
    vec![
        binding_row(kind::BINDING, &["rb"]),
        binding_row(kind::CLUSTER_BINDING, &["crb"]),
        manifest::row(),
    ]
}

fn binding_row(kind: Kind, short_names: &'static [&'static str]) -> Row {
    let about =
        "Records where an object is placed, and its status on each cluster. Written by the hub.";
    Row {
        short_names,
        categories: &["karmada-io", "fleet"],
        read_only: true,
        columns: vec![
            Column::text("Scheduled", r#".status.conditions[?(@.type=="Scheduled")].status"#),
            Column::text("FullyApplied", r#".status.conditions[?(@.type=="FullyApplied")].status"#),
            Column::text("Clusters", ".spec.clusters[*].name").wide(),
            Column::age(),
        ],
        ..Row::new(kind, about, BindingSpec::schema(), BindingStatus::schema())
    }
}
