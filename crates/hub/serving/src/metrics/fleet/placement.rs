//! The series from bindings: placement, failover, and the workloads of each cluster. Pure.

use std::collections::BTreeMap;

use kogge_api::{
    Condition,
    ConditionStatus::{False, True},
    condition, reason,
    work::{
        ResourceBinding, TargetCluster,
        progress::{CURRENT, FAILED, IN_PROGRESS, PENDING, TERMINATING, UNKNOWN},
    },
};
use kogge_model::{ObjectKey, object::group_of};

use super::{
    objects::UNSUPPORTED,
    series::{Family, Limited, Series},
    workloads::{Replicas, Workload, WorkloadKind},
};

const BINDINGS: Family = ("kogge_bindings", "Templates that a policy selects.");
const UNSCHEDULED: Family =
    ("kogge_bindings_unscheduled", "Bindings whose condition Scheduled is false.");
const UNAPPLIED: Family =
    ("kogge_bindings_unapplied", "Bindings whose condition FullyApplied is false.");
const FAILOVER: Family = ("kogge_failover_templates", "Templates that a failed cluster affects.");
const CONDITION: Family =
    ("kogge_template_condition", "The conditions of a template's binding that report a fault.");
const DESIRED: Family =
    ("kogge_cluster_replicas_desired", "The desired pods of all workloads on a cluster.");
const READY: Family =
    ("kogge_cluster_replicas_ready", "The ready pods of all workloads on a cluster.");
const TEMPLATES: Family = ("kogge_cluster_templates", "The templates on a cluster, by state.");

/// Replaces the reason `NowhereElse` if all other clusters have a copy, so that alerts can skip it.
const EVERYWHERE: &str = "RunsEverywhere";

const STATES: [&str; 6] = [UNKNOWN, CURRENT, IN_PROGRESS, PENDING, FAILED, TERMINATING];

/// The parts of a binding that metrics need.
pub(super) struct BindingSummary {
    template: ObjectKey,
    /// Conditions that report a fault or a failover, without their messages.
    conditions: Vec<Condition>,
    shares: Vec<Share>,
}

struct Share {
    cluster: String,
    /// An index of [`STATES`].
    state: usize,
    replicas: Replicas,
}

impl BindingSummary {
    /// `desired` returns a workload's replicas on a cluster after overrides, or `None` if the
    /// cluster sets the number itself.
    pub fn of(
        binding: ResourceBinding,
        desired: impl Fn(&ObjectKey, &TargetCluster) -> Option<u32>,
    ) -> Self {
        let it = &binding.spec.resource;
        let group = group_of(&it.api_version);
        let template = ObjectKey::new(group, &it.kind, &it.namespace, &it.name);
        let items = binding.status.aggregated_status.iter();
        let items: BTreeMap<_, _> = items.map(|it| (&it.cluster_name, it)).collect();
        let share = |target: &TargetCluster| {
            let item = items.get(&target.name);
            let state = item.and_then(|item| STATES.iter().position(|it| *it == item.state));
            let state = state.unwrap_or(0);
            let replicas = WorkloadKind::of(&template).map(|kind| {
                // A current workload has exactly its desired replicas.
                let desired = (STATES[state] != CURRENT).then(|| desired(&template, target));
                kind.replicas(item.and_then(|it| it.status.as_ref()), desired.flatten())
            });
            Share { cluster: target.name.clone(), state, replicas: replicas.unwrap_or_default() }
        };
        let shares = binding.spec.clusters.iter().map(share).collect();
        let runs_everywhere = binding.status.moves.iter().any(|report| report.runs_everywhere);
        let conditions = binding.status.conditions.into_iter();
        let conditions = conditions.filter(|it| is_fault(it) || it.kind == condition::FAILOVER);
        let conditions = conditions.map(|found| without_message(found, runs_everywhere)).collect();
        Self { template, conditions, shares }
    }

    fn faults(&self) -> impl Iterator<Item = &Condition> {
        self.conditions.iter().filter(|it| is_fault(it))
    }
}

fn without_message(mut condition: Condition, runs_everywhere: bool) -> Condition {
    condition.message = String::new();
    condition.details = None;
    if condition.reason == reason::NOWHERE_ELSE && runs_everywhere {
        EVERYWHERE.clone_into(&mut condition.reason);
    }
    condition
}

fn is_fault(condition: &Condition) -> bool {
    condition.status == if condition.kind == condition::UNSUPPORTED { True } else { False }
}

impl Limited for &BindingSummary {
    /// A field without effect and the loss of one copy among many are the least urgent faults.
    fn is_healthy(&self) -> bool {
        self.faults().all(|it| it.kind == condition::UNSUPPORTED || it.reason == EVERYWHERE)
    }

    fn count(&self) -> usize {
        self.faults().count()
    }

    fn add_to(&self, series: &mut Series) {
        let ObjectKey { kind, namespace, name, .. } = &self.template;
        let labels = [("kind", kind.as_str()), ("namespace", namespace), ("name", name)];
        for condition in self.faults() {
            series.add_condition(CONDITION, &labels, condition);
        }
    }
}

/// Adds the faults of placement and failover.
pub(super) fn add_conditions(series: &mut Series, bindings: &[&BindingSummary], limit: usize) {
    series.add(BINDINGS, &[], u32::try_from(bindings.len()).unwrap_or(u32::MAX));
    series.add(UNAPPLIED, &[], 0);
    for binding in bindings {
        for condition in &binding.conditions {
            let reason = [("reason", condition.reason.as_str())];
            match condition.kind.as_str() {
                condition::SCHEDULED => series.add(UNSCHEDULED, &reason, 1),
                condition::FULLY_APPLIED => series.add(UNAPPLIED, &[], 1),
                condition::FAILOVER => series.add(FAILOVER, &reason, 1),
                condition::UNSUPPORTED => {
                    series.add(UNSUPPORTED, &[("kind", &binding.template.kind)], 1);
                }
                _ => {}
            }
        }
    }
    series.add_limited("templates", bindings.to_vec(), limit);
}

/// The sums of one cluster.
#[derive(Default)]
struct Totals {
    is_dead: bool,
    desired: f64,
    ready: f64,
    states: [u32; STATES.len()],
}

/// Adds the workloads and the sums of each cluster. `clusters` has each name, and whether that
/// cluster is dead. A binding may still name a cluster that has left, which gets no series.
pub(super) fn add_shares<'a>(
    series: &mut Series,
    bindings: &[&BindingSummary],
    clusters: impl Iterator<Item = (&'a str, bool)>,
    limit: usize,
) {
    let empty = |(name, is_dead)| (name, Totals { is_dead, ..Totals::default() });
    let mut totals: BTreeMap<&str, Totals> = clusters.map(empty).collect();
    let mut workloads = Vec::new();
    for BindingSummary { template, shares, .. } in bindings {
        let kind = WorkloadKind::of(template);
        for Share { cluster, state, replicas } in shares {
            let Some(sums) = totals.get_mut(cluster.as_str()) else { continue };
            let replicas = if sums.is_dead { replicas.on_dead_cluster() } else { *replicas };
            sums.states[*state] += 1;
            sums.desired += f64::from(replicas.desired);
            sums.ready += f64::from(replicas.ready);
            workloads.extend(kind.map(|kind| Workload { kind, template, cluster, replicas }));
        }
    }
    for (cluster, sums) in totals {
        series.add(DESIRED, &[("cluster", cluster)], sums.desired);
        series.add(READY, &[("cluster", cluster)], sums.ready);
        for (state, count) in STATES.into_iter().zip(sums.states) {
            series.add(TEMPLATES, &[("cluster", cluster), ("state", state)], count);
        }
    }
    series.add_limited("workloads", workloads, limit);
}
