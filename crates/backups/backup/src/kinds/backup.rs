//! The kind Backup.

use std::{collections::BTreeMap, fmt, time::Duration};

use jiff::Timestamp;
use kogge_api::velero::VELERO_NAME;
use kogge_model::well_known;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{GoDuration, Kind, LocalReference, Object, time::seconds};
use crate::names;

pub type Backup = Object<BackupSpec, BackupStatus>;

impl Kind for BackupSpec {
    const KIND: &'static str = "Backup";
}

go_struct! {
    pub struct BackupSpec {
        pub metadata: TemplateMetadata,
        pub included_namespaces: Vec<String>,
        pub excluded_namespaces: Vec<String>,
        pub included_resources: Vec<String>,
        pub excluded_resources: Vec<String>,
        pub include_cluster_resources: Option<bool>,
        pub included_cluster_scoped_resources: Vec<String>,
        pub excluded_cluster_scoped_resources: Vec<String>,
        pub included_namespace_scoped_resources: Vec<String>,
        pub excluded_namespace_scoped_resources: Vec<String>,
        pub label_selector: Option<Value>,
        pub or_label_selectors: Vec<Value>,
        /// For a resource, the objects to save first: `namespace/name`, with commas.
        pub ordered_resources: BTreeMap<String, String>,
        pub ttl: Option<GoDuration>,
        pub storage_location: String,

        // This field and the next ones configure hooks and the data of volumes: see
        // `BackupSpec::unsupported`.
        pub hooks: Value,
        pub snapshot_volumes: Option<bool>,
        pub volume_snapshot_locations: Vec<String>,
        pub volume_group_snapshot_label_key: String,
        pub default_volumes_to_restic: Option<bool>,
        pub default_volumes_to_fs_backup: Option<bool>,
        pub csi_snapshot_timeout: Option<GoDuration>,
        pub item_operation_timeout: Option<GoDuration>,
        pub resource_policy: Option<LocalReference>,
        pub snapshot_move_data: Option<bool>,
        pub datamover: String,
        pub uploader_config: Value,
    }
}

go_struct! {
    /// The labels that a Schedule gives its Backups instead of its own.
    pub struct TemplateMetadata {
        pub labels: BTreeMap<String, String>,
    }
}

go_struct! {
    pub struct BackupStatus {
        pub version: u64,
        pub format_version: String,
        pub phase: BackupPhase,
        #[serde(serialize_with = "seconds")]
        pub start_timestamp: Option<Timestamp>,
        #[serde(serialize_with = "seconds")]
        pub completion_timestamp: Option<Timestamp>,
        #[serde(serialize_with = "seconds")]
        pub expiration: Option<Timestamp>,
        pub validation_errors: Vec<String>,
        pub failure_reason: String,
        /// The reason for a wait, or the first errors. Velero does not have this field.
        pub message: String,
        pub warnings: u64,
        pub errors: u64,
        pub progress: Option<BackupProgress>,
        /// The bound PVCs of the backup, whose data it lacks. Velero does not have this field.
        pub volumes_without_data: u64,
        /// The PersistentVolumes whose data it has. Velero does not have this field.
        pub volumes_with_data: Vec<String>,
        pub volume_snapshots_attempted: u64,
        pub volume_snapshots_completed: u64,
        pub csi_volume_snapshots_attempted: u64,
        pub csi_volume_snapshots_completed: u64,
    }
}

go_struct! {
    #[derive(Copy)]
    pub struct BackupProgress {
        pub total_items: u64,
        pub items_backed_up: u64,
    }
}

/// The phase of a Backup. Only Velero uses those of plugins and of finalizing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum BackupPhase {
    #[default]
    #[serde(alias = "")]
    New,
    Queued,
    ReadyToStart,
    FailedValidation,
    InProgress,
    WaitingForPluginOperations,
    WaitingForPluginOperationsPartiallyFailed,
    Finalizing,
    FinalizingPartiallyFailed,
    Completed,
    PartiallyFailed,
    Failed,
    Deleting,
}

impl BackupPhase {
    /// Whether the backup has ended, with any result.
    pub fn is_finished(self) -> bool {
        self.is_restorable() || matches!(self, Self::Failed | Self::FailedValidation)
    }

    pub fn is_restorable(self) -> bool {
        matches!(self, Self::Completed | Self::PartiallyFailed)
    }
}

impl fmt::Display for BackupPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl BackupSpec {
    /// Velero's default of `ttl`: 30 days.
    pub const DEFAULT_TTL: Duration = Duration::from_hours(720);

    /// Returns the time to live. Velero's command writes `0s` for the default.
    pub fn ttl(&self) -> Duration {
        self.ttl.map(|it| it.0).filter(|it| !it.is_zero()).unwrap_or(Self::DEFAULT_TTL)
    }

    /// Returns the names of the fields that narrow the backup. A whole backup has none.
    pub fn filters(&self) -> Vec<&'static str> {
        let narrows = |included: &[String]| !included.is_empty() && included != ["*"];
        let [(cluster_included, cluster_excluded), (namespaced_included, namespaced_excluded)] =
            self.scoped_lists();
        let fields = [
            ("includedNamespaces", narrows(&self.included_namespaces)),
            ("excludedNamespaces", !self.excluded_namespaces.is_empty()),
            ("includedResources", narrows(&self.included_resources)),
            ("excludedResources", !self.excluded_resources.is_empty()),
            ("includeClusterResources", self.include_cluster_resources == Some(false)),
            ("includedClusterScopedResources", narrows(cluster_included)),
            ("excludedClusterScopedResources", !cluster_excluded.is_empty()),
            ("includedNamespaceScopedResources", narrows(namespaced_included)),
            ("excludedNamespaceScopedResources", !namespaced_excluded.is_empty()),
            ("labelSelector", self.label_selector.is_some()),
            ("orLabelSelectors", !self.or_label_selectors.is_empty()),
        ];
        fields.into_iter().filter(|(_, is_set)| *is_set).map(|(field, _)| field).collect()
    }

    /// Returns the included and the excluded resources: of the cluster's scope, and of namespaces.
    pub(crate) fn scoped_lists(&self) -> [(&[String], &[String]); 2] {
        [
            (&self.included_cluster_scoped_resources, &self.excluded_cluster_scoped_resources),
            (&self.included_namespace_scoped_resources, &self.excluded_namespace_scoped_resources),
        ]
    }

    /// Whether the spec uses the filters that Velero had before the four scoped lists.
    pub(crate) fn has_unscoped_filters(&self) -> bool {
        self.include_cluster_resources.is_some()
            || !self.included_resources.is_empty()
            || !self.excluded_resources.is_empty()
    }
}

impl Backup {
    /// Returns the name of its Schedule, as shortened by [`names::label_value`].
    pub fn schedule(&self) -> Option<&str> {
        self.label(names::SCHEDULE_NAME_LABEL)
    }

    /// Returns the name of the fleet backup that it is a part of.
    pub fn parent(&self) -> Option<&str> {
        self.annotation(names::PARENT)
    }

    /// Returns the name of its fleet backup, or its own name if it is no part of one.
    pub fn whole(&self) -> &str {
        self.parent().unwrap_or(self.name())
    }

    /// Whether the backup has completed without any object, as after a mistyped filter.
    pub fn is_empty(&self) -> bool {
        self.status.phase == BackupPhase::Completed
            && self.status.progress.is_some_and(|it| it.items_backed_up == 0)
    }

    /// Whether the backup protects its source: it has completed, and has objects.
    pub fn is_good(&self) -> bool {
        self.status.phase == BackupPhase::Completed && !self.is_empty()
    }

    /// Returns the size of its tarball in bytes. Velero does not record it.
    pub fn size(&self) -> Option<u64> {
        self.annotation(names::SIZE)?.parse().ok()
    }

    pub fn is_encrypted(&self) -> bool {
        self.annotation(names::ENCRYPTION).is_some()
    }

    /// Whether Velero or another hub took it. Its source is then no part of this fleet.
    pub fn is_foreign(&self) -> bool {
        self.annotation(names::FOREIGN) == Some("true")
    }

    /// Whether a Velero server took it. Its source is then a cluster, though it names none.
    pub fn is_from_velero(&self) -> bool {
        // Velero's server sets this annotation on every backup.
        self.annotation("velero.io/resource-timeout").is_some()
            && self.annotation(names::FLEET_ID).is_none()
    }

    /// Whether the Velero of one of the fleet's clusters took it, with the data of volumes.
    pub fn is_of_volumes(&self) -> bool {
        self.annotation(VELERO_NAME).is_some()
    }

    /// Returns the name of its folder and its files.
    pub fn stored_name(&self) -> &str {
        self.annotation(VELERO_NAME).unwrap_or(self.name())
    }

    /// Returns the time of its start, or else of its creation.
    pub fn started(&self) -> Option<Timestamp> {
        self.status.start_timestamp.or(self.metadata.creation_timestamp)
    }

    /// Returns the end of its time to live. A Backup that never ran has none in its status.
    pub fn expiration(&self) -> Option<Timestamp> {
        self.status.expiration.or_else(|| self.started()?.checked_add(self.spec.ttl()).ok())
    }

    /// Returns the part of this fleet backup that saves a cluster.
    #[must_use]
    pub fn for_cluster(&self, cluster: &str) -> Self {
        let mut part = Self::new(format!("{}.{cluster}", self.name()), self.spec.clone());
        part.metadata.labels.clone_from(&self.metadata.labels);
        part.metadata.labels.insert(names::PARENT.into(), names::label_value(self.name()));
        part.metadata.annotations = [
            (well_known::CLUSTER_LABEL.into(), cluster.into()),
            (names::PARENT.into(), self.name().into()),
        ]
        .into();
        let keep = self.annotation(names::KEEP).map(|it| (names::KEEP.into(), it.into()));
        part.metadata.annotations.extend(keep);
        part
    }
}
