//! Decides about the next attempt of a queued Backup, and records its result. Pure.

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::velero::BACKUP;
use kogge_backup::{Backup, Source};
use kogge_model::object;
use serde_json::{Value, json};

use crate::{
    effects::{Plan, Target},
    objects::describes,
    storage::Failure,
};

const ATTEMPT_FAILED: &str = "AttemptFailed";
const COMPLETED: &str = "Completed";
const FAILED: &str = "Failed";
const PARTIALLY_FAILED: &str = "PartiallyFailed";
const STARTED: &str = "Started";

/// Attempts that end with a stop of the hub count too, since the backup may be the cause.
const ATTEMPTS: u64 = 3;
/// The wait after the first attempt. It grows by the same time with each further one.
const RETRY: Duration = Duration::from_secs(2);
const RECOVERY_POLL: Duration = Duration::from_secs(10);
/// The time that clusters get to connect after a start of the hub, for the Backups of before.
const RECONNECTION: Duration = Duration::from_mins(2);

pub(super) struct Observed {
    pub backup: Backup,
    /// The number of attempts that have begun.
    pub attempts: u64,
    /// The message in its status.
    pub message: String,
    /// The velero-backup.json that the location has under its name.
    pub marker: Result<Option<Value>, Failure>,
    /// The reason why its cluster cannot be reached.
    pub outage: Option<String>,
    pub is_recovering: bool,
    pub hub_started: Timestamp,
    pub now: Timestamp,
}

#[derive(Debug, PartialEq)]
pub(super) enum Step {
    /// Applies the plan, and takes the backup.
    Begin(Plan),
    Apply(Plan),
    /// Removes the files of earlier attempts, and applies the plan.
    GiveUp(Plan),
}

pub(super) fn decide(seen: &Observed) -> Step {
    let target = seen.target();
    match &seen.marker {
        Ok(Some(marker)) if describes(marker, &seen.backup) => {
            return Step::Apply(complete(&target, marker, None));
        }
        Ok(Some(_)) => {
            let message = "the location has another backup of this name".to_owned();
            return Step::Apply(fail(seen, message));
        }
        Ok(None) | Err(_) => {}
    }
    if seen.is_recovering && seen.backup.source() == Source::Hub {
        let reason = "waiting for the end of the hub's recovery".to_owned();
        return Step::Apply(target.wait(&seen.message, reason, RECOVERY_POLL));
    }
    if let Some(outage) = seen.outage.as_ref().filter(|_| seen.awaits_reconnection()) {
        return Step::Apply(target.wait(&seen.message, format!("waiting: {outage}"), RETRY));
    }
    // The last attempt may have written its marker, so only a location that answers can tell.
    if seen.attempts >= ATTEMPTS && seen.marker.is_ok() {
        return Step::GiveUp(fail(seen, format!("the hub stopped during attempt {ATTEMPTS}")));
    }
    let outage = seen.outage.clone().map(Failure::transient);
    if let Some(failure) = seen.marker.clone().err().or(outage) {
        return after_failure(seen, failure);
    }
    let status = json!({"phase": "InProgress", "startTimestamp": seen.now, "progress": null,
        "attempts": seen.attempts + 1, "message": null});
    let message = format!("began a backup of {}", seen.backup.source());
    Step::Begin(vec![target.status(status), target.note(STARTED, message)].into())
}

/// The step after the attempt that followed `seen` has failed.
pub(super) fn after_failure(seen: &Observed, failure: Failure) -> Step {
    let target = seen.target();
    let attempts = seen.attempts + 1;
    if !failure.is_transient || attempts >= ATTEMPTS {
        return Step::GiveUp(fail(seen, failure.message));
    }
    let message = format!("attempt {attempts} failed: {}", failure.message);
    let status = json!({"phase": "Queued", "attempts": attempts, "message": message});
    let effects = vec![target.status(status), target.warn(ATTEMPT_FAILED, message)];
    Step::Apply(Plan { effects, requeue: Some(RETRY * u32::try_from(attempts).unwrap_or(1)) })
}

/// Copies the result from velero-backup.json. `errors` describes the lists that failed.
pub(super) fn complete(target: &Target, marker: &Value, errors: Option<String>) -> Plan {
    let mut status = marker["status"].clone();
    status["attempts"] = Value::Null;
    status["message"] = json!(errors);
    let count = object::number(&status, "/progress/itemsBackedUp").unwrap_or(0);
    let saved = format!("saved {count} objects");
    let event = if status["phase"] == "Completed" {
        target.note(COMPLETED, saved)
    } else {
        let errors = errors.unwrap_or_else(|| "the file of results has the errors".to_owned());
        target.warn(PARTIALLY_FAILED, format!("{saved}; {errors}"))
    };
    let annotations = marker["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
    let patch = json!({"metadata": {"annotations": annotations}, "status": status});
    vec![target.patch(patch), event].into()
}

fn fail(seen: &Observed, reason: String) -> Plan {
    let status = json!({"phase": "Failed", "failureReason": reason,
        "completionTimestamp": seen.now, "attempts": null, "message": null});
    vec![seen.target().status(status), seen.target().warn(FAILED, reason)].into()
}

impl Observed {
    pub fn target(&self) -> Target {
        Target::new(BACKUP, &self.backup.metadata)
    }

    /// Whether the hub has just started, and this Backup is older or a Schedule's catch-up.
    fn awaits_reconnection(&self) -> bool {
        let is_older =
            self.backup.metadata.creation_timestamp.is_none_or(|it| it < self.hub_started);
        let is_early = self.now.duration_since(self.hub_started).unsigned_abs() < RECONNECTION;
        is_early && (is_older || self.backup.schedule().is_some())
    }
}
