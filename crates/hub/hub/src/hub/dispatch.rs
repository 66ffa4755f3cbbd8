//! Forwards changes of stored objects and reports of agents to the controllers.
//!
//! `sets` continues this type: it completes the set of works of each cluster.

use std::{
    collections::BTreeSet,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::StreamExt as _;
use kogge_agent::link::{AgentEvent, Drift};
use kogge_apiserver::{ApiServer, Change, Changes, ObjectChange};
use kogge_controllers::{deletions, failover};
use kogge_engine::{
    cache::{Changed, cached},
    causes::Causes,
    events::Event,
};
use kogge_model::ObjectKey;
use kogge_owners::kinds;
use kogge_placement::Cluster;
use kogge_state::{
    context::Shared,
    kinds::{cluster_key, is_cluster},
    overrides::{Overrides, may_affect},
    policies::{Policies, is_propagation_policy},
    quotas::is_quota,
    reach,
    reports::{ReportEvent, ReportEvents, placement_status::PlacementStatuses},
    rollouts::is_rollout,
    services, templates,
};
use kogge_view::SMALL_FLEET;
use tokio::sync::Notify;

use super::controllers::Controllers;

/// Some cluster of a large fleet reports another usage all the time.
const CAPACITY_INTERVAL: Duration = Duration::from_secs(3);

pub(super) struct Dispatch {
    pub hub: Shared,
    pub policies: Policies,
    pub placement_statuses: PlacementStatuses,
    pub controllers: Controllers,
    /// The cache has been filled once.
    has_listed: AtomicBool,
    capacity_changed: Notify,
    /// The clusters whose sets wait for the next round of `sets`, with the numbers of their joins.
    pub begun_sets: Mutex<Vec<(String, u64)>>,
    pub set_round: tokio::sync::Mutex<()>,
}

impl Dispatch {
    pub fn new(
        hub: Shared,
        policies: Policies,
        placement_statuses: PlacementStatuses,
        controllers: Controllers,
    ) -> Self {
        Self {
            hub,
            policies,
            placement_statuses,
            controllers,
            has_listed: AtomicBool::new(false),
            capacity_changed: Notify::new(),
            begun_sets: Mutex::default(),
            set_round: tokio::sync::Mutex::default(),
        }
    }

    /// Feeds the cache and the controllers from the API server. Never returns.
    pub async fn follow_changes(self: Arc<Self>, server: ApiServer) {
        loop {
            match server.changes(None).map(Changes::with_requests) {
                Ok(mut changes) => {
                    // The keys of the first listing. `None` once it is complete.
                    let mut listed = Some(BTreeSet::new());
                    while let Some(change) = changes.next().await {
                        match change {
                            Change::Object(change) => {
                                let revision = change.revision;
                                self.cache(change, &mut listed);
                                if listed.is_none() {
                                    self.hub.revisions.advance(revision);
                                }
                            }
                            Change::Synced(revision) => {
                                self.finish_listing(listed.take().unwrap_or_default());
                                self.hub.revisions.advance(revision);
                            }
                        }
                    }
                    tracing::warn!("fell behind the API server's changes; reading all again");
                }
                Err(error) => tracing::error!(%error, "could not read the API server's changes"),
            }
        }
    }

    fn cache(self: &Arc<Self>, mut change: ObjectChange, listed: &mut Option<BTreeSet<ObjectKey>>) {
        let request = change.request.take();
        let Some((key, object)) = cached(change) else { return };
        // The first list has the stored deletions, which come first.
        if listed.is_none() || self.has_listed.load(Ordering::Relaxed) {
            deletions::observe(&self.hub, &key, object.as_ref(), listed.is_some());
        }
        let previous = self.hub.departures.update_cache(&self.hub.cache, &key, object.clone());
        match listed {
            Some(keys) => {
                keys.insert(key);
            }
            None => Causes::change(&key, request)
                .sync_scope(|| self.dispatch(&Changed::new(key, object, previous))),
        }
    }

    /// Dispatches every object after the first listing. Objects that are cached and not listed were
    /// deleted meanwhile. Their deletions come first.
    fn finish_listing(self: &Arc<Self>, listed: BTreeSet<ObjectKey>) {
        for key in self.hub.cache.keys(|_| true) {
            if !listed.contains(&key) {
                deletions::observe(&self.hub, &key, None, true);
                let previous = self.hub.departures.update_cache(&self.hub.cache, &key, None);
                self.dispatch(&Changed::new(key, None, previous));
            }
        }
        if !self.has_listed.swap(true, Ordering::Relaxed) {
            deletions::restore(&self.hub);
        }
        self.policies.read(&self.hub.cache);
        self.hub.rollouts.read(&self.hub.cache);
        // Clusters that the hub dials also wait for the first agent that dials the hub. With a
        // staged rollout, a shared dependency has its right version only after all templates are
        // rendered.
        let waits = self.has_dialling_agents() || !self.hub.rollouts.all().is_empty();
        if !self.hub.works.is_all_rendered() && waits {
            self.hub.works.hold();
        }
        for key in listed {
            let object = self.hub.cache.get(&key);
            deletions::observe(&self.hub, &key, object.as_ref(), false);
            self.controllers.all.enqueue_affected(&Changed::new(key, object, None));
        }
        tokio::spawn(self.clone().complete_all_sets());
    }

    fn dispatch(self: &Arc<Self>, change: &Changed) {
        let (overrides, cluster) = (self.policies.overrides(), self.cluster(&change.key));
        if self.policies.refresh(&self.hub.cache, &change.key) {
            for key in self.affected_templates(change, cluster.as_ref()) {
                // The cluster may have received or lost the definition of the kind.
                if is_cluster(&change.key) && services::is_export_or_import(&key) {
                    self.controllers.works.enqueue(key.clone());
                }
                self.controllers.placement.enqueue(key);
            }
        }
        self.enqueue_overridden(&change.key, &overrides, cluster.as_ref());
        self.enqueue_staged(change);
        self.enqueue_limited(change, cluster.as_ref());
        // Closed clusters take the templates of one that fails or is drained.
        let evicts = |it: Option<&Cluster>| it.is_some_and(Cluster::evicts);
        if evicts(cluster.as_ref()) != evicts(self.cluster(&change.key).as_ref())
            && self.hub.rollouts.get(&kogge_state::rollouts::windows_key()).is_some()
        {
            for key in self.hub.cache.templates_on(&change.key.name) {
                self.controllers.works.enqueue(key);
            }
        }
        self.enqueue_defined(&change.key);
        self.controllers.all.enqueue_affected(change);
        if is_cluster(&change.key) && change.object.is_some() {
            self.complete_set(&change.key.name);
        } else if is_cluster(&change.key) {
            self.hub.works.leave(&change.key.name);
            deletions::enqueue_stored(&self.hub, &self.controllers.deletions);
        }
    }

    /// The templates to place again after a change. `before` is the earlier state of a cluster.
    fn affected_templates(&self, change: &Changed, before: Option<&Cluster>) -> Vec<ObjectKey> {
        let (key, cache) = (&change.key, &self.hub.cache);
        let some = if is_propagation_policy(key) {
            reach::of_policy(cache, &self.policies.followers, change)
        } else {
            self.policies.affected_by_cluster(cache, [before, self.cluster(key).as_ref()])
        };
        some.unwrap_or_else(|| {
            let all = templates::all(&self.hub.cache).into_iter();
            all.filter(|it| key.namespace.is_empty() || it.namespace == key.namespace).collect()
        })
    }

    fn cluster(&self, key: &ObjectKey) -> Option<Cluster> {
        self.policies.cluster(&key.name).filter(|_| is_cluster(key))
    }

    /// Enqueues the templates that may have other overrides after a change. `before` and `cluster`
    /// are the state before it.
    fn enqueue_overridden(
        &self,
        key: &ObjectKey,
        before: &Arc<Overrides>,
        cluster: Option<&Cluster>,
    ) {
        let now = self.policies.overrides();
        let changed = if Arc::ptr_eq(before, &now) {
            now.retargeted(cluster, self.cluster(key).as_ref())
        } else {
            [before.difference(&now), now.difference(before)].concat()
        };
        if changed.is_empty() {
            return;
        }
        for template in templates::all(&self.hub.cache) {
            if changed.iter().any(|it| may_affect(it, &template)) {
                self.controllers.works.enqueue(template);
            }
        }
    }

    /// Enqueues the templates that may get another revision of their staged rollout.
    fn enqueue_staged(&self, change: &Changed) {
        let (rollouts, key) = (&self.hub.rollouts, &change.key);
        let templates = if is_rollout(&key.group, &key.kind) {
            rollouts.refresh(&self.hub.cache, key)
        } else if is_cluster(key) && !change.is_status_only() {
            rollouts.all().iter().flat_map(|it| it.objects().cloned()).collect()
        } else {
            return;
        };
        for template in templates {
            self.controllers.works.enqueue(template);
        }
    }

    /// Enqueues all that a TenantPolicy may limit. `cluster` is the state before the change.
    fn enqueue_limited(&self, change: &Changed, cluster: Option<&Cluster>) {
        let cache = &self.hub.cache;
        let key = &change.key;
        if !kogge_controllers::tenants::changes_limits(
            &self.hub,
            change,
            [cluster, self.cluster(key).as_ref()],
        ) {
            return;
        }
        for template in templates::all(cache) {
            self.controllers.placement.enqueue(template.clone());
            self.controllers.works.enqueue(template);
        }
        for key in cache.keys(|(group, kind)| kinds::is_served(group, kind)) {
            let stored = cache.get(&key);
            let is_limited = |it: &kogge_engine::cache::Object| {
                it.mentions("TenantPolicy ") || !self.hub.tenants.limits_of(&it.value()).is_empty()
            };
            if stored.as_ref().is_some_and(is_limited) {
                self.controllers.all.enqueue_affected(&Changed::new(key, stored, None));
            }
        }
    }

    /// Enqueues the objects of one of Flux's kinds, since its definition decides who runs them.
    fn enqueue_defined(&self, definition: &ObjectKey) {
        let Some((group, kind)) = kinds::defined_by(definition) else { return };
        for (key, object) in self.hub.cache.all(group, kind) {
            self.controllers.all.enqueue_affected(&Changed::new(key, Some(object), None));
        }
    }

    /// Enqueues the keys that reports of agents affect. Never returns.
    pub async fn follow_reports(self: Arc<Self>, mut events: ReportEvents) {
        let to = &self.controllers;
        while let Some(event) = events.recv().await {
            match event {
                ReportEvent::Object { cluster, key } => self.enqueue_templates(&cluster, &key),
                ReportEvent::Removed { cluster, key } => {
                    if self.hub.works.confirm_deletion(&cluster, &key) {
                        to.deletions.enqueue(key.clone());
                    }
                    self.enqueue_templates(&cluster, &key);
                }
                ReportEvent::Placement(template) => {
                    // The template's overrides may have changed.
                    for quota in self.policies.quotas().keys(&template.namespace) {
                        to.quota.enqueue(quota);
                    }
                    to.status.enqueue(template);
                }
                ReportEvent::Instance(key) => to.live.enqueue(key),
                ReportEvent::Waiting(template) => to.placement.enqueue(template),
                ReportEvent::Service(import) => to.services.enqueue(import),
                ReportEvent::Importers => self.enqueue_services(),
                ReportEvent::FleetHealth => to.failover.enqueue(failover::key()),
                ReportEvent::Drift { cluster, drift } => self.record_drift(&cluster, &drift),
                ReportEvent::Cluster(name) => {
                    to.cluster.enqueue(cluster_key(&name));
                    self.capacity_changed.notify_one();
                }
                ReportEvent::Autoscaler { cluster, name, notes } => {
                    let key = kogge_api::kind::AUTOSCALER.key("", &name);
                    self.record_notes(&cluster, &key, notes);
                    to.autoscaler.enqueue(key);
                }
            }
        }
    }

    /// Places the templates again that fitted nowhere, since a cluster may have capacity now. Never
    /// returns.
    pub async fn follow_capacity(self: Arc<Self>) {
        loop {
            self.capacity_changed.notified().await;
            for template in self.placement_statuses.unscheduled() {
                self.controllers.placement.enqueue(template);
            }
            if SMALL_FLEET < self.policies.clusters().len() {
                tokio::time::sleep(CAPACITY_INTERVAL).await;
            }
        }
    }

    fn enqueue_templates(&self, cluster: &str, key: &ObjectKey) {
        let to = &self.controllers;
        // All templates of a namespace desire it, but only its own status shows it.
        let is_namespace = key.is_namespace();
        let templates =
            if is_namespace { vec![key.clone()] } else { self.hub.works.templates(cluster, key) };
        for template in templates {
            let queue = if is_quota(&template) { &to.quota } else { &to.status };
            queue.enqueue(template);
        }
    }

    pub fn enqueue_services(&self) {
        for key in services::exports_and_imports(&self.hub.cache) {
            self.controllers.services.enqueue(services::import_key(&key));
        }
    }

    /// Records the events of a cluster's autoscaler.
    fn record_notes(&self, cluster: &str, autoscaler: &ObjectKey, notes: Vec<AgentEvent>) {
        let Some(object) = self.hub.cache.value(autoscaler) else { return };
        for note in notes {
            let message = format!("{cluster}: {}", note.message);
            self.hub.events.record(Event::about(&object, note.warning, note.reason, message));
        }
    }

    fn record_drift(&self, cluster: &str, drift: &Drift) {
        let mut templates = self.hub.works.templates(cluster, &drift.key);
        templates.extend(self.hub.has_instance(cluster, &drift.key).then(|| drift.key.clone()));
        for template in drifted_templates(&drift.key, templates) {
            if let Some(object) = self.hub.cache.value(&template) {
                let dependency =
                    if template == drift.key { String::new() } else { format!("{}: ", drift.key) };
                let (reason, end) =
                    if drift.stays { ("DriftRemains", "") } else { ("DriftHealed", "; restored") };
                let message = format!("on {cluster}: {dependency}{}{end}", drift.what);
                self.hub.events.record(Event::about(&object, true, reason, message));
            }
        }
    }
}

/// The templates that get an event about a drifted object. Every template of a namespace also
/// desires the Namespace. If that is a template itself, only it gets the event.
fn drifted_templates(drifted: &ObjectKey, templates: Vec<ObjectKey>) -> Vec<ObjectKey> {
    if drifted.is_namespace() && templates.contains(drifted) {
        vec![drifted.clone()]
    } else {
        templates
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drift_of_a_namespace_is_recorded_on_the_namespace_only() {
        let namespace = ObjectKey::new("", "Namespace", "", "shop");
        let web = ObjectKey::new("apps", "Deployment", "shop", "web");
        let both = vec![web.clone(), namespace.clone()];
        assert_eq!(drifted_templates(&namespace, both.clone()), std::slice::from_ref(&namespace));
        assert_eq!(drifted_templates(&namespace, vec![web.clone()]), std::slice::from_ref(&web));
        assert_eq!(drifted_templates(&web, both.clone()), both);
    }
}
