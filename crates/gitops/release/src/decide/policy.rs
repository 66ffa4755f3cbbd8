//! The retries and the remediation of an install or an upgrade, with Flux's defaults.

use std::time::Duration;

use kogge_api::flux::{self, HelmRelease, HelmReleaseStatus};
use kogge_model::{backoff::Backoff, duration};

use super::Action;

const DEFAULT_RETRY_INTERVAL: Duration = Duration::from_mins(5);
/// The wait after the first failure. Each wait is twice the one before, up to the longest.
const RETRY: Backoff = Backoff::new(Duration::from_millis(750), Duration::from_mins(15));

pub(super) struct Policy<'a> {
    /// `Install` or `Upgrade`.
    pub action: Action,
    options: &'a flux::Action,
    test: &'a flux::Test,
}

impl<'a> Policy<'a> {
    pub fn of(release: &'a HelmRelease, action: Action) -> Self {
        let options =
            if action == Action::Install { &release.spec.install } else { &release.spec.upgrade };
        Self { action, options, test: &release.spec.test }
    }

    /// The policy of the last attempt.
    pub fn active(release: &'a HelmRelease, status: &HelmReleaseStatus) -> Self {
        let is_install = status.last_attempted_release_action == Action::Install.name();
        Self::of(release, if is_install { Action::Install } else { Action::Upgrade })
    }

    pub fn failures(&self, status: &HelmReleaseStatus) -> i64 {
        if self.is_install() { status.install_failures } else { status.upgrade_failures }
    }

    pub fn count_failure(&self, status: &mut HelmReleaseStatus) {
        if self.is_install() {
            status.install_failures += 1;
        } else {
            status.upgrade_failures += 1;
        }
    }

    pub fn is_exhausted(&self, status: &HelmReleaseStatus) -> bool {
        let retries = self.options.remediation.retries;
        self.retry_interval().is_none() && retries >= 0 && retries < self.failures(status)
    }

    /// `Some` if a failure is retried without a limit, and not undone.
    pub fn retry_interval(&self) -> Option<Duration> {
        let strategy = &self.options.strategy;
        (strategy.name == "RetryOnFailure")
            .then(|| duration::parse_go(&strategy.retry_interval).unwrap_or(DEFAULT_RETRY_INTERVAL))
    }

    /// The time between a failure and the next attempt.
    pub fn backoff(&self, status: &HelmReleaseStatus) -> Duration {
        let doublings = u32::try_from(status.failures.clamp(1, 20) - 1).unwrap_or(0);
        let backoff = RETRY.after(doublings);
        self.retry_interval().map_or(backoff, |it| it.max(RETRY.first))
    }

    pub fn ignores_tests(&self) -> bool {
        self.options.remediation.ignore_test_failures.unwrap_or(self.test.ignore_failures)
    }

    pub fn remediates_last_failure(&self) -> bool {
        let remediation = &self.options.remediation;
        remediation.remediate_last_failure.unwrap_or(!self.is_install() && remediation.retries > 0)
    }

    /// Whether a failure is undone by an uninstall, and not by a rollback.
    pub fn uninstalls(&self) -> bool {
        self.is_install() || self.options.remediation.strategy == "uninstall"
    }

    fn is_install(&self) -> bool {
        self.action == Action::Install
    }
}
