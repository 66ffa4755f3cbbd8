//! The input and the result of a backup.

use std::sync::Arc;

use jiff::Timestamp;
use kogge_backup::Backup;
use kogge_bucket::File;
use kogge_model::Resource;
use serde_json::Value;

use crate::limits::{Limits, Progress};

pub struct Take {
    /// A valid Backup. Its start and its expiration are kept if they are set.
    pub backup: Backup,
    pub now: fn() -> Timestamp,
    pub filter: Arc<dyn Filter>,
    /// Files beside the tarball, such as the hub's identity.
    pub extra_files: Vec<(File, Vec<u8>)>,
    /// Is called after each page, and must not block.
    pub progress: Arc<dyn Fn(Progress) + Send + Sync>,
    pub limits: Limits,
}

impl Take {
    pub fn new(backup: Backup, now: fn() -> Timestamp) -> Self {
        Self {
            backup,
            now,
            filter: Arc::new(Everything),
            extra_files: Vec::new(),
            progress: Arc::new(|_| ()),
            limits: Limits::default(),
        }
    }
}

/// Narrows a backup beyond its spec.
pub trait Filter: Send + Sync {
    /// Whether the resource is read at all.
    fn resource(&self, _resource: &Resource) -> bool {
        true
    }

    /// Returns a label selector for the lists of a resource.
    fn label_selector(&self, _resource: &Resource) -> Option<String> {
        None
    }

    /// Whether an object may be saved. The object may have only the field `metadata`.
    fn object(&self, _resource: &Resource, _object: &Value) -> bool {
        true
    }
}

struct Everything;

impl Filter for Everything {}

/// A backup that is complete in its location.
#[derive(Debug)]
pub struct Taken {
    /// The content of `velero-backup.json`. The phase is Completed or PartiallyFailed.
    pub backup: Backup,
    pub errors: Vec<String>,
    pub warnings: Vec<String>,
    /// The number of requests that RBAC denied.
    pub denied: usize,
}
