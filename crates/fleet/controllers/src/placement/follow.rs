//! Applies the rule that objects without pods follow their workloads (`kogge_placement::follow`).
//!
//! An object that an earlier release or another control plane has parted from them stays where it is,
//! until its placement changes or it is rebalanced.

use std::collections::BTreeMap;

use kogge_api::{
    whole_seconds,
    work::{BindingSpec, EvictionTask, WORKLOADS_LEFT, policy_key},
};
use kogge_model::{
    ObjectKey, command, object,
    text::list,
    well_known::{HANDED_OVER, PARTED},
};
use kogge_placement::{Decision, Request, follow};
use kogge_state::{context::Context, policies::Policies, stateless, templates, units::Role};
use serde_json::Value;

use super::{
    binding::{annotation, has_placement},
    handover,
    observed::Observed,
    rebalance, size,
};

const MOST_NAMED: usize = 5;

/// Finds the clusters of the workloads that the template follows.
pub(super) fn observe(hub: &Context, policies: &Policies, seen: &mut Observed) {
    let Some(template) = &seen.template else { return };
    let selecting = seen.policy.as_ref().map(kogge_placement::Policy::key);
    let Some(policy) = selecting.or_else(|| policy_key(&seen.binding.as_ref()?.metadata)) else {
        return;
    };
    // The size costs most, and only few templates without pods have one.
    let role = Role::of(&stateless::marked(hub, template), templates::replicas(template).is_some());
    if role == Role::Follower && !size::has_any(seen, template) {
        seen.moving.is_follower = true;
        seen.moving.anchors = policies.units.anchors(hub, object::namespace(template), &policy);
    }
}

/// `None` if the template chooses its clusters by itself.
pub(super) fn decide(seen: &Observed, request: &Request<'_>) -> Option<Decision> {
    let decided = follow::decide(request, seen.moving.anchors.as_ref()?)?;
    let stays = decided.targets.iter().map(|it| &it.name).eq(request.previous.keys());
    let is_same_placement = has_placement(seen.binding.as_ref(), request.placement);
    (stays || !is_same_placement || !may_be_parted(seen)).then_some(decided)
}

fn may_be_parted(seen: &Observed) -> bool {
    let Some(binding) = seen.binding.as_ref().filter(|_| seen.moving.is_follower) else {
        return false;
    };
    let is_taken_over = annotation(binding, HANDED_OVER).is_some()
        && handover::earlier_clusters(Some(binding)).is_none();
    (is_taken_over || annotation(binding, PARTED).is_some()) && !rebalance::is_due(Some(binding))
}

/// Adds to a binding that its template is parted, or a task for each cluster that it leaves after a
/// failover or a drain. That spares the deletion an approval, as it does for the workloads.
pub(super) fn record(
    seen: &Observed,
    decided: &Decision,
    spec: &mut BindingSpec,
    annotations: &mut BTreeMap<&'static str, String>,
) {
    if !decided.follows {
        annotations.extend(may_be_parted(seen).then(|| (PARTED, "true".to_owned())));
        return;
    }
    let Some((anchors, stored)) = seen.moving.anchors.as_ref().zip(seen.binding.as_ref()) else {
        return;
    };
    let mut tasks = std::mem::take(&mut spec.graceful_eviction_tasks);
    tasks.retain(|it| !spec.is_placed_on(&it.from_cluster));
    let is_same_placement = spec.placement == stored.spec.placement;
    let has_failed = |name: &str| seen.clusters.iter().any(|it| it.name == name && it.evicts());
    let now = Some(whole_seconds(seen.replicas.now));
    for name in stored.spec.clusters.iter().map(|it| &it.name).filter(|it| !spec.is_placed_on(it)) {
        let has_moved = anchors.left.contains(name)
            || anchors.withdrawing.contains(name)
            || is_same_placement && has_failed(name);
        if has_moved {
            tasks.retain(|it| it.from_cluster != *name);
            tasks.push(EvictionTask {
                from_cluster: name.clone(),
                purge_mode: "Gracefully".to_owned(),
                reason: WORKLOADS_LEFT.to_owned(),
                message: "with the workloads of its policy".to_owned(),
                creation_timestamp: now,
                purged_at: now,
                ..EvictionTask::default()
            });
        }
    }
    spec.graceful_eviction_tasks = tasks;
}

/// The clusters of the template's workloads, if it is parted from them.
pub(super) fn parted_from(seen: &Observed, decided: &Decision) -> Option<Vec<String>> {
    let anchors =
        seen.moving.anchors.as_ref().filter(|_| !decided.follows && may_be_parted(seen))?;
    Some(anchors.clusters.iter().cloned().collect())
}

/// The line about those clusters in the condition `Scheduled`.
pub(super) fn explain(template: &Value, parted_from: &[String]) -> String {
    format!(
        "it is parted from the workloads of its policy, which run on {}; to join them, run: {}",
        list(parted_from, MOST_NAMED),
        command!("kogge rebalance {}", ObjectKey::of(template))
    )
}
