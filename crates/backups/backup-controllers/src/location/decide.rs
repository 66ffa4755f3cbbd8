//! The periods of a location, and the Backups that follow from its files. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kogge_api::{
    hub_annotations, reason,
    velero::{API_VERSION, BACKUP, CRON, VELERO_NAME},
};
use kogge_backup::{Backup, GoDuration, Location, data::SavedClaim, names};
use kogge_model::{
    object,
    well_known::{CLUSTER_LABEL, SYSTEM_NAMESPACE},
};
use serde_json::{Map, Value, json};

use crate::effects::{Effect, Target};

/// Velero's default for both periods.
const DEFAULT_PERIOD: Duration = Duration::from_mins(1);
const SHORTEST_PERIOD: Duration = Duration::from_secs(1);
const LONGEST_RETRY: Duration = Duration::from_secs(15);
/// The number of Events about unreadable backups in one listing.
const MOST_WARNINGS: usize = 10;

/// The fields of a cluster's marker that the hub and its commands read.
const SPEC_FIELDS: [&str; 12] = [
    "includedNamespaces",
    "excludedNamespaces",
    "includedResources",
    "excludedResources",
    "includeClusterResources",
    "includedClusterScopedResources",
    "excludedClusterScopedResources",
    "includedNamespaceScopedResources",
    "excludedNamespaceScopedResources",
    "labelSelector",
    "orLabelSelectors",
    "ttl",
];
const STATUS_FIELDS: [&str; 13] = [
    "phase",
    "startTimestamp",
    "completionTimestamp",
    "expiration",
    "validationErrors",
    "failureReason",
    "warnings",
    "errors",
    "progress",
    "volumeSnapshotsAttempted",
    "volumeSnapshotsCompleted",
    "csiVolumeSnapshotsAttempted",
    "csiVolumeSnapshotsCompleted",
];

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
    /// The names of those whose folder exists, or may exist.
    pub present: BTreeSet<String>,
    /// The complete backups that have no Backup.
    pub markers: Vec<Marker>,
    pub gaps: Gaps,
}

/// The places that may have further backups.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Gaps {
    /// The clusters that are over a limit.
    pub cut: BTreeSet<String>,
    /// The clusters with a folder or a backup that the hub could not read, each with its first error.
    pub unreadable: BTreeMap<String, String>,
    /// The error of the list of folders. The hub has then read only those of the clusters that it has.
    pub top: Option<String>,
}

/// The name of a backup on the hub, and its velero-backup.json or why that is unreadable.
pub(super) type Marker = (String, Result<Value, String>);

pub(super) fn periods(location: Option<&Location>) -> Periods {
    let period = |given: Option<&GoDuration>| {
        let given = given.map_or(DEFAULT_PERIOD, |it| it.0);
        (!given.is_zero()).then(|| given.max(SHORTEST_PERIOD))
    };
    let check = period(location.and_then(|it| it.spec.validation_frequency.as_ref()));
    let listing = period(location.and_then(|it| it.spec.backup_sync_period.as_ref()));
    Periods { check, listing, retry: check.map_or(LONGEST_RETRY, |it| it.min(LONGEST_RETRY)) }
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
            && !listing.present.contains(backup.name())
    };
    let gone = listing.known.iter().filter(is_gone);
    let mut effects: Vec<Effect> =
        gone.map(|it| Effect::Delete(Target::new(BACKUP, &it.metadata))).collect();
    let mut warnings = Vec::new();
    for (name, marker) in &listing.markers {
        match marker.clone().and_then(|it| from_marker(name, &it, &location.name, hub_id)) {
            Ok(backup) => effects.extend(backup.map(Effect::Create)),
            Err(why) => warnings
                .push(location.warn(reason::UNREADABLE_BACKUP, format!("backup {name:?}: {why}"))),
        }
    }
    effects.extend(warnings.into_iter().take(MOST_WARNINGS));
    effects
}

/// Adds the cluster and the volumes to a marker. A cluster has written it, so it keeps no label or
/// annotation on which the hub acts, and no field that the hub does not read.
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
    let mut status = only(&marker["status"], &STATUS_FIELDS);
    status.insert("volumesWithData".to_owned(), json!(saved));
    status.insert("volumesWithoutData".to_owned(), json!(claims.len() - saved.len()));
    let spec = only(&marker["spec"], &SPEC_FIELDS);
    json!({"metadata": {"name": name, "annotations": annotations}, "spec": spec, "status": status})
}

fn only(part: &Value, fields: &[&str]) -> Map<String, Value> {
    fields.iter().filter_map(|it| Some(((*it).to_owned(), part.get(it)?.clone()))).collect()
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
    let mut annotations = backup.metadata.annotations;
    annotations.retain(|name, _| hub_annotations::may_copy(name));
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
