//! The names of folders and files in a location. They are Velero's (`pkg/persistence`).

use crate::error::{Error, Result};

pub(crate) const BACKUPS: &str = "backups";
pub(crate) const RESTORES: &str = "restores";
/// Velero refuses a location with any other top folder.
pub(crate) const TOP_FOLDERS: [&str; 6] =
    [BACKUPS, RESTORES, "kopia", "metadata", "plugins", "restic"];
pub(crate) const MARKER: &str = "velero-backup.json";
/// The id of the writer that has the folder of an unfinished backup.
pub(crate) const CLAIM: &str = "kogge-writer";
/// A file with the key and the id of the folder's unfinished upload. A bucket keeps the parts of a
/// killed upload, and bills them, until a client aborts it by that id.
pub(crate) const UPLOAD_NOTE: &str = "kogge-upload";
/// A file at the top of a location. Velero objects only to folders there.
pub(crate) const WRITE_TEST: &str = "kogge-write-test";
/// The suffix of an encrypted file.
pub(crate) const AGE: &str = ".age";

/// A file of a backup or a restore. All but the marker are compressed with gzip.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum File {
    /// The Backup with its final status.
    Marker,
    /// The tarball of the objects.
    Contents,
    Log,
    Results,
    ResourceList,
    VolumeSnapshots,
    PodVolumeBackups,
    ItemOperations,
    VolumeInfo,
    /// The keys of the hub. Velero ignores this file.
    Identity,
}

impl File {
    /// Velero writes these files for each backup, with this content if it has nothing to report.
    pub(crate) const EMPTY: [(Self, &str); 6] = [
        (Self::Log, ""),
        (Self::Results, r#"{"errors":{},"warnings":{}}"#),
        (Self::VolumeSnapshots, "[]"),
        (Self::PodVolumeBackups, "[]"),
        (Self::ItemOperations, "[]"),
        (Self::VolumeInfo, "[]"),
    ];

    /// The name in the folder of a backup, without the suffix of an encrypted file.
    pub fn of_backup(self, backup: &str) -> String {
        let suffix = match self {
            Self::Marker => return MARKER.to_owned(),
            Self::Contents => ".tar.gz",
            Self::Log => "-logs.gz",
            Self::Results => "-results.gz",
            Self::ResourceList => "-resource-list.json.gz",
            Self::VolumeSnapshots => "-volumesnapshots.json.gz",
            Self::PodVolumeBackups => "-podvolumebackups.json.gz",
            Self::ItemOperations => "-itemoperations.json.gz",
            Self::VolumeInfo => "-volumeinfo.json.gz",
            Self::Identity => "-kogge-identity.gz",
        };
        format!("{backup}{suffix}")
    }

    /// The name in the folder of a restore.
    pub fn of_restore(self, restore: &str) -> String {
        let prefix = if self == Self::VolumeInfo { "" } else { "restore-" };
        self.of_backup(&format!("{prefix}{restore}"))
    }

    /// Whether the file can contain Secrets. The other files contain only names.
    pub(crate) fn is_secret(self) -> bool {
        matches!(self, Self::Contents | Self::Identity)
    }
}

/// Whether kogge or Velero writes such a file for the backup or restore `owner`. The marker does
/// not count, since only a deletion may remove it.
pub(crate) fn belongs_to(file: &str, owner: &str) -> bool {
    // In a directory, a file has one of these forms until it is whole.
    let is_temporary = file.starts_with(".tmp");
    let file = file.trim_end_matches(".part");
    let is_named = |file: &str| {
        let rest = file.strip_prefix(owner).unwrap_or_default().trim_end_matches(AGE);
        let is_report = ["-logs.gz", "-results.gz", "-kogge-identity.gz"].contains(&rest);
        rest == ".tar.gz" || is_report || (rest.starts_with('-') && rest.ends_with(".json.gz"))
    };
    is_temporary
        || [CLAIM, UPLOAD_NOTE].contains(&file)
        || is_named(file)
        || file.strip_prefix("restore-").is_some_and(is_named)
}

/// Whether a name is safe as one segment of a key and of a path.
pub(crate) fn is_name(name: &str) -> bool {
    name.starts_with(|it: char| it.is_ascii_alphanumeric())
        && name.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it))
}

pub(crate) fn check_name(name: &str) -> Result<()> {
    let reason = "it must start with a letter or digit, and have only those and . _ -";
    if is_name(name) { Ok(()) } else { Err(Error::invalid(format!("the name {name:?}"), reason)) }
}
