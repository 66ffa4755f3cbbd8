//! The `Ready` condition of a cluster whose agent dials the hub but is silent. Pure.

use std::time::Duration;

use kogge_api::{
    Condition,
    ConditionStatus::Unknown,
    condition, find_condition,
    fleet::{Cluster, SyncMode},
    reason,
};
use kogge_state::reports::{SILENCE, is_silent};

use super::decide::Observed;

/// Reason: the agent has not contacted the hub for too long.
const AGENT_SILENT: &str = "AgentSilent";

/// Returns `Ready` if the agent is silent or has not reported yet. Otherwise its report decides.
pub(super) fn ready(seen: &Observed, cluster: &Cluster) -> Option<Condition> {
    if is_silent(seen.last_contact.unwrap_or(seen.hub_started), seen.now) {
        let cause = match seen.last_contact {
            Some(at) => format!("its agent last contacted the hub at {at:.0}"),
            None => format!(
                "its agent has not contacted the hub since the hub started at {:.0}",
                seen.hub_started
            ),
        };
        let message =
            format!("{cause}; check that kogge agent runs on the cluster and reaches the hub");
        return Some(Condition::new(condition::READY, Unknown, AGENT_SILENT, message));
    }
    let has_reported = seen.state.as_ref().is_some_and(|it| it.ready.is_some());
    if seen.last_contact.is_some() && has_reported {
        return None;
    }
    // A hub that has just started keeps the stored condition.
    let known = find_condition(&cluster.status.conditions, condition::READY).cloned();
    let connecting =
        || Condition::new(condition::READY, Unknown, reason::CONNECTING, "waiting for its agent");
    Some(known.unwrap_or_else(connecting))
}

/// The time until the agent counts as silent, unless it contacts the hub before.
pub(super) fn time_until_silent(seen: &Observed) -> Option<Duration> {
    let cluster = seen.cluster.as_ref()?;
    let last = seen.last_contact.unwrap_or(seen.hub_started);
    if cluster.spec.sync_mode != SyncMode::Pull || is_silent(last, seen.now) {
        return None;
    }
    let remaining = SILENCE - seen.now.duration_since(last);
    Some(remaining.unsigned_abs() + Duration::from_millis(100))
}
