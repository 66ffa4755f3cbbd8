//! `BackupStorageLocation`: a bucket or a directory for backups.

use super::{LOCATION, READ_ONLY_MODE};
use crate::{
    condition::conditions,
    row::{Column, Row},
    schema::{Schema, boolean, list, map, object, one_of, text, time},
};

pub(super) fn row() -> Row {
    let columns = vec![
        Column::text("Phase", ".status.phase"),
        Column::date("Last Validated", ".status.lastValidationTime"),
        Column::age(),
        Column::boolean("Default", ".spec.default"),
        Column::text("Message", ".status.message").wide(),
    ];
    let names = [LOCATION, "backupstoragelocations"];
    let about = "A bucket or a directory for backups.";
    Row { short_names: &["bsl"], ..super::row(names, about, [spec(), status()], columns) }
}

fn spec() -> Schema {
    let storage = object(
        "The place of the files.",
        [
            ("bucket", text("Name of the bucket, or path of the directory.")),
            ("prefix", text("Path within the bucket.")),
            ("caCert", text("Certificate authorities of the server, as PEM in base64.")),
            ("caCertRef", secret_key("Certificate authorities of the server, as PEM.")),
        ],
    );
    object(
        "The bucket, and how the hub uses it.",
        [
            ("provider", text("Type of the storage, such as aws.")),
            ("objectStorage", storage.required(&["bucket"])),
            ("config", map("Settings of the provider and of the encryption.", text("Value."))),
            ("credential", secret_key("Credentials, in the format of AWS's shared file.")),
            ("default", boolean("Use this location for Backups that name none.")),
            ("accessMode", one_of("Whether the hub may write.", &[READ_ONLY_MODE, "ReadWrite"])),
            ("backupSyncPeriod", text("Time between listings. The default is 1m, and 0 is never.")),
            ("validationFrequency", text("Time between checks. The default is 1m, and 0 is once.")),
        ],
    )
    .required(&["objectStorage", "provider"])
}

fn secret_key(about: &str) -> Schema {
    object(
        about,
        [
            ("name", text("Name of a Secret in this namespace.")),
            ("key", text("Key in that Secret.")),
            ("optional", boolean("Whether the Secret may be missing. The hub always needs it.")),
        ],
    )
    .required(&["key"])
}

fn status() -> Schema {
    object(
        "Results of the last check and listing.",
        [
            ("phase", text("Available or Unavailable.")),
            ("message", text("Cause of the phase Unavailable.")),
            ("lastValidationTime", time("Time of the last check.")),
            ("lastSyncedTime", time("Time of the last listing of backups.")),
            ("conditions", conditions()),
            (
                "unlistedClusters",
                list("Clusters of which the hub lists only some backups.", text("Name.")),
            ),
        ],
    )
}
