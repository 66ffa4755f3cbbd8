//! The queue of steps, by urgency, and the retries.

use std::time::Duration;

use kogge_model::ObjectKey;
use kogge_sync::gate::Wait;
use tokio::time::Instant;

use super::{State, Step, StepLog, events::report_status};
use crate::{
    decide::{Action, ApplyReason, decide},
    guard::GuardDecision,
    link::{Outcome, Report},
    tracked_object::{Live, Removal, TrackedObject},
};

/// Longest sleep without a retry.
const IDLE: Duration = Duration::from_mins(1);

/// The number of applies at a time that only verify an object. Users wait for the others.
const MAX_VERIFYING: usize = 4;

impl State {
    /// Starts the most urgent step. Returns `None` if there is nothing to do.
    pub fn next_step(&mut self, now: Instant) -> Option<Step> {
        while let Some(entry) = self.queue.pop_first() {
            let (_, _, key) = entry.clone();
            let Some(tracked) = self.objects.get(&key) else { continue };
            match decide(tracked, self.may_delete(), now) {
                Action::None | Action::Wait => {
                    if tracked.is_done() {
                        self.objects.remove(&key);
                    }
                }
                _ if let Some(wait) = self.wait_of(&key) => self.hold(&key, &wait),
                Action::Apply(_) if self.namespace_comes_first(&key) => {
                    self.retry_in(&key, Duration::from_millis(10));
                }
                // Without the list of autoscalers an apply could reset their replicas.
                Action::Apply(_)
                    if self.autoscaled.is_none() && matches!(tracked.live, Live::Present(_)) => {}
                Action::Apply(ApplyReason::Deleted | ApplyReason::Drifted)
                    if let Some(wait) = tracked.repair_wait(now) =>
                {
                    self.retry_in(&key, wait);
                }
                Action::Apply(ApplyReason::Unverified) if self.verifying.len() >= MAX_VERIFYING => {
                    // The rest of the queue is no more urgent.
                    self.queue.insert(entry);
                    return None;
                }
                Action::Apply(why) => {
                    if why == ApplyReason::Unverified {
                        self.verifying.insert(key.clone());
                    }
                    return self.start_apply(&key);
                }
                Action::Delete if self.contains_preserved(&key) => {
                    self.retry_in(&key, Duration::from_secs(1));
                }
                Action::Delete if tracked.removal_requested || !self.must_hold_deletions() => {
                    return self.start_delete(&key);
                }
                Action::Delete => {}
            }
        }
        None
    }

    /// Reports that an object waits for a restore, or for a rollout after a recovery.
    fn hold(&mut self, key: &ObjectKey, wait: &Wait) {
        let Some(tracked) = self.objects.get_mut(key) else { return };
        let Some(work) = &tracked.desired else { return };
        tracked.pending_repair = None;
        self.link.report(Report::Applied {
            key: key.clone(),
            hash: work.hash.clone(),
            generation: 0,
            outcome: Outcome::Failed(wait.message().text),
            scaled: false,
        });
        if tracked.live == Live::Absent {
            report_status(&*self.link, key, tracked, 0, None, None);
        }
    }

    /// The facts for the log line of a step that has just started.
    pub fn step_log(&self, step: &Step) -> StepLog {
        let key = match step {
            Step::Apply { work, .. } => &work.key,
            Step::Delete { key, .. } => key,
        };
        StepLog::of(key, &self.objects[key])
    }

    /// Whether the agent has the complete desired state and has listed all objects that it owns.
    pub(super) fn may_delete(&self) -> bool {
        self.complete && self.awaited.is_empty()
    }

    /// The number of objects that kogge owns on the cluster. `None` until all of them are listed.
    pub fn owned(&self) -> Option<usize> {
        self.awaited.is_empty().then(|| {
            let (_, owned) = self.tally.unrequested_of_owned();
            owned
        })
    }

    fn start_apply(&mut self, key: &ObjectKey) -> Option<Step> {
        let tracked = self.objects.get_mut(key)?;
        tracked.in_flight = true;
        let work = tracked.desired.clone()?;
        let live = tracked.live.clone();
        let is_repair = tracked.applied.as_ref().is_some_and(|it| it.hash == work.hash);
        Some(Step::Apply { work, live, scaler: tracked.scaler(), is_repair })
    }

    fn start_delete(&mut self, key: &ObjectKey) -> Option<Step> {
        let tracked = self.objects.get_mut(key)?;
        let meta = tracked.owned()?.clone();
        tracked.in_flight = true;
        Some(Step::Delete { key: key.clone(), meta, removal: tracked.removal() })
    }

    /// Whether the object is a namespace with objects that must be released first. Its deletion
    /// would delete them too.
    fn contains_preserved(&self, key: &ObjectKey) -> bool {
        let waits = |of: &ObjectKey, tracked: &TrackedObject| {
            let is_denied = self.denied.contains(&(of.group.clone(), of.kind.clone()));
            let is_ours = tracked.owned().is_some();
            (is_ours || is_denied) && tracked.removal() == Removal::Release
        };
        let is_released = self.objects.get(key).is_some_and(|it| it.removal() == Removal::Release);
        key.group.is_empty()
            && key.is_namespace()
            && !is_released
            && self.objects.iter().any(|(of, it)| of.namespace == key.name && waits(of, it))
    }

    /// Whether the object's namespace is desired too and has not been created yet.
    fn namespace_comes_first(&self, key: &ObjectKey) -> bool {
        let namespace = ObjectKey::new("", "Namespace", "", &key.namespace);
        !key.namespace.is_empty() && self.objects.get(&namespace).is_some_and(is_pending)
    }

    /// Whether deletions that no user requested must wait for approval.
    fn must_hold_deletions(&mut self) -> bool {
        let (count, owned) = self.tally.unrequested_of_owned();
        let decision = self.guard.check(count, owned);
        if decision == GuardDecision::NewlyHeld {
            self.link.report(Report::DeletionsHeld { count, of: owned });
        }
        decision != GuardDecision::Allow
    }

    /// Ends a batch of held deletions that is done, or that is small enough to need no approval.
    pub(super) fn review_held_deletions(&mut self) {
        if !self.guard.is_engaged() {
            return;
        }
        let (count, owned) = self.tally.unrequested_of_owned();
        if count == 0 {
            self.reset_guard();
        } else if self.guard.is_holding() && !kogge_sync::prune::too_many(count, owned) {
            self.reset_guard();
            self.enqueue_all();
        }
    }

    pub(super) fn reset_guard(&mut self) {
        if self.guard.is_holding() {
            let (_, owned) = self.tally.unrequested_of_owned();
            self.link.report(Report::DeletionsHeld { count: 0, of: owned });
        }
        self.guard.reset();
    }

    /// When to call [`State::retry`].
    pub fn next_retry(&self) -> Instant {
        self.retries.first().map_or_else(|| Instant::now() + IDLE, |(at, _)| *at)
    }

    pub fn retry(&mut self, now: Instant) {
        while let Some((at, key)) = self.retries.first().cloned() {
            if now < at {
                break;
            }
            self.retries.pop_first();
            self.enqueue(&key);
        }
    }

    pub(super) fn retry_in(&mut self, key: &ObjectKey, wait: Duration) {
        let at = Instant::now() + wait;
        if let Some(tracked) = self.objects.get_mut(key) {
            tracked.retry_at = Some(at);
        }
        self.retries.insert((at, key.clone()));
    }

    pub(super) fn is_listed(&self, key: &ObjectKey) -> bool {
        self.listed.contains(&(key.group.clone(), key.kind.clone()))
    }

    pub(super) fn enqueue_all(&mut self) {
        let all: Vec<ObjectKey> = self.objects.keys().cloned().collect();
        for key in all {
            self.enqueue(&key);
        }
    }

    /// Updates the counts and queues the object by urgency: new objects, changes and repairs,
    /// deletions, verifications.
    pub(super) fn enqueue(&mut self, key: &ObjectKey) {
        let may_delete = self.may_delete();
        self.review(key);
        let Some(tracked) = self.objects.get_mut(key) else { return };
        self.tally.update(tracked);
        let stage = kogge_sync::order::stage(&key.group, &key.kind);
        let (urgency, stage) = match decide(tracked, may_delete, Instant::now()) {
            Action::Apply(ApplyReason::Missing | ApplyReason::Deleted) => (0, stage),
            Action::Apply(ApplyReason::Changed | ApplyReason::Drifted) => (1, stage),
            // In reverse order of creation.
            Action::Delete => (2, u8::MAX - stage),
            Action::Apply(ApplyReason::Unverified) => (3, stage),
            Action::None if tracked.is_done() => (4, 0),
            Action::None | Action::Wait => return,
        };
        self.queue.insert((urgency, stage, key.clone()));
    }
}

fn is_pending(namespace: &TrackedObject) -> bool {
    namespace.desired.as_ref().is_some_and(|it| !it.handling.suspended)
        && namespace.applied.is_none()
        && namespace.failures == 0
        && !matches!(namespace.live, Live::Present(_))
}
