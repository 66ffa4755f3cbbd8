//! Reads the annotations that make an object a hook, and the result of a hook that runs.

use std::collections::BTreeSet;

use kogge_api::flux::{SyncPart, SyncPhase};
use kogge_model::{ObjectKey, object, well_known::HELM_HOOK};
use kogge_sync::{
    pod::runs_once,
    removal::{Candidate, Content},
};
use serde_json::Value;

use super::options::{Options, listed};

const HOOK: &str = "argocd.argoproj.io/hook";
const WAVES: [&str; 2] = ["argocd.argoproj.io/sync-wave", "helm.sh/hook-weight"];

/// The annotation that ties a hook on the cluster to one try of one sync.
pub const HOOK_RUN: &str = "kogge.dev/hook-run";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// An ordinary object, which stays as it is in Git.
    Object,
    /// A hook of these parts. Without any it is never applied, such as a test of Helm.
    Hook(BTreeSet<SyncPart>),
}

impl Role {
    /// `options` are those of the Application.
    pub fn of(object: &Value, options: &Options) -> Self {
        if !is_marked(object) {
            let options = options.of_object(object);
            // Argo CD deletes and creates such a Job in each sync, which is all that a hook does.
            let is_rerun = options.is_on("Force") && options.is_on("Replace") && is_task(object);
            return if is_rerun { Self::Hook([SyncPart::Sync].into()) } else { Self::Object };
        }
        let own: BTreeSet<_> = listed(object, HOOK).filter_map(part).collect();
        if own.is_empty() && listed(object, HOOK).all(|it| it != "Skip") {
            return Self::Hook(listed(object, HELM_HOOK).filter_map(helm_part).collect());
        }
        Self::Hook(own)
    }
}

/// Whether an object is a hook of `PreDelete` or `PostDelete`.
pub fn runs_at_deletion(object: &Value, options: &Options) -> bool {
    matches!(Role::of(object, options), Role::Hook(parts) if parts.last() >= Some(&SyncPart::PreDelete))
}

/// Whether an object has the annotation of a hook.
pub fn is_marked(object: &Value) -> bool {
    object::annotation(object, HOOK).is_some()
        || object::annotation(object, HELM_HOOK).is_some_and(|it| it != "crd-install")
}

fn part(word: &str) -> Option<SyncPart> {
    Some(match word {
        "PreSync" => SyncPart::PreSync,
        "Sync" => SyncPart::Sync,
        "PostSync" => SyncPart::PostSync,
        "SyncFail" => SyncPart::SyncFail,
        "PreDelete" => SyncPart::PreDelete,
        "PostDelete" => SyncPart::PostDelete,
        _ => return None,
    })
}

fn helm_part(word: &str) -> Option<SyncPart> {
    Some(match word {
        "pre-install" | "pre-upgrade" => SyncPart::PreSync,
        "post-install" | "post-upgrade" => SyncPart::PostSync,
        "pre-delete" => SyncPart::PreDelete,
        "post-delete" => SyncPart::PostDelete,
        _ => return None,
    })
}

/// As in Argo CD, a wave that is no number counts as missing.
pub fn wave(object: &Value) -> i64 {
    WAVES.iter().find_map(|name| object::annotation(object, name)?.parse().ok()).unwrap_or(0)
}

/// The times at which a hook is deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeletePolicy {
    pub before_creation: bool,
    pub on_success: bool,
    pub on_failure: bool,
}

impl DeletePolicy {
    /// A task is always deleted before its next run, or the result of the last one would count again.
    /// A Namespace, a CRD and data are never deleted.
    pub fn of(hook: &Value) -> Self {
        if ObjectKey::of(hook).is_namespace() || Candidate::of(hook).content != Content::Nothing {
            return Self { before_creation: is_task(hook), ..Self::default() };
        }
        let has = |own: &str, of_helm: &str| {
            listed(hook, "argocd.argoproj.io/hook-delete-policy").any(|it| it == own)
                || listed(hook, "helm.sh/hook-delete-policy").any(|it| it == of_helm)
        };
        let on_success = has("HookSucceeded", "hook-succeeded");
        let on_failure = has("HookFailed", "hook-failed");
        let before_creation = has("BeforeHookCreation", "before-hook-creation")
            || !on_success && !on_failure
            || is_task(hook);
        Self { before_creation, on_success, on_failure }
    }
}

fn is_task(object: &Value) -> bool {
    runs_to_end(&ObjectKey::of(object))
}

/// Whether objects of this kind are *tasks*, which run once and then have a result.
pub fn runs_to_end(key: &ObjectKey) -> bool {
    runs_once(key) || key.group == kogge_api::argo::GROUP && key.kind == "Workflow"
}

/// The state of a task, with the cause of its failure.
pub fn task_result(live: &Value) -> (SyncPhase, String) {
    if live["kind"] == "Job" {
        let failed = object::condition(live, "Failed").filter(|it| it["status"] == "True");
        return match failed {
            Some(it) => (SyncPhase::Failed, object::text(it, "/message").to_owned()),
            None if object::is_true(live, "Complete") => (SyncPhase::Succeeded, String::new()),
            None => (SyncPhase::Running, String::new()),
        };
    }
    match object::text(live, "/status/phase") {
        "Succeeded" => (SyncPhase::Succeeded, String::new()),
        "Failed" | "Error" => (SyncPhase::Failed, object::text(live, "/status/message").to_owned()),
        _ => (SyncPhase::Running, String::new()),
    }
}
