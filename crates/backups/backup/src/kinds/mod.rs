//! Velero's kinds as serde types. Each can validate itself and list its unsupported fields.

/// Defines a struct with Go's conventions: keys are in camel case, and empty fields are omitted.
macro_rules! go_struct {
    (
        $(#[$about:meta])*
        pub struct $name:ident { $($(#[$option:meta])* pub $field:ident: $type:ty,)* }
    ) => {
        $(#[$about])*
        #[derive(Debug, Clone, Default, PartialEq, serde::Serialize, serde::Deserialize)]
        #[serde(rename_all = "camelCase", default)]
        pub struct $name {
            $(
                $(#[$option])*
                #[serde(skip_serializing_if = "crate::kinds::is_default")]
                pub $field: $type,
            )*
        }
    };
}

mod backup;
mod location;
mod object;
mod restore;
mod schedule;
#[cfg(test)]
mod tests;
mod time;
mod validate;

pub use backup::{Backup, BackupPhase, BackupProgress, BackupSpec, BackupStatus, TemplateMetadata};
pub use location::{
    AccessMode, Location, LocationPhase, LocationSpec, LocationStatus, ObjectStorage, SecretKey,
};
pub use object::{Kind, LocalReference, Metadata, Object, Source};
pub use restore::{
    Restore, RestorePhase, RestoreProgress, RestoreSpec, RestoreStatus, StatusResources,
};
pub use schedule::{Keep, Schedule, SchedulePhase, ScheduleSpec, ScheduleStatus};
pub use time::GoDuration;

pub(crate) use object::deserialize;

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
