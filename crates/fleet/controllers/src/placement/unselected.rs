//! Templates that run although no policy selects them any more.
//!
//! A policy decides only where a template runs. Without one the template stays on its clusters, and
//! its changes still arrive there, including a new number of replicas.

use std::sync::Arc;

use kogge_api::{
    Condition, condition, find_condition,
    policy::{Placement, PolicySpec},
    reason,
    work::ResourceBinding,
};
use kogge_model::{object::text, well_known::PARTED};
use kogge_placement::{Cluster, Policy, Reason};
use kogge_state::{kinds::LEAVING, overrides::FROZEN, reports::placement_status::PlacementStatus};
use serde_json::Value;

use super::{
    binding::{annotation, annotations, last_policy, previous, returns, tasks},
    crowded, follow,
    observed::Observed,
    place::place,
    plan::{Effect, Plan, moved},
    quota, rebalance, size,
    spec::spec,
};

pub(super) fn decide(seen: &Observed, template: &Value, binding: &ResourceBinding) -> Plan {
    leave(seen, template, binding)
        .or_else(|| rebalance(seen, template, binding))
        .or_else(|| end_return(seen, template, binding))
        .or_else(|| follow_workloads(seen, template, binding))
        .or_else(|| rescale(seen, template, binding))
        .unwrap_or_else(|| stay(seen, template, binding))
}

fn stay(seen: &Observed, template: &Value, binding: &ResourceBinding) -> Plan {
    let clusters: Vec<String> = previous(Some(binding)).into_keys().collect();
    let message = format!(
        "no policy selects this {} any more; {}",
        text(template, "/kind"),
        if clusters.is_empty() {
            "it runs nowhere".to_owned()
        } else if annotation(binding, FROZEN).is_some() {
            format!(
                "it keeps the settings of a deleted override policy on {}, until you change the \
                 object or select it with another policy",
                clusters.join(", ")
            )
        } else {
            format!(
                "it keeps running on {} and receives changes there; to remove it, delete the \
                 object; to move it, select it with another policy",
                clusters.join(", ")
            )
        }
    );
    let scheduled = find_condition(&binding.status.conditions, condition::SCHEDULED);
    let scheduled = scheduled.map_or(!clusters.is_empty(), Condition::is_true);
    let event = Effect::RecordEvent {
        warning: true,
        reason: reason::POLICY_GONE,
        message: message.clone(),
    };
    let current = last_policy(binding)
        .map(|it| spec(template, &it, size::of(seen, template, &it), &[], Some(binding)));
    let resized = current.and_then(|it| quota::record_size(binding, it));
    let effects = resized.into_iter().chain([event]).collect();
    Plan { effects, decision: Some(policy_gone(scheduled, message)) }
}

fn policy_gone(scheduled: bool, message: String) -> PlacementStatus {
    let reason = reason::POLICY_GONE.to_owned();
    PlacementStatus { scheduled, reason, message, ..PlacementStatus::default() }
}

/// Moves the template as its last policy allows, if one of its clusters failed or leaves the fleet,
/// or if none of them exists any more. Otherwise drains would wait forever. `None` if there is
/// nothing to move, or no other cluster for it.
fn leave(seen: &Observed, template: &Value, binding: &ResourceBinding) -> Option<Plan> {
    let previous = previous(Some(binding));
    let mut its_own = seen.clusters.iter().filter(|it| previous.contains_key(&it.name)).peekable();
    let leaves = |it: &Cluster| it.deleting || it.taints.iter().any(|taint| taint.key == LEAVING);
    let fails = tasks(Some(binding)).iter().any(|it| previous.contains_key(&it.from_cluster));
    let is_gone = !previous.is_empty() && its_own.peek().is_none();
    if !fails && !is_gone && !its_own.any(leaves) {
        return None;
    }
    let policy = last_policy(binding)?;
    let why = "one of its clusters failed or left the fleet, so it moved by its last policy";
    place_again(seen, template, binding, &policy, &policy, why)
}

fn rebalance(seen: &Observed, template: &Value, binding: &ResourceBinding) -> Option<Plan> {
    let policy = rebalance::is_due(Some(binding)).then(|| last_policy(binding))??;
    place_again(seen, template, binding, &policy, &policy, "it was rebalanced by its last policy")
}

fn end_return(seen: &Observed, template: &Value, binding: &ResourceBinding) -> Option<Plan> {
    if returns(Some(binding)).next().is_some() {
        let policy = last_policy(binding)?;
        return place_again(seen, template, binding, &policy, &policy, "a drain has ended");
    }
    let is_returning = !binding.spec.capacity_move.as_ref()?.returning.is_empty();
    let policy = is_returning.then(|| last_policy(binding))??;
    place_again(seen, template, binding, &policy, &policy, "a return of replicas was taken back")
}

fn follow_workloads(seen: &Observed, template: &Value, binding: &ResourceBinding) -> Option<Plan> {
    let anchors = seen.moving.anchors.as_ref().filter(|_| annotation(binding, PARTED).is_none())?;
    let lacks_one = anchors.clusters.iter().any(|it| !binding.spec.is_placed_on(it));
    let is_left = anchors.left.iter().any(|it| binding.spec.is_placed_on(it));
    let policy = (lacks_one || is_left).then(|| last_policy(binding))??;
    place_again(seen, template, binding, &policy, &policy, "a workload of its last policy moved")
}

/// Divides the replicas again if their number changed or one of the clusters is gone. Only the
/// clusters that run the template already get any.
fn rescale(seen: &Observed, template: &Value, binding: &ResourceBinding) -> Option<Plan> {
    let previous = previous(Some(binding));
    let policy = last_policy(binding)?;
    let clusters = seen.clusters.iter().filter(|it| previous.contains_key(&it.name)).cloned();
    let clusters: Vec<Cluster> = clusters.collect();
    let has_its_replicas = size::of(seen, template, &policy).replicas.is_none_or(|wanted| {
        if policy.spec.placement.is_divided() {
            previous.values().sum::<u32>() == wanted
        } else {
            previous.values().all(|it| *it == wanted)
        }
    });
    if clusters.is_empty() || (has_its_replicas && clusters.len() == previous.len()) {
        return None;
    }
    let seen = Observed { clusters: Arc::new(clusters), ..seen.clone() };
    let replica_scheduling = policy.spec.placement.replica_scheduling.clone();
    let placement = Placement { replica_scheduling, ..Placement::default() };
    let among_them =
        Policy { spec: PolicySpec { placement, ..policy.spec.clone() }, ..policy.clone() };
    let why = "its clusters share its replicas by its last policy";
    place_again(&seen, template, binding, &among_them, &policy, why)
}

/// Places the template by one policy and records the other.
fn place_again(
    seen: &Observed,
    template: &Value,
    binding: &ResourceBinding,
    by: &Policy,
    recorded: &Policy,
    why: &str,
) -> Option<Plan> {
    let decided = place(seen, template, by);
    let mut spec =
        spec(template, recorded, size::of(seen, template, by), &decided.targets, Some(binding));
    spec.capacity_move.clone_from(&decided.capacity_move);
    // A division among its present clusters is not the requested rebalance.
    let is_rebalanced = rebalance::is_due(Some(binding)) && by.spec == recorded.spec;
    if decided.reason != Reason::Success || (binding.spec == spec && !is_rebalanced) {
        return None;
    }
    let kind = text(template, "/kind");
    let message = format!("no policy selects this {kind} any more; {why}: {}", decided.message);
    let group = decided.group.as_deref().or_else(|| super::binding::group(Some(binding)));
    let mut annotations = annotations(recorded, group, None);
    annotations.extend(rebalance::annotations(
        Some(binding),
        &recorded.spec.placement,
        is_rebalanced,
    ));
    follow::record(seen, &decided, &mut spec, &mut annotations);
    annotations.extend(crowded::annotation_for(template, Some(binding), &spec));
    let mut effects = vec![
        Effect::UpdateBinding { annotations, spec },
        Effect::RecordEvent {
            warning: false,
            reason: reason::SCHEDULE_BINDING_SUCCEED,
            message: message.clone(),
        },
    ];
    effects.extend(moved(Some(binding), &decided.targets));
    Some(Plan { effects, decision: Some(policy_gone(true, message)) })
}
