//! The releases of others, which a plan must not show as effects of its own change.
//!
//! A plan of a change shows the final state of each cluster, in which all waiting releases have arrived. The preview of
//! a request to a rollout compares the hub with an earlier copy, and other rollouts move on meanwhile.

use std::collections::BTreeSet;

use kogge_flux::inputs_on;
use kogge_model::ObjectKey;
use kogge_state::{
    HubState,
    policies::is_parent_kind,
    works::snapshot::{ClusterSnapshot, Snapshot},
};

use super::PlanError;
use crate::sandbox::{
    Sandbox,
    place::Placer,
    render::{Rendered, render},
    scope::Scope,
};

#[derive(Default)]
pub(super) struct Waiting {
    /// The final works of the clusters without the planned change. `None` if nothing waits.
    unchanged: Option<Snapshot>,
    /// The templates and parents that only other rollouts decide on.
    foreign: BTreeSet<ObjectKey>,
}

impl Waiting {
    /// For a request to these rollouts.
    pub fn beside(live: &HubState, asked: &[ObjectKey]) -> Self {
        let hub = &live.hub;
        let rollouts = hub.rollouts.all();
        let (own, others): (Vec<_>, Vec<_>) =
            rollouts.iter().partition(|it| asked.contains(&it.key));
        let own: BTreeSet<&ObjectKey> = own.iter().flat_map(|it| it.objects()).collect();
        let clusters = live.policies.clusters();
        let reads_own = |key: &ObjectKey| {
            let mut inputs = clusters.iter().flat_map(|it| inputs_on(&hub.cache, key, &it.name));
            is_parent_kind(&key.group, &key.kind) && inputs.any(|it| own.contains(&it))
        };
        let others = others.iter().filter(|it| !it.is_for_windows()).flat_map(|it| it.objects());
        let mut foreign: BTreeSet<ObjectKey> = others.cloned().collect();
        foreign.retain(|it| !own.contains(it) && !reads_own(it));
        Self { unchanged: None, foreign }
    }

    pub fn is_foreign(&self, key: &ObjectKey) -> bool {
        self.foreign.contains(key)
    }

    pub async fn of(live: &HubState, scope: &Scope) -> Result<Self, PlanError> {
        let rollouts = live.hub.rollouts.all();
        let waits = |key: &ObjectKey| {
            let staging = live.hub.works.staging(key);
            staging.is_some_and(|found| found.copies.values().any(|it| it.waits.is_some()))
        };
        let templates = kogge_state::templates::all(&live.hub.cache);
        let deleted = rollouts.iter().flat_map(|it| it.objects());
        if !templates.iter().chain(deleted).any(|it| scope.has(it) && waits(it)) {
            return Ok(Self::default());
        }
        let mut unchanged = Sandbox::copy(live).await?;
        unchanged.scope = scope.clone();
        let mut placer = Placer::new(&unchanged);
        placer.add(unchanged.take_staged_deletions());
        placer.settle(&mut unchanged).await?;
        Ok(Self { unchanged: Some(render(&mut unchanged).await?.after), ..Self::default() })
    }

    /// Whether a cluster ends with the same version of an object, with and without the planned change.
    pub fn is_untouched(&self, planned: &Rendered, cluster: &str, key: &ObjectKey) -> bool {
        let version = |works: Option<&ClusterSnapshot>| {
            works?.get(key).map(|it| (it.hash.clone(), it.handling.suspended))
        };
        let after = version(planned.after.get(cluster));
        let is_suspended = after.as_ref().is_some_and(|(_, is_suspended)| *is_suspended);
        self.is_foreign(key)
            || self
                .unchanged
                .as_ref()
                .is_some_and(|it| !is_suspended && version(it.get(cluster)) == after)
    }
}
