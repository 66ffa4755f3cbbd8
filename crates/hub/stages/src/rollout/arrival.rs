//! Finds the clusters that an undo has not reached. Unlike a stage's gate it skips nothing, since a dead
//! cluster or a suspended object still has the bad revision.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kogge_api::{flux::InstanceStage, rollout::Phase};
use kogge_flux::stages::{self, Health, stuck_pods};
use kogge_model::ObjectKey;
use kogge_owners::lineage::inventory;
use kogge_placement::Cluster;
use kogge_state::{
    rollouts::{Rollout, revision::Revision},
    works::staged::outlasts_undo,
};
use kogge_sync::pod::runs_once;
use tokio::time::timeout;

use super::{RolloutController, observed::Presence};
use crate::{
    fleet::FluxFleet,
    rating::{Gate, Rating},
};

/// The time for the requests about one StatefulSet.
const CLUSTER_TIME: Duration = Duration::from_secs(3);

impl RolloutController {
    /// Each cluster that the undo has not reached, with the reason. One that has left the fleet is no longer listed.
    pub(super) fn unreached(&self, rollout: &Rollout) -> BTreeMap<String, Gate> {
        let names = rollout.status.undo.iter().flat_map(|it| &it.clusters);
        let clusters = names.filter_map(|it| self.policies.cluster(it));
        clusters.filter_map(|it| Some((it.name.clone(), self.obstacle(rollout, &it)?))).collect()
    }

    /// Deletes the pods that keep the StatefulSets of these clusters from going back, or else names them.
    pub(super) async fn delete_stuck_pods(
        &self,
        rollout: &Rollout,
        unreached: &mut BTreeMap<String, Gate>,
    ) {
        let undone = rollout.status.undo.as_ref().and_then(|it| rollout.revision(it.revision));
        let Some((sources, revision)) = self.sources.as_ref().zip(undone) else { return };
        for (cluster, gate) in unreached {
            if matches!(gate.rating, Rating::Skipped | Rating::Silent) {
                continue;
            }
            for set in self.stateful_sets(revision, cluster) {
                let deleted =
                    timeout(CLUSTER_TIME, stuck_pods::delete(&sources.flux, cluster, &set));
                // The next check tries again, and the gate has the cause of the wait meanwhile.
                for why in deleted.await.ok().and_then(Result::ok).unwrap_or_default() {
                    gate.reason.push_str(&format!("; {why}"));
                }
            }
        }
    }

    fn stateful_sets(&self, revision: &Revision, cluster: &str) -> BTreeSet<ObjectKey> {
        let is_set = |key: &ObjectKey| key.group == "apps" && key.kind == "StatefulSet";
        let templates = revision.objects.keys().filter(|it| is_set(it));
        let placed = templates.filter(|it| self.hub.works.get(cluster, it).is_some()).cloned();
        let instances = self.parents_in(revision).into_iter().flat_map(|parent| {
            stages::instances_on(&self.hub.cache, &ObjectKey::of(&parent), cluster)
        });
        let applied = instances.flat_map(|it| inventory(&it).filter(is_set).collect::<Vec<_>>());
        placed.chain(applied).collect()
    }

    fn obstacle(&self, rollout: &Rollout, cluster: &Cluster) -> Option<Gate> {
        let cache = &self.hub.cache;
        let number = match &rollout.status.undo {
            // A later revision may have become the stable one meanwhile.
            Some(undo) if rollout.status.phase != Phase::Undone => undo.revision,
            _ => rollout.status.stable_revision,
        };
        let keeps_objects = rollout.keeps_objects(number);
        let Some(stable) = rollout.revision(number) else {
            return Some(Gate::new(
                Rating::Skipped,
                &format!("the Secrets of revision {number} were deleted"),
            ));
        };
        let fleet = FluxFleet::of(&self.state());
        let stage = InstanceStage { revision: number, keeps_objects, ..InstanceStage::default() };
        let parents = self.parents_in(stable);
        let instances = parents.iter().map(|parent| {
            let health = stages::health_after_undo(
                &fleet,
                cache,
                &ObjectKey::of(parent),
                &cluster.name,
                &stage,
            );
            let is_behind = !matches!(health, None | Some(Health::Ready | Health::Unjudged(_)));
            match self.hub.tenants.limits_of(parent).cluster_refusal(cluster) {
                Some(why) if is_behind => Gate::new(Rating::Skipped, &why),
                _ => self.rate_parent(parent, cluster, health),
            }
        });
        // An undo starts no Job.
        let lasting = stable.objects.keys().filter(|it| !runs_once(it));
        let placed = lasting.filter(|it| cache.stored_binding(it).is_some());
        let copies = placed.map(|it| self.rate_template(rollout, it, cluster, number));
        let newest = rollout.revision(rollout.status.revision).filter(|_| !keeps_objects);
        let added = newest
            .iter()
            .flat_map(|it| &it.objects)
            .filter(|(key, it)| it.is_new && !stable.objects.contains_key(key));
        let removals = added.filter_map(|(key, _)| self.open_removal(key, cluster, number));
        let gone = stable.objects.keys().filter(|it| self.presence(it) == Presence::Gone);
        let lost = gone.map(|key| {
            Gate::new(Rating::Skipped, &format!("{key} was deleted on the hub; apply it again"))
        });
        let all = copies.chain(instances).chain(removals).chain(lost);
        all.filter(|it| it.rating != Rating::Empty && !it.rating.is_healthy()).max()
    }

    /// `key` is an object that the undone revision has added. One with data keeps a work, and stays.
    fn open_removal(&self, key: &ObjectKey, cluster: &Cluster, stable: u32) -> Option<Gate> {
        let name = &cluster.name;
        if stages::has_instance(&self.hub.cache, key, name) {
            return Some(
                Gate::new(Rating::Skipped, "it is new, and stays until you delete it on the hub")
                    .about(key, name),
            );
        }
        let works = &self.hub.works;
        let is_rendered = works.staging(key)?.copies.get(name)?.revision == stable;
        let may_exist = !cluster.ready || self.reports.object_on(key, name).is_some();
        let is_open = match works.get(name, key) {
            // An automatic undo has held it.
            Some(work) => work.handling.suspended && !outlasts_undo(key) && may_exist,
            None => may_exist,
        };
        let rating = if cluster.is_dead() { Rating::Skipped } else { Rating::Changing };
        (!is_rendered || is_open)
            .then(|| Gate::new(rating, "it is not deleted yet").about(key, name))
    }
}
