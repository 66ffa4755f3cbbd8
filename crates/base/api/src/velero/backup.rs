//! `Backup`, and the `DeleteBackupRequest` that deletes its files.

use super::{BACKUP, DELETE_REQUEST, names, with_filters, with_result};
use crate::{
    row::{Column, Row},
    schema::{Schema, anything, boolean, integer, list, map, object, text, time},
};

pub(super) fn row() -> Row {
    let columns = vec![
        Column::text("Status", ".status.phase"),
        Column::text("Cluster", r".metadata.annotations.kogge\.dev/cluster"),
        Column::integer("Objects", ".status.progress.itemsBackedUp"),
        Column::integer("Errors", ".status.errors"),
        Column::text("Location", ".spec.storageLocation"),
        Column::age(),
        Column::text("Expires", ".status.expiration").wide(),
        Column::text("Failure", ".status.failureReason").wide(),
    ];
    let about = "A backup of the objects of the hub or of one cluster.";
    super::row([BACKUP, "backups"], about, [spec(), status()], columns)
}

pub(super) fn spec() -> Schema {
    let labels = ("labels", map("Labels.", text("Value.")));
    let spec = object(
        "Objects to save, their location, and how long they are kept.",
        [
            ("storageLocation", text("Name of the BackupStorageLocation.")),
            ("ttl", text("Time until the backup is deleted. The default is 720h.")),
            ("includedClusterScopedResources", names("Resources without a namespace to include.")),
            ("excludedClusterScopedResources", names("Resources without a namespace to omit.")),
            ("includedNamespaceScopedResources", names("Namespaced resources to include.")),
            ("excludedNamespaceScopedResources", names("Namespaced resources to omit.")),
            (
                "orderedResources",
                map("Objects to save first, by resource.", text("NAMESPACE/NAME, with commas.")),
            ),
            ("metadata", object("Metadata of the Backups of a Schedule.", [labels])),
        ],
    );
    with_volumes(with_filters(spec))
}

fn with_volumes(spec: Schema) -> Schema {
    let unsupported = |about| format!("{about} The hub saves no data of volumes.");
    let switch = |about| boolean(&unsupported(about));
    let setting = |about| text(&unsupported(about));
    spec.fields([
        ("csiSnapshotTimeout", setting("Time limit for a snapshot.")),
        ("datamover", setting("Program that moves snapshots.")),
        ("defaultVolumesToFsBackup", switch("Copy the files of all volumes.")),
        ("defaultVolumesToRestic", switch("Older name of defaultVolumesToFsBackup.")),
        ("snapshotMoveData", switch("Move snapshots to the location.")),
        ("snapshotVolumes", switch("Take snapshots of volumes.")),
        ("uploaderConfig", anything(&unsupported("Settings for copies of files."))),
        ("volumeGroupSnapshotLabelKey", setting("Label that groups PVCs.")),
        ("volumeSnapshotLocations", names(&unsupported("Locations of snapshots."))),
    ])
}

fn status() -> Schema {
    let progress = [
        ("totalItems", integer("Number of objects found so far.")),
        ("itemsBackedUp", integer("Number of saved objects.")),
    ];
    let phases = "Queued, InProgress, Completed, PartiallyFailed, Failed, FailedValidation or \
                  Deleting.";
    with_result(object(
        "Progress and result.",
        [
            ("phase", text(phases)),
            ("progress", object("Numbers of objects.", progress)),
            (
                "volumesWithoutData",
                integer(
                    "Number of bound PVCs whose data the backup lacks. Velero has no such field.",
                ),
            ),
            (
                "volumesWithData",
                names("PersistentVolumes whose data the backup has. Velero has no such field."),
            ),
            ("expiration", time("Time after which the backup is deleted.")),
            ("attempts", integer("Number of attempts so far. Velero has no such field.")),
            ("formatVersion", text("Version of the layout of the files.")),
            ("version", integer("Major version of that layout.")),
        ],
    ))
}

pub(super) fn request_row() -> Row {
    let spec = object("The backup to delete.", [("backupName", text("Name of the Backup."))]);
    let status = object(
        "The result. The hub deletes a request that has succeeded.",
        [
            ("phase", text("New, InProgress or Processed.")),
            ("errors", list("Reasons why the backup was not deleted.", text("A reason."))),
        ],
    );
    super::row(
        [DELETE_REQUEST, "deletebackuprequests"],
        "A request to delete a Backup and its files.",
        [spec.required(&["backupName"]), status],
        vec![
            Column::text("BackupName", ".spec.backupName"),
            Column::text("Status", ".status.phase"),
        ],
    )
}
