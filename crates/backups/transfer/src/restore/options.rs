//! The input of a restore, a dry run and a comparison.

use std::sync::Arc;

use futures::{FutureExt as _, future::BoxFuture};
use jiff::Timestamp;
use kogge_backup::{Backup, Modifiers, Restore, Source};
use kogge_bucket::{File, Objects, Stored};
use serde::Deserialize;

use super::checkpoint::Checkpoint;
use crate::{error::Error, limits::Limits};

/// A backup that is unpacked into a temporary file. Cheap to clone.
#[derive(Clone)]
pub struct Contents {
    pub backup: Backup,
    pub objects: Arc<Objects>,
    /// Whether Velero's files record a snapshot or a copy of a volume.
    pub has_volume_data: bool,
}

impl Contents {
    pub async fn open(stored: &Stored, limits: &kogge_bucket::Limits) -> Result<Self, Error> {
        let backup = Backup::from_value(stored.marker())?;
        let has_volume_data = backup.is_from_velero() && has_volume_data(stored).await?;
        Ok(Self { backup, objects: Arc::new(stored.objects(limits).await?), has_volume_data })
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct VolumeRecord {
    /// Empty for a volume that Velero has skipped.
    #[serde(default)]
    backup_method: String,
}

/// A pod can opt in to a copy of its volumes, which leaves no trace in the Backup. Velero writes
/// the volume info only since version 1.13.
async fn has_volume_data(stored: &Stored) -> Result<bool, Error> {
    let volumes = volume_records(stored, File::VolumeInfo).await?;
    Ok(volumes.iter().any(|it| !it.backup_method.is_empty())
        || !volume_records(stored, File::PodVolumeBackups).await?.is_empty())
}

/// A damaged file has no records, since the objects can be restored without it.
async fn volume_records(stored: &Stored, file: File) -> Result<Vec<VolumeRecord>, Error> {
    match stored.read(file).await.map_err(Error::from) {
        Ok(json) => Ok(json.and_then(|it| serde_json::from_slice(&it).ok()).unwrap_or_default()),
        Err(error) if error.is_transient() => Err(error),
        Err(_) => Ok(Vec::new()),
    }
}

/// Stores a checkpoint. An error stops the restore.
pub type Save = Arc<dyn Fn(Checkpoint) -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

#[derive(Clone)]
pub struct Restoring {
    /// A valid Restore that names its backup in `spec.backupName`.
    pub restore: Restore,
    /// `None` stands for the target that the Restore and the backup name.
    pub target: Option<Source>,
    /// The content of the ConfigMap that `spec.resourceModifier` names.
    pub modifiers: Option<Modifiers>,
    pub now: fn() -> Timestamp,
    /// The last checkpoint of an interrupted run of this Restore.
    pub resume: Option<Checkpoint>,
    /// Is called before the first write, and then at the interval of the limits.
    pub save: Save,
    pub limits: Limits,
    /// The target is an empty hub without clusters, so its objects need no policies.
    pub is_drill: bool,
}

impl Restoring {
    pub fn new(restore: Restore, now: fn() -> Timestamp) -> Self {
        Self {
            restore,
            target: None,
            modifiers: None,
            now,
            resume: None,
            save: Arc::new(|_| async { Ok(()) }.boxed()),
            limits: Limits::default(),
            is_drill: false,
        }
    }
}
