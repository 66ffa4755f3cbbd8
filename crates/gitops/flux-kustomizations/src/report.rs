//! Writes the status and the events of an attempt.

use kogge_api::{flux::Kustomization, reason};
use kogge_client::Error;
use kogge_engine::events::Event;
use kogge_model::ObjectKey;
use serde_json::{Value, json};

use super::{
    KustomizationController, changes,
    decide::{Attempt, decide},
};

impl KustomizationController {
    pub(super) fn report(
        &self,
        object: &Value,
        revision: &str,
        events: Vec<(bool, &'static str, String)>,
    ) {
        for (warning, reason, message) in events {
            let event = Event::about(object, warning, reason, message);
            self.hub.events.record(event.with_revision(revision));
        }
    }

    /// The commit that an OCI artifact was built from, or `""`.
    pub(super) fn origin_revision(&self, kustomization: &Kustomization, revision: &str) -> String {
        let source = self.files(kustomization).ok();
        let source = source.filter(|it| it.revisions() == revision);
        source.map(|it| it.origin_revision().to_owned()).unwrap_or_default()
    }

    /// Writes the status and the event of an attempt.
    pub(super) async fn report_attempt(
        &self,
        key: &ObjectKey,
        kustomization: &Kustomization,
        object: &Value,
        attempt: &Attempt,
        request: &str,
    ) -> Result<(), Error> {
        let plan = decide(kustomization, attempt, (self.hub.now)());
        let revision = attempt.revision.as_str();
        if let Some((true, reason, error)) = &plan.event {
            tracing::info!(target: "kogge_hub::controllers::kustomization", object = %key, revision, request, reason, error, "an attempt failed");
        } else if !attempt.details.changes.is_empty() {
            tracing::info!(target: "kogge_hub::controllers::kustomization", object = %key, revision, request, "applied a revision");
        }
        if let Some(status) = plan.status {
            kogge_flux_core::live::write_status(&self.hub, key, json!(status)).await?;
        }
        self.changes.clear(key);
        let event = |warning, reason, message| {
            let event = Event::about(object, warning, reason, message);
            event.with_revision(&attempt.revision).with("originRevision", &attempt.origin_revision)
        };
        for (reason, message) in plan.warnings {
            self.hub.events.record(event(true, reason, message));
        }
        if let Some(message) = changes::summary(&attempt.details.changes) {
            self.hub.events.record(event(false, reason::PROGRESSING, message));
        }
        if let Some((warning, reason, message)) = plan.event {
            let event = event(warning, reason, message).as_commit_status();
            if attempt.is_untouched && reason == reason::RECONCILIATION_SUCCEEDED {
                self.hub.events.announce(event);
            } else {
                self.hub.events.record(event);
            }
        }
        Ok(())
    }
}
