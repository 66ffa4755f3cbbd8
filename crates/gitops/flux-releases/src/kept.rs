//! Keeps an instance on the release that it has taken over from templates, until its stage has the next one.

use kogge_api::{
    flux::{DriftMode, HelmRelease, InstanceStage},
    reason,
};
use kogge_release::{Action, Obstacle, Storage};

use super::{ReleaseController, Stop, Subject, inputs::Inputs};

impl ReleaseController {
    /// The version of the chart that a release should have now. `None` if its source does not give that chart.
    pub(super) async fn wanted_version(&self, release: &HelmRelease) -> Option<String> {
        match InstanceStage::kept_release(&release.metadata) {
            Some(kept) => Some(kept.chart_version),
            None => self.chart(release).await.ok().map(|(chart, _)| chart.version),
        }
    }

    /// Replaces the wanted release if the instance's revision names one.
    pub(super) async fn keep_release(
        &self,
        subject: &mut Subject,
        inputs: &mut Inputs,
        storage: &Storage,
    ) -> Result<(), Stop> {
        let Some(kept) = InstanceStage::kept_release(&subject.it.metadata) else { return Ok(()) };
        let stored = match storage.latest.as_ref().filter(|it| it.version == kept.version) {
            Some(latest) => Some(latest.clone()),
            None => self.revision(subject, kept.version).await?,
        };
        let stored = stored
            .filter(|it| it.digest() == kept.digest)
            .ok_or_else(|| awaits_next("Helm's history on the cluster lacks it"))?;
        inputs.wanted.keep(&stored);
        inputs.revision = kept.chart_version;
        // The spec may be that of the next revision.
        subject.it.spec.test.enable = false;
        // The overrides of the templates are not in the manifest, so a repair would take them away.
        subject.it.spec.drift_detection.mode = DriftMode::Disabled;
        subject.object["spec"]["driftDetection"]["mode"] = "disabled".into();
        Ok(())
    }
}

/// Holds a rollback that would give the cluster objects which it has never run.
pub(super) fn hold(subject: &Subject, action: Option<Action>) -> Option<Obstacle> {
    let kept = InstanceStage::kept_release(&subject.it.metadata)?;
    (matches!(action, Some(Action::Rollback(_))) && !kept.overridden_on.is_empty())
        .then(|| awaits_next("Helm's record lacks the overrides of its templates"))
}

fn awaits_next(cause: &str) -> Obstacle {
    let message = format!(
        "the cluster cannot get the release from before the switch, since {cause}; it waits for the next revision"
    );
    Obstacle::new(reason::WAITING_FOR_STAGE, message)
}
