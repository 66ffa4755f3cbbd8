//! `Restore`: creates the objects of a backup.

use super::{RESTORE, names, reference, with_filters, with_result};
use crate::{
    row::{Column, Row},
    schema::{Schema, anything, boolean, integer, map, object, text},
};

pub(super) fn row() -> Row {
    let columns = vec![
        Column::text("Backup", ".spec.backupName"),
        Column::text("Status", ".status.phase"),
        Column::text("Cluster", r".metadata.annotations.kogge\.dev/cluster"),
        Column::integer("Objects", ".status.progress.itemsRestored"),
        Column::integer("Errors", ".status.errors"),
        Column::age(),
        Column::text("Message", ".status.message").wide(),
    ];
    let about = "A restore of a backup into the hub or into one cluster.";
    super::row([RESTORE, "restores"], about, [spec(), status()], columns)
}

fn spec() -> Schema {
    let statuses = [
        ("includedResources", names("Resources whose status is restored.")),
        ("excludedResources", names("Resources whose status is not restored.")),
    ];
    with_filters(object(
        "The backup, and the objects to restore from it.",
        [
            ("backupName", text("Name of the Backup.")),
            ("scheduleName", text("Restore the newest completed backup of this Schedule.")),
            ("namespaceMapping", map("New names of namespaces, by old name.", text("New name."))),
            ("existingResourcePolicy", text("none leaves existing objects. update patches them.")),
            ("preserveNodePorts", boolean("Keep the node ports of Services.")),
            ("resourceModifier", reference("ConfigMap with patches for the restored objects.")),
            ("restoreStatus", object("Resources that get their saved status.", statuses)),
            ("restorePVs", boolean("Restore volumes from snapshots. The hub has none.")),
            ("uploaderConfig", anything("Settings for copies of files. The hub makes none.")),
        ],
    ))
}

fn status() -> Schema {
    let progress = [
        ("totalItems", integer("Number of objects to restore.")),
        ("itemsRestored", integer("Number of objects that are done.")),
    ];
    with_result(object(
        "Progress and result.",
        [
            ("phase", text("InProgress, Completed, PartiallyFailed, Failed or FailedValidation.")),
            ("progress", object("Numbers of objects.", progress)),
            ("counts", map("Objects by outcome. Velero has no such field.", integer("Number."))),
            ("checkpoint", text("State from which the hub continues. Velero has no such field.")),
        ],
    ))
}
