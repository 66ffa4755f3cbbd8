//! Computes the statuses of a template and its binding from the reports of clusters. Pure.
//!
//! Reading order: [`decide`] and the status of the template. `report` has the status of the
//! binding.

use std::{borrow::Cow, sync::Arc};

use jiff::Timestamp;
use kogge_api::{
    Condition, condition, find_condition, reason, set_condition,
    work::{BindingStatus, KeptObject, ResourceBinding},
};
use kogge_health::{FleetRules, is_custom};
use kogge_interpreter::Interpreter;
use kogge_model::{ObjectKey, object, well_known};
use kogge_state::{
    quotas::QUOTA_EXCEEDED,
    reports::{failover_status::FailoverStatus, placement_status::PlacementStatus},
    templates,
};
use kogge_sync::{
    fault::Fault,
    health::State,
    status::{
        Report, Template, Unscheduled, add_pod_failure, aggregate, has_ended, is_built_in,
        of_dead_cluster, takes_end_back, unscheduled,
    },
};
use serde_json::{Value, json};

use super::{
    interpreted::{Scripts, sum_replicas},
    report::{self, Refusal, is_applied},
    target::{Contact, Judged, Target},
};

/// The lines of a decision that a binding shows. There is one for each cluster that is left out.
const MAX_DECISION_LINES: usize = 1_000;

/// One template with its binding and the reports of its clusters, at one instant.
#[derive(Clone, Debug)]
pub(super) struct Observed {
    pub now: Timestamp,
    pub template: Value,
    /// The template as its author wrote it.
    pub written: Value,
    pub rules: FleetRules,
    pub scripts: Option<Arc<Interpreter>>,
    /// The path of `status.replicas` in the scale subresource of a custom resource.
    pub scale_path: Option<String>,
    pub binding: Option<ResourceBinding>,
    /// Whether a policy selects it. Then a missing binding is about to be created.
    pub is_selected: bool,
    /// The clusters of the binding.
    pub targets: Vec<Target>,
    /// `None` leaves the stored list as it is.
    pub kept: Option<Vec<KeptObject>>,
    pub decision: Option<PlacementStatus>,
    /// The state of its failover, while a failed cluster affects it.
    pub failover: Option<FailoverStatus>,
    /// The agents' notices about the template, with their clusters.
    pub notices: Vec<(String, kogge_agent::link::Notice)>,
}

/// The statuses that changed and have to be written.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Plan {
    pub template: Option<Value>,
    pub binding: Option<BindingStatus>,
    /// New refusals of clusters.
    pub refusals: Vec<Refusal>,
}

pub(super) fn decide(seen: &Observed) -> Plan {
    let divided = seen.binding.as_ref().is_some_and(|it| templates::is_divided(&it.spec));
    let judge = |target: &Target| {
        let live = target.live(&seen.written, divided);
        Judged { health: seen.rules.judge(&live, seen.now), live, is_unhealthy: false }
    };
    let mut judged: Vec<Judged> = seen.targets.iter().map(judge).collect();
    let mut scripts = Scripts::of(seen);
    let mut seen = Cow::Borrowed(seen);
    if seen.scripts.is_some() {
        let generation = object::count(&seen.template, "/metadata/generation");
        for (target, judged) in seen.to_mut().targets.iter_mut().zip(&mut judged) {
            scripts.read(generation, target, judged);
        }
    }
    let status = seen.binding.as_ref().map(|it| binding_status(&seen, it, &judged));
    let items = status.as_ref().map(|it| &it.aggregated_status).filter(|it| !it.is_empty());
    let template = items.and_then(|it| scripts.aggregate(&seen, it));
    let template = template.or_else(|| template_status(&seen, &judged));
    let template = template.filter(|it| !has_status(&seen.template, it));
    let Some(binding) = &seen.binding else { return Plan { template, ..Plan::default() } };
    let status = status.filter(|it| *it != binding.status);
    let mut refusals = report::refusals(&seen.targets, &binding.status);
    refusals.extend(scripts.failure);
    Plan { template, refusals, binding: status }
}

/// Whether a write of `status` would store nothing. A built-in kind stores most counts only above zero.
fn has_status(template: &Value, status: &Value) -> bool {
    let stored = template.get("status");
    let (Some(Value::Object(old)), Value::Object(new)) = (stored, status) else {
        return stored == Some(status);
    };
    let omits_zero = is_built_in(object::group(template));
    let is_stored = |(name, it): (&String, &Value)| {
        old.get(name).map_or(omits_zero && *it == 0, |old| old == it)
    };
    new.iter().all(is_stored) && old.keys().all(|it| new.contains_key(it))
}

fn template_status(seen: &Observed, judged: &[Judged]) -> Option<Value> {
    let key = ObjectKey::of(&seen.template);
    let spec = seen.binding.as_ref().map(|it| &it.spec);
    let template = Template {
        group: &key.group,
        kind: &key.kind,
        generation: object::number(&seen.template, "/metadata/generation").unwrap_or(0),
        replicas: spec.map_or_else(|| templates::replicas(&seen.template), |it| it.replicas),
        divided: spec.is_some_and(templates::is_divided),
        spec: &seen.template["spec"],
        status: seen.template.get("status").unwrap_or(&Value::Null),
    };
    if seen.targets.is_empty() {
        return on_no_cluster(seen, &template);
    }
    let dead = |target: &Target| {
        let status =
            target.report.status.as_ref().filter(|_| matches!(target.contact, Contact::Dead(_)));
        status.filter(|status| !has_ended(&key.kind, status)).map(of_dead_cluster)
    };
    let dead: Vec<Option<Value>> = seen.targets.iter().map(dead).collect();
    // The clusters then run less than this generation asks for.
    let is_held = seen.decision.as_ref().is_some_and(|it| it.reason == QUOTA_EXCEEDED);
    let reports =
        seen.targets.iter().zip(judged).zip(&dead).map(|((target, judged), dead)| Report {
            cluster: &target.cluster,
            replicas: target.replicas,
            actual_replicas: templates::replicas(&judged.live)
                .filter(|_| key.group == "apps" && target.report.status.is_some()),
            status: dead.as_ref().or(target.report.status.as_ref()),
            generation: target.report.generation.max(target.report.applied_generation),
            observed: !is_held && is_observed(target),
            is_outdated: target.is_outdated,
            is_silent: match target.contact {
                Contact::Silent(_) => true,
                // The status of a built-in kind shows that nothing serves there.
                Contact::Dead(_) => !is_built_in(&key.group),
                Contact::Ready | Contact::Left => target.is_stored,
            },
            state: match target.contact {
                Contact::Ready => judged.health.as_ref().map_or(State::Current, |it| it.state),
                _ => State::Unknown,
            },
        });
    let reports: Vec<Report<'_>> = reports.collect();
    let Some(mut status) = aggregate(&template, &reports, seen.now) else {
        return without_reported_status(seen).filter(|_| is_custom(&key));
    };
    if template.divided && is_custom(&key) {
        sum_replicas(&mut status, &seen.targets, seen.scale_path.as_deref());
    }
    if !has_ended(&key.kind, &status) {
        add_pod_failure(&template, &lasting_faults(&seen.targets), &mut status, seen.now);
    } else if key.kind == "Job" && seen.targets.iter().any(|it| it.is_outdated) {
        delay_expiry(&mut status);
    }
    Some(status).filter(|it| !takes_end_back(&seen.template, it))
}

/// A Job that has failed on one stage must not expire, or the next revision would reach the later stages
/// without it. Its `ttlSecondsAfterFinished` counts from the time in its conditions.
fn delay_expiry(status: &mut Value) {
    let conditions = status["conditions"].as_array_mut().into_iter().flatten();
    for condition in conditions.filter_map(Value::as_object_mut) {
        condition.remove("lastTransitionTime");
    }
}

/// Returns the clusters whose pods have a lasting fault. The last report of a silent one counts.
fn lasting_faults(targets: &[Target]) -> Vec<(&str, &Fault)> {
    let alive =
        targets.iter().filter(|it| matches!(it.contact, Contact::Ready | Contact::Silent(_)));
    let faults = alive.filter_map(|it| Some((it.cluster.as_str(), it.report.fault.as_ref()?)));
    faults.filter(|(_, fault)| fault.is_lasting).collect()
}

/// The status of a template that no cluster runs. `None` leaves it as it is.
fn on_no_cluster(seen: &Observed, template: &Template<'_>) -> Option<Value> {
    let (reason, message) = match (&seen.binding, &seen.decision) {
        (None, _) if seen.is_selected => return None,
        (None, _) => {
            (reason::NO_POLICY, "no PropagationPolicy or ClusterPropagationPolicy selects it")
        }
        (Some(_), Some(decision)) => (decision.reason.as_str(), decision.message.as_str()),
        (Some(binding), None) => {
            let known = find_condition(&binding.status.conditions, condition::SCHEDULED)?;
            (known.reason.as_str(), known.message.as_str())
        }
    };
    if !kogge_sync::status::is_aggregated(template.group, template.kind) {
        return without_reported_status(seen);
    }
    // Only workloads get a status which shows that they run nowhere.
    let has_status = template.status.as_object().is_some_and(|it| !it.is_empty());
    if !has_status && !matches!(template.group, "apps" | "batch") {
        return None;
    }
    // `kogge why` has the reasons of more clusters.
    let message = first_lines(message, 5, "; ");
    unscheduled(template, &Unscheduled { reason, message: &message }, seen.now)
}

/// A custom resource may have a status that was written on the hub. Only a reported one is removed.
fn without_reported_status(seen: &Observed) -> Option<Value> {
    let mut items = seen.binding.iter().flat_map(|it| &it.status.aggregated_status);
    items.any(|it| it.status.is_some()).then(|| json!({}))
}

/// The first lines of a decision.
fn first_lines(message: &str, most: usize, separator: &str) -> String {
    let all = message.lines().count();
    let mut lines: Vec<&str> = message.lines().take(most).collect();
    let more = format!("and {} more clusters", all.saturating_sub(most));
    if all > most {
        lines.push(&more);
    }
    lines.join(separator)
}

/// Whether the cluster has applied the newest work and its status refers to that.
fn is_observed(target: &Target) -> bool {
    let report = &target.report;
    let seen_by_controller = report
        .status
        .as_ref()
        .and_then(|it| object::number(it, "/observedGeneration"))
        .is_none_or(|it| report.applied_generation <= it);
    is_applied(target)
        && target.rollout_wait.is_none()
        && report.applied_generation <= report.generation
        && seen_by_controller
}

fn binding_status(seen: &Observed, binding: &ResourceBinding, judged: &[Judged]) -> BindingStatus {
    let mut status = binding.status.clone();
    if let Some(decision) = &seen.decision {
        let message = first_lines(&decision.message, MAX_DECISION_LINES, "\n");
        let condition =
            Condition::new(condition::SCHEDULED, decision.scheduled, &decision.reason, message);
        set_condition(&mut status.conditions, condition, seen.now);
        status
            .conditions
            .retain(|it| it.kind != condition::UNSUPPORTED || !decision.unsupported.is_empty());
        if !decision.unsupported.is_empty() {
            let message = format!("without effect: {}", decision.unsupported.join(", "));
            let condition =
                Condition::new(condition::UNSUPPORTED, true, reason::NOT_ACTED_ON, message);
            set_condition(&mut status.conditions, condition, seen.now);
        }
        status.parted_from.clone_from(&decision.parted_from);
        status.kept_from.clone_from(&decision.kept_from);
        record_decision(&mut status, binding, decision.scheduled.then_some(seen.now));
    }
    status.moves =
        seen.failover.as_ref().map(|failover| failover.moves.clone()).unwrap_or_default();
    match &seen.failover {
        Some(it) => {
            let condition = Condition::new(condition::FAILOVER, it.done, &it.reason, it.message());
            set_condition(&mut status.conditions, condition, seen.now);
        }
        None => status.conditions.retain(|it| it.kind != condition::FAILOVER),
    }
    kogge_state::reports::notices::update_binding(&mut status.conditions, &seen.notices, seen.now);
    let key = ObjectKey::of(&seen.template);
    status.aggregated_status = report::items(&key, &seen.targets, judged);
    if let Some(kept) = &seen.kept {
        status.kept_objects.clone_from(kept);
    }
    set_condition(&mut status.conditions, report::fully_applied(&seen.targets), seen.now);
    status
}

/// Sets the scheduler's fields. `scheduled_at` is `None` if the decision failed.
fn record_decision(
    status: &mut BindingStatus,
    binding: &ResourceBinding,
    scheduled_at: Option<Timestamp>,
) {
    let is_new = status.scheduler_observed_generation != binding.metadata.generation;
    if let Some(at) = scheduled_at.filter(|_| is_new || status.last_scheduled_time.is_none()) {
        status.last_scheduled_time = Timestamp::from_second(at.as_second()).ok();
    }
    status.scheduler_observed_generation = binding.metadata.generation;
    let group = binding.metadata.annotations.get(well_known::AFFINITY_NAME);
    status.scheduler_observed_affinity_name = group.cloned().unwrap_or_default();
    status.scheduler_observing_affinity_name = group.cloned().unwrap_or_default();
}

#[cfg(test)]
mod tests;
