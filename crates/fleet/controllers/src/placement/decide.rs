//! Turns the planner's decision into writes. Pure.

use kogge_api::{condition, policy::Preemption, reason, work::BindingSpec};
use kogge_placement::{Policy, Reason};
use kogge_state::{
    policies::names_kind_of, reports::placement_status::PlacementStatus, templates, unplaced,
};
use serde_json::Value;

use super::{
    binding::{
        AWAITS_CHANGE, AWAITS_REPLICAS, annotations, group, has_annotations, has_placement,
        last_policy, previous, stored_annotations,
    },
    crowded, dns,
    explain::{
        awaited_overrides, explain, how_to_take_over, is_kept_by_wildcard, name_of, unsupported,
    },
    follow, lazy,
    observed::Observed,
    place::{fingerprint, is_lazy, place, state_in_force},
    plan::{Effect, Plan, moved},
    quota, rebalance, size,
    spec::spec,
    spill, surplus, suspended, unselected,
};

const KEPT_BY_WILDCARD: &str = "KeptByWildcard";
const REPLICAS_MOVED: &str = "ReplicasMoved";
const UNPLACED: &str = "Unplaced";
const WAITING_FOR_OVERRIDES: &str = "WaitingForOverrides";

const GET_REPLICAS_FAILED: &str = "GetReplicasFailed";
const WAITING_FOR_CHANGE: &str = "WaitingForChange";

impl Observed {
    /// The policy that names the template's kind, while a policy for `*` keeps the template.
    fn kept_from(&self, template: &Value, policy: &Policy) -> Option<&Policy> {
        self.passed_over.as_ref().filter(|it| is_kept_by_wildcard(template, policy, it))
    }
}

pub(super) fn decide(seen: &Observed) -> Plan {
    let mut plan = decide_within_quota(seen);
    keep_old_replicas(seen, &mut plan);
    plan
}

/// Sets the surplus, whichever rule has decided on the clusters.
fn keep_old_replicas(seen: &Observed, plan: &mut Plan) {
    let Some((template, stored)) = seen.template.as_ref().zip(seen.binding.as_ref()) else {
        return;
    };
    let spec = plan.spec().unwrap_or(&stored.spec);
    let mut kept = surplus::decide(seen, template, spec);
    let line = surplus::explain(spec, &kept, &seen.moving.running);
    let line = line.or(dns::keep(seen, template, spec, &mut kept));
    let planned = plan.effects.iter_mut().find_map(|effect| match effect {
        Effect::UpdateBinding { spec, .. } => Some(spec),
        _ => None,
    });
    if let Some(spec) = planned {
        spec.surplus = kept;
    } else if kept != stored.spec.surplus {
        let spec = BindingSpec { surplus: kept, ..stored.spec.clone() };
        plan.effects
            .insert(0, Effect::UpdateBinding { annotations: stored_annotations(stored), spec });
    }
    if let Some((decision, line)) = plan.decision.as_mut().zip(line) {
        decision.message = format!("{}\n{line}", decision.message);
    }
}

fn decide_within_quota(seen: &Observed) -> Plan {
    let plan = decide_unlimited(seen);
    let returns = plan
        .spec()
        .and_then(|it| it.capacity_move.as_ref())
        .is_some_and(|it| !it.returning.is_empty());
    if returns && !quota::allows(seen, &plan) {
        let mut seen = seen.clone();
        seen.replicas.lacks_quota = true;
        return quota::limit(&seen, decide_unlimited(&seen), decide_unlimited);
    }
    quota::limit(seen, plan, decide_unlimited)
}

/// Decides without regard to quotas.
pub(super) fn decide_unlimited(seen: &Observed) -> Plan {
    let Some(template) = &seen.template else {
        let effects = seen.binding.iter().map(|_| Effect::DeleteBinding).collect();
        return Plan { effects, decision: None };
    };
    let Some(policy) = &seen.policy else {
        let binding = seen.binding.as_ref();
        return binding.map(|it| unselected::decide(seen, template, it)).unwrap_or_default();
    };
    if !policy.spec.withholding().is_empty() {
        return withhold(seen, template, policy);
    }
    let awaited = awaited_overrides(policy)
        .map(|it| (WAITING_FOR_OVERRIDES, format!("{}: {it}", name_of(policy))));
    // A template that already runs must still leave a cluster that fails.
    let fault = seen.replicas.custom.fault().map(|it| (GET_REPLICAS_FAILED, it.clone()));
    let lazy = lazy::awaits_change(seen, template, policy).then(|| {
        let why = "the object is older than the policy, so it is placed when it changes next";
        (WAITING_FOR_CHANGE, format!("{}: {why} (activationPreference: Lazy)", name_of(policy)))
    });
    if let Some((reason, message)) =
        unplaced::explain(template).map(|it| (UNPLACED, it)).or(lazy).or(awaited).or(fault)
        && previous(seen.binding.as_ref()).is_empty()
    {
        let reason = reason.to_owned();
        let decision = PlacementStatus { reason, message, ..PlacementStatus::default() };
        return place_nothing(seen, template, policy, decision);
    }
    let older = state_in_force(seen, template, policy);
    let decided = place(seen, template, older.as_ref().unwrap_or(policy));
    let decision = explain(seen, template, policy, older.as_ref(), &decided);
    let mut effects: Vec<Effect> =
        write(seen, template, policy, older, &decided).into_iter().collect();
    let moves = moved(seen.binding.as_ref(), &decided.targets);
    if !decision.scheduled {
        let message = decision.message.clone();
        effects.push(Effect::RecordEvent {
            warning: true,
            reason: reason::SCHEDULE_BINDING_FAILED,
            message,
        });
    } else if !effects.is_empty() && moves.is_empty() {
        let message = decision.message.clone();
        effects.push(Effect::RecordEvent {
            warning: false,
            reason: reason::SCHEDULE_BINDING_SUCCEED,
            message,
        });
    }
    effects.extend(notices(seen, template, policy));
    effects.extend(moves);
    let last = seen.binding.as_ref().and_then(|it| it.spec.capacity_move.as_ref());
    if let Some(new) = decided.capacity_move.filter(|it| Some(it) != last) {
        let reason = REPLICAS_MOVED;
        let message = new.message;
        effects.push(Effect::RecordEvent { warning: false, reason, message });
    }
    Plan { effects, decision: Some(decision) }
}

/// Events about the template's policies and scripts.
fn notices(seen: &Observed, template: &Value, policy: &Policy) -> Vec<Effect> {
    let mut effects = Vec::new();
    if let Some(message) = seen.replicas.custom.fault().cloned() {
        effects.push(Effect::RecordEvent { warning: true, reason: GET_REPLICAS_FAILED, message });
    }
    let preempts = policy.spec.preemption == Preemption::Always;
    let last = seen.binding.as_ref().filter(|_| preempts).and_then(last_policy);
    if let Some(last) = last.filter(|it| name_of(it) != name_of(policy)) {
        let reason = reason::PREEMPT_POLICY_SUCCEED;
        let message = format!("{policy} took it over from {last}");
        effects.push(Effect::RecordEvent { warning: false, reason, message });
    }
    if let Some(other) = seen.kept_from(template, policy) {
        let holder = name_of(policy);
        let advice = how_to_take_over(template, policy, other);
        let message =
            format!("it stays with {holder}, although {} names its kind; {advice}", name_of(other));
        effects.push(Effect::RecordEvent { warning: true, reason: KEPT_BY_WILDCARD, message });
    }
    effects
}

/// Returns the write that records a decision, unless the binding is already like that.
fn write(
    seen: &Observed,
    template: &Value,
    policy: &Policy,
    older: Option<Policy>,
    decided: &kogge_placement::Decision,
) -> Option<Effect> {
    let binding = seen.binding.as_ref();
    let is_placed = decided.reason == Reason::Success;
    let is_applied = is_placed && !suspended::delays_division(policy, &decided.targets, binding);
    let is_taken_up = is_applied || older.is_some();
    // No template has an empty hash, so a new placement that failed is tried again.
    let hash = || if is_taken_up { fingerprint(template) } else { String::new() };
    let placed_template = is_lazy(policy).then(hash);
    let mut applied = older.unwrap_or_else(|| policy.clone());
    // A suspension moves nothing, so it does not wait for a change of the template either.
    applied.spec.suspension.clone_from(&policy.spec.suspension);
    if !policy.spec.missing_overrides.is_empty() {
        applied.spec.preserve_resources_on_deletion = policy.spec.preserve_resources_on_deletion;
    }
    let mut targets = decided.targets.clone();
    // If no group has capacity, the one in use stays, unless the last cluster is lost.
    let kept_group =
        || group(binding).filter(|_| !targets.is_empty() || previous(binding).is_empty());
    // A new group beside the old placement would hide the change from the next decision.
    let is_recorded = is_applied || (is_placed && has_placement(binding, &applied.spec.placement));
    let in_use = if is_recorded { decided.group.as_deref() } else { kept_group() };
    // Clusters that stay keep the placement that divided the replicas, until the new one applies.
    let last = binding.filter(|_| !is_applied && !targets.is_empty());
    let last = last.and_then(|it| Some((it, last_policy(it)?.spec.placement)));
    if let Some((_, placement)) = &last {
        applied.spec.placement.clone_from(placement);
    }
    let mut size = size::of(seen, template, &applied);
    if let Some((stored, placement)) = last {
        // Whole copies of a custom resource have no shares to keep.
        let is_built_in = templates::replicas(template).is_some();
        size.replicas = size.replicas.filter(|_| is_built_in || stored.spec.replicas.is_some());
        let shares = previous(binding);
        for it in &mut targets {
            let share = || it.replicas.or(shares.get(&it.name).copied());
            it.replicas = if placement.is_divided() {
                size.replicas.and_then(|_| share())
            } else {
                size.replicas
            };
        }
    }
    let mut spec = spec(template, &applied, size, &targets, binding);
    spec.moves_waiting_replicas = spill::moves_by_default(seen, &applied.spec.placement);
    spec.capacity_move.clone_from(&decided.capacity_move);
    let mut annotations = annotations(policy, in_use, placed_template);
    annotations.extend(rebalance::annotations(binding, &applied.spec.placement, is_placed));
    follow::record(seen, decided, &mut spec, &mut annotations);
    annotations.extend(crowded::annotation_for(template, binding, &spec));
    let is_whole = spec.replicas.is_none() && spec.components.is_empty();
    if is_whole && size::may_divide(seen, template, &applied) {
        annotations.insert(AWAITS_REPLICAS, "true".to_owned());
    }
    if !names_kind_of(policy, template) && seen.kept_from(template, policy).is_none() {
        annotations.insert(templates::YIELDS, "true".to_owned());
    }
    match binding {
        None => Some(Effect::CreateBinding { annotations, spec }),
        Some(it) if it.spec == spec && has_annotations(it, &annotations) => None,
        Some(_) => Some(Effect::UpdateBinding { annotations, spec }),
    }
}

/// Places nothing, since the policy has a suspension that kogge does not support.
fn withhold(seen: &Observed, template: &Value, policy: &Policy) -> Plan {
    let fields = policy.spec.withholding();
    let fields: Vec<String> = fields.into_iter().map(|it| format!("spec.{it}")).collect();
    let message = format!(
        "{}: not supported yet: {}; so this policy places nothing; running copies stay, receive \
         changes of the object and are deleted with it",
        name_of(policy),
        fields.join(", ")
    );
    let reason = condition::UNSUPPORTED.to_owned();
    let unsupported = [fields, unsupported(template, policy)].concat();
    let decision = PlacementStatus { reason, message, unsupported, ..PlacementStatus::default() };
    place_nothing(seen, template, policy, decision)
}

/// Creates a binding without clusters, for its status. An existing binding stays as it is.
fn place_nothing(
    seen: &Observed,
    template: &Value,
    policy: &Policy,
    decision: PlacementStatus,
) -> Plan {
    let mut effects = Vec::new();
    if seen.binding.is_none() {
        let mut spec = spec(template, policy, size::of(seen, template, policy), &[], None);
        spec.moves_waiting_replicas = spill::moves_by_default(seen, &policy.spec.placement);
        let mut annotations = annotations(policy, None, None);
        if decision.reason == WAITING_FOR_CHANGE {
            annotations.insert(AWAITS_CHANGE, fingerprint(template));
        }
        effects.push(Effect::CreateBinding { annotations, spec });
    }
    let reason = reason::SCHEDULE_BINDING_FAILED;
    effects.push(Effect::RecordEvent { warning: true, reason, message: decision.message.clone() });
    Plan { effects, decision: Some(decision) }
}

#[cfg(test)]
mod tests;
