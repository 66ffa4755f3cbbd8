//! Holds the actions of Helm that would reach a cluster which takes no changes now.

use kogge_api::{Message, reason};
use kogge_flux_core::destination::Admitted;
use kogge_model::{command, text::list};
use kogge_placement::audit::fits_any;
use kogge_release::{Action, Obstacle, Stored, Target};
use kogge_sync::gate::{self, Change, Request, Wait};
use serde_json::json;

use super::{ReleaseController, Subject, delivery, inputs::Inputs, kept};

const MOST_NAMED: usize = 5;

impl ReleaseController {
    /// The reason why an action has to wait.
    pub(super) async fn why_held(
        &self,
        subject: &Subject,
        action: Option<Action>,
        inputs: &Inputs,
        stored: Option<&Stored>,
    ) -> Option<Obstacle> {
        if matches!(action, Some(Action::Install | Action::Upgrade))
            && let Some(held) = self.renders.second_flux(subject, &inputs.wanted, stored)
        {
            return Some(held);
        }
        if matches!(action, Some(Action::Install | Action::Upgrade))
            && let Some(held) = self.renders.early_hooks(subject, &inputs.wanted)
        {
            return Some(held);
        }
        if let Some(held) =
            kept::hold(subject, action).or_else(|| delivery::hold(subject, action, inputs, stored))
        {
            return Some(held);
        }
        if let Err(closed) = admit(subject, action) {
            return Some(closed);
        }
        if let Some(paused) = self.renders.pause(subject) {
            return Some(paused);
        }
        if let Some(breach) = subject.to.breach().filter(|_| action.is_none()) {
            return Some(obstacle(breach));
        }
        if let Some(stored) = stored.filter(|_| action == Some(Action::Upgrade))
            && let Some(outside) = self.await_tenant_policy(subject, stored).await
        {
            return Some(outside);
        }
        if let Some((action, stored)) = action.zip(stored)
            && let Some(held) = self.renders.hold(subject, action, &inputs.wanted, stored).await
        {
            return Some(held);
        }
        if action == Some(Action::Upgrade)
            && let Some(early) = self.await_upgrades(subject).await
        {
            return Some(early);
        }
        self.await_windows(subject, action, stored).await
    }

    /// A release for the fleet waits while a TenantPolicy holds one of its objects. That object would
    /// never become ready, so Helm would roll back or uninstall the others.
    async fn await_tenant_policy(&self, subject: &Subject, stored: &Stored) -> Option<Obstacle> {
        let limits = self.hub.tenants.limits_at(&subject.key);
        if subject.to.is_remote() || subject.it.spec.upgrade.disable_wait || limits.is_empty() {
            return None;
        }
        let used = self.clusters_of(subject, stored).await;
        let all = self.hub.fleet.clusters();
        let mut in_use = all.iter().filter(|it| used.contains(&it.name));
        let outside = in_use.find_map(|cluster| limits.cluster_refusal(cluster)).map(|why| {
            format!(
                "{why}, and Helm waits on all clusters of the release; take that cluster out of the \
                 PropagationPolicy"
            )
        });
        gate::obstacle(Request { outside, ..Request::default() }).map(obstacle)
    }

    /// A release for the fleet waits for all its clusters, and runs its hooks on them. Its objects would
    /// not arrive on a closed one, so Helm would fail and roll the others back.
    async fn await_windows(
        &self,
        subject: &Subject,
        action: Option<Action>,
        stored: Option<&Stored>,
    ) -> Option<Obstacle> {
        let spec = &subject.it.spec;
        let fleet = &self.hub.fleet;
        let is_whole = match action.filter(|_| !subject.to.is_remote())? {
            Action::Install => !spec.install.disable_wait || !spec.install.disable_hooks,
            Action::Upgrade => !spec.upgrade.disable_wait || !spec.upgrade.disable_hooks,
            _ => false,
        };
        let wait = |name: &str| gate::decide(&fleet.standing(name), Change::Version).err();
        let is_closed = |name: &str| wait(name).is_some_and(|it| matches!(it, Wait::Closed { .. }));
        let all = fleet.clusters();
        let mut closed: Vec<_> = all.iter().filter(|it| is_whole && is_closed(&it.name)).collect();
        if let Some(stored) =
            stored.filter(|_| !closed.is_empty() && action == Some(Action::Upgrade))
        {
            let used = self.clusters_of(subject, stored).await;
            closed.retain(|it| used.contains(&it.name));
        } else if !closed.is_empty() {
            // The objects are not rendered yet, so a Deployment stands for them.
            let Target { name, namespace, .. } = Target::wanted(&subject.it);
            let sample = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": namespace}});
            let placement = fleet.placement(&sample)?;
            closed.retain(|it| fits_any(&placement, std::slice::from_ref(it)));
        }
        let names = list(closed.iter().map(|it| &it.name), MOST_NAMED);
        let unfreeze = command!("kogge unfreeze {} --for 30m", closed.first()?.name);
        let cause = format!(
            "the release waits until {names} can take changes, since Helm runs its hooks and waits on all its clusters"
        );
        let message = Message::from(cause)
            .advice("for separate windows, give it an instance for each cluster")
            .admin_to("let changes in now", unfreeze);
        Some(Obstacle::new(reason::WAITING_FOR_WINDOW, message))
    }
}

/// Asks the gate of the release's cluster for an action.
pub(super) fn admit(subject: &Subject, action: Option<Action>) -> Result<Admitted, Obstacle> {
    subject.to.admit(change_of(subject, action)).map_err(obstacle)
}

pub(super) fn change_of(subject: &Subject, action: Option<Action>) -> Change {
    match action {
        Some(Action::Install | Action::Upgrade | Action::Test) => subject.to.version,
        Some(Action::Rollback(_)) => Change::Undo,
        Some(Action::Uninstall | Action::UninstallFailed) => Change::Removal,
        None | Some(Action::Leave | Action::Unlock | Action::TakeOver | Action::CorrectDrift) => {
            Change::Repair
        }
    }
}

pub(super) fn obstacle(wait: Wait) -> Obstacle {
    Obstacle::new(wait.reason(), wait)
}
