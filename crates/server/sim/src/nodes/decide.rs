//! Decides which nodes a group gets and loses. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};

#[derive(Clone, Debug)]
pub(super) struct Observed<'a> {
    pub now: Timestamp,
    pub group: &'a str,
    /// The desired number of nodes, within the group's bounds.
    pub desired: usize,
    pub nodes: &'a [ObservedNode],
    pub out_of_stock: bool,
    /// Time that a new node takes to appear.
    pub delay: Duration,
    /// The time since which nodes are missing.
    pub short_since: Option<Timestamp>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ObservedNode {
    pub name: String,
    pub ready: bool,
    /// Annotated with `kogge.dev/delete`.
    pub deletable: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// Applied before `create`.
    pub delete: Vec<String>,
    pub create: Vec<String>,
    pub short_since: Option<Timestamp>,
    /// Time until delayed nodes appear.
    pub recheck_after: Option<Duration>,
}

/// Deletes only nodes that are annotated for it, and only while the group has too many.
pub(super) fn decide(observed: &Observed<'_>) -> Plan {
    let mut plan = Plan::default();
    let surplus = observed.nodes.len().saturating_sub(observed.desired);
    let deletable = observed.nodes.iter().filter(|it| it.deletable);
    plan.delete = deletable.take(surplus).map(|it| it.name.clone()).collect();
    let missing = observed.desired.saturating_sub(observed.nodes.len());
    if missing == 0 || observed.out_of_stock {
        return plan;
    }
    let since = observed.short_since.unwrap_or(observed.now);
    let delay = SignedDuration::try_from(observed.delay).unwrap_or(SignedDuration::MAX);
    let remaining = delay - observed.now.duration_since(since);
    plan.short_since = Some(since);
    if remaining.is_positive() {
        plan.recheck_after = Duration::try_from(remaining).ok();
        return plan;
    }
    plan.short_since = None;
    let taken: BTreeSet<&str> = observed.nodes.iter().map(|it| it.name.as_str()).collect();
    let names = (1..).map(|n| format!("{}-{n}", observed.group));
    plan.create = names.filter(|it| !taken.contains(it.as_str())).take(missing).collect();
    plan
}
