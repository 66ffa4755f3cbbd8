//! Finds the clusters that are [ahead](kogge_state::ahead) of a restored hub, and releases them.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::flux::{Instance, InstanceStage};
use kogge_client::Error;
use kogge_engine::runner::Requeue;
use kogge_flux::{Fleet as _, stages};
use kogge_model::{ObjectKey, object};
use kogge_placement::Cluster;
use kogge_state::{
    ahead::{self, Ahead, Marks, OutdatedRevision},
    policies::is_parent_kind,
    rollouts::{Rollout, revision::Revision, windows_key},
};

use super::{CHECK_INTERVAL, RolloutController};
use crate::fleet::FluxFleet;

/// The comparison of one cluster with the objects that a restored hub would give it. The keys are
/// those of templates, and of the parents of instances.
#[derive(Default)]
pub struct Comparison {
    /// The hub would change or delete their objects.
    pub differing: BTreeSet<ObjectKey>,
    /// The cluster lacks some of their objects, or the hub could not compare them.
    pub doubtful: BTreeSet<ObjectKey>,
    /// The templates that the hub would create there.
    pub missing: BTreeSet<ObjectKey>,
    /// The copies of templates that the cluster has.
    pub live: BTreeSet<ObjectKey>,
}

impl Comparison {
    /// Whether the cluster may run a revision of this rollout that the hub has lost.
    fn concerns(&self, rollout: &Rollout, present: &Revision) -> bool {
        let is_stored =
            |key: &ObjectKey| rollout.revisions.values().any(|it| it.objects.contains_key(key));
        // The next revision would count it as an object that no stage has yet, and remove it there.
        let is_added = |key: &ObjectKey| {
            !rollout.is_for_windows() && present.objects.contains_key(key) && !is_stored(key)
        };
        let is_retired = |key: &ObjectKey| is_stored(key) && !present.objects.contains_key(key);
        self.differing.union(&self.doubtful).any(is_stored)
            || self.live.iter().any(is_added)
            || self.missing.iter().any(is_retired)
    }
}

impl RolloutController {
    /// `compared` lacks the clusters that could not be read.
    pub fn clusters_ahead(&self, compared: &BTreeMap<String, Comparison>) -> Marks {
        let clusters = self.policies.clusters();
        let mut marks = Marks::new();
        for rollout in self.hub.rollouts.all() {
            let present = self.snapshot(&rollout);
            let newest = rollout.revision(rollout.status.revision);
            let is_current = newest.is_some_and(|it| present.changes_since(it).is_empty());
            let number = rollout.status.revision - u32::from(is_current);
            for cluster in clusters.iter() {
                let may_be_ahead =
                    compared.get(&cluster.name).is_none_or(|it| it.concerns(&rollout, &present));
                if !may_be_ahead || !self.is_behind(&rollout, &present, cluster) {
                    continue;
                }
                let mark = marks.entry(cluster.name.clone()).or_default();
                if rollout.is_for_windows() {
                    mark.until_open = true;
                } else {
                    mark.revisions.push(OutdatedRevision { rollout: rollout.key.clone(), number });
                }
            }
        }
        for (name, comparison) in compared {
            if !comparison.differing.is_empty() && self.is_closed(name) {
                marks.entry(name.clone()).or_default().until_open = true;
            }
        }
        marks
    }

    /// Whether the hub's present objects have a change that the cluster's revision lacks.
    fn is_behind(&self, rollout: &Rollout, present: &Revision, cluster: &Cluster) -> bool {
        let cache = &self.hub.cache;
        let may_reach = |key: &ObjectKey| {
            cache.binding(key).is_none_or(|it| it.spec.is_placed_on(&cluster.name))
        };
        let own = rollout.revision_on(cluster).and_then(|it| rollout.revision(it));
        own.is_some_and(|it| present.changes_since(it).into_iter().any(|(key, _)| may_reach(key)))
    }

    fn is_closed(&self, cluster: &str) -> bool {
        self.hub.standing(cluster).times.is_some_and(|it| it.is_closed)
    }

    /// Removes the mark of a cluster once the hub would no longer roll it back.
    pub(super) async fn reconcile_ahead(&self, name: &str) -> Result<Requeue, Error> {
        let mark = Ahead::stored(&self.hub, name).filter(|it| !it.is_empty());
        let Some((mark, cluster)) = mark.zip(self.policies.cluster(name)) else { return Ok(None) };
        let rollouts = &self.hub.rollouts;
        let is_assigned = |outdated: &OutdatedRevision| {
            let assigned = rollouts.get(&outdated.rollout).and_then(|it| it.revision_on(&cluster));
            assigned.is_some_and(|it| it <= outdated.number)
        };
        let is_open =
            !self.is_closed(name) && rollouts.get(&windows_key()).is_none_or(|it| it.passes(name));
        let waits = mark.revisions.iter().any(is_assigned) || mark.until_open && !is_open;
        if waits || !self.has_current_works(&cluster) || !self.has_current_instances(&cluster) {
            return Ok(Some(CHECK_INTERVAL));
        }
        ahead::write(&self.hub, name, None).await.map(|()| None)
    }

    /// Whether the cluster's works are rendered from the revisions that it has now.
    fn has_current_works(&self, cluster: &Cluster) -> bool {
        let name = &cluster.name;
        let templates = self.hub.cache.templates_on(name);
        templates.iter().filter_map(|it| self.hub.works.staging(it)).all(|staging| {
            let assigned =
                self.hub.rollouts.get(&staging.rollout).and_then(|it| it.revision_on(cluster));
            staging.copies.get(name).is_none_or(|it| Some(it.revision) == assigned)
        })
    }

    fn has_current_instances(&self, cluster: &Cluster) -> bool {
        let cache = &self.hub.cache;
        let fleet = FluxFleet::of(&self.state());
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
        parents.iter().all(|it| is_outdated(it) != Some(true))
    }
}
