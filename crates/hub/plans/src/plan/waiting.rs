//! The releases that wait for a stage or for a window. A plan shows the final state of each cluster, and
//! must not show these as effects of its own change.

use kogge_model::ObjectKey;
use kogge_state::{
    HubState,
    works::snapshot::{ClusterSnapshot, Snapshot},
};

use super::PlanError;
use crate::sandbox::{
    Sandbox,
    place::Placer,
    render::{Rendered, render},
    scope::Scope,
};

/// The final works of the clusters without the planned change. `None` if nothing waits.
#[derive(Default)]
pub(super) struct Waiting(Option<Snapshot>);

impl Waiting {
    pub async fn of(live: &HubState, scope: &Scope) -> Result<Self, PlanError> {
        let rollouts = live.hub.rollouts.all();
        let waits = |key: &ObjectKey| {
            let staging = live.hub.works.staging(key);
            staging.is_some_and(|found| found.copies.values().any(|it| it.waits.is_some()))
        };
        let templates = kogge_state::templates::all(&live.hub.cache);
        let deleted = rollouts.iter().flat_map(|it| it.objects());
        if !templates.iter().chain(deleted).any(|it| scope.has(it) && waits(it)) {
            return Ok(Self(None));
        }
        let mut unchanged = Sandbox::copy(live).await?;
        unchanged.scope = scope.clone();
        let mut placer = Placer::new(&unchanged);
        placer.add(unchanged.take_staged_deletions());
        placer.settle(&mut unchanged).await?;
        Ok(Self(Some(render(&mut unchanged).await?.after)))
    }

    /// Whether a cluster ends with the same version of an object, with and without the planned change.
    pub fn is_untouched(&self, planned: &Rendered, cluster: &str, key: &ObjectKey) -> bool {
        let version = |works: Option<&ClusterSnapshot>| {
            works?.get(key).map(|it| (it.hash.clone(), it.handling.suspended))
        };
        let after = version(planned.after.get(cluster));
        let is_suspended = after.as_ref().is_some_and(|(_, is_suspended)| *is_suspended);
        self.0.as_ref().is_some_and(|it| !is_suspended && version(it.get(cluster)) == after)
    }
}
