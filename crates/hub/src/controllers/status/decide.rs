//! Computes the statuses of a template and its binding from the reports of clusters. Pure.
//!
//! Reading order: [`decide`] and the status of the template. `report` has the status of the
//! binding.

use jiff::Timestamp;
use kogge_api::{
    Condition, find_condition, set_condition,
    work::{BindingStatus, KeptObject, ResourceBinding},
};
use kogge_client::{ObjectKey, object};
use kogge_sync::{
    fault::Fault,
    health::{SCHEDULED, own_replicas},
    status::{
        Report, Template, Unscheduled, add_pod_failure, aggregate, has_ended, of_dead_cluster,
        takes_end_back, unscheduled,
    },
};
use serde_json::{Value, json};

use super::{
    report::{self, Refusal, is_applied},
    target::{Contact, Target},
};
use crate::{
    reports::{failover_status::FailoverStatus, placement_status::PlacementStatus},
    state::{bindings, quotas::QUOTA_EXCEEDED},
};

/// Present while a failed cluster affects the template.
const FAILOVER: &str = "Failover";

/// Present while the policy or the template uses something that has no effect.
const UNSUPPORTED: &str = "Unsupported";

/// One template with its binding and the reports of its clusters, at one instant.
#[derive(Clone, Debug)]
pub(super) struct Observed {
    pub now: Timestamp,
    pub template: Value,
    /// The template as its author wrote it.
    pub written: Value,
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
    let template = template_status(seen).filter(|it| Some(it) != seen.template.get("status"));
    let Some(binding) = &seen.binding else { return Plan { template, ..Plan::default() } };
    let status = binding_status(seen, binding);
    Plan {
        template,
        refusals: report::refusals(&seen.targets, &binding.status),
        binding: Some(status).filter(|it| *it != binding.status),
    }
}

fn template_status(seen: &Observed) -> Option<Value> {
    let key = ObjectKey::of(&seen.template);
    let spec = seen.binding.as_ref().map(|it| &it.spec);
    let template = Template {
        group: &key.group,
        kind: &key.kind,
        generation: object::number(&seen.template, "/metadata/generation").unwrap_or(0),
        replicas: spec.map_or_else(|| bindings::replicas(&seen.template), |it| it.replicas),
        divided: spec.is_some_and(bindings::is_divided),
        status: seen.template.get("status").unwrap_or(&Value::Null),
    };
    if seen.targets.is_empty() {
        return on_no_cluster(seen, &template);
    }
    let dead = |it: &Target| {
        let status = it.report.status.as_ref().filter(|_| matches!(it.contact, Contact::Dead(_)));
        status.filter(|status| !has_ended(&key.kind, status)).map(of_dead_cluster)
    };
    let dead: Vec<Option<Value>> = seen.targets.iter().map(dead).collect();
    // The clusters then run less than this generation asks for.
    let is_held = seen.decision.as_ref().is_some_and(|it| it.reason == QUOTA_EXCEEDED);
    let reports = seen.targets.iter().zip(&dead).map(|(it, dead)| Report {
        cluster: &it.cluster,
        replicas: it.replicas,
        overridden_replicas: it.overridden_replicas(),
        status: dead.as_ref().or(it.report.status.as_ref()),
        observed: !is_held && is_observed(it),
    });
    let reports: Vec<Report<'_>> = reports.collect();
    let mut status = aggregate(&template, &reports, seen.now)?;
    if !has_ended(&key.kind, &status) {
        add_pod_failure(&template, &lasting_faults(&seen.targets), &mut status, seen.now);
    }
    Some(status).filter(|it| !takes_end_back(&seen.template, it))
}

/// Returns the clusters whose pods have a lasting fault. The last report of a silent one counts.
fn lasting_faults(targets: &[Target]) -> Vec<(&str, &Fault)> {
    let alive =
        targets.iter().filter(|it| matches!(it.contact, Contact::Ready | Contact::Silent(_)));
    let faults = alive.filter_map(|it| Some((it.cluster.as_str(), it.report.fault.as_ref()?)));
    faults.filter(|it| it.1.is_lasting).collect()
}

/// The status of a template that no cluster runs. `None` leaves it as it is.
fn on_no_cluster(seen: &Observed, template: &Template<'_>) -> Option<Value> {
    let (reason, message) = match (&seen.binding, &seen.decision) {
        (None, _) if seen.is_selected => return None,
        (None, _) => ("NoPolicy", "no PropagationPolicy or ClusterPropagationPolicy selects it"),
        (Some(_), Some(decision)) => (decision.reason.as_str(), decision.message.as_str()),
        (Some(binding), None) => {
            let known = find_condition(&binding.status.conditions, SCHEDULED)?;
            (known.reason.as_str(), known.message.as_str())
        }
    };
    // A custom resource may have a status that was written on the hub. Only reported ones are
    // removed.
    let reported = || {
        let mut items = seen.binding.iter().flat_map(|it| &it.status.aggregated_status);
        items.any(|it| it.status.is_some())
    };
    if !kogge_sync::status::is_aggregated(template.group, template.kind) {
        return reported().then(|| json!({}));
    }
    // Only workloads get a status which shows that they run nowhere.
    let has_status = template.status.as_object().is_some_and(|it| !it.is_empty());
    if !has_status && !matches!(template.group, "apps" | "batch") {
        return None;
    }
    let message = short(message);
    unscheduled(template, &Unscheduled { reason, message: &message }, seen.now)
}

/// The first lines of a decision. `kogge why` has the reason of every cluster.
fn short(message: &str) -> String {
    const LINES: usize = 5;
    let all = message.lines().count();
    let mut lines: Vec<&str> = message.lines().take(LINES).collect();
    let more = format!("and {} more clusters", all.saturating_sub(LINES));
    if LINES < all {
        lines.push(&more);
    }
    lines.join("; ")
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

fn binding_status(seen: &Observed, binding: &ResourceBinding) -> BindingStatus {
    let mut status = binding.status.clone();
    if let Some(decision) = &seen.decision {
        let condition = Condition::new(
            SCHEDULED,
            decision.scheduled,
            &decision.reason,
            decision.message.as_str(),
        );
        set_condition(&mut status.conditions, condition, seen.now);
        status.conditions.retain(|it| it.kind != UNSUPPORTED || !decision.unsupported.is_empty());
        if !decision.unsupported.is_empty() {
            let message = format!("without effect: {}", decision.unsupported.join(", "));
            let condition = Condition::new(UNSUPPORTED, true, "NotActedOn", message);
            set_condition(&mut status.conditions, condition, seen.now);
        }
        record_decision(&mut status, binding, decision.scheduled.then_some(seen.now));
    }
    match &seen.failover {
        Some(it) => {
            let condition = Condition::new(FAILOVER, it.done, &it.reason, it.message.as_str());
            set_condition(&mut status.conditions, condition, seen.now);
        }
        None => status.conditions.retain(|it| it.kind != FAILOVER),
    }
    let expected = Expected::of(&seen.written, bindings::is_divided(&binding.spec));
    let key = ObjectKey::of(&seen.template);
    let items = seen.targets.iter().map(|it| report::item(&key, it, &expected.live(it), seen.now));
    status.aggregated_status = items.collect();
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
    let group = binding.metadata.annotations.get(bindings::AFFINITY_NAME);
    status.scheduler_observed_affinity_name = group.cloned().unwrap_or_default();
    status.scheduler_observing_affinity_name = group.cloned().unwrap_or_default();
}

/// The expected object on a cluster, with the fields that its author wrote. Clusters set their own
/// defaults, so the hub's do not count.
struct Expected<'a> {
    template: &'a Value,
    divided: bool,
}

impl<'a> Expected<'a> {
    /// `template` is as its author wrote it.
    fn of(template: &'a Value, divided: bool) -> Self {
        Self { template, divided }
    }

    /// The cluster's object, with the fields that the hub has.
    fn live(&self, target: &Target) -> Value {
        let spec = target.overridden_spec.as_ref().unwrap_or(&self.template["spec"]);
        // An overridden spec has the cluster's replicas already.
        let divided = self.divided && target.overridden_spec.is_none();
        let mut live = json!({
            "apiVersion": self.template["apiVersion"], "kind": self.template["kind"],
            "metadata": {"generation": target.report.generation}, "spec": spec,
        });
        let status = target.report.status.as_ref();
        let has_number = divided || spec.get("replicas").is_some();
        let is_scaled = target.is_autoscaled || target.report.scaled;
        let replicas = if is_scaled || !has_number {
            // The number that the cluster has set itself, for example with an autoscaler.
            let kind = object::text(self.template, "/kind");
            status.and_then(|it| own_replicas(kind, it)).map(Value::from)
        } else if divided {
            target.replicas.map(Value::from)
        } else {
            None
        };
        if let (Some(replicas), Some(spec)) = (replicas, live["spec"].as_object_mut()) {
            spec.insert("replicas".to_owned(), replicas);
        }
        if let Some(status) = status {
            live["status"] = status.clone();
        }
        live
    }
}

#[cfg(test)]
mod tests;
