//! Gives the cluster of a release the sources that the objects of its chart name.

use kogge_api::{condition, flux::HelmReleaseStatus};
use kogge_engine::events::Event;
use kogge_flux_core::caveats::{self, Caveats};
use kogge_flux_sources::on_cluster;
use kogge_release::{Storage, Stored};

use super::{ReleaseController, Subject};

impl ReleaseController {
    /// A failed revision counts too, since Helm may have waited for an object without its source.
    pub(super) async fn provide_sources(
        &self,
        subject: &Subject,
        storage: &Storage,
        status: &mut HelmReleaseStatus,
    ) -> Caveats {
        // Most charts need nothing, and a search is cheaper than parsing them.
        let may_need = |stored: &&Stored| {
            stored.status != "uninstalled"
                && ["sourceRef", ".toolkit.fluxcd.io/v"]
                    .iter()
                    .any(|it| stored.manifest.contains(it))
        };
        let objects =
            storage.latest.as_ref().filter(may_need).map(Stored::objects).unwrap_or_default();
        let namespace = subject.it.target_namespace();
        let is_repeated =
            !self.renders.has_run(&subject.key) && on_cluster::is_unasked(&subject.object);
        let provided = on_cluster::provide(
            &subject.to,
            &subject.object,
            objects.iter().collect(),
            namespace,
            is_repeated,
        )
        .await;
        let found = [(condition::PREREQUISITES, provided)].into();
        let generation = subject.it.metadata.generation;
        for (reason, message) in
            caveats::report(&mut status.conditions, &found, generation, (self.hub.now)())
        {
            self.hub.events.record(Event::about(&subject.object, true, reason, message));
        }
        found
    }
}
