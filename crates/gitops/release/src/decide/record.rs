//! Adds the result of an action to the status.

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    Message,
    flux::{HelmRelease, ReleaseSnapshot},
    reason,
};
use kogge_model::duration;

use super::{
    Action, Plan, Wait,
    policy::Policy,
    status::{Draft, RELEASED, REMEDIATED, TEST_SUCCESS, has_failed_test, is_tested, names},
};
use crate::{
    stored::{Storage, Stored},
    target::Target,
    wanted::Wanted,
};

const DRIFT_CORRECTED: &str = "DriftCorrected";
const DRIFT_CORRECTION_FAILED: &str = "DriftCorrectionFailed";
const INSTALL_FAILED: &str = "InstallFailed";
const RELEASE_LEFT: &str = "ReleaseLeft";
const ROLLBACK_FAILED: &str = "RollbackFailed";
const TAKEOVER_FAILED: &str = "TakeoverFailed";
const TEST_FAILED: &str = "TestFailed";
const UPGRADE_FAILED: &str = "UpgradeFailed";

/// An action that has ended.
#[derive(Clone, Debug, PartialEq)]
pub struct Finished {
    pub action: Action,
    /// Empty for a HelmRelease that is being deleted.
    pub wanted: Wanted,
    /// The latest revision before the action.
    pub before: Option<ReleaseSnapshot>,
    /// The objects that the hub has written itself, or the error.
    pub result: Result<Vec<String>, Message>,
    pub duration: Duration,
}

impl Finished {
    /// The record of an action that is about to start.
    pub fn new(action: Action, wanted: Wanted, storage: &Storage) -> Self {
        let before = storage.latest.as_ref().map(|it| it.snapshot(""));
        Self { action, wanted, before, result: Ok(Vec::new()), duration: Duration::ZERO }
    }

    /// The revision that the action has added.
    fn added<'a>(&self, storage: &'a Storage) -> Option<&'a Stored> {
        let is_new =
            |it: &&Stored| self.before.as_ref().is_none_or(|old| old.digest != it.digest());
        storage.latest.as_ref().filter(is_new)
    }

    fn names(&self) -> (String, String) {
        self.before.as_ref().map(names).unwrap_or_default()
    }
}

/// `it` is the HelmRelease with which the action has started, and `storage` is read after its end.
pub fn record(release: &HelmRelease, done: &Finished, storage: &Storage, now: Timestamp) -> Plan {
    let mut draft = Draft::new(release, now);
    let goes_on = match done.action {
        Action::Install | Action::Upgrade => released(&mut draft, done, storage),
        Action::Test => tested(&mut draft, done, storage),
        Action::Rollback(version) => rolled_back(&mut draft, done, storage, version),
        Action::UninstallFailed => remediated(&mut draft, done),
        Action::Uninstall => uninstalled(&mut draft, done),
        Action::Leave => left(&mut draft, done),
        Action::Unlock => unlocked(&mut draft, done),
        Action::TakeOver => taken_over(&mut draft, done, storage),
        Action::CorrectDrift => corrected(&mut draft, done),
    };
    draft.status.failures += i64::from(done.result.is_err());
    for entry in &mut draft.status.history {
        if let Some(status) = storage.statuses.get(&entry.version) {
            entry.status.clone_from(status);
        }
    }
    draft.summarize();
    let backoff = Policy::active(release, &draft.status).backoff(&draft.status);
    let wait = (!goes_on).then(|| Wait { until: now.saturating_add(backoff).unwrap_or(now) });
    Plan { wait, ..draft.plan(None) }
}

// Each of the following functions returns whether the next action may start at once.

fn released(draft: &mut Draft<'_>, done: &Finished, storage: &Storage) -> bool {
    let policy = Policy::of(draft.release, done.action);
    let name = done.action.name();
    name.clone_into(&mut draft.status.last_attempted_release_action);
    draft.status.last_attempted_release_action_duration = duration::format_millis(done.duration);
    draft.remove(TEST_SUCCESS);
    draft.remove(REMEDIATED);
    if done.action == Action::Install {
        draft.status.history.clear();
    }
    let added = done.added(storage);
    if let Some(stored) = added {
        add(draft, stored.snapshot(name), &done.wanted);
    }
    let Err(error) = &done.result else {
        observe_inputs(draft, &done.wanted);
        let (reason, message) = draft.released(done.action);
        draft.event(false, reason, message);
        if draft.release.spec.test.enable {
            draft.await_tests();
        }
        if policy.retry_interval().is_some() {
            draft.reset_failures();
        }
        return added.is_some();
    };
    let Target { name: release, namespace, .. } = Target::wanted(draft.release);
    let chart = &done.wanted.chart;
    let message = error.clone().after(&format!(
        "Helm {name} failed for release {namespace}/{release} with chart {}@{}: ",
        chart.name, chart.version
    ));
    let reason = if done.action == Action::Install { INSTALL_FAILED } else { UPGRADE_FAILED };
    draft.report(RELEASED, false, reason, message);
    // An attempt without a revision has changed nothing. It needs no remediation, and uses no retry.
    if added.is_some() {
        policy.count_failure(&mut draft.status);
    }
    added.is_some() && policy.retry_interval().is_none()
}

fn add(draft: &mut Draft<'_>, mut entry: ReleaseSnapshot, wanted: &Wanted) {
    entry.oci_digest.clone_from(&wanted.chart.oci_digest);
    draft.status.history.insert(0, entry);
}

fn observe_inputs(draft: &mut Draft<'_>, wanted: &Wanted) {
    draft.status.observed_post_renderers_digest.clone_from(&wanted.post_renderers_digest);
    draft.status.observed_common_metadata_digest.clone_from(&wanted.common_metadata_digest);
}

fn tested(draft: &mut Draft<'_>, done: &Finished, storage: &Storage) -> bool {
    let (Some(entry), Some(stored)) = (draft.status.history.first_mut(), &storage.latest) else {
        return false;
    };
    entry.test_hooks = Some(stored.selected_tests(&draft.release.spec.test));
    // Helm may have failed before the tests. Results of earlier tests must not count then.
    if done.result.is_err() && !has_failed_test(entry) {
        entry.test_hooks = None;
    }
    let has_ended = is_tested(entry);
    let Err(error) = &done.result else {
        draft.report(TEST_SUCCESS, true, reason::TEST_SUCCEEDED, draft.tests_passed());
        return has_ended;
    };
    let (release, chart) = done.names();
    let message = format!("Helm test failed for release {release} with chart {chart}: {error}");
    draft.report(TEST_SUCCESS, false, TEST_FAILED, message);
    let policy = Policy::active(draft.release, &draft.status);
    if has_ended && !policy.ignores_tests() {
        policy.count_failure(&mut draft.status);
    }
    has_ended && policy.retry_interval().is_none()
}

fn rolled_back(draft: &mut Draft<'_>, done: &Finished, storage: &Storage, version: i64) -> bool {
    let target = draft.status.history.iter().find(|it| it.version == version).cloned();
    let target = target.unwrap_or_default();
    let (release, chart) = names(&target);
    if let Some(stored) = done.added(storage) {
        let entry =
            ReleaseSnapshot { oci_digest: target.oci_digest, ..stored.snapshot("rollback") };
        draft.status.history.insert(0, entry);
    }
    let start = format!("Helm rollback to previous release {release} with chart {chart}");
    match &done.result {
        Ok(_) => {
            draft.report(
                REMEDIATED,
                true,
                reason::ROLLBACK_SUCCEEDED,
                format!("{start} succeeded"),
            );
        }
        Err(it) => {
            draft.report(REMEDIATED, false, ROLLBACK_FAILED, format!("{start} failed: {it}"));
        }
    }
    false
}

fn remediated(draft: &mut Draft<'_>, done: &Finished) -> bool {
    let (release, chart) = done.names();
    let start = format!("Helm uninstall remediation for release {release} with chart {chart}");
    if let Err(error) = &done.result {
        draft.report(
            REMEDIATED,
            false,
            reason::UNINSTALL_FAILED,
            format!("{start} failed: {error}"),
        );
        return false;
    }
    draft.report(REMEDIATED, true, reason::UNINSTALL_SUCCEEDED, format!("{start} succeeded"));
    draft.status.inventory = None;
    if let Some(entry) = draft.status.history.first_mut() {
        entry.status = "uninstalled".into();
        entry.action = "uninstall-remediation".into();
        entry.deleted = Some(kogge_api::whole_seconds(draft.now));
    }
    false
}

fn uninstalled(draft: &mut Draft<'_>, done: &Finished) -> bool {
    let (release, chart) = if done.before.is_some() { done.names() } else { draft.latest() };
    let about = format!("for release {release} with chart {chart}");
    draft.remove(TEST_SUCCESS);
    draft.remove(REMEDIATED);
    if let Err(error) = &done.result {
        let message = format!("Helm uninstall failed {about}: {error}");
        draft.report(RELEASED, false, reason::UNINSTALL_FAILED, message);
        return false;
    }
    let message = format!("Helm uninstall succeeded {about}");
    draft.set(RELEASED, false, reason::UNINSTALL_SUCCEEDED, &message);
    draft.event(false, reason::UNINSTALL_SUCCEEDED, message);
    draft.forget_release();
    true
}

fn left(draft: &mut Draft<'_>, done: &Finished) -> bool {
    let message = format!("Left release {} to the HelmRelease that took it over", done.names().0);
    draft.event(false, RELEASE_LEFT, message);
    for it in [RELEASED, TEST_SUCCESS, REMEDIATED] {
        draft.remove(it);
    }
    draft.forget_release();
    true
}

fn unlocked(draft: &mut Draft<'_>, done: &Finished) -> bool {
    let (release, chart) = done.names();
    let state = done.before.as_ref().map_or("", |it| &it.status);
    let about = format!("Helm release {release} with chart {chart} in {state} state");
    let message = match &done.result {
        Ok(_) => format!("Unlocked {about}"),
        Err(error) => format!("Unlock of {about} failed: {error}"),
    };
    draft.remove(TEST_SUCCESS);
    draft.set(RELEASED, false, reason::PENDING_RELEASE, &message);
    draft.event(done.result.is_err(), reason::PENDING_RELEASE, message);
    done.result.is_ok()
}

fn taken_over(draft: &mut Draft<'_>, done: &Finished, storage: &Storage) -> bool {
    let (release, chart) = done.names();
    let about = format!("release {release} with chart {chart}");
    if let Err(error) = &done.result {
        draft.report(
            RELEASED,
            false,
            TAKEOVER_FAILED,
            format!("Could not take over {about}: {error}"),
        );
        return false;
    }
    let Some(stored) = storage.latest.as_ref().filter(|_| done.added(storage).is_none()) else {
        return false;
    };
    let action = if stored.version == 1 { Action::Install } else { Action::Upgrade };
    let mut entry = stored.snapshot(action.name());
    entry.test_hooks = Some(stored.selected_tests(&draft.release.spec.test));
    if !draft.release.spec.test.enable || has_failed_test(&entry) || !is_tested(&entry) {
        entry.test_hooks = None;
    }
    add(draft, entry, &done.wanted);
    observe_inputs(draft, &done.wanted);
    // The remediation of an install would uninstall a running release after a failed test.
    Action::Upgrade.name().clone_into(&mut draft.status.last_attempted_release_action);
    draft.remove(TEST_SUCCESS);
    draft.remove(REMEDIATED);
    draft.released(action);
    if draft.release.spec.test.enable {
        draft.await_tests();
    }
    draft.event(false, reason::TAKEN_OVER, format!("Took over {about} without an upgrade"));
    true
}

/// A short wait follows a correction too, since another program may undo it at once.
fn corrected(draft: &mut Draft<'_>, done: &Finished) -> bool {
    let (release, _) = done.names();
    match &done.result {
        Ok(objects) => {
            let start = format!("Cluster state of release {release} has been corrected");
            draft.event(false, DRIFT_CORRECTED, format!("{start}:\n{}", objects.join("\n")));
        }
        Err(error) => {
            let message = format!("Failed to correct cluster state of release {release}: {error}");
            draft.event(true, DRIFT_CORRECTION_FAILED, message);
        }
    }
    false
}
