//! The result of a restore, and Velero's files about it.

use std::collections::BTreeMap;

use bytes::Bytes;
use jiff::Timestamp;
use kogge_backup::{ObjectRef, Outcome, Report, RestoreProgress, RestoreStatus};
use kogge_bucket::{File, Location};

use super::{checkpoint::Checkpoint, options::Restoring};
use crate::{error::Error, log::Log, thread::off_runtime};

pub struct Restored {
    /// The phase is Completed or PartiallyFailed.
    pub status: RestoreStatus,
    pub report: Report,
    /// The number of objects that RBAC denied.
    pub denied: usize,
    name: String,
    files: Vec<(File, Bytes)>,
}

impl Restored {
    pub(super) fn new(
        options: &Restoring,
        checkpoint: &Checkpoint,
        report: Report,
        list: ResourceList,
    ) -> Self {
        let Checkpoint { denied, started, .. } = *checkpoint;
        let name = options.restore.name().to_owned();
        let results = report.results();
        let mut log = Log::new("restore", &name, options.now);
        log.results(&results);
        let count = report.counts.total();
        let backup = &options.restore.spec.backup_name;
        log.info(format_args!("Restore of {count} items from backup {backup} has ended"));
        let files = vec![
            (File::Log, Bytes::copy_from_slice(log.bytes())),
            (File::Results, serde_json::to_vec(&results).expect("strings serialise").into()),
            (File::ResourceList, list.into_json().into()),
            (File::ItemOperations, Bytes::from_static(b"[]")),
            (File::VolumeInfo, Bytes::from_static(b"[]")),
        ];
        let started = options.restore.status.start_timestamp.unwrap_or(started);
        Self { status: status(&report, started, (options.now)()), report, denied, name, files }
    }

    /// Writes Velero's files to `restores/NAME/`.
    pub async fn store(&self, location: &Location) -> Result<(), Error> {
        let location = location.clone();
        let name = self.name.clone();
        let files = self.files.clone();
        off_runtime(async move {
            for (file, content) in files {
                location.put_restore_file(&name, file, &content).await?;
            }
            Ok(())
        })
        .await
    }
}

fn status(report: &Report, started: Timestamp, now: Timestamp) -> RestoreStatus {
    // Velero counts each object that it has handled as restored, whatever its outcome.
    let count = report.counts.total();
    RestoreStatus {
        phase: report.phase(),
        errors: report.errors(),
        warnings: report.warnings(),
        start_timestamp: Some(started),
        completion_timestamp: Some(now),
        progress: Some(RestoreProgress { total_items: count, items_restored: count }),
        ..RestoreStatus::default()
    }
}

/// Velero's list of restored objects: `{"v1/Secret": ["shop/db(created)"]}`.
#[derive(Default)]
pub struct ResourceList(BTreeMap<String, Vec<Box<str>>>);

impl ResourceList {
    pub fn add(&mut self, kind: String, at: &ObjectRef, outcome: &Outcome) {
        let action = match outcome {
            Outcome::Created => "created",
            Outcome::Updated(_) => "updated",
            Outcome::Unchanged | Outcome::Skipped(_) => "skipped",
            Outcome::Differs(_) | Outcome::Failed(_) => "failed",
        };
        let slash = if at.namespace.is_empty() { "" } else { "/" };
        let entry = format!("{}{slash}{}({action})", at.namespace, at.name);
        self.0.entry(kind).or_default().push(entry.into());
    }

    fn into_json(mut self) -> Vec<u8> {
        self.0.values_mut().for_each(|it| it.sort_unstable());
        serde_json::to_vec(&self.0).expect("strings serialise")
    }
}
