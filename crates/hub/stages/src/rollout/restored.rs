//! Finds the clusters that are [ahead](kogge_state::ahead) of a restored hub.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{ObjectKey, budget::json_bytes};
use kogge_placement::Cluster;
use kogge_state::{
    ahead::{Ahead, Marks, OutdatedRevision},
    policies::is_parent_kind,
    rollouts::{Rollout, revision::Revision},
};
use kogge_sync::gate::Held;

use super::RolloutController;

/// A mark that names more holds the whole cluster, since all annotations must fit into 256 KiB.
const LARGEST_MARK: usize = 128 << 10;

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
    /// The objects that show that the cluster may run a revision of this rollout that the hub has lost.
    fn signs(&self, rollout: &Rollout, present: &Revision) -> Vec<&ObjectKey> {
        let is_stored =
            |key: &ObjectKey| rollout.revisions.values().any(|it| it.objects.contains_key(key));
        // The next revision would count it as an object that no stage has yet, and remove it there.
        let is_added = |key: &ObjectKey| {
            !rollout.is_for_windows() && present.objects.contains_key(key) && !is_stored(key)
        };
        let is_retired = |key: &ObjectKey| is_stored(key) && !present.objects.contains_key(key);
        let changed = self.differing.union(&self.doubtful).filter(|it| is_stored(it));
        let added = self.live.iter().filter(|it| is_added(it));
        changed.chain(added).chain(self.missing.iter().filter(|it| is_retired(it))).collect()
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
                let mut signs = match compared.get(&cluster.name) {
                    Some(comparison) => comparison.signs(&rollout, &present),
                    None => rollout.objects().chain(present.objects.keys()).collect(),
                };
                if signs.is_empty() || !self.is_behind(&rollout, &present, cluster) {
                    continue;
                }
                signs.extend(changed_objects(&rollout, &present, cluster));
                let mark = marks.entry(cluster.name.clone()).or_default();
                if rollout.is_for_windows() {
                    self.hold_until_open(mark, signs);
                } else {
                    let mut held = Held::default();
                    self.add_to(&mut held, signs);
                    let rollout = rollout.key.clone();
                    let held = Some(held);
                    mark.revisions.push(OutdatedRevision {
                        rollout,
                        number,
                        held,
                        blocked_by: None,
                    });
                }
            }
        }
        for (name, comparison) in compared {
            if !comparison.differing.is_empty() && self.is_closed(name) {
                self.hold_until_open(marks.entry(name.clone()).or_default(), &comparison.differing);
            }
        }
        for (name, mark) in &mut marks {
            self.widen_if_needed(name, mark);
        }
        marks
    }

    fn hold_until_open<'a>(&self, mark: &mut Ahead, keys: impl IntoIterator<Item = &'a ObjectKey>) {
        mark.until_open = true;
        self.add_to(mark.held_until_open.get_or_insert_default(), keys);
    }

    /// A template holds its whole namespace, since the cluster may have objects there that the hub lacks.
    fn add_to<'a>(&self, held: &mut Held, keys: impl IntoIterator<Item = &'a ObjectKey>) {
        for key in keys {
            if is_parent_kind(&key.group, &key.kind) && self.hub.cache.binding(key).is_none() {
                held.parents.insert(key.clone());
            } else {
                held.namespaces.insert(Held::namespace_of(key).to_owned());
            }
        }
    }

    /// Holds the whole cluster if its agent may be one that would apply the works of a held namespace.
    fn widen_if_needed(&self, cluster: &str, mark: &mut Ahead) {
        let has_namespaces = mark.held().is_some_and(|it| !it.namespaces.is_empty());
        let can_hold = self.reports.cluster(cluster).is_some_and(|it| it.holds_namespaces);
        if has_namespaces && !can_hold || json_bytes(mark) > LARGEST_MARK {
            mark.held_until_open = None;
            for outdated in &mut mark.revisions {
                outdated.held = None;
            }
        }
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

    pub(super) fn is_closed(&self, cluster: &str) -> bool {
        self.hub.standing(cluster).times.is_some_and(|it| it.is_closed)
    }
}

/// The objects that have changed since the revision that the restored rollout gives the cluster.
fn changed_objects<'a>(
    rollout: &'a Rollout,
    present: &'a Revision,
    cluster: &Cluster,
) -> Vec<&'a ObjectKey> {
    let Some(own) = rollout.revision_on(cluster).and_then(|it| rollout.revision(it)) else {
        return Vec::new();
    };
    let changed = present.changes_since(own).into_iter().map(|(key, _)| key);
    changed
        .filter(|it| present.objects.contains_key(*it) || own.objects.contains_key(*it))
        .collect()
}
