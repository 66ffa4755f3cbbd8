//! Converts Clusters for the planner (`kogge_placement::failover`), and its assessments into
//! effects. Pure.

use jiff::Timestamp;
use kogge_api::{
    Condition,
    ConditionStatus::{self, False, True},
    Message, condition, find_condition, fleet, reason, set_condition,
};
use kogge_model::{
    command, duration,
    well_known::{APPROVE_FAILOVER, DEAD_AFTER, UNREACHABLE_TAINT},
};
use kogge_placement::{
    cluster::Taint,
    failover::{
        Assessment, ClusterHealth, DeclaredBy, Guard, HoldReason, Link, Millis, ObservedCluster,
        PeerState, TimedTaint,
    },
};
use kogge_state::{kinds::LEAVING, reports::peer_health::PeerHealth};

use super::taint_policy::{self, POLICY_TAINTS};

const APPROVED: &str = "Approved";
const DECLARED_BY_ADMINISTRATOR: &str = "DeclaredByAdministrator";
const DECLARED_BY_OBSERVERS: &str = "DeclaredByObservers";
const FAILOVER_RELEASED: &str = "FailoverReleased";
const NOT_CONFIRMED: &str = "NotConfirmed";
const TAINT_CLUSTER_SUCCEED: &str = "TaintClusterSucceed";
const UNREACHABLE_TOO_LONG: &str = "UnreachableTooLong";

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
pub fn observed_cluster(
    now: Millis,
    started: Millis,
    cluster: &fleet::Cluster,
    peer_state: PeerState,
) -> ObservedCluster {
    let spec = &cluster.spec;
    let ready = find_condition(&cluster.status.conditions, condition::READY);
    let link = if lacks_only_control_plane(cluster) { Link::NotReady } else { link(ready) };
    let taints: Vec<TimedTaint> = spec.taints.iter().map(|it| timed(cluster, it)).collect();
    // `Ready` does not record since when its reason holds. The taint does.
    let silent =
        |it: &&TimedTaint| it.taint.key == UNREACHABLE_TAINT && it.taint.effect == "NoSchedule";
    let since = match link {
        Link::Unreachable => {
            taints.iter().find(silent).and_then(|it| it.since).map(|it| it.max(started))
        }
        _ => ready.and_then(|it| it.last_transition_time).map(Timestamp::as_millisecond),
    };
    let condition = |kind| find_condition(&cluster.status.conditions, kind);
    let is_duplicate = ready.is_some_and(|it| it.reason == reason::DUPLICATE);
    ObservedCluster {
        name: cluster.metadata.name.clone(),
        link,
        since: since.unwrap_or(now),
        peer_state,
        dead_after: dead_after(cluster),
        held: condition(condition::FAILOVER_HELD).filter(|it| it.is_true()).and_then(|it| match it
            .reason
            .as_str()
        {
            MAJORITY => Some(HoldReason::Majority),
            reason::HUB_CUT_OFF => Some(HoldReason::CutOff),
            _ => None,
        }),
        approved: cluster.metadata.annotations.get(APPROVE_FAILOVER).is_some_and(|it| it == "true"),
        leaving: is_duplicate
            || cluster.metadata.deletion_timestamp.is_some()
            || spec.taints.iter().any(|it| it.key == LEAVING),
        taints,
    }
}

/// Whether an agent reports from the cluster's nodes that it does not reach the API server. `Ready`
/// gets another reason as soon as the agent is silent.
fn lacks_only_control_plane(cluster: &fleet::Cluster) -> bool {
    let ready = find_condition(&cluster.status.conditions, condition::READY);
    ready.is_some_and(|it| it.reason == reason::CLUSTER_NOT_REACHABLE)
        && cluster.spec.sync_mode == fleet::SyncMode::Pull
        && cluster.status.agent.as_ref().is_some_and(fleet::AgentSummary::vouches_for_nodes)
}

fn link(ready: Option<&Condition>) -> Link {
    let Some(ready) = ready else { return Link::Unknown };
    match (ready.status, ready.reason.as_str()) {
        (True, _) => Link::Ready,
        (ConditionStatus::Unknown, reason::CONNECTING) => Link::Unknown,
        (ConditionStatus::Unknown, _) | (False, reason::CLUSTER_NOT_REACHABLE) => Link::Unreachable,
        (False, _) => Link::NotReady,
    }
}

fn dead_after(cluster: &fleet::Cluster) -> Option<Millis> {
    let limit = cluster.metadata.annotations.get(DEAD_AFTER)?;
    if limit == "never" {
        return Some(Millis::MAX / 2);
    }
    let limit = duration::parse_go(limit)?;
    Millis::try_from(limit.as_millis()).ok()
}

fn timed(cluster: &fleet::Cluster, stored: &fleet::Taint) -> TimedTaint {
    let taint = Taint {
        key: stored.key.clone(),
        value: stored.value.clone(),
        effect: stored.effect.clone(),
    };
    let policy = taint_policy::recorded(cluster, &taint);
    TimedTaint { taint, since: stored.time_added.map(Timestamp::as_millisecond), policy }
}

fn untimed(taint: &TimedTaint) -> fleet::Taint {
    fleet::Taint {
        key: taint.taint.key.clone(),
        value: taint.taint.value.clone(),
        effect: taint.taint.effect.clone(),
        // Whole seconds, as Kubernetes writes times.
        time_added: taint.since.and_then(|at| Timestamp::from_second(at.div_euclid(1_000)).ok()),
    }
}

const MAJORITY: &str = "MajorityGone";

/// Returns the changes to a Cluster that follow from its assessment, and their events.
pub(super) fn reflect(
    now: Timestamp,
    cluster: &fleet::Cluster,
    assessment: &Assessment,
    peers: Option<&PeerHealth>,
) -> Vec<Effect> {
    let mut effects = reflect_taints(cluster, &assessment.taints);
    let mut conditions = cluster.status.conditions.clone();
    for (condition, reason) in [
        (dead(cluster, assessment, peers), condition::DEAD),
        (held(cluster, assessment), condition::FAILOVER_HELD),
    ] {
        let Some(condition) = condition else { continue };
        let before = find_condition(&cluster.status.conditions, reason).map(|it| it.status);
        if before != Some(condition.status) && (condition.is_true() || before.is_some()) {
            let reason = match (reason, condition.is_true()) {
                (condition::DEAD, true) => reason::CLUSTER_DEAD,
                (condition::DEAD, false) => reason::CLUSTER_BACK,
                (_, true) => condition::FAILOVER_HELD,
                (_, false) => FAILOVER_RELEASED,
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
    if known && !assessment.approved && cluster.metadata.annotations.contains_key(APPROVE_FAILOVER)
    {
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
    let event = Effect::RecordEvent { warning: false, reason: TAINT_CLUSTER_SUCCEED, message };
    vec![Effect::SetTaints(taints, record), event]
}

fn dead(
    cluster: &fleet::Cluster,
    assessment: &Assessment,
    peers: Option<&PeerHealth>,
) -> Option<Condition> {
    let name = &cluster.metadata.name;
    let before = find_condition(&cluster.status.conditions, condition::DEAD);
    // `never` is beyond the range of a time.
    let dead_at =
        assessment.dead_at.and_then(|at| Timestamp::from_second(at.div_euclid(1_000)).ok());
    let with_deadline = |text: String| {
        let mut message = Message::from(text);
        if dead_at.is_some() {
            message.details_mut().until = dead_at;
        }
        message
    };
    Some(match (&assessment.health, peers) {
        (ClusterHealth::Dead { by, .. }, _) => {
            let reason = match by {
                DeclaredBy::Observers(_) => DECLARED_BY_OBSERVERS,
                DeclaredBy::Hub => UNREACHABLE_TOO_LONG,
                DeclaredBy::Administrator => DECLARED_BY_ADMINISTRATOR,
            };
            Condition::new(condition::DEAD, True, reason, format!("{name} {by}"))
        }
        (ClusterHealth::Unreachable { .. }, Some(PeerHealth::Alive { seen_by })) => {
            let message = format!(
                "the hub does not reach {name}, but these members do: {}",
                seen_by.join(", ")
            );
            Condition::new(condition::DEAD, False, reason::SEEN_BY_OTHERS, message)
        }
        (ClusterHealth::Unreachable { .. }, Some(PeerHealth::ApiAnswers { seen_by, .. })) => {
            let message = format!(
                "no agent serves {name}, but its API server answers these members: {}",
                seen_by.join(", ")
            );
            Condition::new(condition::DEAD, False, reason::SEEN_BY_OTHERS, with_deadline(message))
        }
        (ClusterHealth::NotReady, _) if lacks_only_control_plane(cluster) => {
            let cause = format!(
                "workloads stay on {name}, since its agent's pod runs although its API server does \
                 not answer"
            );
            let message = Message::from(cause)
                .to("move them anyway", command!("kogge failover approve {}", name));
            Condition::new(condition::DEAD, False, reason::AGENT_LIVES, message)
        }
        (ClusterHealth::Unknown, _) => return None,
        (ClusterHealth::Unreachable { .. }, _) => {
            let message =
                format!("the hub does not reach {name}, but has no proof of its death yet");
            Condition::new(condition::DEAD, False, NOT_CONFIRMED, with_deadline(message))
        }
        _ => {
            before?;
            let message = format!("{name} answers again; workloads that left it may return later");
            Condition::new(condition::DEAD, False, reason::CLUSTER_BACK, message)
        }
    })
}

fn held(cluster: &fleet::Cluster, assessment: &Assessment) -> Option<Condition> {
    let name = &cluster.metadata.name;
    if let Some(guard) = assessment.held {
        let reason = match guard {
            Guard::CutOff | Guard::JustBack => reason::HUB_CUT_OFF,
            Guard::Majority { .. } => MAJORITY,
        };
        let message = Message::from(format!("workloads stay on {name}: {guard}"))
            .to("move them anyway", command!("kogge failover approve {}", name));
        return Some(Condition::new(condition::FAILOVER_HELD, True, reason, message));
    }
    let before = find_condition(&cluster.status.conditions, condition::FAILOVER_HELD)?;
    Some(match assessment.health {
        ClusterHealth::Unknown => return None,
        _ if assessment.approved => Condition::new(
            condition::FAILOVER_HELD,
            False,
            APPROVED,
            "an administrator approved moving its workloads",
        ),
        _ if before.is_true() => {
            Condition::new(condition::FAILOVER_HELD, False, reason::NOTHING_HELD, "")
        }
        _ => return None,
    })
}
