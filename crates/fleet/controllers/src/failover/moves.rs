//! Converts templates and their bindings for the planner (`kogge_placement::failover`), and its
//! moves into eviction tasks and messages. Pure.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_api::{
    policy::PurgeMode,
    work::{
        APPLICATION_FAILURE, BindingSpec, DRAIN, DRAIN_ENDED, EvictionTask, MoveReport,
        ResourceBinding, TAINT_UNTOLERATED, WORKLOADS_LEFT, progress, rating,
    },
};
use kogge_model::{object, well_known::PARTED};
use kogge_placement::failover::{Cause, Failed, Millis, MoveStatus, Placed, Task, preserve_state};
use kogge_state::reports::failover_status::FailoverStatus;
use serde_json::Value;

use crate::{copies, placement::RUNS_EVERYWHERE};

const MOVED: &str = "Moved";

/// Reason and producer of a task, as in Karmada.
const CLUSTER: (&str, &str) = (TAINT_UNTOLERATED, "TaintManager");
const APPLICATION: (&str, &str) =
    (APPLICATION_FAILURE, "resource-binding-application-failover-controller");

/// Converts a template and its binding for the planner. A custom resource must be
/// [`marked`](kogge_state::stateless::marked).
pub fn placed(
    id: String,
    template: &Value,
    binding: &ResourceBinding,
    unhealthy: BTreeMap<String, Millis>,
) -> Placed {
    let spec = &binding.spec;
    let placement = spec.placement.clone().unwrap_or_default();
    let failover = spec.failover.clone().unwrap_or_default();
    let group = object::group(template);
    // An earlier release saw data in each custom resource, and its upgrade must move none.
    let stays_from_before = kogge_sync::ownership::is_custom(group)
        && binding.metadata.annotations.contains_key(PARTED);
    Placed {
        id,
        namespace: object::namespace(template).to_owned(),
        is_workload: kogge_placement::has_movable_pods(
            &spec.resource.kind,
            spec.replicas.is_some(),
        ) || spec.resource.kind == "DaemonSet"
            || kogge_sync::ownership::is_custom(group) && copies::keeps_data(template),
        clusters: spec.clusters.iter().map(|it| it.name.clone()).collect(),
        tolerations: placement.cluster_tolerations,
        behaviour: failover.cluster,
        application: failover.application,
        unhealthy,
        keeps_data: copies::keeps_data(template) || stays_from_before,
        finished: kogge_sync::status::is_finished(template),
        runs_once: matches!(spec.resource.kind.as_str(), "Job" | "Pod"),
        is_active_job: spec.resource.kind == "Job" && template["spec"]["suspend"] != true,
        ended_on: ended_on(binding),
        is_periodic: copies::is_cron_job(&spec.resource.key()),
        surplus: spec.surplus.iter().map(|it| it.name.clone()).collect(),
        stops_first: copies::stops_first(template),
        healthy: is_healthy(binding),
        tasks: spec
            .graceful_eviction_tasks
            .iter()
            .map(|it| task(it, &spec.resource.kind))
            .collect(),
    }
}

fn ended_on(binding: &ResourceBinding) -> BTreeSet<String> {
    let has_ended =
        |status: &Value| kogge_sync::status::has_ended(&binding.spec.resource.kind, status);
    let items = binding.status.aggregated_status.iter();
    let ended = items.filter(|it| it.status.as_ref().is_some_and(has_ended));
    ended.map(|it| it.cluster_name.clone()).collect()
}

fn task(stored: &EvictionTask, kind: &str) -> Task {
    let since = stored.creation_timestamp.map_or(0, Timestamp::as_millisecond);
    // After a drain, the export ends first, so that importers stop sending requests.
    let waits = stored.reason == DRAIN_ENDED && kind != "ServiceExport";
    Task {
        serves_until: if waits { since + kogge_placement::failover::drain::WITHDRAWAL } else { 0 },
        from: stored.from_cluster.clone(),
        failed: match stored.reason.as_str() {
            APPLICATION_FAILURE => Failed::Application,
            DRAIN => Failed::Drain,
            WORKLOADS_LEFT => Failed::Workloads,
            _ => Failed::Cluster,
        },
        has_served: stored.ready_replicas > Some(0),
        returned: stored.returned_at.map(Timestamp::as_millisecond),
        since,
        purge: serde_json::from_value(stored.purge_mode.clone().into()).unwrap_or_default(),
        grace: stored.grace_period_seconds.map(|it| Millis::from(it) * 1_000),
        purged: stored.purged_at.is_some(),
    }
}

/// Whether every cluster reports the template healthy, as it is placed now.
fn is_healthy(binding: &ResourceBinding) -> bool {
    let status = &binding.status;
    // It may lack metrics for ever.
    let is_autoscaler = binding.spec.resource.kind == "HorizontalPodAutoscaler";
    let healthy = |name: &str| {
        let mut items = status.aggregated_status.iter().filter(|it| it.cluster_name == name);
        items.any(|item| {
            item.applied
                && (item.health == rating::HEALTHY
                    || item.state == progress::CURRENT
                    || is_autoscaler)
        })
    };
    let clusters = &binding.spec.clusters;
    status.scheduler_observed_generation == binding.metadata.generation
        && !clusters.is_empty()
        && clusters.iter().all(|it| healthy(&it.name))
}

/// Creates the task that moves a template off a cluster. `last` is its last status there.
pub(super) fn eviction_task(
    now: Timestamp,
    binding: &ResourceBinding,
    cluster: &str,
    cause: &Cause,
    last: Option<&Value>,
) -> EvictionTask {
    let spec = &binding.spec;
    let failover = spec.failover.clone().unwrap_or_default();
    let (_, cluster_producer) = CLUSTER;
    let (behaviour, (reason, producer)) = match cause.failed {
        Failed::Cluster | Failed::Workloads => (failover.cluster, CLUSTER),
        Failed::Drain => (failover.cluster, (DRAIN, cluster_producer)),
        Failed::Application => (failover.application.map(|it| it.behaviour), APPLICATION),
    };
    let behaviour = behaviour.unwrap_or_default();
    let purge = match behaviour.purge_mode.unwrap_or_default() {
        PurgeMode::Directly => "Directly",
        PurgeMode::Gracefully => "Gracefully",
        PurgeMode::Never => "Never",
    };
    let rules = behaviour.state_preservation.unwrap_or_default().rules;
    let kept = preserve_state(&rules, last.unwrap_or(&Value::Null));
    let mut message = cause.why.clone();
    if !kept.missing.is_empty() {
        message.push_str(&format!(
            "; some of its state was not preserved: {}",
            kept.missing.join(", ")
        ));
    }
    EvictionTask {
        from_cluster: cluster.to_owned(),
        purge_mode: purge.to_owned(),
        replicas: spec.clusters.iter().find(|it| it.name == cluster).and_then(|it| it.replicas),
        ready_replicas: last.and_then(|it| it["readyReplicas"].as_u64()),
        reason: reason.to_owned(),
        message,
        producer: producer.to_owned(),
        grace_period_seconds: behaviour.grace_period_seconds,
        creation_timestamp: Timestamp::from_second(now.as_second()).ok(),
        preserved_label_state: kept.labels,
        clusters_before_failover: spec.clusters.iter().map(|it| it.name.clone()).collect(),
        purged_at: None,
        returned_at: None,
    }
}

/// Describes a template's moves: a line for each cluster, and the reason of the first that waits.
pub(super) fn describe(statuses: &[(&str, &MoveStatus)], spec: &BindingSpec) -> FailoverStatus {
    let tasks = &spec.graceful_eviction_tasks;
    let waiting = statuses.iter().find(|(_, it)| **it != MoveStatus::Moved);
    let report = |(cluster, status): &(&str, &MoveStatus)| {
        let mut line = format!("it {status}");
        let task = tasks.iter().find(|it| it.from_cluster == **cluster);
        let mut end = None;
        match (status, task) {
            (MoveStatus::Moved, Some(task)) if task.keeps_place() => {
                line.push_str(&format!(" {}; the old copy is still there", task.message));
            }
            (MoveStatus::Moved, Some(task)) => line.push_str(&format!(" {}", task.message)),
            (
                MoveStatus::TaintTolerated { until, .. } | MoveStatus::UnhealthyTolerated { until },
                _,
            ) => {
                if let Ok(until) = Timestamp::from_millisecond(*until) {
                    line.push_str(&format!(", until {until:.0}"));
                    end = Some(kogge_api::whole_seconds(until));
                }
            }
            (MoveStatus::OldCopyServes | MoveStatus::WaitsForDns(_), _) => {
                let command = copies::stop_first_command(&spec.resource.key());
                line.push_str(&format!("; to stop it now, run: {command}"));
            }
            _ => {}
        }
        let runs_everywhere =
            matches!(status, MoveStatus::NowhereElse(why) if why == RUNS_EVERYWHERE);
        MoveReport {
            cluster_name: (*cluster).to_owned(),
            message: line,
            runs_everywhere,
            until: end,
        }
    };
    FailoverStatus {
        done: waiting.is_none(),
        reason: waiting.map_or(MOVED, |(_, status)| status.reason()).to_owned(),
        moves: statuses.iter().map(report).collect(),
    }
}

/// The part of a binding that shows where its template is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct BindingState {
    pub clusters: Vec<String>,
    pub has_tasks: bool,
    /// The clusters where it is unhealthy. `None` if it may not leave them for that.
    pub unhealthy: Option<BTreeSet<String>>,
}

/// Whether the policy moves the template off clusters where it is unhealthy. An object without
/// replicas would serve no better elsewhere.
fn may_leave_unhealthy(spec: &BindingSpec) -> bool {
    spec.failover.as_ref().is_some_and(|it| it.application.is_some()) && spec.replicas.is_some()
}

impl BindingState {
    pub fn of(ResourceBinding { spec, status, .. }: ResourceBinding) -> Self {
        let items = status.aggregated_status.into_iter();
        let unhealthy = items.filter(|it| it.applied && it.health == rating::UNHEALTHY);
        Self {
            has_tasks: !spec.graceful_eviction_tasks.is_empty(),
            unhealthy: may_leave_unhealthy(&spec)
                .then(|| unhealthy.map(|it| it.cluster_name).collect()),
            clusters: spec.clusters.iter().chain(&spec.surplus).map(|it| it.name.clone()).collect(),
        }
    }
}
