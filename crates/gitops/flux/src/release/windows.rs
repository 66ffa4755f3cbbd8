//! Holds the actions of Helm that would reach a cluster which takes no changes now.

use kogge_model::text::list;
use kogge_placement::audit::fits_any;
use kogge_release::{Action, Obstacle, Stored, Target};
use serde_json::json;

use super::{ReleaseController, Subject};
use crate::destination::Place;

const REASON: &str = "WaitingForWindow";
const MOST_NAMED: usize = 5;

impl ReleaseController {
    /// A release for the fleet waits for all its clusters, and runs its hooks on them. Its objects would
    /// not arrive on a closed one, so Helm would fail and roll the others back.
    pub(super) async fn await_windows(
        &self,
        subject: &Subject,
        action: Option<Action>,
        stored: Option<&Stored>,
    ) -> Option<Obstacle> {
        let (spec, fleet) = (&subject.it.spec, &self.hub.fleet);
        let is_whole = match action.filter(|_| !subject.to.is_remote())? {
            Action::Install => !spec.install.disable_wait || !spec.install.disable_hooks,
            Action::Upgrade => !spec.upgrade.disable_wait || !spec.upgrade.disable_hooks,
            _ => false,
        };
        let all = fleet.clusters();
        let mut closed: Vec<_> =
            all.iter().filter(|it| is_whole && fleet.is_closed(&it.name)).collect();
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
        let message = format!(
            "the release waits until {names} can take changes, since Helm runs its hooks and waits on all its clusters; \
             for separate windows, give it an instance for each cluster"
        );
        (!closed.is_empty()).then(|| Obstacle::new(REASON, message))
    }

    /// An instance stays on its cluster until that takes changes.
    pub(super) fn check_removal(&self, subject: &Subject) -> Result<(), Obstacle> {
        match &subject.to.place {
            Place::Cluster(name) if self.hub.fleet.is_closed(name) => Err(Obstacle::new(
                REASON,
                format!("the uninstall waits until {name} can take changes"),
            )),
            _ => Ok(()),
        }
    }
}
