//! Backups in an object store, in Velero's layout.
//!
//! A backup is complete when its `velero-backup.json`, the marker, exists. A [`Writer`] stores the
//! marker last, and a deletion removes it first. Writing and reading stream, so that memory grows
//! only with the names of the objects. See docs/internals/backup-storage.md.
//!
//! Reading order: `layout` and `entry_path` (Velero's names), [`Location`] with `settings` and
//! `store`, `write`, `read`.

mod checksum;
mod entry_path;
mod error;
mod folder;
mod gzip;
mod key;
mod layout;
mod location;
mod read;
mod settings;
mod store;
#[cfg(test)]
mod tests;
mod write;

pub use kogge_sops::age::{Keys, NewKey, Recipients};

pub use self::{
    checksum::{FILES, OBJECTS},
    error::{Error, Result},
    folder::{Files, Folder},
    key::generate_key,
    layout::File,
    location::Location,
    read::{Entry, Limits, Meter, Objects, Stored, Verification, read_restore_file},
    settings::{KEY_SECRET, Secrets},
    store::Chunks,
    write::{Item, Writer},
};

/// The annotation of a BackupStorageLocation that becomes available only after a test write.
pub const TEST_WRITE: &str = "kogge.dev/test-write";
