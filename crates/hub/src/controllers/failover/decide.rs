//! Converts stored objects into the planner's input (`kogge_placement::failover`), and its output
//! into effects. Pure.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_agent::link::NOT_REACHABLE;
use kogge_api::{
    Condition,
    ConditionStatus::{self, False, True},
    find_condition, fleet, set_condition,
    work::{APPLICATION_FAILURE, EvictionTask, ResourceBinding},
};
use kogge_client::{ObjectKey, object};
use kogge_placement::{
    Placement,
    cluster::Taint,
    failover::{
        Assessment, Cause, ClusterHealth, DeclaredBy, Failed, Guard, HoldReason, Link, Millis,
        MoveStatus, ObservedCluster, PeerState, Placed, Task, TimedTaint, UNREACHABLE,
        preserve_state,
    },
    policy::{Failover, PurgeMode},
};
use serde_json::Value;

use super::taint_policy::{self, POLICY_TAINTS};
use crate::{
    controllers::cluster::DUPLICATE,
    reports::{failover_status::FailoverStatus, peer_health::PeerHealth},
    state::{bindings, kinds::LEAVING},
};

/// The annotation that approves the failover of a cluster, for one outage.
pub(super) const APPROVE: &str = "kogge.dev/approve-failover";
/// The annotation with the time after which the hub alone declares an unreachable cluster dead: a
/// duration, or `never`. A time above the default also binds observers.
const DEAD_AFTER: &str = "kogge.dev/dead-after";

/// The conditions of a Cluster that this controller sets.
const DEAD: &str = "Dead";
const HELD: &str = "FailoverHeld";

/// The cluster controller's reason until the cluster's first answer.
const CONNECTING: &str = "Connecting";

/// Reason and producer of a task, as in Karmada.
const CLUSTER: (&str, &str) = ("TaintUntolerated", "TaintManager");
const APPLICATION: (&str, &str) =
    (APPLICATION_FAILURE, "resource-binding-application-failover-controller");

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Effect {
    /// The taints, and the record of those from policies.
    SetTaints(Vec<fleet::Taint>, Option<String>),
    SetConditions(Vec<Condition>),
    RemoveApproval,
    RecordEvent {
        warning: bool,
        reason: &'static str,
        message: String,
    },
}

/// Converts a cluster for the planner. The time before the hub `started` does not count as silence.
pub(super) fn observed_cluster(
    now: Millis,
    started: Millis,
    cluster: &fleet::Cluster,
    peer_state: PeerState,
) -> ObservedCluster {
    let spec = &cluster.spec;
    let ready = find_condition(&cluster.status.conditions, "Ready");
    let link = link(ready);
    let taints: Vec<TimedTaint> = spec.taints.iter().map(|it| timed(cluster, it)).collect();
    // `Ready` does not record since when its reason holds. The taint does.
    let silent = |it: &&TimedTaint| it.taint.key == UNREACHABLE && it.taint.effect == "NoSchedule";
    let since = match link {
        Link::Unreachable => {
            taints.iter().find(silent).and_then(|it| it.since).map(|it| it.max(started))
        }
        _ => ready.and_then(|it| it.last_transition_time).map(Timestamp::as_millisecond),
    };
    let condition = |kind| find_condition(&cluster.status.conditions, kind);
    let is_duplicate = ready.is_some_and(|it| it.reason == DUPLICATE);
    ObservedCluster {
        name: cluster.metadata.name.clone(),
        link,
        since: since.unwrap_or(now),
        peer_state,
        dead_after: dead_after(cluster),
        held: condition(HELD).filter(|it| it.is_true()).and_then(|it| match it.reason.as_str() {
            MAJORITY => Some(HoldReason::Majority),
            CUT_OFF => Some(HoldReason::CutOff),
            _ => None,
        }),
        approved: cluster.metadata.annotations.get(APPROVE).is_some_and(|it| it == "true"),
        leaving: is_duplicate
            || cluster.metadata.deletion_timestamp.is_some()
            || spec.taints.iter().any(|it| it.key == LEAVING),
        taints,
    }
}

fn link(ready: Option<&Condition>) -> Link {
    let Some(ready) = ready else { return Link::Unknown };
    match (ready.status, ready.reason.as_str()) {
        (True, _) => Link::Ready,
        (ConditionStatus::Unknown, CONNECTING) => Link::Unknown,
        (ConditionStatus::Unknown, _) | (False, NOT_REACHABLE) => Link::Unreachable,
        (False, _) => Link::NotReady,
    }
}

fn dead_after(cluster: &fleet::Cluster) -> Option<Millis> {
    let limit = cluster.metadata.annotations.get(DEAD_AFTER)?;
    if limit == "never" {
        return Some(Millis::MAX / 2);
    }
    let limit = kogge_api::parse_duration(limit)?;
    Millis::try_from(limit.as_millis()).ok()
}

fn timed(cluster: &fleet::Cluster, it: &fleet::Taint) -> TimedTaint {
    let taint = Taint { key: it.key.clone(), value: it.value.clone(), effect: it.effect.clone() };
    let policy = taint_policy::recorded(cluster, &taint);
    TimedTaint { taint, since: it.time_added.map(Timestamp::as_millisecond), policy }
}

fn untimed(it: &TimedTaint) -> fleet::Taint {
    fleet::Taint {
        key: it.taint.key.clone(),
        value: it.taint.value.clone(),
        effect: it.taint.effect.clone(),
        // Whole seconds, as Kubernetes writes times.
        time_added: it.since.and_then(|at| Timestamp::from_second(at.div_euclid(1_000)).ok()),
    }
}

const MAJORITY: &str = "MajorityGone";
const CUT_OFF: &str = "HubCutOff";

/// Returns the changes to a Cluster that follow from its assessment, and their events.
pub(super) fn reflect(
    now: Timestamp,
    cluster: &fleet::Cluster,
    assessment: &Assessment,
    peers: Option<&PeerHealth>,
) -> Vec<Effect> {
    let mut effects = reflect_taints(cluster, &assessment.taints);
    let mut conditions = cluster.status.conditions.clone();
    for (condition, reason) in
        [(dead(cluster, assessment, peers), DEAD), (held(cluster, assessment), HELD)]
    {
        let Some(condition) = condition else { continue };
        let before = find_condition(&cluster.status.conditions, reason).map(|it| it.status);
        if before != Some(condition.status) && (condition.is_true() || before.is_some()) {
            let reason = match (reason, condition.is_true()) {
                (DEAD, true) => "ClusterDead",
                (DEAD, false) => "ClusterBack",
                (_, true) => "FailoverHeld",
                (_, false) => "FailoverReleased",
            };
            let message = condition.message.clone();
            effects.push(Effect::RecordEvent { warning: condition.is_true(), reason, message });
        }
        set_condition(&mut conditions, condition, now);
    }
    if conditions != cluster.status.conditions {
        effects.push(Effect::SetConditions(conditions));
    }
    // The approval was for an outage that is over, or for none.
    let known = assessment.health != ClusterHealth::Unknown;
    if known && !assessment.approved && cluster.metadata.annotations.contains_key(APPROVE) {
        effects.push(Effect::RemoveApproval);
    }
    effects
}

fn reflect_taints(cluster: &fleet::Cluster, wanted: &[TimedTaint]) -> Vec<Effect> {
    let taints: Vec<fleet::Taint> = wanted.iter().map(untimed).collect();
    let record = taint_policy::record(wanted);
    if record.as_ref() == cluster.metadata.annotations.get(POLICY_TAINTS) {
        return Vec::from_iter(
            (taints != cluster.spec.taints).then_some(Effect::SetTaints(taints, record)),
        );
    }
    let message =
        format!("taints from ClusterTaintPolicies: {}", record.as_deref().unwrap_or("none"));
    let event = Effect::RecordEvent { warning: false, reason: "TaintClusterSucceed", message };
    vec![Effect::SetTaints(taints, record), event]
}

fn dead(
    cluster: &fleet::Cluster,
    assessment: &Assessment,
    peers: Option<&PeerHealth>,
) -> Option<Condition> {
    let name = &cluster.metadata.name;
    let before = find_condition(&cluster.status.conditions, DEAD);
    Some(match (&assessment.health, peers) {
        (ClusterHealth::Dead { by, .. }, _) => {
            let reason = match by {
                DeclaredBy::Observers(_) => "DeclaredByObservers",
                DeclaredBy::Hub => "UnreachableTooLong",
            };
            Condition::new(DEAD, True, reason, format!("{name} {by}"))
        }
        (ClusterHealth::Unreachable { .. }, Some(PeerHealth::Alive { seen_by })) => {
            let message = format!(
                "the hub does not reach {name}, but these members do: {}",
                seen_by.join(", ")
            );
            Condition::new(DEAD, False, "SeenByOthers", message)
        }
        (ClusterHealth::Unreachable { .. }, Some(PeerHealth::ApiAnswers { seen_by, .. })) => {
            let message = format!(
                "no agent serves {name}, but its API server answers these members: {}",
                seen_by.join(", ")
            );
            Condition::new(DEAD, False, "SeenByOthers", message)
        }
        (ClusterHealth::Unknown, _) => return None,
        _ => {
            before?;
            let message = format!("{name} answers again; workloads that left it may return later");
            Condition::new(DEAD, False, "ClusterBack", message)
        }
    })
}

fn held(cluster: &fleet::Cluster, assessment: &Assessment) -> Option<Condition> {
    let name = &cluster.metadata.name;
    if let Some(guard) = assessment.held {
        let reason = match guard {
            Guard::CutOff | Guard::JustBack => CUT_OFF,
            Guard::Majority { .. } => MAJORITY,
        };
        let message = format!(
            "workloads stay on {name}: {guard}; to move them anyway, run: \
             kogge failover approve {name}"
        );
        return Some(Condition::new(HELD, True, reason, message));
    }
    let before = find_condition(&cluster.status.conditions, HELD)?;
    Some(match assessment.health {
        ClusterHealth::Unknown => return None,
        _ if assessment.approved => Condition::new(
            HELD,
            False,
            "Approved",
            "an administrator approved moving its workloads",
        ),
        _ if before.is_true() => Condition::new(HELD, False, "NothingHeld", ""),
        _ => return None,
    })
}

/// Converts a template and its binding for the planner.
pub(super) fn placed(
    id: String,
    template: &Value,
    binding: &ResourceBinding,
    unhealthy: BTreeMap<String, Millis>,
) -> Placed {
    let spec = &binding.spec;
    let placement = spec.placement.clone().and_then(|it| serde_json::from_value(it).ok());
    let placement: Placement = placement.unwrap_or_default();
    let failover = spec.failover.clone().and_then(|it| serde_json::from_value(it).ok());
    let failover: Failover = failover.unwrap_or_default();
    Placed {
        id,
        clusters: spec.clusters.iter().map(|it| it.name.clone()).collect(),
        tolerations: placement.cluster_tolerations,
        behaviour: failover.cluster,
        application: failover.application,
        unhealthy,
        keeps_data: keeps_data(template),
        finished: kogge_sync::status::is_finished(template),
        healthy: is_healthy(binding),
        tasks: spec.graceful_eviction_tasks.iter().map(task).collect(),
    }
}

fn task(it: &EvictionTask) -> Task {
    Task {
        from: it.from_cluster.clone(),
        failed: if it.reason == APPLICATION_FAILURE {
            Failed::Application
        } else {
            Failed::Cluster
        },
        since: it.creation_timestamp.map_or(0, Timestamp::as_millisecond),
        purge: serde_json::from_value(it.purge_mode.clone().into()).unwrap_or_default(),
        grace: it.grace_period_seconds.map(|it| Millis::from(it) * 1_000),
        purged: it.purged_at.is_some(),
    }
}

/// Whether the template has data that stays on its cluster: it is a volume claim, or its pods mount
/// one.
fn keeps_data(template: &Value) -> bool {
    let claims = template.pointer("/spec/volumeClaimTemplates").and_then(Value::as_array);
    template["kind"] == "PersistentVolumeClaim"
        || claims.is_some_and(|it| !it.is_empty())
        || bindings::dependencies(template).iter().any(|it| it.kind == "PersistentVolumeClaim")
}

/// Whether every cluster reports the template healthy, as it is placed now.
fn is_healthy(binding: &ResourceBinding) -> bool {
    let status = &binding.status;
    let healthy = |name: &str| {
        let mut items = status.aggregated_status.iter().filter(|it| it.cluster_name == name);
        items.any(|it| it.applied && it.health == "Healthy")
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
    (cluster, cause): (&str, &Cause),
    last: Option<&Value>,
) -> EvictionTask {
    let spec = &binding.spec;
    let failover = spec.failover.clone().and_then(|it| serde_json::from_value(it).ok());
    let failover: Failover = failover.unwrap_or_default();
    let (behaviour, (reason, producer)) = match cause.failed {
        Failed::Cluster => (failover.cluster, CLUSTER),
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
        reason: reason.to_owned(),
        message,
        producer: producer.to_owned(),
        grace_period_seconds: behaviour.grace_period_seconds,
        creation_timestamp: Timestamp::from_second(now.as_second()).ok(),
        preserved_label_state: kept.labels,
        clusters_before_failover: spec.clusters.iter().map(|it| it.name.clone()).collect(),
        purged_at: None,
    }
}

/// Describes a template's moves: a line for each cluster, and the reason of the first that waits.
pub(super) fn describe(statuses: &[(&str, &MoveStatus)], tasks: &[EvictionTask]) -> FailoverStatus {
    let waiting = statuses.iter().find(|(_, it)| **it != MoveStatus::Moved);
    let line = |(cluster, status): &(&str, &MoveStatus)| {
        let mut line = format!("{cluster}: it {status}");
        let task = tasks.iter().find(|it| it.from_cluster == **cluster);
        match (status, task) {
            (MoveStatus::Moved, Some(task)) if task.keeps_place() => {
                line.push_str(&format!(" {}; the old copy still runs there", task.message));
            }
            (MoveStatus::Moved, Some(task)) => line.push_str(&format!(" {}", task.message)),
            (
                MoveStatus::TaintTolerated { until, .. } | MoveStatus::UnhealthyTolerated { until },
                _,
            ) => {
                if let Ok(until) = Timestamp::from_millisecond(*until) {
                    line.push_str(&format!(", until {until:.0}"));
                }
            }
            _ => {}
        }
        line
    };
    FailoverStatus {
        done: waiting.is_none(),
        reason: waiting.map_or("Moved", |it| it.1.reason()).to_owned(),
        message: statuses.iter().map(line).collect::<Vec<_>>().join("\n"),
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
fn may_leave_unhealthy(binding: &Value) -> bool {
    let has = |pointer| binding.pointer(pointer).is_some();
    has("/spec/failover/application") && has("/spec/replicas")
}

impl BindingState {
    pub fn of(binding: &Value) -> Self {
        let list = |pointer| binding.pointer(pointer).and_then(Value::as_array);
        let names = list("/spec/clusters").into_iter().flatten();
        Self {
            clusters: names.map(|it| object::text(it, "/name").to_owned()).collect(),
            has_tasks: list("/spec/gracefulEvictionTasks").is_some_and(|it| !it.is_empty()),
            unhealthy: may_leave_unhealthy(binding).then(|| {
                let items = list("/status/aggregatedStatus").into_iter().flatten();
                let unhealthy =
                    items.filter(|it| it["applied"] == true && it["health"] == "Unhealthy");
                unhealthy.map(|it| object::text(it, "/clusterName").to_owned()).collect()
            }),
        }
    }
}

/// The binding that holds a template's placement.
pub(super) fn binding_of(template: &ObjectKey) -> ObjectKey {
    bindings::key_for(template)
}
