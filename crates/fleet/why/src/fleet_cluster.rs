//! The state of a cluster of the fleet, from the conditions of its Cluster object.

use kogge_api::{Condition, ConditionStatus, condition, find_condition, reason};

use crate::cluster::State;

/// Returns the state, and the text of the first line.
pub fn summary(conditions: &[Condition]) -> (State, String) {
    let (state, text) = match find_condition(conditions, condition::READY).map(|it| it.status) {
        Some(ConditionStatus::True) => (State::Healthy, "is ready"),
        Some(ConditionStatus::False) => (State::Unhealthy, "is not ready"),
        Some(ConditionStatus::Unknown) => (State::Unknown, "is in an unknown state"),
        None => (State::Unknown, "has not reported yet"),
    };
    let notes = restrictions(conditions).map(|it| format!("; {}: {}", it.reason, it.message));
    (state, notes.fold(text.to_owned(), |all, it| all + &it))
}

/// The conditions about a cordon, a drain, a freeze or read-only access. A user wants them, so they are no problems.
pub fn restrictions(conditions: &[Condition]) -> impl Iterator<Item = &Condition> {
    let kinds = [condition::MAINTENANCE, condition::FROZEN, condition::READ_ONLY];
    conditions
        .iter()
        .filter(move |it| it.is_true() && kinds.contains(&it.kind.as_str()) && !is_problem(it))
}

/// Whether a condition reports a problem. Most do while they are true.
pub fn is_problem(condition: &Condition) -> bool {
    match condition.kind.as_str() {
        condition::READY | condition::SERVICES_SHARED => !condition.is_true(),
        // The route through another member is shown separately, and `Ready` reports silence.
        condition::CONNECTED | condition::MAINTENANCE | condition::FROZEN => false,
        condition::READ_ONLY => condition.reason == reason::RIGHTS_MISSING,
        _ => condition.is_true() || is_sign_of_life(condition),
    }
}

/// Whether `Dead` is false only because other members or the agent's pod still show life.
fn is_sign_of_life(dead: &Condition) -> bool {
    [reason::SEEN_BY_OTHERS, reason::AGENT_LIVES].contains(&dead.reason.as_str())
}

/// Returns the condition `Connected` while a relay carries the cluster's connection.
pub fn relay(conditions: &[Condition]) -> Option<&Condition> {
    find_condition(conditions, condition::CONNECTED)
        .filter(|it| it.reason == reason::THROUGH_MEMBER)
}
