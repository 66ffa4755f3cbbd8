//! The status of a template that runs on no cluster: no pod is ready, and a condition has the
//! reason.

use jiff::Timestamp;
use kogge_api::condition;
use serde_json::{Map, Value};

use super::{Template, conditions, finish, has_ended, kinds};

/// The reason for a template without a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Unscheduled<'a> {
    /// The reason of the condition, in `CamelCase`.
    pub reason: &'a str,
    pub message: &'a str,
}

/// Returns the new status. `None` keeps the old one: the kind has no status, or the Job or Pod has
/// ended.
///
/// The counts of a DaemonSet cannot show missing pods. It loses its observedGeneration instead,
/// which makes `kubectl rollout status` wait.
pub fn unscheduled(
    template: &Template<'_>,
    why: &Unscheduled<'_>,
    now: Timestamp,
) -> Option<Value> {
    let rule = kinds::rule(template.group, template.kind)?;
    if has_ended(template.kind, template.status) {
        return None;
    }
    let mut status = Map::new();
    rule(template, &[], &mut status);
    if template.group == "apps" || template.kind == "Job" {
        conditions::push(&mut status, condition::SCHEDULED, false, why.reason, why.message);
    } else if template.kind == "Pod" {
        conditions::push(&mut status, "PodScheduled", false, why.reason, why.message);
    }
    let observed = Some(template.generation).filter(|_| template.kind != "DaemonSet");
    Some(finish(template, status, observed, now))
}
