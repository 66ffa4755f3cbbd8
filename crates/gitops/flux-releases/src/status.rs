//! Writes the status, the events and the finalizer of a HelmRelease.

use kogge_api::{
    Condition, condition, find_condition,
    flux::{HelmRelease, HelmReleaseStatus, InventoryEntry},
    reason, set_condition,
};
use kogge_client::Error;
use kogge_engine::{events::Event, runner::Requeue};
use kogge_flux_core::rules::placeable::{self, Before, NEVER_PLACED, PLACEABLE};
use kogge_flux_sources::source::Unsupported;
use kogge_model::{ObjectKey, locks, text::list, well_known::FLUX_FINALIZER};
use kogge_release::Plan;
use serde_json::json;

use super::{
    API_VERSION, KIND, ReleaseController, Subject,
    hooks::{HOOKS_MISSED, HOOKS_RAN},
    runs::LONG_QUEUE,
};

const MOST_NAMED: usize = 5;

impl ReleaseController {
    pub(super) async fn write(&self, subject: &Subject, plan: &Plan) -> Result<(), Error> {
        let mut status = plan.status.clone();
        let generation = subject.it.metadata.generation;
        let now = (self.hub.now)();
        Unsupported::of(KIND, &subject.object["spec"]).report(
            &mut status.conditions,
            generation,
            now,
        );
        if find_condition(&status.conditions, condition::READY).is_some_and(Condition::is_true) {
            // A change that waited for other owners may have been reverted without a run of Helm.
            self.hub.creations.withdraw(&subject.key);
        }
        lower_ready(&mut status, &subject.it.status, now);
        self.write_status(subject, &status).await?;
        let mut waits = locks::lock(&self.waits);
        waits.remove(&subject.key);
        waits.extend(plan.wait.map(|it| (subject.key.clone(), it)));
        let latest =
            status.history.first().filter(|it| it.chart_version == status.last_attempted_revision);
        for it in &plan.events {
            let event = Event::about(&subject.object, it.warning, it.reason, it.message.clone())
                .with_revision(&status.last_attempted_revision)
                .with("token", &status.last_attempted_config_digest)
                .with("oci-digest", &status.last_attempted_revision_digest)
                .with("app-version", latest.map_or("", |it| &it.app_version));
            self.hub.events.record(event);
        }
        Ok(())
    }

    /// Reports the objects that no cluster can get. `inventory` has those that are not new.
    pub(super) fn check_placeable(
        &self,
        subject: &Subject,
        status: &mut HelmReleaseStatus,
        inventory: &[InventoryEntry],
    ) {
        let before = Before { conditions: &subject.it.status.conditions, inventory };
        let allow = subject.it.metadata.annotations.get(placeable::ALLOW);
        let placed = kogge_flux_core::system_objects::placed(&self.hub, entries(status));
        let found = placeable::check(&subject.key, entries(status), &placed, &before, allow);
        let found = found.filter(|_| !subject.to.is_remote());
        self.set_finding(subject, status, PLACEABLE, found);
    }

    /// Sets or removes a condition about a fault of the release on the clusters. A new one is an
    /// event too. The state machine does not read it, so it starts no remediation.
    pub(super) fn set_finding(
        &self,
        subject: &Subject,
        status: &mut HelmReleaseStatus,
        kind: &'static str,
        found: Option<Condition>,
    ) {
        let Some(found) = found else { return status.conditions.retain(|it| it.kind != kind) };
        let reason = match kind {
            PLACEABLE => Some(NEVER_PLACED),
            HOOKS_RAN => Some(HOOKS_MISSED),
            condition::HOOKS_STAGED => Some(reason::HOOKS_NOT_STAGED),
            condition::CAPABILITIES_KEPT => Some(reason::API_WITHHELD),
            // The rollout has the events about its stages.
            _ => None,
        };
        if let Some(reason) = reason
            && find_condition(&status.conditions, kind).is_none_or(|it| it.message != found.message)
        {
            self.hub.events.record(Event::about(
                &subject.object,
                true,
                reason,
                found.message.clone(),
            ));
        }
        let found = found.observed(subject.it.metadata.generation);
        set_condition(&mut status.conditions, found, (self.hub.now)());
    }

    pub(super) async fn write_status(
        &self,
        subject: &Subject,
        status: &HelmReleaseStatus,
    ) -> Result<(), Error> {
        kogge_flux_core::live::write_status(&self.hub, &subject.key, json!(status)).await.map(drop)
    }

    /// Names the releases for whose end a queued run waits. Other tenants appear only as their
    /// namespaces.
    pub(super) async fn report_turn(
        &self,
        key: &ObjectKey,
        release: HelmRelease,
    ) -> Result<Requeue, Error> {
        let ahead = self.runs.ahead_of(key);
        let name = |other: &ObjectKey| {
            if other.namespace == key.namespace {
                other.name.clone()
            } else if self.hub.tenants.is_tenant(&key.namespace) {
                format!("those of namespace {}", other.namespace)
            } else {
                format!("{}/{}", other.namespace, other.name)
            }
        };
        let names: std::collections::BTreeSet<_> = ahead.iter().flatten().map(name).collect();
        let names = Vec::from_iter(names);
        let wait = (!names.is_empty())
            .then(|| format!("it waits for its turn behind {}", list(&names, MOST_NAMED)))
            .or_else(|| self.runs.waiting_change(key, &release));
        let mut status = release.status.clone();
        kogge_release::awaits_objects(&mut status, wait.as_deref());
        if status != release.status {
            kogge_flux_core::live::write_status(&self.hub, key, json!(status)).await?;
        }
        Ok(ahead.map(|_| LONG_QUEUE))
    }

    /// Adds the finalizer.
    pub(super) async fn hold(&self, subject: &Subject) -> Result<(), Error> {
        let mut all = subject.it.metadata.finalizers.clone();
        all.extend((!all.iter().any(|it| it == FLUX_FINALIZER)).then(|| FLUX_FINALIZER.to_owned()));
        self.set_finalizers(subject, all).await
    }

    /// Removes the finalizer.
    pub(super) async fn let_go(&self, subject: &Subject) -> Result<(), Error> {
        let mut all = subject.it.metadata.finalizers.clone();
        all.retain(|it| it != FLUX_FINALIZER);
        self.set_finalizers(subject, all).await
    }

    async fn set_finalizers(&self, subject: &Subject, all: Vec<String>) -> Result<(), Error> {
        let key = &subject.key;
        let metadata = &subject.it.metadata;
        if all == metadata.finalizers {
            return Ok(());
        }
        let patch =
            json!({"metadata": {"finalizers": all, "resourceVersion": metadata.resource_version}});
        let resource = self.hub.resource(API_VERSION, KIND).await?;
        self.hub.client.merge(&resource, &key.namespace, &key.name, None, &patch).await.map(drop)
    }
}

pub(super) fn entries(status: &HelmReleaseStatus) -> &[InventoryEntry] {
    status.inventory.as_ref().map_or(&[], |it| &it.entries)
}

/// Makes a release not ready that Helm has completed, but that is incomplete on a cluster.
fn lower_ready(status: &mut HelmReleaseStatus, before: &HelmReleaseStatus, now: jiff::Timestamp) {
    let is_fault = |found: &&Condition| {
        found.kind == condition::DELIVERED
            || [NEVER_PLACED, HOOKS_MISSED].contains(&found.reason.as_str())
    };
    let fault =
        status.conditions.iter().filter(is_fault).find(|it| it.kind != condition::READY).cloned();
    let ready = status.conditions.iter_mut().find(|it| it.kind == condition::READY && it.is_true());
    let (Some(ready), Some(fault)) = (ready, fault) else { return };
    let kind = ready.kind.clone();
    let observed_generation = ready.observed_generation;
    // The time of the transition stays while the fault lasts.
    if let Some(old) = find_condition(&before.conditions, condition::READY) {
        ready.clone_from(old);
    }
    set_condition(&mut status.conditions, Condition { kind, observed_generation, ..fault }, now);
}
