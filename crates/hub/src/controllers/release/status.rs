//! Writes the status, the events and the finalizer of a HelmRelease.

use kogge_api::flux::HelmReleaseStatus;
use kogge_client::Error;
use kogge_model::locks;
use kogge_release::Plan;
use serde_json::json;

use super::{API_VERSION, KIND, ReleaseController, Subject};
use crate::{controllers::source::Unsupported, engine::events::Event};

/// Keeps a HelmRelease until its release is uninstalled, as in Flux.
const FINALIZER: &str = "finalizers.fluxcd.io";

impl ReleaseController {
    pub(super) async fn write(&self, subject: &Subject, plan: &Plan) -> Result<(), Error> {
        let mut status = plan.status.clone();
        let (generation, now) = (subject.it.metadata.generation, (self.hub.now)());
        Unsupported::of(KIND, &subject.object["spec"]).report(
            &mut status.conditions,
            generation,
            now,
        );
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

    pub(super) async fn write_status(
        &self,
        subject: &Subject,
        status: &HelmReleaseStatus,
    ) -> Result<(), Error> {
        if let Some(written) =
            self.hub.replace_status(API_VERSION, &subject.key, &json!(status)).await?
        {
            // The next reconcile builds on the status that it finds in the cache.
            self.hub.revisions.reached(&written).await;
        }
        Ok(())
    }

    /// Adds the finalizer.
    pub(super) async fn hold(&self, subject: &Subject) -> Result<(), Error> {
        let mut all = subject.it.metadata.finalizers.clone();
        all.extend((!all.iter().any(|it| it == FINALIZER)).then(|| FINALIZER.to_owned()));
        self.set_finalizers(subject, all).await
    }

    /// Removes the finalizer.
    pub(super) async fn let_go(&self, subject: &Subject) -> Result<(), Error> {
        let mut all = subject.it.metadata.finalizers.clone();
        all.retain(|it| it != FINALIZER);
        self.set_finalizers(subject, all).await
    }

    async fn set_finalizers(&self, subject: &Subject, all: Vec<String>) -> Result<(), Error> {
        let (key, metadata) = (&subject.key, &subject.it.metadata);
        if all == metadata.finalizers {
            return Ok(());
        }
        let patch =
            json!({"metadata": {"finalizers": all, "resourceVersion": metadata.resource_version}});
        let resource = self.hub.resource(API_VERSION, KIND).await?;
        self.hub.client.merge(&resource, &key.namespace, &key.name, None, &patch).await.map(drop)
    }
}
