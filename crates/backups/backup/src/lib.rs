//! The rules of backups and restores, without IO. They follow Velero 1.18.
//!
//! `kinds` has Velero's objects. `select` selects the objects of a backup, and `restore` prepares
//! them for a target and compares them with it. `retention` decides which backups to delete.
//! `data` has the rules for the data of volumes, which Velero copies on each cluster.
//! `report` and `summary` have the results that the command and the console show.

pub mod data;
mod json;
mod kinds;
pub mod names;
mod problem;
mod report;
mod resources;
mod restore;
mod retention;
mod select;
mod summary;
#[cfg(test)]
mod testing;
mod text;
mod unsaved;

pub use kinds::{
    AccessMode, Backup, BackupPhase, BackupProgress, BackupSpec, BackupStatus, GoDuration, Keep,
    Kind, LocalReference, Location, LocationPhase, LocationSpec, LocationStatus, Metadata, Object,
    ObjectStorage, Restore, RestorePhase, RestoreProgress, RestoreSpec, RestoreStatus, Schedule,
    SchedulePhase, ScheduleSpec, ScheduleStatus, SecretKey, Source, StatusResources,
    TemplateMetadata,
};
/// An invalid or unsupported field, with its path and the reason.
pub use kogge_model::Error as FieldError;
pub use problem::Problem;
pub use report::{Cause, Counts, Example, Messages, Mode, Outcome, Report, Results, Section};
pub use resources::{ApiResource, CLAIMS, LEARNT_DEFINITIONS, ObjectRef, VOLUMES};
pub use restore::{
    Action, Difference, EarlierPlacement, Modifiers, Preparation, Prepared, RestoreRules, Skip,
    StorageClasses, compare, volumes, waves,
};
pub use retention::{DeleteReason, KeepReason, Retained, Retention, retention};
pub use select::BackupSelection;
pub use summary::{BackupSummary, Protection, ProtectionState, newest_first, protection};
pub use unsaved::Unsaved;
