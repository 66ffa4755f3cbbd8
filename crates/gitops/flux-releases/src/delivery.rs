//! Keeps the waits at the gate out of Helm's timeout, for a release of the fleet.
//!
//! Helm waits for an object only until its first stage is healthy, and not for a closed cluster. The
//! condition `Delivered` then keeps the release from being ready until all clusters run it.

use kogge_api::{
    Condition,
    condition::DELIVERED,
    find_condition,
    flux::{HelmRelease, HelmReleaseStatus},
    placing::origin,
    reason,
};
use kogge_flux_core::{context::Delivery, destination::Destination};
use kogge_model::ObjectKey;
use kogge_release::{Action, Obstacle, Stored, hooks::is_hook};
use kogge_sync::{
    health::{State, health},
    inventory::key,
};
use serde_json::Value;

use super::{Subject, inputs::Inputs, status::entries, windows::obstacle};

/// Whether Helm need not wait for an object that is not ready on the hub.
pub(super) fn is_left_to_gate(to: &Destination, release: &ObjectKey, live: &Value) -> bool {
    if to.is_remote() || is_hook(live) || origin(live) != Some((&release.namespace, &release.name))
    {
        return false;
    }
    // The cache may be behind Helm's watch.
    let stored = to.hub.cache.value(&ObjectKey::of(live));
    let stored = stored.filter(|it| it["metadata"]["generation"] == live["metadata"]["generation"]);
    health(live, (to.hub.now)()).state != State::Current
        && stored.is_some_and(|it| to.hub.fleet.delivery(&it).is_left_to_gate)
}

/// The condition of a release that some cluster lacks, or that is not healthy on one.
pub(super) fn undelivered(subject: &Subject, status: &HelmReleaseStatus) -> Option<Condition> {
    let all = deliveries(subject, status);
    if let Some(wait) = all.iter().find_map(|it| it.wait.as_ref()) {
        return Some(wait.condition(DELIVERED, false));
    }
    let why = all.into_iter().find_map(|it| it.unready)?;
    Some(Condition::new(DELIVERED, false, reason::PROGRESSING, why))
}

/// Like [`undelivered`], but only as long as that lasts after a run of Helm.
pub(super) fn still_undelivered(subject: &Subject) -> Option<Condition> {
    let status = &subject.it.status;
    find_condition(&status.conditions, DELIVERED).and_then(|_| undelivered(subject, status))
}

/// Holds the tests until all clusters run the release, and an upgrade that would only end an undo.
pub(super) fn hold(
    subject: &Subject,
    action: Option<Action>,
    inputs: &Inputs,
    stored: Option<&Stored>,
) -> Option<Obstacle> {
    let Subject { it: release, to, .. } = subject;
    match action.filter(|_| !to.is_remote())? {
        Action::Test => {
            let message = still_undelivered(subject)?.to_message();
            Some(Obstacle::new(reason::WAITING_FOR_STAGE, message.after("the tests wait: ")))
        }
        Action::Upgrade if has_only_new_version(release, inputs, stored?) => {
            let all = deliveries(subject, &release.status);
            all.into_iter().find(|it| it.is_undone)?.wait.map(obstacle)
        }
        _ => None,
    }
}

/// Whether a commit has given the chart a new version, and has changed neither its files nor its values.
fn has_only_new_version(release: &HelmRelease, inputs: &Inputs, stored: &Stored) -> bool {
    stored.chart_version != inputs.wanted.chart.version
        && stored.inputs == Some(inputs.wanted.inputs())
        && inputs.origin.files() == Some(&release.status.chart_files)
}

fn deliveries(subject: &Subject, status: &HelmReleaseStatus) -> Vec<Delivery> {
    let hub = &subject.to.hub;
    let templates = entries(status).iter().filter_map(key).filter_map(|it| hub.cache.value(&it));
    templates.map(|it| hub.fleet.delivery(&it)).collect()
}
