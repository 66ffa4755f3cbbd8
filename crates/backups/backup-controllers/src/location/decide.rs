//! The status of a location, and the Backups that follow from its files. Pure.

use std::{collections::BTreeSet, time::Duration};

use jiff::Timestamp;
use kogge_api::{
    reason,
    velero::{API_VERSION, BACKUP, CRON, LOCATION, VELERO_NAME},
};
use kogge_backup::{Backup, GoDuration, Location, data::SavedClaim, names};
use kogge_model::{
    object,
    well_known::{CLUSTER_LABEL, SYSTEM_NAMESPACE},
};
use serde_json::{Value, json};

use crate::{
    effects::{Effect, Target},
    storage::Failure,
};

/// Velero's default for both periods.
const DEFAULT_PERIOD: Duration = Duration::from_mins(1);
const SHORTEST_PERIOD: Duration = Duration::from_secs(1);
const LONGEST_RETRY: Duration = Duration::from_secs(15);

/// The times between the steps of a location. `None` is never.
pub(super) struct Periods {
    pub check: Option<Duration>,
    pub listing: Option<Duration>,
    /// The time until the next check of a location that is unavailable.
    pub retry: Duration,
}

pub(super) struct Listing {
    /// All Backups, as they were before the listing.
    pub known: Vec<Backup>,
    pub folders: BTreeSet<String>,
    /// The velero-backup.json of each complete backup that has no Backup, or why it is unreadable.
    pub markers: Vec<(String, Result<Value, String>)>,
}

pub(super) fn periods(location: Option<&Location>) -> Periods {
    let period = |given: Option<&GoDuration>| {
        let given = given.map_or(DEFAULT_PERIOD, |it| it.0);
        (!given.is_zero()).then(|| given.max(SHORTEST_PERIOD))
    };
    let check = period(location.and_then(|it| it.spec.validation_frequency.as_ref()));
    let listing = period(location.and_then(|it| it.spec.backup_sync_period.as_ref()));
    Periods { check, listing, retry: check.map_or(LONGEST_RETRY, |it| it.min(LONGEST_RETRY)) }
}

/// Records the result of a check. A change of the phase or of its cause is also an Event.
pub(super) fn validated(
    location: &Value,
    failure: Option<Failure>,
    was_listed: bool,
    now: Timestamp,
) -> Vec<Effect> {
    let target = Target::of(LOCATION, location);
    let message = failure.map(|it| it.message);
    let phase = if message.is_some() { "Unavailable" } else { "Available" };
    let mut status = json!({"phase": phase, "message": message, "lastValidationTime": now});
    if was_listed && message.is_none() {
        status["lastSyncedTime"] = json!(now);
    }
    let has_changed = location["status"]["phase"] != phase;
    let event = has_changed.then(|| match message {
        Some(message) => target.warn(phase, message),
        None => target.note(phase, "a backup location is available".to_owned()),
    });
    [target.status(status)].into_iter().chain(event).collect()
}

/// A location that others have created may have credentials that only read, for restores.
pub(super) fn needs_test_write(location: &Value) -> bool {
    location["metadata"]["annotations"][kogge_bucket::TEST_WRITE] == "true"
        && location["status"]["phase"] != "Available"
}

/// Creates a Backup for each new backup, and deletes the Backups whose files are gone.
pub(super) fn sync(location: &Target, listing: &Listing, hub_id: &str) -> Vec<Effect> {
    let is_gone = |backup: &&Backup| {
        backup.spec.storage_location == location.name
            && (backup.status.phase.is_restorable() || backup.is_of_volumes())
            && !listing.folders.contains(backup.name())
    };
    let gone = listing.known.iter().filter(is_gone);
    let mut effects: Vec<Effect> =
        gone.map(|it| Effect::Delete(Target::new(BACKUP, &it.metadata))).collect();
    for (name, marker) in &listing.markers {
        match marker.clone().and_then(|it| from_marker(name, &it, &location.name, hub_id)) {
            Ok(backup) => effects.extend(backup.map(Effect::Create)),
            Err(why) => {
                effects.push(
                    location.warn(reason::UNREADABLE_BACKUP, format!("backup {name:?}: {why}")),
                );
            }
        }
    }
    effects
}

/// Adds the cluster and the volumes to a marker. A cluster has written it, so it keeps no label or
/// annotation on which the hub acts.
pub(super) fn marker_of_cluster(
    marker: &Value,
    name: &str,
    cluster: &str,
    claims: &[SavedClaim],
) -> Value {
    let mut annotations = json!({VELERO_NAME: name, CLUSTER_LABEL: cluster});
    for key in [CRON, names::SOURCE_VERSION] {
        if let Some(value) = object::annotation(marker, key) {
            annotations[key] = value.into();
        }
    }
    let saved: Vec<&String> = claims.iter().filter(|it| it.has_data).map(|it| &it.volume).collect();
    let mut status = marker["status"].as_object().cloned().unwrap_or_default();
    status.insert("volumesWithData".to_owned(), json!(saved));
    status.insert("volumesWithoutData".to_owned(), json!(claims.len() - saved.len()));
    json!({"metadata": {"name": name, "annotations": annotations}, "spec": marker["spec"], "status": status})
}

/// `None` while Velero is still working on the backup. The hub would take it for one to run.
fn from_marker(
    name: &str,
    marker: &Value,
    location: &str,
    hub_id: &str,
) -> Result<Option<Value>, String> {
    let mut backup = Backup::from_value(marker).map_err(|it| it.to_string())?;
    if kogge_model::names::dns_subdomain(name).is_err() {
        return Err("its name is not valid for an object".to_owned());
    }
    if !backup.status.phase.is_finished() {
        return Ok(None);
    }
    if backup.annotation(names::FLEET_ID) != Some(hub_id) {
        backup.metadata.annotations.insert(names::FOREIGN.to_owned(), "true".to_owned());
    }
    let mut labels = backup.metadata.labels;
    let annotations = backup.metadata.annotations;
    labels.insert(names::STORAGE_LOCATION_LABEL.to_owned(), names::label_value(location));
    let mut spec = marker["spec"].as_object().cloned().unwrap_or_default();
    spec.insert("storageLocation".to_owned(), location.into());
    Ok(Some(json!({
        "apiVersion": API_VERSION, "kind": BACKUP,
        "metadata": {"name": name, "namespace": SYSTEM_NAMESPACE,
            "labels": labels, "annotations": annotations},
        "spec": spec, "status": marker["status"],
    })))
}
