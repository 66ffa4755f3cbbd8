//! The hub's own kinds: their serde types, and a [`Row`] for each with its names, schema and
//! columns.
//!
//! Karmada's, Flux's and Velero's kinds have the upstream field names, so existing YAML works. This
//! crate has no rules. Planners take plain data, and their callers convert these types.
//! Reading order: `row`, `schema`, `meta`, `condition`, `kind`, then a folder for each area.

mod lenient;
mod message;
mod meta;
mod quantity;
mod row;
mod schedule;
mod schema;

pub mod approval;
pub mod argo;
pub mod condition;
pub mod dns;
pub mod fleet;
pub mod flux;
pub mod gossip;
pub mod hub_annotations;
pub mod interpreter;
pub mod kind;
pub mod learnt;
pub mod nodes;
pub mod placing;
pub mod policy;
pub mod reason;
pub mod rebalancer;
pub mod rollout;
pub mod scaling;
pub mod services;
pub mod tenant;
pub mod upstream;
pub mod velero;
pub mod work;

pub use condition::{Condition, ConditionStatus, find_condition, set_condition, whole_seconds};
pub use kind::{Kind, Unreadable, read};
pub use message::{Awaited, Details, Message};
pub use meta::{
    LabelSelector, LabelSelectorRequirement, LocalReference, Object, ObjectMeta, OwnerReference,
};
pub use quantity::RawQuantity;
pub use row::{Column, ColumnType, Row};
pub use schedule::{Schedule, ScheduleError};

/// Returns all kinds that the hub serves in addition to those of Kubernetes.
pub fn rows() -> Vec<Row> {
    [
        fleet::rows(),
        policy::rows(),
        work::rows(),
        flux::rows(),
        nodes::rows(),
        interpreter::rows(),
        learnt::rows(),
        dns::rows(),
        rebalancer::rows(),
        rollout::rows(),
        scaling::rows(),
        services::rows(),
        tenant::rows(),
        velero::rows(),
    ]
    .concat()
}

#[cfg(test)]
mod tests;
