//! Ends a failing install or upgrade once a newer change waits behind it.
//!
//! Helm would wait for the broken pods until its timeout. A run whose pods are only slow goes on.

use kogge_api::flux::{HelmRelease, InstanceStage};
use kogge_client::Error;
use kogge_flux_core::{context::Delivery, live, stages};
use kogge_model::ObjectKey;
use kogge_release::hooks::is_hook;
use kogge_sync::{gate::Wait, pod::runs_once, status::is_finished};
use serde_json::json;

use super::{ReleaseController, Subject, runs::Progress};

impl ReleaseController {
    /// Returns whether a newer change waits for the run.
    pub(super) async fn supervise_instance(
        &self,
        key: &ObjectKey,
        release: &HelmRelease,
        progress: Option<&Progress>,
    ) -> bool {
        let Some(Progress::Running(started, _)) = progress else { return false };
        if !self.is_overtaken(started, release).await {
            return false;
        }
        let is_undo = InstanceStage::of_metadata(&release.metadata).is_some_and(|it| it.is_undo);
        if is_undo || live::has_fault(&*self.hub.fleet, key) {
            self.runs.end_if_safe(key);
        }
        true
    }

    /// Reports a run for the instance's present revision, which has the same chart and spec as the one at its start.
    /// Otherwise the stage would wait for Helm's end without its timeout.
    pub(super) async fn follow_renumbering(
        &self,
        key: &ObjectKey,
        release: &mut HelmRelease,
    ) -> Result<(), Error> {
        let stage = InstanceStage::of_metadata(&release.metadata).filter(|it| !it.is_undo);
        let run = release
            .status
            .stage
            .as_ref()
            .zip(stage)
            .filter(|(run, stage)| run.revision < stage.revision);
        let Some(sources) = run.map(|(run, _)| run.sources.clone()) else { return Ok(()) };
        let status = &mut release.status;
        status.stage =
            stages::report(&mut status.conditions, &release.metadata, &sources, (self.hub.now)());
        live::write_status(&self.hub, key, json!(status)).await.map(drop)
    }

    /// Also records whether a hook waits for a closed cluster.
    pub(super) async fn supervise_templates(&self, subject: &Subject, started: &HelmRelease) {
        let mut is_failing = false;
        let mut hook_waits = false;
        for template in self.awaited(started) {
            let Delivery { wait, is_failing: fails, .. } = self.hub.fleet.delivery(&template);
            if !is_hook(&template) {
                is_failing |= fails;
            } else if runs_once(&ObjectKey::of(&template)) && !is_finished(&template) {
                hook_waits |= !fails && matches!(wait, Some(Wait::Closed { .. }));
            }
        }
        self.renders.set_hook_waits(&subject.key, hook_waits);
        if is_failing && self.is_overtaken(started, &subject.it).await {
            self.runs.end_if_safe(&subject.key);
        }
    }

    async fn is_overtaken(&self, started: &HelmRelease, release: &HelmRelease) -> bool {
        let running = &started.status.last_attempted_revision;
        let [was_kept, kept] =
            [started, release].map(|it| InstanceStage::kept_release(&it.metadata));
        started.metadata.generation != release.metadata.generation
            || was_kept != kept
            || self.wanted_version(release).await.is_some_and(|it| it != *running)
    }
}
