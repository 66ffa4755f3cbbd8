//! Decides whether a cluster's reports count, and whether its death does.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kogge_api::{Condition, condition, find_condition, fleet::Cluster, reason};

/// The time in which all clusters answer a hub that was cut off.
const RECONNECT_TIME: SignedDuration = SignedDuration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contact {
    Answers,
    /// Its pods may well serve.
    Silent,
    /// The hub takes it for dead, but is or was just cut off itself.
    Doubted,
    Dead,
}

/// A death counts without an approval of the failover, since a withdrawal loses nothing.
pub fn of(cluster: &Cluster, fleet: &[Arc<Cluster>], now: Timestamp) -> Contact {
    if holds(cluster, condition::DEAD).is_none() {
        return if is_ready(cluster) { Contact::Answers } else { Contact::Silent };
    }
    // After the first answer, the clusters that have yet to answer look like a lost majority.
    let is_steady = |other: &Arc<Cluster>| {
        let since = holds(other, condition::READY).and_then(|it| it.last_transition_time);
        !other.spec.is_read_only()
            && since.is_some_and(|it| now.duration_since(it) >= RECONNECT_TIME)
    };
    match holds(cluster, condition::FAILOVER_HELD) {
        Some(held) if held.reason == reason::HUB_CUT_OFF || !fleet.iter().any(is_steady) => {
            Contact::Doubted
        }
        _ => Contact::Dead,
    }
}

pub fn is_ready(cluster: &Cluster) -> bool {
    holds(cluster, condition::READY).is_some()
}

fn holds<'a>(cluster: &'a Cluster, kind: &str) -> Option<&'a Condition> {
    find_condition(&cluster.status.conditions, kind).filter(|it| it.is_true())
}
