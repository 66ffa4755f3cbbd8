//! The state machine of a HelmRelease.
//!
//! [`decide`] compares the release in Helm's storage with the wanted one, and selects one action.
//! [`record`] adds the result of that action to the status. Then the hub decides again.
//!
//! Reading order: this file, `next` (the action for each state), `policy` (retries), `record`,
//! `status` (conditions, events and history).

mod next;
mod policy;
mod record;
mod status;
#[cfg(test)]
mod tests;

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    Awaited, Condition,
    ConditionStatus::Unknown,
    Message, condition,
    flux::{DriftMode, HelmRelease, HelmReleaseStatus},
    reason,
};
use kogge_model::{duration, well_known::REQUESTED_AT};

use self::{
    next::{Next, next},
    status::{DRIFTED, Draft, RELEASED, REMEDIATED, TEST_SUCCESS},
};
use crate::{stored::Storage, target::Target, wanted::Wanted};

pub use self::record::{Finished, record};

const DRIFT_DETECTED: &str = "DriftDetected";
const NO_DRIFT_DETECTED: &str = "NoDriftDetected";
const RELEASE_CONFLICT: &str = "ReleaseConflict";

const FORCE_AT: &str = "reconcile.fluxcd.io/forceAt";
const RESET_AT: &str = "reconcile.fluxcd.io/resetAt";

const DEFAULT_TIMEOUT: Duration = Duration::from_mins(5);
const SHORTEST_INTERVAL: Duration = Duration::from_secs(1);

pub struct Observed<'a> {
    pub release: &'a HelmRelease,
    /// `None` if the HelmRelease is being deleted.
    pub wanted: Option<&'a Wanted>,
    /// The revisions of [`Target::present`].
    pub storage: &'a Storage,
    /// A line for each object on the hub that differs from the latest revision.
    pub drift: &'a [String],
    pub wait: Option<Wait>,
    pub now: Timestamp,
}

/// The time before which no action follows a failed one. A change or a request ends it early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait {
    pub until: Timestamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Install,
    Upgrade,
    Test,
    /// Undoes a failed upgrade. The number is that of the earlier revision.
    Rollback(i64),
    /// Undoes a failed install or upgrade.
    UninstallFailed,
    /// Removes a release that is no longer wanted.
    Uninstall,
    /// Forgets a release that is no longer wanted, and that another HelmRelease has taken over.
    Leave,
    /// Marks a pending revision as failed. The Helm that wrote it is gone.
    Unlock,
    /// Records a revision that is as wanted, and creates those of its objects that the hub lacks.
    TakeOver,
    CorrectDrift,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    pub status: HelmReleaseStatus,
    pub events: Vec<Event>,
    /// Starts after the status is written.
    pub action: Option<Action>,
    pub wait: Option<Wait>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    pub warning: bool,
    pub reason: &'static str,
    pub message: String,
}

/// A missing prerequisite, such as the chart or a dependency.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    pub reason: &'static str,
    pub message: Message,
}

impl Plan {
    /// Whether the release is as wanted. Only then is it compared with the hub's objects.
    pub fn is_settled(&self) -> bool {
        self.status
            .conditions
            .iter()
            .all(|it| it.kind != condition::RECONCILING && it.kind != condition::STALLED)
    }
}

impl Obstacle {
    pub fn new(reason: &'static str, message: impl Into<Message>) -> Self {
        Self { reason, message: message.into() }
    }
}

impl Action {
    fn name(self) -> &'static str {
        match self {
            Self::Install => "install",
            Self::Upgrade => "upgrade",
            Self::Test => "test",
            Self::Rollback(_) => "rollback",
            Self::UninstallFailed | Self::Uninstall => "uninstall",
            Self::Leave => "leave",
            Self::Unlock => "unlock",
            Self::TakeOver => "take over",
            Self::CorrectDrift => "correct cluster drift",
        }
    }

    /// Whether `helm` performs the action. The hub performs the others.
    pub fn needs_helm(self) -> bool {
        !matches!(self, Self::Leave | Self::Unlock | Self::TakeOver | Self::CorrectDrift)
    }
}

pub fn decide(seen: &Observed<'_>) -> Plan {
    let it = seen.release;
    let mut draft = Draft::new(it, seen.now);
    let is_forced = is_requested(it, FORCE_AT, &it.status.last_handled_force_at);
    let is_new = draft.begin(seen.wanted) || request(it).is_some();
    let wait = seen.wait.filter(|it| seen.now < it.until && !is_new);
    draft.acknowledge();
    match next(&mut draft, seen, is_forced) {
        Next::Run(_) if wait.is_some() => {
            draft.retry_later();
            return Plan { wait, ..draft.plan(None) };
        }
        Next::Run(action) => {
            start(&mut draft, action, seen);
            return draft.plan(Some(action));
        }
        Next::Settled => settle(&mut draft, seen),
        Next::Stalled(reason, message) => {
            draft.summarize();
            draft.remove(condition::RECONCILING);
            draft.set(condition::STALLED, true, reason, message);
        }
        Next::Conflict(message) => {
            draft.remove(condition::RECONCILING);
            draft.set(condition::READY, false, RELEASE_CONFLICT, &message);
            draft.set(condition::STALLED, true, RELEASE_CONFLICT, message);
        }
        Next::Gone => draft.forget_release(),
    }
    draft.plan(None)
}

/// The status of a HelmRelease that cannot go on. Its release stays as it is.
pub fn blocked(release: &HelmRelease, obstacle: &Obstacle, now: Timestamp) -> Plan {
    let mut draft = Draft::new(release, now);
    let Obstacle { reason, message } = obstacle.clone();
    let is_new = draft.get(condition::READY).is_none_or(|it| it.message != *message);
    draft.status.observed_generation = release.metadata.generation;
    annotation(release, REQUESTED_AT).clone_into(&mut draft.status.last_handled_reconcile_at);
    draft.set(condition::READY, false, reason, &message);
    if matches!(
        reason,
        reason::ACCESS_DENIED
            | reason::INVALID_CEL_EXPRESSION
            | reason::SECOND_FLUX
            | condition::UNSUPPORTED
    ) {
        draft.remove(condition::RECONCILING);
        draft.set(condition::STALLED, true, reason, &message);
    } else {
        draft.remove(condition::STALLED);
        draft.set(condition::RECONCILING, true, reason::PROGRESSING, "Fulfilling prerequisites");
    }
    if is_new && reason != reason::SOURCE_NOT_READY {
        draft.event(!reason::is_wait(reason), reason, message.text);
    }
    draft.plan(None)
}

/// Adds the reason why a running action cannot end to its conditions, or removes it.
pub fn awaits_objects(status: &mut HelmReleaseStatus, reason: Option<&str>) {
    let is_running = |found: &&mut Condition| found.details().awaits == Some(Awaited::Helm);
    for condition in status.conditions.iter_mut().filter(is_running) {
        condition.message = condition.cause().to_owned();
        condition.message.extend(reason.map(|it| format!("; {it}")));
    }
}

/// The time until a HelmRelease without a running action is checked again.
pub fn next_check(release: &HelmRelease, wait: Option<Wait>, now: Timestamp) -> Duration {
    let interval =
        duration::parse_go(&release.spec.interval).unwrap_or_default().max(SHORTEST_INTERVAL);
    let rest = wait.map(|it| it.until.duration_since(now).try_into().unwrap_or_default());
    rest.map_or(interval, |it| interval.min(it))
}

/// The time limit of each step of an action.
pub fn timeout(release: &HelmRelease, action: Action) -> Duration {
    let spec = &release.spec;
    let own = match action {
        Action::Install => &spec.install.timeout,
        Action::Upgrade => &spec.upgrade.timeout,
        Action::Test => &spec.test.timeout,
        Action::Rollback(_) => &spec.rollback.timeout,
        Action::Uninstall | Action::UninstallFailed => &spec.uninstall.timeout,
        Action::Leave | Action::Unlock | Action::TakeOver | Action::CorrectDrift => &spec.timeout,
    };
    duration::parse_go(own).or_else(|| duration::parse_go(&spec.timeout)).unwrap_or(DEFAULT_TIMEOUT)
}

/// Lowers the timeouts that are above `longest`. Returns whether there were any.
pub fn shorten_timeouts(spec: &mut kogge_api::flux::HelmReleaseSpec, longest: Duration) -> bool {
    let all = [
        &mut spec.timeout,
        &mut spec.install.timeout,
        &mut spec.upgrade.timeout,
        &mut spec.test.timeout,
        &mut spec.rollback.timeout,
        &mut spec.uninstall.timeout,
    ];
    let mut has_shortened = false;
    for timeout in all.into_iter().filter(|it| duration::parse_go(it) > Some(longest)) {
        *timeout = format!("{}s", longest.as_secs());
        has_shortened = true;
    }
    has_shortened
}

fn annotation<'a>(release: &'a HelmRelease, key: &str) -> &'a str {
    release.metadata.annotations.get(key).map_or("", String::as_str)
}

/// A request to reconcile that has not been handled.
fn request(release: &HelmRelease) -> Option<&str> {
    let value = annotation(release, REQUESTED_AT);
    (!value.is_empty() && value != release.status.last_handled_reconcile_at).then_some(value)
}

/// A request to force or to reset counts once, and only with the same value in `requestedAt`.
fn is_requested(release: &HelmRelease, key: &str, handled: &str) -> bool {
    let value = annotation(release, key);
    !value.is_empty() && value != handled && value == annotation(release, REQUESTED_AT)
}

impl Draft<'_> {
    /// Records the inputs of this attempt. If they are new or a user asks for it, resets the
    /// failures and returns true.
    fn begin(&mut self, wanted: Option<&Wanted>) -> bool {
        let it = self.release;
        let status = &mut self.status;
        let mut is_new = is_requested(it, RESET_AT, &status.last_handled_reset_at)
            || status.last_attempted_generation != it.metadata.generation;
        status.last_attempted_generation = it.metadata.generation;
        if let Some(wanted) = wanted {
            is_new |= status.last_attempted_revision != wanted.chart.version
                || status.last_attempted_config_digest != wanted.values_digest;
            status.last_attempted_revision.clone_from(&wanted.chart.version);
            status.last_attempted_revision_digest.clone_from(&wanted.chart.oci_digest);
            status.last_attempted_config_digest.clone_from(&wanted.values_digest);
            status.storage_namespace = Target::present(it).storage;
        }
        if is_new {
            self.reset_failures();
        }
        is_new
    }

    fn acknowledge(&mut self) {
        let it = self.release;
        let status = &mut self.status;
        status.observed_generation = it.metadata.generation;
        annotation(it, REQUESTED_AT).clone_into(&mut status.last_handled_reconcile_at);
        for (key, handled) in [
            (FORCE_AT, &mut status.last_handled_force_at),
            (RESET_AT, &mut status.last_handled_reset_at),
        ] {
            if let Some(value) = it.metadata.annotations.get(key) {
                handled.clone_from(value);
            }
        }
    }
}

fn start(draft: &mut Draft<'_>, action: Action, seen: &Observed<'_>) {
    let timeout = duration::format_millis(timeout(seen.release, action));
    let cause = format!("Running '{}' action with timeout of {timeout}", action.name());
    let mut message = Message::from(&cause).awaiting(Awaited::Helm);
    message.details_mut().cause = cause;
    draft.remove(condition::STALLED);
    draft.set(condition::RECONCILING, true, reason::PROGRESSING, &message);
    match action {
        Action::Install | Action::Upgrade | Action::Uninstall | Action::TakeOver => {
            draft.set(condition::READY, Unknown, reason::PROGRESSING, message);
        }
        // No failure has come before this rollback, so the release would still count as ready.
        Action::Rollback(_) if seen.wanted.is_some_and(|it| it.kept_version.is_some()) => {
            draft.set(condition::READY, Unknown, reason::PROGRESSING, message);
        }
        Action::Test => {
            confirm_release(draft);
            draft.await_tests();
            draft.summarize();
        }
        Action::CorrectDrift => report_drift(draft, seen.drift),
        Action::Rollback(_) | Action::UninstallFailed | Action::Leave | Action::Unlock => {}
    }
}

fn settle(draft: &mut Draft<'_>, seen: &Observed<'_>) {
    confirm_release(draft);
    draft.confirm_tests();
    if seen.release.spec.drift_detection.mode == DriftMode::Disabled {
        draft.remove(DRIFTED);
    } else if seen.drift.is_empty() {
        draft.set(DRIFTED, false, NO_DRIFT_DETECTED, "No drift detected against the cluster state");
    } else {
        report_drift(draft, seen.drift);
    }
    draft.remove(condition::RECONCILING);
    draft.remove(condition::STALLED);
    draft.summarize();
}

/// Replaces the conditions of a failure when the release is as wanted. A user may have reverted the
/// change that failed.
fn confirm_release(draft: &mut Draft<'_>) {
    let is_remediated = draft.get(REMEDIATED).is_some();
    if is_remediated || !draft.get(RELEASED).is_some_and(Condition::is_true) {
        let is_first = draft.status.history.first().is_some_and(|it| it.version == 1);
        draft.remove(REMEDIATED);
        draft.remove(TEST_SUCCESS);
        draft.released(if is_first { Action::Install } else { Action::Upgrade });
    }
}

fn report_drift(draft: &mut Draft<'_>, drift: &[String]) {
    let release = draft.latest().0;
    let lines = drift.join("\n");
    let message =
        format!("Cluster state of release {release} has drifted from the desired state:\n{lines}");
    if draft.get(DRIFTED).is_none_or(|it| it.message != message) {
        draft.event(true, DRIFT_DETECTED, message.clone());
    }
    draft.set(DRIFTED, true, DRIFT_DETECTED, message);
}
