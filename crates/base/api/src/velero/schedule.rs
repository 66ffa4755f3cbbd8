//! `Schedule`: creates Backups at the times of a cron schedule.

use super::{SCHEDULE, backup};
use crate::{
    row::{Column, Row},
    schema::{boolean, list, object, text, time},
};

pub(super) fn row() -> Row {
    let spec = object(
        "Times of the backups, and their spec.",
        [
            ("schedule", text("Cron schedule in UTC, or with a prefix: CRON_TZ=Europe/Berlin.")),
            ("template", backup::spec()),
            ("paused", boolean("Create no Backups for now.")),
            ("skipImmediately", boolean("Skip a backup that is due now. The hub resets it.")),
            (
                "useOwnerReferencesInBackup",
                boolean("Delete the Backup objects with this Schedule. Their files stay."),
            ),
        ],
    );
    let status = object(
        "State of the schedule.",
        [
            ("phase", text("Enabled or FailedValidation.")),
            ("lastBackup", time("Time at which the last Backup was created.")),
            ("lastSkipped", time("Time of the last use of skipImmediately.")),
            ("nextBackup", time("Time of the next Backup. Velero has no such field.")),
            ("validationErrors", list("Faults of the spec.", text("A fault."))),
        ],
    );
    let columns = vec![
        Column::text("Status", ".status.phase"),
        Column::text("Schedule", ".spec.schedule"),
        Column::date("LastBackup", ".status.lastBackup"),
        Column::age(),
        Column::boolean("Paused", ".spec.paused"),
        Column::text("NextBackup", ".status.nextBackup").wide(),
    ];
    let parts = [spec.required(&["schedule", "template"]), status];
    super::row([SCHEDULE, "schedules"], "A schedule of backups.", parts, columns)
}
