//! The course of a sync: [`decide`] finds the next move in `status.sync`, and the other functions record
//! its result there.
//!
//! Invariant: a task that has succeeded stays in `hooks` until the next sync begins, and the next sync
//! begins only after all running hooks have ended. So a migration runs once for its render.

use jiff::Timestamp;
use kogge_api::flux::{HookRun, SyncPart, SyncPhase, SyncStatus, SyncStep};
use kogge_model::text::shorten;
use kogge_sync::{canonical, inventory};

use super::{hook::runs_to_end, policy::Policy, steps::Step};

const MAX_MESSAGE: usize = 1_000;

/// The identity of the present render.
#[derive(Clone, Debug, Default)]
pub struct Render {
    /// The uid of the Kustomization.
    pub owner: String,
    pub revision: String,
    /// The hash of the objects and the hooks.
    pub digest: String,
    /// The hash of the revision and the spec.
    pub inputs: String,
}

impl Render {
    /// Whether a sync is about this render. Equal inputs count too, since a chart with random values
    /// renders other objects after each restart of the hub.
    pub fn is_of(&self, sync: &SyncStatus) -> bool {
        sync.digest == self.digest || sync.inputs == self.inputs
    }

    /// The id of the next sync, which is also its approval. It depends on the last one, so an approval
    /// never fits twice.
    pub fn next_id(&self, last: &SyncStatus) -> String {
        short_hash(&format!("{} {} {}", self.owner, last.id, self.digest), 16)
    }
}

pub struct Observed<'a> {
    pub sync: &'a SyncStatus,
    pub render: &'a Render,
    pub policy: &'a Policy,
    /// The value of the annotation that approves a sync.
    pub approval: &'a str,
    /// A user has asked for a run, as with `flux reconcile`.
    pub is_requested: bool,
    /// A rollout returns to this render.
    pub is_undo: bool,
    pub now: Timestamp,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Next<'a> {
    /// The render is new, and hooks of the last one still run.
    AwaitHooks,
    /// The render is new, and the last sync has not ended.
    Abandon,
    AwaitApproval,
    Begin,
    Step(&'a Step),
    /// The present try has no further step.
    Conclude,
    AwaitRetry(Timestamp),
    Retry,
    /// The sync of this render has succeeded.
    Rest,
    /// The sync of this render has failed, and only a person starts it again.
    GiveUp,
}

pub fn decide<'a>(seen: &Observed<'_>, steps: &'a [Step]) -> Next<'a> {
    let Observed { sync, render, policy, .. } = *seen;
    let is_approved = is_approved(seen.approval, &render.next_id(sync));
    if !render.is_of(sync) {
        return match sync.phase {
            _ if sync.hooks.iter().any(is_running) => Next::AwaitHooks,
            Some(SyncPhase::Running) => Next::Abandon,
            _ if policy.is_automated || is_approved || seen.is_undo => Next::Begin,
            _ => Next::AwaitApproval,
        };
    }
    match (sync.phase, sync.retry_at) {
        (Some(SyncPhase::Running), Some(at)) if at > seen.now => Next::AwaitRetry(at),
        (Some(SyncPhase::Running), Some(_)) => Next::Retry,
        (Some(SyncPhase::Running), None) => {
            let last =
                if sync.failure.is_empty() { SyncPart::PostSync } else { SyncPart::SyncFail };
            let mut open = steps.iter().filter(|it| Some(it.at) > sync.completed);
            open.find(|it| it.at.part <= last).map_or(Next::Conclude, Next::Step)
        }
        _ if is_approved => Next::Begin,
        (Some(SyncPhase::Succeeded), _) => Next::Rest,
        _ if seen.is_requested && policy.is_automated => Next::Begin,
        _ => Next::GiveUp,
    }
}

/// Whether the value of an annotation approves the sync with this id.
pub fn is_approved(annotation: &str, id: &str) -> bool {
    !id.is_empty() && annotation.split(',').any(|it| it == id)
}

/// Whether a hook exists on the cluster, and has no result yet.
pub fn is_running(hook: &HookRun) -> bool {
    hook.phase == SyncPhase::Running && !hook.uid.is_empty()
}

pub fn begin(sync: &mut SyncStatus, render: &Render, is_undo: bool, now: Timestamp) {
    let id = render.next_id(sync);
    let last = std::mem::take(sync);
    *sync = SyncStatus {
        phase: Some(SyncPhase::Running),
        id,
        revision: render.revision.clone(),
        digest: render.digest.clone(),
        inputs: render.inputs.clone(),
        started_at: Some(now),
        is_undo,
        hook_objects: last.hook_objects,
        has_delete_hooks: last.has_delete_hooks,
        ..SyncStatus::default()
    };
}

/// Records the state of a hook. Returns whether it has passed its deadline. Such a hook may still work, so
/// it is not deleted, and must not be started again by a retry.
pub fn record_result(hook: &mut HookRun, phase: SyncPhase, message: &str, now: Timestamp) -> bool {
    let is_late = phase == SyncPhase::Running && now >= hook.deadline;
    if is_late {
        hook.phase = SyncPhase::Failed;
        hook.message = format!("it has not ended by {:.0}", hook.deadline);
        hook.delete_on_failure = false;
    } else {
        hook.phase = phase;
        hook.message = shorten(message, MAX_MESSAGE);
    }
    is_late
}

pub fn complete(sync: &mut SyncStatus, step: SyncStep) {
    sync.completed = Some(step);
    sync.step_started_at = None;
}

/// Records the failure of a step. The hooks of `SyncFail` follow, and their own failures change nothing.
pub fn fail(sync: &mut SyncStatus, step: SyncStep, cause: &str, is_final: bool) {
    sync.hooks.retain(|it| it.phase != SyncPhase::Running || is_running(it));
    if step.part == SyncPart::SyncFail {
        return complete(sync, step);
    }
    sync.failure = shorten(cause, MAX_MESSAGE);
    sync.is_final |= is_final;
    complete(sync, SyncStep { part: SyncPart::PostSync, wave: i64::from(i32::MAX) });
}

/// Ends a try: the sync has succeeded, waits for a retry, or has failed.
pub fn conclude(sync: &mut SyncStatus, policy: &Policy, now: Timestamp) {
    let pause = policy.retry.pause_after(sync.retry_count).filter(|_| !sync.is_final);
    if sync.failure.is_empty() {
        let undo = if sync.is_undo { "; it is an undo, so no hook has run" } else { "" };
        end(sync, SyncPhase::Succeeded, format!("the sync has succeeded{undo}"), now);
    } else if let Some(pause) = pause {
        sync.retry_at = Some(now.checked_add(pause).unwrap_or(Timestamp::MAX));
        sync.message = format!("{}; retry {} follows", sync.failure, sync.retry_count + 1);
    } else {
        end(sync, SyncPhase::Failed, sync.failure.clone(), now);
    }
}

/// Starts a sync again from its first step. Only the tasks that have succeeded are skipped.
pub fn retry(sync: &mut SyncStatus) {
    sync.hooks.retain(|hook| {
        hook.phase == SyncPhase::Succeeded
            && hook.step.part != SyncPart::SyncFail
            && inventory::key(&hook.object).is_some_and(|it| runs_to_end(&it))
    });
    sync.retry_count += 1;
    sync.retry_at = None;
    sync.completed = None;
    sync.failure.clear();
}

/// Ends a sync whose render Git no longer has. It has applied only a part, so no later render equals it.
pub fn abandon(sync: &mut SyncStatus, now: Timestamp) {
    sync.hooks.retain(|it| it.phase != SyncPhase::Running);
    sync.digest.clear();
    sync.inputs.clear();
    sync.retry_at = None;
    end(sync, SyncPhase::Failed, "a new render has arrived before the end of the sync".into(), now);
}

fn end(sync: &mut SyncStatus, phase: SyncPhase, message: String, now: Timestamp) {
    sync.phase = Some(phase);
    sync.message = message;
    sync.finished_at = Some(now);
    sync.completed = None;
    sync.step_started_at = None;
}

/// The start of the tokens that a hook has in all tries of a sync. The name of the hook is no part of it,
/// since charts make names from random values.
pub fn hook_prefix(sync: &SyncStatus, step: SyncStep, position: usize) -> String {
    short_hash(&format!("{} {:?} {} {position}", sync.id, step.part, step.wave), 8)
}

/// Whether a hook has to be deleted now.
pub fn is_due(sync: &SyncStatus, hook: &HookRun) -> bool {
    match sync.phase {
        _ if hook.phase == SyncPhase::Running => false,
        Some(SyncPhase::Succeeded) => hook.delete_on_success,
        Some(SyncPhase::Failed) => hook.delete_on_failure,
        _ => sync.retry_at.is_some() && hook.delete_on_failure,
    }
}

fn short_hash(text: &str, length: usize) -> String {
    canonical::hash(text.as_bytes())[..length].to_owned()
}
