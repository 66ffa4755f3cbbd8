//! The state of a cluster of the fleet, from the conditions of its Cluster object.

use kogge_api::{Condition, ConditionStatus, condition, find_condition, reason};

use crate::cluster::State;

/// Returns the state, and the text of the first line.
pub fn summary(conditions: &[Condition]) -> (State, &'static str) {
    match find_condition(conditions, condition::READY).map(|it| it.status) {
        Some(ConditionStatus::True) => (State::Healthy, "is ready"),
        Some(ConditionStatus::False) => (State::Unhealthy, "is not ready"),
        Some(ConditionStatus::Unknown) => (State::Unknown, "is in an unknown state"),
        None => (State::Unknown, "has not reported yet"),
    }
}

/// Whether a condition reports a problem. All but `Ready` and `Connected` do while they are true.
pub fn is_problem(condition: &Condition) -> bool {
    match condition.kind.as_str() {
        condition::READY => !condition.is_true(),
        // The route through another member is shown separately, and `Ready` reports silence.
        condition::CONNECTED => false,
        // `Dead` is false with this reason while only the hub does not reach the cluster.
        _ => condition.is_true() || condition.reason == reason::SEEN_BY_OTHERS,
    }
}

/// Returns the condition `Connected` while a relay carries the cluster's connection.
pub fn relay(conditions: &[Condition]) -> Option<&Condition> {
    find_condition(conditions, condition::CONNECTED)
        .filter(|it| it.reason == reason::THROUGH_MEMBER)
}
