//! Decides which Backups get the phase `Deleting`, and answers DeleteBackupRequests. Pure.

use std::{collections::BTreeMap, time::Duration};

use jiff::{SignedDuration, Timestamp};
use kogge_api::velero::{BACKUP, DELETE_REQUEST};
use kogge_backup::{Backup, BackupPhase, Location, Restore, RestorePhase, Schedule, retention};
use kogge_model::object;
use serde_json::{Value, json};

use crate::effects::{Effect, Plan, Target};

const DELETING: &str = "Deleting";

/// The longest time between two runs, since the rules of Schedules depend on the date.
const PERIOD: Duration = Duration::from_mins(10);
/// The time for which a refused request shows its errors, as in Velero.
const REFUSAL_LIFE: SignedDuration = SignedDuration::from_hours(24);
const UID_LABEL: &str = "velero.io/backup-uid";

#[derive(Default)]
pub(super) struct Observed {
    pub backups: Vec<Backup>,
    /// The reason why the files of a Backup could not be deleted, by its name.
    pub obstacles: BTreeMap<String, String>,
    pub schedules: Vec<Schedule>,
    pub clusters: Vec<kogge_api::fleet::Cluster>,
    pub locations: Vec<Location>,
    pub restores: Vec<Restore>,
    pub requests: Vec<Value>,
    pub now: Timestamp,
}

pub(super) fn decide(seen: &Observed) -> Plan {
    let mut effects: Vec<Effect> = seen.requests.iter().flat_map(|it| answer(seen, it)).collect();
    let decisions = retention(&seen.backups, &seen.schedules, &seen.clusters, seen.now);
    for (backup, it) in seen.backups.iter().zip(decisions) {
        if it.decision.is_delete() && !is_deleting(backup) && refusal(seen, backup).is_none() {
            effects.extend(mark(backup, &it.decision.to_string()));
        }
    }
    let expirations =
        seen.backups.iter().filter_map(Backup::expiration).filter(|it| seen.now < *it);
    let next = expirations.min().map_or(PERIOD, |it| it.duration_since(seen.now).unsigned_abs());
    let is_idle = seen.backups.is_empty() && seen.requests.is_empty();
    Plan { effects, requeue: (!is_idle).then(|| next.min(PERIOD)) }
}

fn answer(seen: &Observed, request: &Value) -> Vec<Effect> {
    let target = Target::of(DELETE_REQUEST, request);
    let name = object::text(request, "/spec/backupName");
    let is_affected = |it: &&Backup| it.name() == name || it.parent() == Some(name);
    let family: Vec<&Backup> = seen.backups.iter().filter(is_affected).collect();
    let refuse =
        |errors: Vec<String>| vec![target.status(json!({"phase": "Processed", "errors": errors}))];
    match object::text(request, "/status/phase") {
        "Processed" => {
            let created = object::text(request, "/metadata/creationTimestamp").parse().ok();
            let is_old = created.is_some_and(|it| seen.now.duration_since(it) > REFUSAL_LIFE);
            is_old.then(|| Effect::Delete(target.clone())).into_iter().collect()
        }
        "InProgress" if !family.iter().any(|it| is_deleting(it)) => {
            vec![Effect::Delete(target.clone())]
        }
        "InProgress" => {
            let obstacles = family.iter().filter_map(|member| {
                let obstacle = seen.obstacles.get(member.name())?;
                Some(format!("{}: {obstacle}; the hub keeps trying", member.name()))
            });
            let errors: Vec<String> = obstacles.collect();
            if errors.is_empty() { Vec::new() } else { refuse(errors) }
        }
        _ => {
            let errors = faults(seen, request, &family);
            if !errors.is_empty() {
                return refuse(errors);
            }
            let reason = format!("requested by the {DELETE_REQUEST} {}", target.name);
            let marks =
                family.iter().filter(|it| !is_deleting(it)).flat_map(|it| mark(it, &reason));
            marks.chain([target.status(json!({"phase": "InProgress"}))]).collect()
        }
    }
}

/// The reasons against a new request. A fleet backup is deleted whole or not at all.
fn faults(seen: &Observed, request: &Value, family: &[&Backup]) -> Vec<String> {
    let name = object::text(request, "/spec/backupName");
    let named = family.iter().find(|it| it.name() == name);
    let uid = object::label(request, UID_LABEL);
    if family.is_empty() || uid.zip(named).is_some_and(|(uid, it)| uid != it.metadata.uid) {
        return vec![format!("backup {name:?} not found")];
    }
    family.iter().filter_map(|it| Some(format!("{}: {}", it.name(), refusal(seen, it)?))).collect()
}

/// The reason why a backup cannot be deleted now.
fn refusal(seen: &Observed, backup: &Backup) -> Option<String> {
    if !backup.status.phase.is_finished() && !is_deleting(backup) {
        return Some("the backup is still in progress".to_owned());
    }
    let is_reading = |it: &&Restore| {
        it.spec.backup_name == backup.name() && it.status.phase == RestorePhase::InProgress
    };
    if let Some(restore) = seen.restores.iter().find(is_reading) {
        return Some(format!("the Restore {} is in progress", restore.name()));
    }
    // A backup that has never begun has no files.
    backup.status.start_timestamp?;
    let name = &backup.spec.storage_location;
    match seen.locations.iter().find(|it| it.name() == name) {
        Some(it) => it.spec.is_read_only().then(|| format!("the location {name} is read-only")),
        None => Some(format!("the location {name:?} does not exist")),
    }
}

fn is_deleting(backup: &Backup) -> bool {
    backup.status.phase == BackupPhase::Deleting
}

fn mark(backup: &Backup, reason: &str) -> [Effect; 2] {
    let target = Target::new(BACKUP, &backup.metadata);
    let status = json!({"phase": "Deleting", "message": null});
    [target.status(status), target.note(DELETING, format!("deleting a backup: {reason}"))]
}
