//! The names of labels, annotations and users. Velero ignores those of kogge.

pub use kogge_api::velero::READ_ONLY_MODE;
use sha2::{Digest, Sha256};

/// The version of the layout of Velero's tarball.
pub const FORMAT_VERSION: &str = "1.1.0";

/// The annotation with the clusters of a fleet backup: names or globs, with commas.
pub const CLUSTERS: &str = "kogge.dev/clusters";
/// The annotation of a Restore into the hub. Its only value is `hub`.
pub const TARGET: &str = "kogge.dev/target";
/// The annotation and label with the name of the fleet backup that a Backup is a part of.
pub const PARENT: &str = "kogge.dev/fleet-backup";
/// The annotation with the id of the fleet whose hub took a backup.
pub const FLEET_ID: &str = "kogge.dev/fleet-id";
/// The annotation of a Backup that Velero or another hub took. Its value is `true`.
pub const FOREIGN: &str = "kogge.dev/foreign";
/// The annotation of a Schedule with its [`Keep`](crate::Keep).
pub const KEEP: &str = "kogge.dev/keep";
/// The annotation with the size of a backup's tarball, in bytes.
pub const SIZE: &str = "kogge.dev/size";
/// The annotation of an encrypted backup. Its value is `age`.
pub const ENCRYPTION: &str = "kogge.dev/encryption";
/// The annotations of a Backup with its last test, such as `Passed at 2026-01-31T12:00:00Z`.
pub const VERIFIED: &str = "kogge.dev/verified";
pub const DRILLED: &str = "kogge.dev/drilled";

/// The provider of a location in a directory. `objectStorage.bucket` is its absolute path.
pub const FILESYSTEM: &str = "kogge.dev/filesystem";
/// With `true` on a Restore, a cluster's backup may give rights on the hub.
pub const IMPORT_RIGHTS: &str = "kogge.dev/import-rights";
/// With `true` on a Restore, a PVC that has another volume is replaced by one with its old volume.
pub const REBIND_VOLUMES: &str = "kogge.dev/rebind-volumes";
/// The key of a location's `config` with its public age keys.
pub const RECIPIENTS: &str = "kogge.dev/recipients";

pub const BACKUP_NAME_LABEL: &str = "velero.io/backup-name";
pub const SCHEDULE_NAME_LABEL: &str = "velero.io/schedule-name";
pub const STORAGE_LOCATION_LABEL: &str = "velero.io/storage-location";
/// The label of an object or namespace that no backup contains. Its value is `true`.
pub const EXCLUDE_LABEL: &str = "velero.io/exclude-from-backup";

/// The annotations with the Kubernetes version of a backup's source.
pub const SOURCE_VERSION: &str = "velero.io/source-cluster-k8s-gitversion";
pub const SOURCE_MAJOR: &str = "velero.io/source-cluster-k8s-major-version";
pub const SOURCE_MINOR: &str = "velero.io/source-cluster-k8s-minor-version";

/// Shortens a name to a label's 63 characters as Velero does: 57 of the name, and 6 of its SHA-256.
pub fn label_value(name: &str) -> String {
    if name.len() <= 63 {
        return name.to_owned();
    }
    let digest = Sha256::digest(name.as_bytes());
    let start = &name[..name.floor_char_boundary(57)];
    format!("{start}{:02x}{:02x}{:02x}", digest[0], digest[1], digest[2])
}

/// Returns the default name of a backup or a restore, such as `fleet-20260131120000`.
pub fn stamped(prefix: &str, time: jiff::Timestamp) -> String {
    format!("{prefix}-{}", time.strftime("%Y%m%d%H%M%S"))
}
