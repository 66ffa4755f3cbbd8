//! Records the result of a run of Helm, and of a release that is as wanted, in its status.

use std::time::Duration;

use kogge_api::{condition::DELIVERED, flux::HelmReleaseStatus};
use kogge_engine::runner::Requeue;
use kogge_flux_removal::{applied::Run, labels, request};
use kogge_release::{Action, Finished, Storage, Stored};
use kogge_sync::canonical;

use super::{ReleaseController, Stop, Subject, delivery, leftovers, rivals, status};

impl ReleaseController {
    /// Adds the result of an action to the status. `subject.it` is as at the start of that action.
    pub(super) async fn record(&self, subject: &Subject, done: &Finished) -> Result<Requeue, Stop> {
        let storage = match self.storage(subject).await {
            // The next reconcile reports the obstacle. The history catches up when it is gone.
            Err(Stop::Blocked(_)) => Storage::default(),
            other => other?,
        };
        let mut plan = kogge_release::record(&subject.it, done, &storage, (self.hub.now)());
        let has_history = !plan.status.history.is_empty();
        let latest = storage.latest.as_ref().filter(|it| has_history && it.status != "uninstalled");
        let mut left = self.renders.left(&subject.key);
        if let Some(stored) = latest {
            let forgotten = self.follow_failures(subject, done.action, stored, &mut plan.status);
            left.extend(Box::pin(forgotten).await?);
            plan.status.inventory = Some(self.inventory(subject, stored).await);
            if done.result.is_ok() && !subject.to.is_remote() {
                self.record_hooks(subject, done.action, stored).await?;
            }
        }
        if done.action == Action::TakeOver {
            // The release was installed before, so its objects are not new.
            let inventory = status::entries(&plan.status).to_vec();
            self.check_placeable(subject, &mut plan.status, &inventory);
        } else {
            self.check_placeable(subject, &mut plan.status, status::entries(&subject.it.status));
        }
        if done.action.needs_helm() && done.action != Action::Test {
            let is_open = done.result.is_ok() && self.renders.is_left_to_gate(&subject.key);
            let found = is_open.then(|| delivery::undelivered(subject, &plan.status)).flatten();
            self.set_finding(subject, &mut plan.status, DELIVERED, found);
        }
        leftovers::record(subject, done.action, left, &mut plan.status).await;
        self.write(subject, &plan).await?;
        self.hub.creations.release(&subject.key);
        self.runs.remove(&subject.key);
        Ok(Some(Duration::ZERO))
    }
}

/// Records that a release is as wanted, and ends its request unless leftovers still wait.
pub(super) async fn record_applied(
    subject: &Subject,
    stored: &Stored,
    revision: &str,
    status: &mut HelmReleaseStatus,
) {
    let Subject { key, to, .. } = subject;
    let owner = &subject.owner();
    let request = &request::of(&to.hub, owner);
    let digest = canonical::hash(stored.manifest.as_bytes());
    let run = Run { owner, request, revision: revision.to_owned(), digest };
    let mut objects = Vec::new();
    if run.is_change() && to.cluster().is_some() {
        objects
            .extend(rivals::located(to, stored.objects(), &stored.namespace).await.into_values());
    }
    status.applied = Some(run.record(to, &objects).await);
    status.cluster_labels = labels::after_run(&to.hub, owner, status.applied.as_ref());
    status.open_request = status.leftovers.is_some().then(|| request.clone());
    if status.leftovers.is_none() {
        to.hub.removals.reset_clock(key);
    }
}
