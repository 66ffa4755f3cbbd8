//! Edits the conditions and the history of a HelmRelease. Reasons and messages are those of Flux.

use jiff::Timestamp;
use kogge_api::{
    Condition, ConditionStatus, Message, condition, find_condition,
    flux::{HelmRelease, HelmReleaseStatus, ReleaseSnapshot},
    reason, set_condition, whole_seconds,
};
use kogge_model::duration;

use super::{Action, Event, Plan, policy::Policy};
use crate::stored::Stored;

const AWAITING_TESTS: &str = "AwaitingTests";
const INSTALL_SUCCEEDED: &str = "InstallSucceeded";
const UPGRADE_SUCCEEDED: &str = "UpgradeSucceeded";

pub(super) const RELEASED: &str = "Released";
pub(super) const TEST_SUCCESS: &str = "TestSuccess";
pub(super) const REMEDIATED: &str = "Remediated";
pub(super) const DRIFTED: &str = "Drifted";

/// The entries of a history without an earlier success.
const LONGEST_HISTORY: usize = 5;

/// The next status of a HelmRelease.
pub(super) struct Draft<'a> {
    pub release: &'a HelmRelease,
    pub status: HelmReleaseStatus,
    pub now: Timestamp,
    events: Vec<Event>,
}

impl<'a> Draft<'a> {
    pub fn new(release: &'a HelmRelease, now: Timestamp) -> Self {
        Self { release, status: release.status.clone(), now, events: Vec::new() }
    }

    pub fn plan(self, action: Option<Action>) -> Plan {
        Plan { status: self.status, events: self.events, action, wait: None }
    }

    pub fn get(&self, kind: &str) -> Option<&Condition> {
        find_condition(&self.status.conditions, kind)
    }

    pub fn set(
        &mut self,
        kind: &str,
        status: impl Into<ConditionStatus>,
        reason: &str,
        message: impl Into<Message>,
    ) {
        let it = Condition::new(kind, status, reason, message);
        let it = it.observed(self.release.metadata.generation);
        set_condition(&mut self.status.conditions, it, self.now);
    }

    pub fn remove(&mut self, kind: &str) {
        self.status.conditions.retain(|it| it.kind != kind);
    }

    pub fn event(&mut self, warning: bool, reason: &'static str, message: String) {
        self.events.push(Event { warning, reason, message });
    }

    /// Sets a condition, and records it as an event.
    pub fn report(
        &mut self,
        kind: &str,
        is_success: bool,
        reason: &'static str,
        message: impl Into<Message>,
    ) {
        let message = message.into();
        self.set(kind, is_success, reason, &message);
        self.event(!is_success, reason, message.text);
    }

    /// Sets `Ready` from the result of the last step: remediation, test or release.
    pub fn summarize(&mut self) {
        let test = &self.release.spec.test;
        let tested = self.get(TEST_SUCCESS).filter(|_| test.enable && !test.ignore_failures);
        let last = self.get(REMEDIATED).or(tested).or(self.get(RELEASED)).cloned();
        if let Some(last) = last {
            let status = if last.kind == REMEDIATED { false.into() } else { last.status };
            self.set(condition::READY, status, &last.reason, last.to_message());
        }
    }

    pub fn retry_later(&mut self) {
        self.summarize();
        let interval = Policy::active(self.release, &self.status).retry_interval();
        let message = interval.map(|it| format!("retrying after {}", duration::format_millis(it)));
        let message = message.or_else(|| self.get(condition::READY).map(|it| it.message.clone()));
        self.remove(condition::STALLED);
        self.set(
            condition::RECONCILING,
            true,
            reason::PROGRESSING_WITH_RETRY,
            message.unwrap_or_default(),
        );
    }

    /// Marks the latest revision as released. Returns the reason and the message.
    pub fn released(&mut self, action: Action) -> (&'static str, String) {
        let (release, chart) = self.latest();
        let reason = if action == Action::Install { INSTALL_SUCCEEDED } else { UPGRADE_SUCCEEDED };
        let name = action.name();
        let message = format!("Helm {name} succeeded for release {release} with chart {chart}");
        self.set(RELEASED, true, reason, &message);
        (reason, message)
    }

    pub fn await_tests(&mut self) {
        let (release, chart) = self.latest();
        let message = format!("Helm release {release} with chart {chart} is awaiting tests");
        self.set(TEST_SUCCESS, ConditionStatus::Unknown, AWAITING_TESTS, message);
    }

    /// The message for tests of the latest revision that have passed.
    pub fn tests_passed(&self) -> String {
        let hooks = self.status.history.first().and_then(|it| it.test_hooks.as_ref());
        let hooks = match hooks.map_or(0, std::collections::BTreeMap::len) {
            0 => "no test hooks".to_owned(),
            1 => "1 test hook completed successfully".to_owned(),
            count => format!("{count} test hooks completed successfully"),
        };
        let (release, chart) = self.latest();
        format!("Helm test succeeded for release {release} with chart {chart}: {hooks}")
    }

    /// Makes `TestSuccess` agree with the history, for a revision that needs no further test.
    pub fn confirm_tests(&mut self) {
        if !self.release.spec.test.enable {
            self.remove(TEST_SUCCESS);
        } else if !self.status.history.first().is_some_and(has_failed_test) {
            self.set(TEST_SUCCESS, true, reason::TEST_SUCCEEDED, self.tests_passed());
        }
    }

    pub fn reset_failures(&mut self) {
        let status = &mut self.status;
        status.failures = 0;
        status.install_failures = 0;
        status.upgrade_failures = 0;
    }

    pub fn forget_release(&mut self) {
        self.reset_failures();
        self.status.history.clear();
        self.status.storage_namespace.clear();
        self.status.inventory = None;
    }

    /// The latest revision as `NAMESPACE/NAME.vN`, and its chart as `NAME@VERSION`.
    pub fn latest(&self) -> (String, String) {
        self.status.history.first().map(names).unwrap_or_default()
    }

    /// The position in the history of the last success before the latest revision.
    pub fn previous(&self, ignores_tests: bool) -> Option<usize> {
        let is_success = |snapshot: &ReleaseSnapshot| {
            ["deployed", "superseded"].contains(&snapshot.status.as_str())
                && (ignores_tests || !has_failed_test(snapshot))
        };
        self.status.history.iter().skip(1).position(is_success).map(|it| it + 1)
    }

    /// Keeps the history back to the revision that a rollback would restore.
    pub fn trim_history(&mut self, ignores_tests: bool) {
        let Some(previous) = self.previous(ignores_tests) else {
            return self.status.history.truncate(LONGEST_HISTORY);
        };
        self.status.history.truncate(previous + 1);
        // A release that is retried without a limit must not grow without one.
        self.status.history.drain(previous.min(LONGEST_HISTORY - 1)..previous);
    }

    /// Keeps only the entries of earlier revisions of the same install.
    pub fn keep_history_before(&mut self, stored: &Stored) {
        let installed = whole_seconds(stored.first_deployed);
        self.status
            .history
            .retain(|it| it.version < stored.version && it.first_deployed == installed);
    }
}

pub(super) fn names(snapshot: &ReleaseSnapshot) -> (String, String) {
    let release = format!("{}/{}.v{}", snapshot.namespace, snapshot.name, snapshot.version);
    (release, format!("{}@{}", snapshot.chart_name, snapshot.chart_version))
}

pub(super) fn has_failed_test(snapshot: &ReleaseSnapshot) -> bool {
    snapshot.test_hooks.iter().flatten().any(|(_, hook)| hook.phase == "Failed")
}

/// Whether the tests have ended. Helm stops at the first failure.
pub(super) fn is_tested(snapshot: &ReleaseSnapshot) -> bool {
    let hooks = snapshot.test_hooks.as_ref();
    has_failed_test(snapshot)
        || hooks.is_some_and(|all| all.values().all(|it| it.phase == "Succeeded"))
}
