//! Finds the backup and the target of a new Restore, and records the end of a run. Pure.

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    fleet::{Cluster, read_only},
    velero::RESTORE,
};
use kogge_backup::{Backup, BackupPhase, Restore, Source, names};
use kogge_model::{command, well_known};
use serde_json::{Value, json};

use crate::{
    effects::{Plan, Target},
    storage::Failure,
};

const COMPLETED: &str = "Completed";
const FAILED: &str = "Failed";
const PARTIALLY_FAILED: &str = "PartiallyFailed";
const STARTED: &str = "Started";

/// The time between two looks at the backup or the cluster for which a Restore waits.
pub(super) const POLL: Duration = Duration::from_secs(2);
/// The wait after a failed run. The next one downloads the backup again.
const RETRY: Duration = Duration::from_secs(5);

pub(super) struct Observed {
    pub restore: Restore,
    /// The Backups whose name starts with the name of its backup or its Schedule.
    pub backups: Vec<Backup>,
    /// Whether a location has not had its first check and listing yet.
    pub awaits_listing: bool,
    pub clusters: Vec<Cluster>,
    pub now: Timestamp,
}

/// Begins a valid new Restore. Its backup and its target are written into it, so that a run after a
/// restart of the hub has the same.
pub(super) fn decide(seen: &Observed) -> Plan {
    let restore = &seen.restore;
    let this = Target::new(RESTORE, &seen.restore.metadata);
    let wait = |reason: String| this.wait(&restore.status.message, reason, POLL);
    let refuse = |fault: String| Plan::from(this.refuse(&[fault]));
    let backup = match find_backup(seen) {
        Ok(backup) => backup,
        Err(_) if seen.awaits_listing => {
            return wait("waiting for the listing of a location".into());
        }
        Err(fault) => return refuse(fault),
    };
    let name = backup.name();
    let phase = backup.status.phase;
    if !phase.is_finished() && phase != BackupPhase::Deleting {
        return wait(format!("waiting for the end of the backup {name}"));
    }
    if !phase.is_restorable() {
        return refuse(format!("spec.backupName: the backup {name} has the phase {phase}"));
    }
    if backup.is_of_volumes() {
        let run = command!("kogge restore {}", name);
        return refuse(format!(
            "the backup {name} has data of volumes, which the hub cannot copy; run: {run}"
        ));
    }
    if backup.is_foreign() && !names_target(restore) {
        return refuse(format!(
            "the backup {name} is not from this fleet; name the target with the annotation {}: \
             CLUSTER or {}: hub",
            well_known::CLUSTER_LABEL,
            names::TARGET
        ));
    }
    let target = restore.target(backup);
    if let Some(fault) = unusable_cluster(&target, &seen.clusters) {
        return refuse(fault);
    }
    let annotations = match &target {
        Source::Cluster(cluster) => json!({well_known::CLUSTER_LABEL: cluster}),
        Source::Hub => json!({names::TARGET: "hub"}),
    };
    let begin = json!({
        "metadata": {"annotations": annotations},
        "spec": {"backupName": name},
        "status": {"phase": "InProgress", "startTimestamp": seen.now, "message": null},
    });
    let message = format!("began a restore of {name} into {target}");
    Plan {
        effects: vec![this.patch(begin), this.note(STARTED, message)],
        requeue: Some(Duration::ZERO),
    }
}

/// For a Schedule, the newest completed backup: of the target cluster if the Schedule saves that,
/// else of the Schedule's own source.
fn find_backup(seen: &Observed) -> Result<&Backup, String> {
    let name = &seen.restore.spec.backup_name;
    let schedule = &seen.restore.spec.schedule_name;
    if schedule.is_empty() {
        let found = seen.backups.iter().find(|it| it.name() == name);
        return found.ok_or_else(|| format!("spec.backupName: there is no Backup {name:?}"));
    }
    let label = names::label_value(schedule);
    let cluster = seen.restore.annotation(well_known::CLUSTER_LABEL);
    let is_suitable = |backup: &&Backup| match cluster {
        Some(_) if backup.is_fleet() => false,
        Some(cluster) if backup.parent().is_some() => backup.source().cluster() == Some(cluster),
        _ => backup.parent().is_none(),
    };
    let scheduled = seen.backups.iter().filter(|it| it.schedule() == Some(label.as_str()));
    let completed = scheduled.filter(|it| it.is_good());
    completed.filter(is_suitable).max_by_key(|it| it.status.start_timestamp).ok_or_else(|| {
        let of = cluster.map(|it| format!(" for cluster {it}")).unwrap_or_default();
        format!("spec.scheduleName: the Schedule {schedule:?} has no completed backup{of}")
    })
}

fn names_target(restore: &Restore) -> bool {
    [well_known::CLUSTER_LABEL, names::TARGET].iter().any(|it| restore.annotation(it).is_some())
}

/// The target of a Restore that has begun. Without its annotation, it must not become the hub.
pub(super) fn recorded_target(restore: &Restore, clusters: &[Cluster]) -> Result<Source, String> {
    if !names_target(restore) {
        return Err("the annotation with the target was removed".to_owned());
    }
    let target = restore.source();
    unusable_cluster(&target, clusters).map_or(Ok(target), Err)
}

fn unusable_cluster(target: &Source, clusters: &[Cluster]) -> Option<String> {
    let name = target.cluster()?;
    match clusters.iter().find(|it| it.metadata.name == name) {
        Some(cluster) => read_only(cluster).map(|it| it.text),
        None => Some(format!("the fleet has no cluster {name:?}")),
    }
}

/// A transient failure leaves the Restore in progress, with its checkpoint.
pub(super) fn after_failure(this: &Target, shown: &str, failure: Failure, now: Timestamp) -> Plan {
    if failure.is_transient {
        return this.wait(shown, format!("waiting: {}", failure.message), RETRY);
    }
    let status = json!({"phase": "Failed", "failureReason": failure.message,
        "completionTimestamp": now, "checkpoint": null, "message": null});
    vec![this.status(status), this.warn(FAILED, failure.message)].into()
}

/// `notes` are the first errors, and advice.
pub(super) fn complete(this: &Target, mut status: Value, notes: &[String]) -> Plan {
    let message = (!notes.is_empty()).then(|| notes.join("; "));
    status["checkpoint"] = Value::Null;
    status["message"] = json!(message);
    let count = status["progress"]["itemsRestored"].as_u64().unwrap_or(0);
    let event = if status["phase"] == "Completed" {
        this.note(COMPLETED, format!("restored {count} objects"))
    } else {
        this.warn(PARTIALLY_FAILED, message.unwrap_or_default())
    };
    vec![this.status(status), event].into()
}
