//! Keeps an instance on the release that it has taken over from templates, until its stage has the next one.

use kogge_api::{
    flux::{DriftMode, InstanceStage},
    reason,
};
use kogge_release::{Obstacle, Wanted};

use super::{ReleaseController, Stop, Subject};

impl ReleaseController {
    /// Replaces the wanted release if the instance's revision names one.
    pub(super) async fn keep_release(
        &self,
        subject: &mut Subject,
        wanted: &mut Wanted,
    ) -> Result<(), Stop> {
        let Some(version) = InstanceStage::kept_release(&subject.it.metadata) else {
            return Ok(());
        };
        let Some(stored) = self.revision(subject, version).await? else {
            let why = format!(
                "the cluster lacks revision {version} of the release from before the switch, so it waits for the next one"
            );
            return Err(Obstacle::new(reason::WAITING_FOR_STAGE, why).into());
        };
        wanted.keep(&stored);
        // The overrides of the templates are not in the manifest, so a repair would take them away.
        subject.it.spec.drift_detection.mode = DriftMode::Disabled;
        subject.object["spec"]["driftDetection"]["mode"] = "disabled".into();
        Ok(())
    }
}
