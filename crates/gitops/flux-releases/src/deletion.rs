//! Uninstalls the release of a deleted HelmRelease, and then lets the object go.

use kogge_api::{condition, find_condition, flux::HelmRelease, reason};
use kogge_engine::{events::Event, runner::Requeue};
use kogge_flux_core::destination::Place;
use kogge_flux_removal as removal;
use kogge_model::well_known::APPROVE_DELETIONS;
use kogge_release::{Action, Carried, Obstacle, Storage};

use super::{
    ReleaseController, Stop, Subject, children, leftovers, staged_hooks::hold_uninstall,
    succession, windows,
};

impl ReleaseController {
    pub(super) async fn finish(&self, subject: &mut Subject) -> Result<Requeue, Stop> {
        let keeps_objects = removal::keeps_objects(&self.hub, &subject.owner());
        if !keeps_objects && let Some(storage) = self.last_storage(subject).await? {
            let plan = self.decide(subject, None, &storage, &[]);
            let uninstalls = plan.action.is_some() || plan.wait.is_some();
            if uninstalls {
                windows::admit(subject, Some(Action::Uninstall))?;
                let held = storage.latest.as_ref().and_then(|it| hold_uninstall(subject, it));
                held.map_or(Ok(()), Err)?;
            }
            succession::await_successor(subject, uninstalls)?;
            if uninstalls {
                leftovers::await_others(subject, true).await?;
                return Box::pin(self.apply(subject, plan, None, &storage)).await;
            }
        }
        if !keeps_objects {
            leftovers::await_others(subject, false).await?;
            let mut status = subject.it.status.clone();
            // After a failure the data only stays, so that holds no removal.
            let _ = leftovers::sweep(subject, &mut status).await;
            let pruned = find_condition(&status.conditions, condition::PRUNED);
            if let Some(wait) = pruned.filter(|it| it.reason == reason::WAITING_FOR_STAGE) {
                return Err(Obstacle::new(reason::WAITING_FOR_STAGE, wait.to_message()).into());
            }
            leftovers::await_end(subject).await?;
            children::write(subject, &Carried::default(), &mut status).await?;
        }
        // The hub suspends the instances of a cluster that has left.
        if !keeps_objects || matches!(subject.to.place, Place::Cluster(_)) {
            self.delete_chart(&subject.it).await?;
        }
        self.let_go(subject).await?;
        Ok(None)
    }

    /// The storage of a deleted HelmRelease. `None` if there is no release, or if it has to stay.
    async fn last_storage(&self, subject: &Subject) -> Result<Option<Storage>, Stop> {
        let Subject { it, to, .. } = subject;
        // As in Flux, the objects stay if their ServiceAccount is gone.
        let is_orphaned = || !self.hub.tenants.exists(&to.identity) || self.is_orphaned(subject);
        if it.status.storage_namespace.is_empty() || !to.is_remote() && is_orphaned() {
            return Ok(None);
        }
        let obstacle = match self.storage(subject).await {
            Err(Stop::Blocked(obstacle)) if to.is_remote() => obstacle,
            found => return found.map(Some),
        };
        if !to.gives_up(&it.metadata, obstacle.reason == reason::ACCESS_DENIED).await {
            return Err(obstacle.into());
        }
        let message = format!("the release stays on {}: {}", to.place, obstacle.message);
        self.hub.events.record(Event::about(
            &subject.object,
            true,
            reason::UNINSTALL_FAILED,
            message,
        ));
        Ok(None)
    }

    /// Reports the finalizer for which Helm waits on a cluster. An approval ends that wait.
    pub(super) async fn supervise_uninstall(
        &self,
        subject: &Subject,
        started: &HelmRelease,
    ) -> Result<(), Stop> {
        if started.metadata.deletion_timestamp.is_none() {
            return Ok(());
        }
        if subject.is_approved() && !started.metadata.annotations.contains_key(APPROVE_DELETIONS) {
            self.runs.set_obstacle(&subject.key, None, true);
        }
        Ok(leftovers::await_end(subject).await?)
    }
}
