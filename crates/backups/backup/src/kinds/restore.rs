//! The kind Restore.

use std::{collections::BTreeMap, fmt};

use jiff::Timestamp;
use kogge_model::well_known;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Backup, GoDuration, Kind, LocalReference, Object, Source, time::seconds};
use crate::names;

pub type Restore = Object<RestoreSpec, RestoreStatus>;

impl Kind for RestoreSpec {
    const KIND: &'static str = "Restore";
}

go_struct! {
    pub struct RestoreSpec {
        pub backup_name: String,
        /// Selects the newest completed backup of a Schedule.
        pub schedule_name: String,
        pub included_namespaces: Vec<String>,
        pub excluded_namespaces: Vec<String>,
        pub included_resources: Vec<String>,
        pub excluded_resources: Vec<String>,
        pub include_cluster_resources: Option<bool>,
        pub label_selector: Option<Value>,
        pub or_label_selectors: Vec<Value>,
        pub namespace_mapping: BTreeMap<String, String>,
        /// Whether to restore volumes from snapshots. `true` is refused if the backup has any.
        #[serde(rename = "restorePVs")]
        pub restore_pvs: Option<bool>,
        pub restore_status: Option<StatusResources>,
        pub preserve_node_ports: Option<bool>,
        /// `update`, or `none`, which is the default.
        pub existing_resource_policy: String,
        /// A ConfigMap with [`Modifiers`](crate::Modifiers).
        pub resource_modifier: Option<LocalReference>,

        // This field and the next ones configure hooks and the data of volumes: see
        // `Restore::unsupported`.
        pub hooks: Value,
        pub item_operation_timeout: Option<GoDuration>,
        pub resource_policy: Option<LocalReference>,
        pub uploader_config: Value,
    }
}

go_struct! {
    /// The resources whose status is restored too. Empty lists select all.
    pub struct StatusResources {
        pub included_resources: Vec<String>,
        pub excluded_resources: Vec<String>,
    }
}

go_struct! {
    pub struct RestoreStatus {
        pub phase: RestorePhase,
        #[serde(serialize_with = "seconds")]
        pub start_timestamp: Option<Timestamp>,
        #[serde(serialize_with = "seconds")]
        pub completion_timestamp: Option<Timestamp>,
        pub validation_errors: Vec<String>,
        pub failure_reason: String,
        /// The reason for a wait, or the first errors. Velero does not have this field.
        pub message: String,
        pub warnings: u64,
        pub errors: u64,
        pub progress: Option<RestoreProgress>,
    }
}

go_struct! {
    #[derive(Copy)]
    pub struct RestoreProgress {
        pub total_items: u64,
        pub items_restored: u64,
    }
}

/// The phase of a Restore. Only Velero uses those of plugins and of finalizing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestorePhase {
    #[default]
    #[serde(alias = "")]
    New,
    FailedValidation,
    InProgress,
    WaitingForPluginOperations,
    WaitingForPluginOperationsPartiallyFailed,
    Finalizing,
    FinalizingPartiallyFailed,
    Completed,
    PartiallyFailed,
    Failed,
}

impl RestorePhase {
    /// Whether the restore has ended, with any result.
    pub fn is_finished(self) -> bool {
        matches!(
            self,
            Self::Completed | Self::PartiallyFailed | Self::Failed | Self::FailedValidation
        )
    }
}

impl fmt::Display for RestorePhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl Restore {
    /// Returns the target in its annotations, or else the source of the backup.
    pub fn target(&self, backup: &Backup) -> Source {
        let is_named = [well_known::CLUSTER_LABEL, names::TARGET]
            .iter()
            .any(|it| self.annotation(it).is_some());
        if is_named { self.source() } else { backup.source() }
    }
}
