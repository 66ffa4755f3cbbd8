//! Selects the next action from the state of a release.

use kogge_api::{
    Message,
    flux::{DriftMode, HelmRelease},
};
use kogge_model::command;

use super::{
    Action, Observed,
    policy::Policy,
    status::{Draft, has_failed_test, is_tested},
};
use crate::{stored::Stored, target::Target, wanted::Wanted};

const MISSING_ROLLBACK_TARGET: &str = "MissingRollbackTarget";
const RETRIES_EXCEEDED: &str = "RetriesExceeded";

pub(super) enum Next {
    Run(Action),
    /// The release is as wanted.
    Settled,
    /// Only a change or a request helps. The fields are a reason and a message.
    Stalled(&'static str, Message),
    /// A release with this name belongs to another namespace. The field is a message.
    Conflict(String),
    /// A deleted HelmRelease has no release any more.
    Gone,
}

/// Decides the next step, and removes the entries of the history that are no longer needed.
pub(super) fn next(draft: &mut Draft<'_>, seen: &Observed<'_>, is_forced: bool) -> Next {
    let Some(kept) = seen.wanted.and_then(|it| it.kept_version) else {
        return towards_wanted(draft, seen, is_forced);
    };
    match towards_wanted(draft, seen, false) {
        Next::Run(Action::Install | Action::Upgrade) => Next::Run(Action::Rollback(kept)),
        other => other,
    }
}

fn towards_wanted(draft: &mut Draft<'_>, seen: &Observed<'_>, is_forced: bool) -> Next {
    let it = seen.release;
    let latest = seen.storage.latest.as_ref();
    let installed = latest.filter(|it| it.status != "uninstalled");
    let Some(wanted) = seen.wanted else {
        let uninstalls = installed.is_some_and(|stored| is_own(it, stored));
        return if uninstalls { Next::Run(Action::Uninstall) } else { Next::Gone };
    };
    if is_replaced(draft, wanted) {
        let is_left = installed.is_some_and(|stored| !is_own(it, stored));
        return Next::Run(if is_left { Action::Leave } else { Action::Uninstall });
    }
    let Some(stored) = installed else {
        return attempt(draft, Action::Install, is_forced);
    };
    // An upgrade would keep the other namespace, and the next step would uninstall the release.
    if stored.namespace != it.target_namespace() && !is_own(it, stored) {
        return conflict(it, stored);
    }
    if stored.is_pending() {
        return Next::Run(Action::Unlock);
    }
    if stored.status == "uninstalling" {
        return Next::Run(Action::UninstallFailed);
    }
    if draft.status.history.first().is_none_or(|it| it.digest != stored.digest()) {
        draft.keep_history_before(stored);
        let fits = stored.status == "deployed"
            && wanted.is_like(stored)
            && stored.is_made_for(&it.metadata);
        return Next::Run(if fits && !is_forced { Action::TakeOver } else { Action::Upgrade });
    }
    if stored.status != "deployed" {
        return after_failure(draft, seen, is_forced);
    }
    if !wanted.is_met_by(stored, &draft.status) {
        return attempt(draft, Action::Upgrade, is_forced);
    }
    when_deployed(draft, seen, is_forced)
}

/// Whether a HelmRelease may uninstall a release. Another one may have taken it over. The history is
/// empty if the hub stopped during the first install.
fn is_own(release: &HelmRelease, stored: &Stored) -> bool {
    let is_known =
        release.status.history.first().is_some_and(|it| it.namespace == stored.namespace);
    stored.is_made_for(&release.metadata) || (is_known && stored.maker().is_none())
}

fn conflict(release: &HelmRelease, stored: &Stored) -> Next {
    let maker = stored.maker().map(|it| format!(" of HelmRelease {it}")).unwrap_or_default();
    let message = format!(
        "Namespace {} already stores the release {}{maker}, with objects in namespace {}. Set \
         another spec.releaseName or spec.storageNamespace",
        release.storage_namespace(),
        stored.name,
        stored.namespace
    );
    Next::Conflict(message)
}

/// Whether the spec names another release or chart than the status.
fn is_replaced(draft: &Draft<'_>, wanted: &Wanted) -> bool {
    let it = draft.release;
    let keeps_release = it.spec.upgrade.chart_name_change_strategy == "InPlaceUpdate";
    let has_other_chart =
        it.status.history.first().is_some_and(|it| it.chart_name != wanted.chart.name);
    Target::present(it) != Target::wanted(it) || (has_other_chart && !keeps_release)
}

fn attempt(draft: &Draft<'_>, action: Action, is_forced: bool) -> Next {
    let policy = Policy::of(draft.release, action);
    if policy.is_exhausted(&draft.status) && !is_forced {
        return exhausted(draft, &policy);
    }
    Next::Run(action)
}

/// The revision has the wanted chart and values.
fn when_deployed(draft: &mut Draft<'_>, seen: &Observed<'_>, is_forced: bool) -> Next {
    let spec = &seen.release.spec;
    let policy = Policy::active(seen.release, &draft.status);
    let tested = draft.status.history.first().filter(|_| spec.test.enable);
    if tested.is_some_and(has_failed_test) && !policy.ignores_tests() {
        return after_failure(draft, seen, is_forced);
    }
    if is_forced {
        return Next::Run(Action::Upgrade);
    }
    if tested.is_some_and(|it| !is_tested(it)) {
        return Next::Run(Action::Test);
    }
    draft.trim_history(policy.ignores_tests());
    if spec.drift_detection.mode == DriftMode::Enabled && !seen.drift.is_empty() {
        return Next::Run(Action::CorrectDrift);
    }
    Next::Settled
}

/// The latest revision, or one of its tests, has failed.
fn after_failure(draft: &mut Draft<'_>, seen: &Observed<'_>, is_forced: bool) -> Next {
    let policy = Policy::active(seen.release, &draft.status);
    draft.trim_history(policy.ignores_tests());
    // Without failures, the inputs have changed since.
    if is_forced || policy.retry_interval().is_some() || policy.failures(&draft.status) == 0 {
        return Next::Run(Action::Upgrade);
    }
    if policy.is_exhausted(&draft.status) && !policy.remediates_last_failure() {
        return exhausted(draft, &policy);
    }
    if policy.uninstalls() {
        return Next::Run(Action::UninstallFailed);
    }
    let previous =
        draft.previous(policy.ignores_tests()).map(|at| draft.status.history[at].version);
    let is_rollback = draft.status.history.first().is_some_and(|it| it.action == "rollback");
    match previous.filter(|it| seen.storage.statuses.contains_key(it)) {
        // A rollback that failed is not repeated without a limit.
        Some(version) if !is_rollback => Next::Run(Action::Rollback(version)),
        _ if previous.is_some() => attempt(draft, Action::Upgrade, false),
        _ => {
            let reason = "Failed to perform remediation: missing target release for rollback";
            Next::Stalled(MISSING_ROLLBACK_TARGET, with_advice(draft, reason))
        }
    }
}

fn exhausted(draft: &Draft<'_>, policy: &Policy<'_>) -> Next {
    let action = policy.action.name();
    let attempts = policy.failures(&draft.status);
    let message = with_advice(draft, &format!("Failed to {action} after {attempts} attempt(s)"));
    Next::Stalled(RETRIES_EXCEEDED, message)
}

fn with_advice(draft: &Draft<'_>, failure: &str) -> Message {
    let name = &draft.release.metadata.name;
    let namespace = &draft.release.metadata.namespace;
    let retry = command!(
        "now=$(date +%s); kubectl annotate helmrelease {} -n {} --overwrite \
         reconcile.fluxcd.io/requestedAt=$now reconcile.fluxcd.io/resetAt=$now",
        name,
        namespace
    );
    let text = format!(
        "{failure}. The hub tries again when the spec, the chart or the values change. To try again \
         now, run: {retry}"
    );
    Message::from(text).with_command(retry)
}
