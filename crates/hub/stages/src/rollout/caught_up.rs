//! Releases each part of a cluster that is [ahead](kogge_state::ahead), once the hub has caught up with it.

use kogge_api::flux::{Instance, InstanceStage};
use kogge_client::Error;
use kogge_engine::runner::Requeue;
use kogge_flux::{Fleet as _, stages};
use kogge_model::{ObjectKey, object};
use kogge_placement::Cluster;
use kogge_state::{
    ahead::{self, Ahead},
    policies::is_parent_kind,
    rollouts::windows_key,
};
use kogge_sync::gate::Held;

use super::{CHECK_INTERVAL, RolloutController};
use crate::fleet::FluxFleet;

impl RolloutController {
    /// Removes each cause from the mark once the hub would no longer roll its objects back. A cause stays
    /// while another one holds some of its objects, since its stage could not become healthy meanwhile.
    pub(super) async fn reconcile_ahead(&self, name: &str) -> Result<Requeue, Error> {
        let mark = Ahead::stored(&self.hub, name).filter(|it| !it.is_empty());
        let Some((mut mark, cluster)) = mark.zip(self.policies.cluster(name)) else {
            return Ok(None);
        };
        let waiting = self.waiting_parts(&mut mark, &cluster);
        let stays = |part: Option<&Held>| {
            waiting.iter().any(|other| part.zip(other.as_ref()).is_none_or(|(a, b)| a.overlaps(b)))
        };
        mark.revisions.retain(|it| stays(it.held.as_ref()));
        mark.until_open &= stays(mark.held_until_open.as_ref());
        mark.held_until_open = mark.held_until_open.filter(|_| mark.until_open);
        let mark = Some(&mark).filter(|it| !it.is_empty());
        ahead::write(&self.hub, name, mark).await?;
        Ok(mark.map(|_| CHECK_INTERVAL))
    }

    /// The parts whose own cause lasts. Records the parents that block in the mark.
    fn waiting_parts(&self, mark: &mut Ahead, cluster: &Cluster) -> Vec<Option<Held>> {
        let rollouts = &self.hub.rollouts;
        let mut waiting = Vec::new();
        for outdated in &mut mark.revisions {
            let assigned = rollouts.get(&outdated.rollout).and_then(|it| it.revision_on(cluster));
            let is_behind = assigned.is_some_and(|it| it <= outdated.number);
            let blocker =
                || self.outdated_parent(cluster, &outdated.rollout, outdated.held.as_ref());
            outdated.blocked_by = if is_behind { None } else { blocker() };
            if is_behind
                || outdated.blocked_by.is_some()
                || !self.has_current_works(cluster, &outdated.rollout)
            {
                waiting.push(outdated.held.clone());
            }
        }
        let windows = windows_key();
        let is_open = || {
            !self.is_closed(&cluster.name)
                && rollouts.get(&windows).is_none_or(|it| it.passes(&cluster.name))
                && self.has_current_works(cluster, &windows)
                && self.outdated_parent(cluster, &windows, mark.held_until_open.as_ref()).is_none()
        };
        if mark.until_open && !is_open() {
            waiting.push(mark.held_until_open.clone());
        }
        waiting
    }

    /// Whether the cluster's works of a rollout are rendered from the revision that it has now.
    fn has_current_works(&self, cluster: &Cluster, rollout: &ObjectKey) -> bool {
        let name = &cluster.name;
        let assigned = self.hub.rollouts.get(rollout).and_then(|it| it.revision_on(cluster));
        let templates = self.hub.cache.templates_on(name);
        let stagings = templates.iter().filter_map(|it| self.hub.works.staging(it));
        stagings
            .filter(|it| it.rollout == *rollout)
            .all(|staging| staging.copies.get(name).is_none_or(|it| Some(it.revision) == assigned))
    }

    /// A held parent whose instance still has an earlier revision than its stage.
    fn outdated_parent(
        &self,
        cluster: &Cluster,
        rollout: &ObjectKey,
        held: Option<&Held>,
    ) -> Option<ObjectKey> {
        let cache = &self.hub.cache;
        let fleet = FluxFleet::of(&self.state());
        let rollout = self.hub.rollouts.get(rollout);
        let matters = |key: &ObjectKey| {
            held.is_none_or(|it| it.covers(key))
                && rollout.as_ref().is_none_or(|it| it.objects().any(|own| own == key))
        };
        let is_outdated = |key: &ObjectKey| {
            let name = Instance::name_on_hub(&key.name, &cluster.name);
            let instance = cache.value(&ObjectKey { name, ..key.clone() })?;
            let parent = cache.value(key).filter(stages::may_run)?;
            let written =
                InstanceStage::of(&instance).filter(|_| !object::is_deleting(&instance))?;
            let assigned = fleet.staged(&parent, cluster);
            Some(
                assigned
                    .is_none_or(|it| it.parent.is_some() && it.stage.revision != written.revision),
            )
        };
        let parents = cache.keys(|(group, kind)| is_parent_kind(group, kind));
        parents.into_iter().find(|it| matters(it) && is_outdated(it) == Some(true))
    }
}
