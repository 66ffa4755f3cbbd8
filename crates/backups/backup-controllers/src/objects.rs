//! Reads Velero's objects in `kogge-system` from the cache.

use kogge_api::velero::{BACKUP, GROUP, LOCATION, RESTORE, SCHEDULE};
use kogge_backup::{Backup, Location, Restore, Schedule, names::FLEET_ID};
use kogge_engine::cache::{Cache, Changed, Object};
use kogge_model::{ObjectKey, object, well_known::SYSTEM_NAMESPACE};
use serde_json::Value;

pub(crate) fn key(kind: &str, name: &str) -> ObjectKey {
    ObjectKey::new(GROUP, kind, SYSTEM_NAMESPACE, name)
}

/// Whether this is an object of `kind` on which the hub acts.
pub(super) fn is_own(key: &ObjectKey, kind: &str) -> bool {
    key.kind == kind && key.group == GROUP && key.namespace == SYSTEM_NAMESPACE
}

/// The key of a changed object of `kind`, if `is_wanted` accepts its phase.
pub(super) fn with_phase(
    change: &Changed,
    kind: &str,
    is_wanted: impl Fn(&str) -> bool,
) -> Vec<ObjectKey> {
    let object = change.object.as_ref().filter(|_| is_own(&change.key, kind));
    let wanted = object.filter(|it| is_wanted(&phase(it)));
    wanted.map(|_| change.key.clone()).into_iter().collect()
}

/// Whether an object has another phase after a change. True for a new or a deleted one.
pub(super) fn changes_phase(change: &Changed) -> bool {
    change.object.as_ref().map(phase) != change.previous.as_ref().map(phase)
}

fn phase(object: &Object) -> String {
    object::text(&object.value(), "/status/phase").to_owned()
}

pub(crate) fn is_new(phase: &str) -> bool {
    matches!(phase, "" | "New")
}

/// The objects of a kind whose name starts with `prefix`.
pub(super) fn values(cache: &Cache, kind: &str, prefix: &str) -> impl Iterator<Item = Value> {
    cache.with_prefix(&key(kind, prefix), |_| true).into_iter().map(|it| it.value())
}

pub(super) fn backup(cache: &Cache, name: &str) -> Option<Backup> {
    Backup::from_value(&cache.value(&key(BACKUP, name))?).ok()
}

/// The Backups whose name starts with `prefix`.
pub(super) fn backups(cache: &Cache, prefix: &str) -> Vec<Backup> {
    values(cache, BACKUP, prefix).filter_map(|it| Backup::from_value(&it).ok()).collect()
}

pub(super) fn locations(cache: &Cache) -> Vec<Location> {
    values(cache, LOCATION, "").filter_map(|it| Location::from_value(&it).ok()).collect()
}

pub(super) fn restores(cache: &Cache) -> Vec<Restore> {
    values(cache, RESTORE, "").filter_map(|it| Restore::from_value(&it).ok()).collect()
}

pub(super) fn schedules(cache: &Cache) -> Vec<Schedule> {
    values(cache, SCHEDULE, "").filter_map(|it| Schedule::from_value(&it).ok()).collect()
}

/// Whether a velero-backup.json describes this Backup, and not another one of the same name. A
/// Backup from a listing has a new uid, but the start time and the hub of its file. The time alone
/// is not enough: two hubs with the same Schedule begin in the same second.
pub(super) fn describes(marker: &Value, backup: &Backup) -> bool {
    let start = object::text(marker, "/status/startTimestamp").parse().ok();
    let is_same_hub = object::annotation(marker, FLEET_ID) == backup.annotation(FLEET_ID);
    object::uid(marker) == backup.metadata.uid
        || is_same_hub && start.is_some() && start == backup.status.start_timestamp
}
