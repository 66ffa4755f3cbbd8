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
mod suspension;
mod taint;
mod variable;

pub use marks::{DELETION_PROTECTED, PROTECTED, is_record, unsupported_marks};
pub use quota::{
    ClusterQuotaStatus, FederatedResourceQuota, QuotaSpec, QuotaStatus, ResourceList,
    StaticAssignment,
};
pub use selector::{LabelSelector, Operator, Requirement};
pub use spec::{
    ActivationPreference, AffinityTerm, ApplicationFailover, CapacityRules, ClusterAffinity,
    ClusterFailover, ConflictResolution, DecisionConditions, DivisionPreference, Failover,
    FieldSelector, GroupTerm, OverflowAffinity, Placement, PolicySpec, Preemption,
    PropagationPolicy, PurgeMode, ReplicaScheduling, ResourceSelector, SchedulingType,
    SpreadConstraint, StatePreservation, StateRule, StaticWeight, Strategy, Toleration,
    WeightPreference, WorkloadAffinity,
};
pub use suspension::{PolicySuspension, SuspendedClusters, Suspension};
pub use taint::{ClusterTaintPolicy, ClusterTaintPolicySpec, MatchCondition, TaintToAdd};
pub use variable::{ClusterVariable, VARIABLE_PREFIX};

pub(crate) use propagation::placement;

use crate::row::Column;
use crate::{Kind, Row, kind};
use crate::{
    meta::label_selector,
    schema::{Schema, list, object, root, text},
};

/// The key of a PropagationPolicy, or without a namespace that of a ClusterPropagationPolicy.
pub fn key(namespace: Option<&str>, name: &str) -> kogge_model::ObjectKey {
    let kind = if namespace.is_some() { kind::POLICY } else { kind::CLUSTER_POLICY };
    kind.key(namespace.unwrap_or_default(), name)
}

pub(crate) fn rows() -> Vec<Row> {
    let namespaced = |name, plural| Kind::namespaced(kind::POLICIES, "v1alpha1", name, plural);
    let global = |name, plural| Kind::global(kind::POLICIES, "v1alpha1", name, plural);
    vec![
        row(kind::POLICY, &["pp"], propagation::schema()),
        row(kind::CLUSTER_POLICY, &["cpp"], propagation::schema()),
        row(namespaced("OverridePolicy", "overridepolicies"), &["op"], overrides::schema()),
        row(
            global("ClusterOverridePolicy", "clusteroverridepolicies"),
            &["cop"],
            overrides::schema(),
        ),
        row(global("ClusterTaintPolicy", "clustertaintpolicies"), &[], taint::schema()),
        quota::row(),
    ]
}

/// Returns the schema of a kind whose only field is its spec.
fn with_spec(about: &str, spec: Schema) -> Schema {
    root(about, [("spec", spec)]).required(&["spec"])
}

fn row(kind: Kind, short_names: &'static [&'static str], schema: Schema) -> Row {
    let mut columns = Vec::new();
    if kind.name.ends_with("PropagationPolicy") {
        columns.push(Column::text("Conflict-Resolution", ".spec.conflictResolution"));
        columns.push(Column::integer("Priority", ".spec.priority"));
    }
    columns.push(Column::age());
    Row {
        short_names,
        categories: &["karmada-io", "fleet"],
        has_status: false,
        columns,
        ..Row::with_schema(kind, schema)
    }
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
