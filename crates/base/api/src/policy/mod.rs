//! Types and schemas of Karmada's policies, `policy.karmada.io/v1alpha1`.
//!
//! The hub accepts and stores all fields that Karmada documents. Fields without effect are reported
//! on the affected objects, with the reason `Unsupported`.

mod marks;
mod overrides;
mod propagation;
mod quota;
mod selector;
mod spec;
mod taint;

pub use marks::{DELETION_PROTECTED, PROTECTED, is_record, unsupported_marks};
pub use selector::{LabelSelector, Operator, Requirement};
pub use spec::{
    ActivationPreference, AffinityTerm, ApplicationFailover, ClusterAffinity, ClusterFailover,
    ConflictResolution, DecisionConditions, DivisionPreference, Failover, FieldSelector, GroupTerm,
    OverflowAffinity, Placement, PolicySpec, Preemption, PropagationPolicy, PurgeMode,
    ReplicaScheduling, ResourceSelector, SchedulingType, SpreadConstraint, StatePreservation,
    StateRule, StaticWeight, Strategy, Toleration, WeightPreference, WorkloadAffinity,
};
pub use taint::{ClusterTaintPolicy, ClusterTaintPolicySpec, MatchCondition, TaintToAdd};

pub(crate) use propagation::placement;

use crate::Row;
use crate::row::Column;
use crate::{
    meta::label_selector,
    schema::{Schema, list, object, root, text},
};

pub(crate) fn rows() -> Vec<Row> {
    vec![
        row("PropagationPolicy", "propagationpolicies", &["pp"], true, propagation::spec()),
        row(
            "ClusterPropagationPolicy",
            "clusterpropagationpolicies",
            &["cpp"],
            false,
            propagation::spec(),
        ),
        row("OverridePolicy", "overridepolicies", &["op"], true, overrides::spec()),
        row("ClusterOverridePolicy", "clusteroverridepolicies", &["cop"], false, overrides::spec()),
        row("ClusterTaintPolicy", "clustertaintpolicies", &[], false, taint::spec()),
        quota::row(),
    ]
}

fn row(
    kind: &'static str,
    plural: &'static str,
    short_names: &'static [&'static str],
    namespaced: bool,
    (about, spec): (&'static str, Schema),
) -> Row {
    Row {
        group: "policy.karmada.io",
        version: "v1alpha1",
        kind,
        plural,
        singular: singular(kind),
        short_names,
        categories: &["karmada-io", "fleet"],
        namespaced,
        has_status: false,
        read_only: false,
        schema: root(about, [("spec", spec)]).required(&["spec"]).build(),
        columns: columns(kind),
    }
}

fn singular(kind: &str) -> &'static str {
    match kind {
        "PropagationPolicy" => "propagationpolicy",
        "ClusterPropagationPolicy" => "clusterpropagationpolicy",
        "OverridePolicy" => "overridepolicy",
        "ClusterOverridePolicy" => "clusteroverridepolicy",
        _ => "clustertaintpolicy",
    }
}

fn columns(kind: &str) -> Vec<Column> {
    let mut columns = Vec::new();
    if kind.ends_with("PropagationPolicy") {
        columns.push(Column::text("Conflict-Resolution", ".spec.conflictResolution"));
        columns.push(Column::integer("Priority", ".spec.priority"));
    }
    columns.push(Column::age());
    columns
}

/// The schema of `resourceSelectors`, which select a policy's templates.
pub(crate) fn resource_selectors(about: &str) -> Schema {
    list(
        about,
        object(
            "Selects objects. With a name, the label selector has no effect.",
            [
                ("apiVersion", text("API version of the objects, or * for all.")),
                ("kind", text("Kind of the objects, or * for all.")),
                (
                    "namespace",
                    text("Namespace of the objects. A namespaced policy selects only in its own."),
                ),
                ("name", text("Name of a single object.")),
                ("labelSelector", label_selector("Only objects with these labels.")),
            ],
        )
        .required(&["apiVersion", "kind"]),
    )
}
