//! The state of a cluster of the fleet, from the conditions of its Cluster object.

use kogge_api::{condition, reason};
use kogge_model::{ObjectKey, object::text};
use serde_json::Value;

use crate::cluster::State;

pub fn is_cluster(key: &ObjectKey) -> bool {
    key.group == "cluster.karmada.io" && key.kind == "Cluster"
}

/// Returns the state, and the text of the first line.
pub fn summary(conditions: &[Value]) -> (State, &'static str) {
    let ready = conditions.iter().find(|it| it["type"] == condition::READY);
    match ready.map(|it| text(it, "/status")) {
        Some("True") => (State::Healthy, "is ready"),
        Some("False") => (State::Unhealthy, "is not ready"),
        Some(_) => (State::Unknown, "is in an unknown state"),
        None => (State::Unknown, "has not reported yet"),
    }
}

/// Whether a condition reports a problem. All but `Ready` and `Connected` do while they are true.
pub fn is_problem(condition: &Value) -> bool {
    let is_true = condition["status"] == "True";
    match text(condition, "/type") {
        condition::READY => !is_true,
        // The route through another member is shown separately, and `Ready` reports silence.
        condition::CONNECTED => false,
        // `Dead` is false with this reason while only the hub does not reach the cluster.
        _ => is_true || condition["reason"] == reason::SEEN_BY_OTHERS,
    }
}
