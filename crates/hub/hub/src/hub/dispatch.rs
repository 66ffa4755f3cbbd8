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
    deleted,
    kinds::is_cluster,
    limits::changes_limits,
    overrides::{self, Overrides},
    policies::{Policies, is_propagation_policy},
    reach,
    reports::{ReportEvent, ReportEvents},
    rollouts::is_rollout,
    signals::Signal,
    templates,
};
use kogge_view::SMALL_FLEET;
use tokio::sync::Notify;

use super::controllers::Controllers;

/// Some cluster of a large fleet reports another usage all the time.
const CAPACITY_INTERVAL: Duration = Duration::from_secs(3);

const DRIFT_HEALED: &str = "DriftHealed";
const DRIFT_REMAINS: &str = "DriftRemains";

pub(super) struct Dispatch {
    pub hub: Shared,
    pub policies: Policies,
    pub controllers: Controllers,
    /// The cache has been filled once.
    has_listed: AtomicBool,
    capacity_changed: Notify,
    /// The clusters whose sets wait for the next round of `sets`, with the numbers of their joins.
    pub begun_sets: Mutex<Vec<(String, u64)>>,
    pub set_round: tokio::sync::Mutex<()>,
}

impl Dispatch {
    pub fn new(hub: Shared, policies: Policies, controllers: Controllers) -> Self {
        Self {
            hub,
            policies,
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
            deleted::observe(&self.hub, &key, object.as_ref(), listed.is_some());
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
                deleted::observe(&self.hub, &key, None, true);
                let previous = self.hub.departures.update_cache(&self.hub.cache, &key, None);
                self.dispatch(&Changed::new(key, None, previous));
            }
        }
        if !self.has_listed.swap(true, Ordering::Relaxed) {
            deleted::restore(&self.hub);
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
            deleted::observe(&self.hub, &key, object.as_ref(), false);
            self.controllers.all.enqueue_affected(&Changed::new(key, object, None));
        }
        tokio::spawn(self.clone().complete_all_sets());
    }

    fn dispatch(self: &Arc<Self>, change: &Changed) {
        let overrides = self.policies.overrides();
        let cluster = self.cluster(&change.key);
        if self.policies.refresh(&self.hub.cache, &change.key) {
            let templates = self.affected_templates(change, cluster.as_ref());
            self.send(Signal::Selection { cause: &change.key, templates: &templates });
        }
        self.enqueue_overridden(&change.key, &overrides, cluster.as_ref());
        self.enqueue_staged(change);
        self.enqueue_limited(change, cluster.as_ref());
        // Closed clusters take the templates of one that fails or is drained.
        let evicts = |it: Option<&Cluster>| it.is_some_and(Cluster::evicts);
        if evicts(cluster.as_ref()) != evicts(self.cluster(&change.key).as_ref())
            && self.hub.rollouts.get(&kogge_state::rollouts::windows_key()).is_some()
        {
            self.send(Signal::Content(&self.hub.cache.templates_on(&change.key.name)));
        }
        let may_write = |cluster: Option<&Cluster>| cluster.is_none_or(|it| it.trust.may_write());
        if may_write(cluster.as_ref()) != may_write(self.cluster(&change.key).as_ref()) {
            self.hub.works.end_streams(&change.key.name);
        }
        self.enqueue_defined(&change.key);
        self.controllers.all.enqueue_affected(change);
        if is_cluster(&change.key) && change.object.is_some() {
            self.complete_set(&change.key.name);
        } else if is_cluster(&change.key) {
            self.hub.works.leave(&change.key.name);
            self.send(Signal::DeletionsDropped);
        }
    }

    /// The templates to place again after a change. `before` is the earlier state of a cluster.
    fn affected_templates(&self, change: &Changed, before: Option<&Cluster>) -> Vec<ObjectKey> {
        let key = &change.key;
        let cache = &self.hub.cache;
        let some = if is_propagation_policy(key) {
            reach::of_policy(cache, &self.policies.followers, change)
        } else {
            self.policies.affected_by_cluster(cache, [before, self.cluster(key).as_ref()])
        };
        some.unwrap_or_else(|| templates::in_namespace(cache, &key.namespace))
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
        let of_one = |policy| overrides::affected_templates(&self.hub.cache, policy);
        let templates: BTreeSet<ObjectKey> = changed.into_iter().flat_map(of_one).collect();
        self.send(Signal::Content(&Vec::from_iter(templates)));
    }

    /// Enqueues the templates that may get another revision of their staged rollout.
    fn enqueue_staged(&self, change: &Changed) {
        let rollouts = &self.hub.rollouts;
        let key = &change.key;
        let templates = if is_rollout(&key.group, &key.kind) {
            rollouts.refresh(&self.hub.cache, key)
        } else if is_cluster(key) && !change.is_status_only() {
            rollouts.all().iter().flat_map(|it| it.objects().cloned()).collect()
        } else {
            return;
        };
        self.send(Signal::Content(&Vec::from_iter(templates)));
    }

    /// Enqueues all that a TenantPolicy may limit. `cluster` is the state before the change.
    fn enqueue_limited(&self, change: &Changed, cluster: Option<&Cluster>) {
        let cache = &self.hub.cache;
        let key = &change.key;
        if !changes_limits(&self.hub, change, [cluster, self.cluster(key).as_ref()]) {
            return;
        }
        self.send(Signal::Limits);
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
        while let Some(event) = events.recv().await {
            match &event {
                ReportEvent::Removed { cluster, key } => self.confirm_deletion(cluster, key),
                ReportEvent::Drift { cluster, drift } => self.record_drift(cluster, drift),
                ReportEvent::Cluster(_) => self.capacity_changed.notify_one(),
                ReportEvent::Autoscaler { cluster, name, notes } => {
                    self.record_notes(cluster, &kogge_api::kind::AUTOSCALER.key("", name), notes);
                }
                _ => {}
            }
            self.send(Signal::Report(&event));
        }
    }

    fn confirm_deletion(&self, cluster: &str, key: &ObjectKey) {
        if self.hub.works.confirm_deletion(cluster, key) {
            self.send(Signal::DeletionConfirmed(key));
        }
    }

    pub fn send(&self, signal: Signal<'_>) {
        self.controllers.listeners.send(signal);
    }

    /// Gathers the reports of capacity. Never returns.
    pub async fn follow_capacity(self: Arc<Self>) {
        loop {
            self.capacity_changed.notified().await;
            self.send(Signal::Capacity);
            if self.policies.clusters().len() > SMALL_FLEET {
                tokio::time::sleep(CAPACITY_INTERVAL).await;
            }
        }
    }

    /// Records the events of a cluster's autoscaler.
    fn record_notes(&self, cluster: &str, autoscaler: &ObjectKey, notes: &[AgentEvent]) {
        let Some(object) = self.hub.cache.value(autoscaler) else { return };
        for note in notes {
            let message = format!("{cluster}: {}", note.message);
            self.hub.events.record(Event::about(
                &object,
                note.warning,
                note.reason.clone(),
                message,
            ));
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
                    if drift.stays { (DRIFT_REMAINS, "") } else { (DRIFT_HEALED, "; restored") };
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
