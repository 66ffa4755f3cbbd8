//! The rules of a template for full clusters, and their explanation. Pure.

use std::time::Duration;

use jiff::SignedDuration;
use kogge_api::{
    policy::Placement,
    work::{BindingSpec, CapacityMove},
};
use kogge_model::{
    object::{self, items, pod_template},
    well_known::RETAIN_REPLICAS,
};
use kogge_placement::{
    Decision, Reason, Request,
    spill::{RETURN_TIME, Spill, adjust, interrupted},
};
use serde_json::Value;

use super::{binding::last_placement, observed::Observed, suspended};

/// The start of the line about the last move.
pub const LAST_MOVE: &str = "last move, at ";

/// The intervals of decisions while a return waits for its pods, and while one may become possible.
const RETURN_CHECK: Duration = Duration::from_secs(2);
const CAPACITY_CHECK: Duration = Duration::from_secs(15);

/// Whether a binding with this placement moves waiting replicas without being asked. That is so for
/// a division by capacity, unless an earlier release began it.
pub(super) fn moves_by_default(seen: &Observed, placement: &Placement) -> bool {
    let binding = seen.binding.as_ref();
    placement.is_divided_by_capacity()
        && (binding.is_some_and(|it| it.spec.moves_waiting_replicas)
            || !last_placement(binding).is_some_and(|it| it.is_divided_by_capacity()))
}

fn moves_waiting(seen: &Observed, placement: &Placement) -> bool {
    let rules = placement.capacity.unwrap_or_default();
    rules
        .move_waiting_replicas
        .unwrap_or_else(|| rules.prefer_paid || moves_by_default(seen, placement))
}

/// Returns why the replicas of a template follow only the ordinary division.
fn obstacle(seen: &Observed, template: &Value) -> Option<&'static str> {
    let has_data = |volume: &Value| {
        ["persistentVolumeClaim", "ephemeral", "hostPath"].iter().any(|it| volume.get(it).is_some())
    };
    if template["apiVersion"] != "apps/v1" || template["kind"] != "Deployment" {
        Some("only the replicas of a Deployment move")
    } else if items(pod_template(template), "/spec/volumes").iter().any(has_data) {
        Some("its pods have a PVC or a hostPath, and data never moves")
    } else if seen.replicas.is_scaled || object::label(template, RETAIN_REPLICAS) == Some("true") {
        Some("an autoscaler on the cluster sets its replicas")
    } else {
        match &seen.policy {
            None => Some("no policy selects it"),
            Some(policy) => suspended::of(policy).map(|_| "its policy has a suspension"),
        }
    }
}

/// Corrects a decision for full clusters, as far as the template and its placement allow.
pub(super) fn correct(
    seen: &Observed,
    template: &Value,
    request: &Request<'_>,
    decided: &mut Decision,
) {
    if !request.placement.is_divided() {
        return;
    }
    let last = seen.binding.as_ref().and_then(|it| it.spec.capacity_move.as_ref());
    if obstacle(seen, template).is_some() {
        decided.capacity_move = last.map(|it| suspended_return(seen, it));
        return;
    }
    let rules = request.placement.capacity.unwrap_or_default();
    let replicas = &seen.replicas;
    let mut pods = replicas.pods.clone();
    let most = if replicas.is_unreported || !moves_waiting(seen, request.placement) {
        0
    } else if replicas.is_unproven {
        // Without a second cluster nothing could prove the new version, so one replica tries it.
        u32::from(request.previous.len() == 1)
    } else {
        u32::MAX
    };
    for it in pods.values_mut() {
        it.waiting = it.waiting.min(most);
    }
    let spill = Spill {
        now: replicas.now,
        prefers_paid: rules.prefer_paid,
        returns: rules.prefer_paid || rules.move_waiting_replicas == Some(true),
        may_run_twice: !replicas.lacks_quota,
        return_time: return_time(seen),
        paid: &|it| replicas.paid.get(&it.name).copied().unwrap_or(0),
        pods: &pods,
        last,
    };
    adjust(request, &spill, decided);
}

/// Takes a return back, except on suspended clusters. They keep their returning replicas, which
/// would otherwise count as surplus and stop the ready ones elsewhere.
fn suspended_return(seen: &Observed, last: &CapacityMove) -> CapacityMove {
    let suspension = seen.policy.as_ref().and_then(suspended::of);
    let mut held = last.clone();
    held.returning.retain(|name, _| suspension.as_ref().is_some_and(|it| it.holds(name)));
    if held.returning.is_empty() { interrupted(last) } else { held }
}

/// Replicas that do not become ready must be gone before the workload fails over for them.
fn return_time(seen: &Observed) -> SignedDuration {
    let failover =
        seen.policy.as_ref().and_then(|it| it.spec.failover.as_ref()?.application.as_ref());
    let seconds = failover.map(|it| i64::from(it.decision_conditions.toleration_seconds) / 2);
    seconds.map_or(RETURN_TIME, |it| SignedDuration::from_secs(it).min(RETURN_TIME))
}

/// Returns the lines of the condition `Scheduled`: the last move, and the replicas that still wait.
pub(super) fn explain(
    seen: &Observed,
    template: &Value,
    placement: &Placement,
    decided: &Decision,
) -> Vec<String> {
    let mut lines: Vec<_> = decided
        .capacity_move
        .iter()
        .map(|it| format!("{LAST_MOVE}{:.0}: {}", it.time, it.message))
        .collect();
    if !placement.is_divided() || decided.reason != Reason::Success {
        return lines;
    }
    let obstacle = obstacle(seen, template);
    let waits = |name: &String, replicas: Option<u32>| {
        seen.replicas.pods.get(name).is_some_and(|it| it.waiting > 0 && Some(it.placed) < replicas)
    };
    let full = decided.targets.iter().filter(|it| waits(&it.name, it.replicas));
    let full = kogge_model::text::list(full.map(|it| &it.name), 5);
    if !full.is_empty() && !seen.replicas.is_unreported {
        let why = obstacle.unwrap_or(if !moves_waiting(seen, placement) {
            "to move them, set placement.capacity.moveWaitingReplicas in the policy"
        } else if seen.replicas.is_unproven {
            "they move when another cluster has completed the rollout"
        } else {
            "no other cluster that the policy allows has capacity for them"
        });
        lines.push(format!("replicas wait for a node on {full}; {why}"));
    } else if let Some(why) = obstacle.filter(|_| placement.capacity.is_some()) {
        let has_pods = decided.targets.iter().any(|it| it.replicas.is_some());
        lines.extend(has_pods.then(|| format!("placement.capacity does not apply: {why}")));
    }
    lines
}

/// The time after which the pods or the capacity of other clusters may change a decision.
pub(super) fn next_check(seen: &Observed, spec: &BindingSpec) -> Option<Duration> {
    let is_waiting = seen.replicas.pods.values().any(|it| it.waiting > 0);
    match &spec.capacity_move {
        Some(last) if !last.returning.is_empty() => Some(RETURN_CHECK),
        last => (last.is_some() || is_waiting).then_some(CAPACITY_CHECK),
    }
}
