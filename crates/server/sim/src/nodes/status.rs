//! Computes the status of a node group. Pure.

use jiff::Timestamp;
use kogge_api::{
    Condition,
    nodes::{NodeGroupStatus, OUT_OF_QUOTA, OUT_OF_STOCK},
    set_condition,
};
use kogge_cloud::Shortage;
use kogge_model::object;
use serde_json::Value;

use super::machines::{Machines, desired_size};

/// The type of the condition that is True while the simulator ignores an annotation of the group.
const INVALID_ANNOTATION: &str = "InvalidAnnotation";

pub(super) struct Observed<'a> {
    pub now: Timestamp,
    pub group: &'a Value,
    pub machines: &'a Machines,
    pub ready_nodes: usize,
    /// The messages on ignored annotations.
    pub ignored: &'a [String],
}

/// Returns the new status, unless the group has it already.
pub(super) fn decide(observed: &Observed<'_>) -> Option<NodeGroupStatus> {
    let Observed { now, group, machines, ready_nodes, ignored } = *observed;
    let count = |nodes: usize| u32::try_from(nodes).unwrap_or(u32::MAX);
    let before: NodeGroupStatus =
        serde_json::from_value(group["status"].clone()).unwrap_or_default();
    let (instances, shortage) = machines.answer();
    let mut status = NodeGroupStatus {
        ready_nodes: count(ready_nodes),
        coming_nodes: count(desired_size(group).saturating_sub(ready_nodes)),
        conditions: before.conditions.clone(),
        instances: Some(instances),
        observed_generation: 0,
    };
    let name = object::name(group);
    let stock = (shortage == Some(Shortage::Stock))
        .then(|| format!("the provider has no more nodes of group {name}"));
    let quota = (shortage == Some(Shortage::Quota))
        .then(|| format!("the quota allows no more nodes of group {name}"));
    let invalid = (!ignored.is_empty()).then(|| ignored.join("; "));
    for (kind, message, reason, otherwise) in [
        (OUT_OF_STOCK, stock, "NoCapacity", "Available"),
        (OUT_OF_QUOTA, quota, "QuotaExceeded", "Available"),
        (INVALID_ANNOTATION, invalid, "Ignored", "Valid"),
    ] {
        let condition = match message {
            Some(message) => Condition::new(kind, true, reason, message),
            None if before.conditions.iter().all(|it| it.kind != kind) => continue,
            None => Condition::new(kind, false, otherwise, ""),
        };
        set_condition(&mut status.conditions, condition, now);
    }
    (status != before).then_some(status)
}
