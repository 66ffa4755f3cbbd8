//! The desired objects of every cluster, and a stream of them for each agent.
//!
//! Works are a function of templates and bindings and are never stored. Each template has desired
//! objects on clusters. If several templates desire one object (a namespace, a ConfigMap that two
//! workloads name), the strongest of their works wins. Reading order: this file keeps the desired
//! objects, and `cluster` those of one cluster. `desired` computes them for one template,
//! [`render`] builds one work, `revised` divides a custom one, and `overridden` applies override policies. `staged`
//! selects the revisions of a staged rollout. `deletions` keeps the deletions by users
//! until clusters have carried them out. `stream` sends all this to an agent.

mod claims;
mod cluster;
pub mod deletions;
pub mod desired;
pub mod endpoints;
mod kept;
pub mod limited;
mod listeners;
pub mod overridden;
pub mod render;
pub mod revised;
mod sharing;
pub mod snapshot;
pub mod staged;
mod stream;
pub mod written;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use kogge_agent::link::{Data, Propagation, Work};
use kogge_model::{ObjectKey, locks};
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};

pub use self::desired::DesiredObjects;
use self::{
    cluster::{ClusterWorks, Completeness, Removal},
    desired::Staging,
    listeners::Listeners,
    overridden::{Overridden, OverriddenWorks},
};

/// The longest time in which other work waits for the first delivery.
const LONGEST_START: Duration = Duration::from_secs(30);

#[derive(Clone)]
pub struct Works {
    /// The identity of the hub's store.
    store_id: String,
    inner: Arc<Mutex<Inner>>,
    /// Every binding has been rendered once.
    rendered: watch::Sender<bool>,
    created: Instant,
}

/// Objects, each with its cluster. A fleet has hundreds of thousands, so they share their names.
type OnClusters = BTreeSet<(Arc<str>, Arc<ObjectKey>)>;

#[derive(Default)]
struct Inner {
    clusters: BTreeMap<String, ClusterWorks>,
    /// Objects that failover moved off clusters, by template. See [`DesiredObjects`].
    evicted: BTreeMap<ObjectKey, BTreeMap<String, BTreeMap<ObjectKey, Data>>>,
    /// The clusters and objects that each template desires.
    desired: BTreeMap<ObjectKey, OnClusters>,
    /// The part of `desired` that stays only while an override fails.
    kept: BTreeMap<ObjectKey, Vec<(String, ObjectKey)>>,
    /// The results of override policies, by template.
    overridden: BTreeMap<ObjectKey, OverriddenWorks>,
    /// By template.
    stagings: BTreeMap<ObjectKey, Arc<Staging>>,
    /// Templates whose copies stay after their deletion.
    preserved: BTreeSet<ObjectKey>,
    /// The uids of the templates that were deleted without their pods.
    orphaning: BTreeMap<ObjectKey, String>,
    /// The uids of the templates that their owner is about to delete, since they have left Git.
    announced: BTreeMap<ObjectKey, String>,
    /// The uids of the templates whose creation has cancelled such a deletion.
    returned: BTreeMap<ObjectKey, String>,
    /// Counts how often a cluster has joined. The count identifies a join, so that a set that was
    /// begun before the cluster left is not completed afterwards.
    joins: u64,
    /// Agents receive nothing, because the hub's state may be incomplete.
    is_paused: bool,
    /// The streams that were opened during the pause. They end with it, and the agents open new
    /// ones.
    paused_streams: Listeners,
}

impl Inner {
    /// Adds the works of a template to their clusters. Returns the clusters and objects.
    fn upsert_all(&mut self, template: &ObjectKey, wanted: &DesiredObjects) -> OnClusters {
        let shared = Arc::new(template.clone());
        let mut all = Vec::new();
        let mut keys = BTreeMap::from([(template, shared.clone())]);
        for (cluster, works) in &wanted.by_cluster {
            let name: Arc<str> = cluster.as_str().into();
            for work in works {
                let key = keys.entry(&work.key).or_insert_with(|| work.key.clone().into());
                let on_cluster = self.clusters.entry(cluster.clone()).or_default();
                on_cluster.upsert([&shared, key], work, wanted.staging.is_some());
                all.push((name.clone(), key.clone()));
            }
        }
        all.into_iter().collect()
    }
}

impl Works {
    /// `is_paused` is set if the hub's state may be incomplete. Agents then receive nothing until
    /// [`Works::all_rendered`].
    pub fn new(store_id: String, is_paused: bool) -> Self {
        let inner = Inner { is_paused, ..Inner::default() };
        Self {
            store_id,
            inner: Arc::new(Mutex::new(inner)),
            rendered: watch::Sender::default(),
            created: Instant::now(),
        }
    }

    /// Replaces the desired objects of a template. `deleted` is set if the template was deleted,
    /// and is the propagation policy of that deletion.
    pub fn set(&self, template: &ObjectKey, wanted: DesiredObjects, deleted: Option<Propagation>) {
        let mut inner = self.lock();
        inner.kept.remove(template);
        inner.stagings.remove(template);
        inner.stagings.extend(wanted.staging.clone().map(|it| (template.clone(), it)));
        let mut now = inner.upsert_all(template, &wanted);
        let before = inner.desired.remove(template).unwrap_or_default();
        // The deletion of the binding may arrive before that of its template.
        let was_preserved = inner.preserved.remove(template) && deleted.is_some();
        let preserved = wanted.preserved || was_preserved;
        for (cluster, key) in before {
            if now.contains(&(cluster.clone(), key.clone())) {
                continue;
            }
            if wanted.keeps(&cluster, &key) {
                if !wanted.outdated.is_empty() {
                    inner
                        .kept
                        .entry(template.clone())
                        .or_default()
                        .push((cluster.to_string(), (*key).clone()));
                }
                now.insert((cluster, key));
                continue;
            }
            let evicted = wanted.evicted.get(&*cluster).and_then(|it| it.get(&*key));
            let (propagation, data) = match (deleted, evicted) {
                (Some(it), _) if *key == *template => (it, Data::Deleted),
                // The copy on the next cluster may wait until these pods have ended.
                (_, Some(data)) => (Propagation::Foreground, *data),
                _ => (Propagation::default(), Data::Kept),
            };
            let asked = deleted.is_some() || evicted.is_some();
            let removal = Removal { asked, preserved, propagation, data };
            if let Some(works) = inner.clusters.get_mut(&*cluster) {
                works.release(template, &key, removal);
            }
        }
        if !now.is_empty() {
            inner.desired.insert(template.clone(), now);
            if preserved {
                inner.preserved.insert(template.clone());
            }
        }
        if wanted.evicted.is_empty() {
            inner.evicted.remove(template);
        } else {
            inner.evicted.insert(template.clone(), wanted.evicted);
        }
    }

    /// Replaces the results of a template's overrides. Returns whether they have changed.
    pub fn set_overridden(&self, template: &ObjectKey, works: OverriddenWorks) -> bool {
        let mut inner = self.lock();
        let has_changed = inner.overridden.remove(template).unwrap_or_default() != works;
        if !works.is_empty() {
            inner.overridden.insert(template.clone(), works);
        }
        has_changed
    }

    /// The results of overrides on a cluster for a template, its namespace and its dependencies.
    pub fn overridden(&self, cluster: &str, template: &ObjectKey) -> Vec<Arc<Overridden>> {
        let inner = self.lock();
        inner.overridden.get(template).and_then(|it| it.get(cluster)).cloned().unwrap_or_default()
    }

    /// The results of overrides for a template itself, on all clusters.
    pub fn overridden_copies(&self, template: &ObjectKey) -> Vec<Arc<Overridden>> {
        let inner = self.lock();
        let all = inner.overridden.get(template).into_iter().flat_map(BTreeMap::values).flatten();
        all.filter(|it| it.work.key == *template).cloned().collect()
    }

    /// Repeats the removal of objects that failover moved off a cluster, since its agent may have
    /// restarted.
    pub fn repeat_evictions(&self, cluster: &str) {
        let mut inner = self.lock();
        let evicted = inner.evicted.iter().filter_map(|(template, it)| {
            Some((inner.preserved.contains(template), it.get(cluster)?))
        });
        let evicted: Vec<_> = evicted.map(|(preserved, it)| (preserved, it.clone())).collect();
        let Some(works) = inner.clusters.get_mut(cluster) else { return };
        for (preserved, objects) in evicted {
            for (key, data) in objects {
                works.repeat_removal(&key, preserved, data);
            }
        }
    }

    /// Asks a cluster again to purge an object and to report that. A preserved object is released
    /// instead.
    pub fn repeat_removal(&self, cluster: &str, key: &ObjectKey, preserved: bool) {
        if let Some(works) = self.lock().clusters.get_mut(cluster) {
            works.repeat_removal(key, preserved, Data::Purged);
        }
    }

    /// The identity of the hub's store.
    pub fn store_id(&self) -> &str {
        &self.store_id
    }

    /// Whether every binding has been rendered once.
    pub fn is_all_rendered(&self) -> bool {
        *self.rendered.borrow()
    }

    /// Lets less urgent work wait while a hub that has just started renders its bindings.
    pub async fn await_first_delivery(&self) {
        let mut rendered = self.rendered.subscribe();
        // The work also goes on if that takes too long.
        let _ = timeout_at(self.created + LONGEST_START, rendered.wait_for(|it| *it)).await;
    }

    /// Records that every binding has been rendered. From now on sets can be complete.
    pub fn all_rendered(&self) {
        let mut inner = self.lock();
        self.rendered.send_replace(true);
        inner.is_paused = false;
        inner.paused_streams.close();
    }

    /// Ends all streams, since the hub's state may be an older one. New ones stay silent until
    /// [`Works::all_rendered`]. No set counts as complete, since restored templates may not be
    /// placed yet on a cluster that is away.
    pub fn hold(&self) {
        let mut inner = self.lock();
        inner.is_paused = true;
        for works in inner.clusters.values_mut() {
            works.listeners.close();
            works.completeness = Completeness::Partial;
        }
    }

    /// Begins to complete a cluster's set, unless that has begun already. Returns the number of the
    /// join, for [`Works::finish_set`].
    pub fn begin_set(&self, cluster: &str) -> Option<u64> {
        let mut inner = self.lock();
        let join = inner.joins;
        let set = &mut inner.clusters.entry(cluster.to_owned()).or_default().completeness;
        if *set != Completeness::Partial {
            return None;
        }
        *set = Completeness::Begun(join);
        inner.joins += 1;
        Some(join)
    }

    /// Completes a cluster's set, unless the cluster left meanwhile. Its agent may now delete
    /// objects that the set lacks.
    pub fn finish_set(&self, cluster: &str, join: u64) {
        let mut inner = self.lock();
        let Some(works) = inner.clusters.get_mut(cluster) else { return };
        if works.completeness == Completeness::Begun(join) {
            works.completeness = Completeness::Placed;
            works.complete_if_known();
        }
    }

    /// Records that a cluster left the fleet. If it joins again, nothing has been placed on it yet.
    pub fn leave(&self, cluster: &str) {
        if let Some(works) = self.lock().clusters.get_mut(cluster) {
            works.completeness = Completeness::Partial;
            works.deletions.clear();
            // Its works go next, but its objects keep running.
            works.listeners.close();
        }
    }

    pub fn has_desired_objects(&self, template: &ObjectKey) -> bool {
        self.lock().desired.contains_key(template)
    }

    /// The objects that a template desires on any cluster.
    pub fn objects_of(&self, template: &ObjectKey) -> BTreeSet<ObjectKey> {
        let state = self.lock();
        state.desired.get(template).into_iter().flatten().map(|(_, key)| (**key).clone()).collect()
    }

    pub fn staging(&self, template: &ObjectKey) -> Option<Arc<Staging>> {
        self.lock().stagings.get(template).cloned()
    }

    /// The work of an object on a cluster. While it waits for the deletion of an earlier object, it
    /// has a hash that no report of that object matches.
    pub fn get(&self, cluster: &str, key: &ObjectKey) -> Option<Arc<Work>> {
        let inner = self.lock();
        let works = inner.clusters.get(cluster)?;
        let work = works.winner(key)?.clone();
        let waiting = || Arc::new(Work { hash: format!("{}-next", work.hash), ..(*work).clone() });
        Some(if works.is_deleting(key) { waiting() } else { work })
    }

    /// The hash of an object's newest version for a cluster.
    pub fn hash(&self, cluster: &str, key: &ObjectKey) -> Option<String> {
        self.get(cluster, key).map(|work| work.hash.clone())
    }

    /// Whether a cluster's own autoscaler sets the replicas of a workload.
    pub fn is_autoscaled(&self, cluster: &str, key: &ObjectKey) -> bool {
        let work = self.get(cluster, key);
        work.is_some_and(|it| it.handling.initial.iter().any(|field| field == "replicas"))
    }

    /// The clusters that have works, or had some.
    pub fn clusters(&self) -> Vec<String> {
        self.lock().clusters.keys().cloned().collect()
    }

    /// The works of a cluster.
    pub fn of_cluster(&self, cluster: &str) -> Vec<Arc<Work>> {
        let inner = self.lock();
        inner.clusters.get(cluster).map(|it| it.winners().cloned().collect()).unwrap_or_default()
    }

    /// The templates that desire an object on a cluster.
    pub fn templates(&self, cluster: &str, key: &ObjectKey) -> Vec<ObjectKey> {
        let inner = self.lock();
        let by_template = inner.clusters.get(cluster).and_then(|it| it.objects.get(key));
        by_template
            .map(|it| it.iter().map(|claim| (*claim.0).clone()).collect())
            .unwrap_or_default()
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        locks::lock(&self.inner)
    }
}

#[cfg(test)]
mod tests;
