//! Decides when a Schedule creates a Backup. Pure.
//!
//! As in Velero, a backup is due at the first time after the last one, or after the creation of the
//! Schedule. So a hub that was down, or a Schedule that was paused, catches up with one backup.

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    velero::{API_VERSION, SCHEDULE},
    whole_seconds,
};
use kogge_backup::{Backup, BackupPhase, Schedule, names};
use serde_json::{Value, json};

use crate::{
    effects::{Effect, Plan, Target},
    faults::cron,
};

const BACKUP_CREATED: &str = "BackupCreated";

/// Timers do not count the time in which the machine is suspended, nor steps of its clock.
const LONGEST_SLEEP: Duration = Duration::from_mins(10);

pub(super) struct Observed {
    /// A Schedule that has passed its validation.
    pub schedule: Schedule,
    /// The Schedule's stored status, with the fields that Velero does not have.
    pub status: Value,
    /// The Backups whose name starts with that of the Schedule.
    pub backups: Vec<Backup>,
    pub now: Timestamp,
}

pub(super) fn refuse(object: &Value, faults: &[String]) -> Vec<Effect> {
    let is_shown = object["status"]["validationErrors"] == json!(faults);
    if is_shown { Vec::new() } else { Target::of(SCHEDULE, object).refuse(faults) }
}

pub(super) fn decide(seen: &Observed) -> Plan {
    let schedule = &seen.schedule;
    let now = whole_seconds(seen.now);
    let target = Target::new(SCHEDULE, &schedule.metadata);
    if schedule.spec.skip_immediately == Some(true) && !schedule.spec.paused {
        let skip = json!({"spec": {"skipImmediately": false}, "status": {"lastSkipped": now}});
        return vec![target.patch(skip)].into();
    }
    let label = names::label_value(schedule.name());
    let is_own = |it: &&Backup| it.schedule() == Some(label.as_str()) && !it.is_foreign();
    let own: Vec<&Backup> = seen.backups.iter().filter(is_own).collect();
    // The hub may have stopped after it created a Backup, and before it wrote the status.
    let created = own.iter().filter_map(|it| scheduled_time(schedule, it));
    // A time in the future is from a wrong clock, and must not stop the backups until then.
    let recorded = schedule.status.last_backup.map(|it| it.min(now));
    let mut last = created.filter(|it| *it <= now).chain(recorded).max();
    let mut next = next_time(schedule, last);
    let is_running =
        |it: &&Backup| !it.status.phase.is_finished() && it.status.phase != BackupPhase::Deleting;
    let mut effects = Vec::new();
    if next.is_some_and(|it| it <= now) && !own.iter().any(is_running) {
        let backup = new_backup(schedule, now);
        let message = format!("created the Backup {}", kogge_model::object::name(&backup));
        effects.extend([Effect::Create(backup), target.note(BACKUP_CREATED, message)]);
        last = Some(now);
        next = next_time(schedule, last);
    }
    let status = json!({"phase": "Enabled", "validationErrors": null,
        "lastBackup": last, "nextBackup": next});
    if status.as_object().into_iter().flatten().any(|(field, it)| seen.status[field] != *it) {
        effects.push(target.status(status));
    }
    // The end of a running Backup enqueues a Schedule that is due.
    let wait = next.and_then(|it| Duration::try_from(it.duration_since(seen.now)).ok());
    Plan { effects, requeue: wait.map(|it| it.min(LONGEST_SLEEP)) }
}

/// The time in the name of a Backup, if it is not older than its Schedule.
fn scheduled_time(schedule: &Schedule, backup: &Backup) -> Option<Timestamp> {
    let digits = backup.name().strip_prefix(schedule.name())?.strip_prefix('-')?;
    let time = Timestamp::strptime("%Y%m%d%H%M%S%z", format!("{digits}+0000")).ok()?;
    let is_plausible = schedule.metadata.creation_timestamp <= Some(time)
        && Some(time) <= backup.metadata.creation_timestamp;
    is_plausible.then_some(time)
}

fn next_time(schedule: &Schedule, last: Option<Timestamp>) -> Option<Timestamp> {
    let since = last.or(schedule.metadata.creation_timestamp).max(schedule.status.last_skipped)?;
    let next = cron(schedule).ok()?.next(since, &schedule.time_zone().ok()?);
    next.filter(|_| !schedule.spec.paused)
}

fn new_backup(schedule: &Schedule, now: Timestamp) -> Value {
    let mut backup = schedule.backup_at(now).to_value();
    if schedule.spec.use_owner_references_in_backup == Some(true) {
        backup["metadata"]["ownerReferences"] = json!([{
            "apiVersion": API_VERSION, "kind": SCHEDULE, "controller": true,
            "name": schedule.name(), "uid": schedule.metadata.uid,
        }]);
    }
    backup
}
