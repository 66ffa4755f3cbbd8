//! Requests to place a template again, and the rules that wait for such a request. Pure.
//!
//! Earlier releases stored overflow affinities and spread by topology without applying them. A
//! template that they placed ignores these fields until its placement changes or it is rebalanced.

use kogge_api::{
    policy::{Placement, SpreadConstraint},
    work::ResourceBinding,
};

use super::binding::{PLACEMENT_RULES, REBALANCED, annotation, has_placement, previous};

/// The value of [`PLACEMENT_RULES`] since overflow affinities and spread by topology apply.
pub(super) const CURRENT_RULES: &str = "2";

/// The time of the last request for a rebalance. A decision does not change it.
fn triggered_at(binding: &ResourceBinding) -> Option<String> {
    binding.spec.reschedule_triggered_at.map(|it| it.to_string())
}

fn is_requested(binding: &ResourceBinding) -> bool {
    triggered_at(binding).is_some_and(|it| annotation(binding, REBALANCED) != Some(it.as_str()))
}

/// Whether the next decision is a rebalance. It waits while a suspension holds replicas in place.
pub(super) fn is_due(binding: Option<&ResourceBinding>) -> bool {
    binding.is_some_and(|it| is_requested(it) && it.spec.suspension.is_none())
}

fn has_newer_fields(placement: &Placement) -> bool {
    !placement.spread_constraints.iter().all(SpreadConstraint::is_by_cluster)
        || placement.cluster_affinities.iter().any(|it| !it.overflow_affinities.is_empty())
}

/// The `maxGroups` of a constraint without a field and a label. Earlier releases failed on it.
fn unnamed_limit(placement: &Placement) -> Option<usize> {
    let it = placement.spread_constraints.iter().find(|it| it.is_by_cluster())?;
    let is_static = placement.is_divided() && !placement.is_divided_by_capacity();
    let applies = it.spread_by_field.is_empty() && it.max_groups > 0 && !is_static;
    applies.then_some(it.max_groups as usize)
}

fn exceeds_unnamed_limit(binding: Option<&ResourceBinding>, placement: &Placement) -> bool {
    unnamed_limit(placement).is_some_and(|it| it < previous(binding).len())
}

/// Whether an earlier release placed the template by this placement, and ignored a part of it.
fn has_earlier_rules(binding: Option<&ResourceBinding>, placement: &Placement) -> bool {
    (has_newer_fields(placement) || exceeds_unnamed_limit(binding, placement))
        && binding.is_some_and(|it| annotation(it, PLACEMENT_RULES).is_none())
        && has_placement(binding, placement)
        && !previous(binding).is_empty()
}

/// Returns the part of a placement that an earlier release applied. `None` if all of it applies.
pub(super) fn earlier_rules(
    binding: Option<&ResourceBinding>,
    placement: &Placement,
) -> Option<Placement> {
    if is_due(binding) || !has_earlier_rules(binding, placement) {
        return None;
    }
    let mut earlier = placement.clone();
    earlier.spread_constraints.retain(SpreadConstraint::is_by_cluster);
    if exceeds_unnamed_limit(binding, placement) {
        earlier.spread_constraints[0].max_groups = u32::try_from(previous(binding).len()).ok()?;
    }
    for group in &mut earlier.cluster_affinities {
        group.overflow_affinities.clear();
    }
    Some(earlier)
}

/// The annotations of a binding that records `placement`. A rebalance that failed stays due.
pub(super) fn annotations(
    binding: Option<&ResourceBinding>,
    placement: &Placement,
    is_placed: bool,
) -> Vec<(&'static str, String)> {
    let is_rebalanced = is_placed && is_due(binding);
    let earlier = || annotation(binding?, REBALANCED).map(str::to_owned);
    let done = if is_rebalanced { binding.and_then(triggered_at) } else { earlier() };
    let mut all = Vec::from_iter(done.map(|it| (REBALANCED, it)));
    let has_version = has_newer_fields(placement) || unnamed_limit(placement).is_some();
    if has_version && (is_rebalanced || !has_earlier_rules(binding, placement)) {
        all.push((PLACEMENT_RULES, CURRENT_RULES.to_owned()));
    }
    all
}

/// A line for the condition `Scheduled`, if a rebalance or a part of the placement waits.
pub(super) fn explain(
    binding: Option<&ResourceBinding>,
    placement: &Placement,
    is_placed: bool,
) -> Option<&'static str> {
    if is_due(binding) {
        return (!is_placed).then_some("a rebalance waits until the placement is possible");
    }
    if binding.is_some_and(is_requested) {
        return Some("a rebalance waits until the policy's suspension ends");
    }
    has_earlier_rules(binding, placement).then_some(
        "an earlier release placed it without overflowAffinities and some spreadConstraints; \
         to apply the whole placement, change the placement or create a WorkloadRebalancer",
    )
}
