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
use kogge_model::{
    object,
    text::{list, shorten},
};
use serde_json::{Value, json};

use super::decide::Gaps;
use crate::{
    effects::{Effect, Target},
    storage::Failure,
};

const MOST_NAMED: usize = 5;
/// An error quotes names that a cluster has chosen.
const LONGEST_ERROR: usize = 400;

/// The result of a check.
pub(super) struct Visit {
    /// After a listing, the clusters of which it lacks backups.
    pub result: Result<Option<Gaps>, Failure>,
    pub is_key_on_clusters: bool,
}

/// Records the result of a check. A change of the phase, and a new fault, is also an Event.
pub(super) fn validated(location: &Value, visit: Visit, now: Timestamp) -> Vec<Effect> {
    let target = Target::of(LOCATION, location);
    let (gaps, message) = match visit.result {
        Ok(gaps) => (gaps, None),
        Err(failure) => (None, Some(failure.message)),
    };
    let is_unavailable = message.is_some();
    let phase = if is_unavailable { "Unavailable" } else { "Available" };
    let mut status = json!({"phase": phase, "message": message, "lastValidationTime": now});
    let has_changed = location["status"]["phase"] != phase;
    let mut events = Vec::from_iter(has_changed.then(|| match message {
        Some(message) => target.warn(phase, message),
        None => target.note(phase, "a backup location is available".to_owned()),
    }));
    let mut conditions =
        Location::from_value(location).map(|it| it.status.conditions).unwrap_or_default();
    let earlier_reason = find_condition(&conditions, LISTED).map(|it| it.reason.clone());
    if let Some(gaps) = gaps {
        let (reason, listed) = listed(&gaps);
        if !listed.is_true() && earlier_reason.as_deref() != Some(reason) {
            events.push(target.warn(reason, listed.message.clone()));
        }
        set_condition(&mut conditions, listed, now);
        let has_clusters = object::annotation(location, PREFIX_PER_CLUSTER).is_some();
        let unlisted: BTreeSet<_> = gaps.cut.iter().chain(gaps.unreadable.keys()).collect();
        status["unlistedClusters"] =
            json!((has_clusters && !unlisted.is_empty()).then_some(unlisted));
        status["lastSyncedTime"] = json!(now);
    } else if is_unavailable && earlier_reason.is_some() {
        let message = "the hub may lack the backups since its last listing";
        set_condition(&mut conditions, Condition::new(LISTED, false, phase, message), now);
    }
    if visit.is_key_on_clusters {
        set_condition(&mut conditions, key_on_clusters(), now);
    } else {
        conditions.retain(|it| it.kind != KEY_ON_CLUSTERS);
    }
    status["conditions"] = json!(conditions);
    [target.status(status)].into_iter().chain(events).collect()
}

/// Returns the condition after its reason.
fn listed(gaps: &Gaps) -> (&'static str, Condition) {
    let mut faults = Vec::new();
    if let Some((first, error)) = gaps.unreadable.first_key_value() {
        let names = list(gaps.unreadable.keys(), MOST_NAMED);
        let error = shorten(error, LONGEST_ERROR);
        faults.push(format!("the hub cannot read all backups of {names} ({first}: {error})"));
    }
    if let Some(error) = &gaps.top {
        let error = shorten(error, LONGEST_ERROR);
        faults.push(format!("the hub cannot find the folders of former clusters ({error})"));
    }
    let reason = if faults.is_empty() { "OverLimit" } else { "Unreadable" };
    if !gaps.cut.is_empty() {
        faults.push(format!(
            "the hub lists only some backups of {}, since they are too many or too large; delete old \
             ones from the bucket",
            list(&gaps.cut, MOST_NAMED)
        ));
    }
    if faults.is_empty() {
        let reason = "AllListed";
        return (reason, Condition::new(LISTED, true, reason, "the hub lists all backups"));
    }
    (reason, Condition::new(LISTED, false, reason, faults.join("; ")))
}

fn key_on_clusters() -> Condition {
    let message = "the Velero of clusters has this location's key, so their admins can read, change and \
                   delete the hub's backups";
    Condition::new(KEY_ON_CLUSTERS, true, "SharedWithVelero", message)
}
