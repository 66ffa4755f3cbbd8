//! The status of a location. Pure.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_api::{
    Condition,
    condition::{KEY_ON_CLUSTERS, LISTED},
    find_condition, set_condition,
    velero::{LOCATION, PREFIX_PER_CLUSTER},
};
use kogge_backup::Location;
use kogge_model::{object, text::list};
use serde_json::{Value, json};

use crate::{
    effects::{Effect, Target},
    storage::Failure,
};

const MOST_NAMED: usize = 5;

/// The result of a check.
pub(super) struct Visit {
    /// After a listing, the clusters of which it lacks backups.
    pub result: Result<Option<BTreeSet<String>>, Failure>,
    pub is_key_on_clusters: bool,
}

/// Records the result of a check. A change of the phase, and a new fault, is also an Event.
pub(super) fn validated(location: &Value, visit: Visit, now: Timestamp) -> Vec<Effect> {
    let target = Target::of(LOCATION, location);
    let (cut, message) = match visit.result {
        Ok(cut) => (cut, None),
        Err(failure) => (None, Some(failure.message)),
    };
    let phase = if message.is_some() { "Unavailable" } else { "Available" };
    let mut status = json!({"phase": phase, "message": message, "lastValidationTime": now});
    let has_changed = location["status"]["phase"] != phase;
    let mut events = Vec::from_iter(has_changed.then(|| match message {
        Some(message) => target.warn(phase, message),
        None => target.note(phase, "a backup location is available".to_owned()),
    }));
    let mut conditions =
        Location::from_value(location).map(|it| it.status.conditions).unwrap_or_default();
    if let Some(cut) = cut {
        let listed = listed(&cut);
        if !cut.is_empty() && find_condition(&conditions, LISTED).is_none_or(Condition::is_true) {
            events.push(target.warn(OVER_LIMIT, listed.message.clone()));
        }
        set_condition(&mut conditions, listed, now);
        let has_clusters = object::annotation(location, PREFIX_PER_CLUSTER).is_some();
        status["unlistedClusters"] = json!((has_clusters && !cut.is_empty()).then_some(cut));
        status["lastSyncedTime"] = json!(now);
    }
    if visit.is_key_on_clusters {
        set_condition(&mut conditions, key_on_clusters(), now);
    } else {
        conditions.retain(|it| it.kind != KEY_ON_CLUSTERS);
    }
    status["conditions"] = json!(conditions);
    [target.status(status)].into_iter().chain(events).collect()
}

const OVER_LIMIT: &str = "OverLimit";

fn listed(cut: &BTreeSet<String>) -> Condition {
    if cut.is_empty() {
        return Condition::new(LISTED, true, "AllListed", "the hub lists all backups");
    }
    let message = format!(
        "the hub lists only some backups of {}, since they are too many or too large; delete old \
         ones from the bucket",
        list(cut, MOST_NAMED)
    );
    Condition::new(LISTED, false, OVER_LIMIT, message)
}

fn key_on_clusters() -> Condition {
    let message = "the Velero of clusters has this location's key, so their admins can read, change and \
                   delete the hub's backups";
    Condition::new(KEY_ON_CLUSTERS, true, "SharedWithVelero", message)
}
