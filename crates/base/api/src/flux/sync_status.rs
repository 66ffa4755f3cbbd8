//! `status.sync` of a Kustomization that runs an Application of Argo CD.
//!
//! A *sync* brings one render to the cluster, step by step. The hub stores the steps here, so that it
//! repeats no hook after a restart.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::InventoryEntry;
use crate::{meta::is_zero, schema::HasSchema};

/// Last sync of an Application, and the differences from Git.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct SyncStatus {
    /// Objects that differ from Git or wait for a prune, at most 100.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Id in the inventory."))]
    pub out_of_sync: Vec<String>,
    /// Value of the annotation kogge.dev/approve-sync that starts a sync of the present render.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub approval: String,
    /// State of the last sync. Missing before the first one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<SyncPhase>,
    /// Progress or result of that sync.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Id of that sync. Its hooks have it in an annotation.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// Revision with which it has started.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub revision: String,
    /// Hash of its objects and hooks.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub digest: String,
    /// Hash of the last revision and spec that have rendered these objects.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub inputs: String,
    /// Start of the sync.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Timestamp>,
    /// End of the sync.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Timestamp>,
    /// Whether it returns to an earlier revision, and so runs no hooks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_undo: bool,
    /// Last step that is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub completed: Option<SyncStep>,
    /// Start of the next step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step_started_at: Option<Timestamp>,
    /// Cause for which the present try has failed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub failure: String,
    /// Whether that failure allows no retry.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_final: bool,
    /// Number of retries so far.
    #[serde(skip_serializing_if = "is_zero")]
    pub retry_count: i64,
    /// Time of the next retry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_at: Option<Timestamp>,
    /// Hooks that the sync has started.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hooks: Vec<HookRun>,
    /// Hooks of all syncs that may still exist. They are deleted with the Application.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hook_objects: Vec<InventoryEntry>,
    /// Whether the last render has hooks for the deletion of the Application.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_delete_hooks: bool,
}

/// State of a sync or of a hook.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum SyncPhase {
    #[default]
    Running,
    Succeeded,
    Failed,
}

/// Part of a sync.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, HasSchema,
)]
pub enum SyncPart {
    PreSync,
    #[default]
    Sync,
    Prune,
    PostSync,
    SyncFail,
    PreDelete,
    PostDelete,
}

/// Step of a sync.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, HasSchema,
)]
#[serde(default)]
pub struct SyncStep {
    /// Part of the sync.
    pub part: SyncPart,
    /// Wave in that part.
    pub wave: i64,
}

/// One run of a hook.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct HookRun {
    /// Object of the hook.
    pub object: InventoryEntry,
    /// Step in which it runs.
    pub step: SyncStep,
    /// Value of its annotation kogge.dev/hook-run.
    pub token: String,
    /// Uid of the object. Empty until the hub has seen it.
    pub uid: String,
    /// State of the hook.
    pub phase: SyncPhase,
    /// Cause of its failure.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Time at which the hub stops waiting for the hook.
    pub deadline: Timestamp,
    /// Whether the hook is deleted after a sync that has succeeded.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub delete_on_success: bool,
    /// Whether the hook is deleted after a sync that has failed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub delete_on_failure: bool,
    /// The ttlSecondsAfterFinished of a Job. The Job gets the field once its result is stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl_seconds: Option<i64>,
}
