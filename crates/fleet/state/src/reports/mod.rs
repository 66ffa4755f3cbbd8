//! The newest reports of the agents. Their changes are events for `hub/dispatch`.
//!
//! [`peer_health`] holds what other clusters observe, [`placement_status`] and [`failover_status`]
//! the controllers' reasons. All of it is in memory only.

mod capacity;
pub mod copy;
mod entrances;
mod events;
pub mod failover_status;
mod faults;
mod newest;
pub mod notices;
mod omissions;
pub mod peer_health;
pub mod placement_status;
mod services;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use jiff::{SignedDuration, Timestamp};
use kogge_agent::{
    link::{ClusterState, Outcome, Report, Unready, bounds::Bounded},
    metrics::Sample,
};
use kogge_api::nodes::Decisions;
use kogge_model::{ObjectKey, locks};
use kogge_sync::{fault::Fault, live::Sight};
use serde_json::Value;
use tokio::time::Instant;

use self::newest::{Newest, StoredReport};
pub use self::{
    entrances::NameReport,
    events::{ReportEvent, ReportEvents},
};

/// The newest report of one cluster about one object.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ObjectReport {
    /// The hash of the version that the agent applied, or tried to.
    pub hash: String,
    pub outcome: Option<Outcome>,
    /// The generation of the cluster's object right after it was applied.
    pub applied_generation: i64,
    /// Whether an autoscaler on the cluster sets its `replicas`.
    pub scaled: bool,
    /// The generation of the cluster's object when `status` was read.
    pub generation: i64,
    /// The desired replicas of a StatefulSet in that generation.
    pub replicas: Option<u32>,
    pub status: Option<Value>,
    /// The fault of the object's pods.
    pub fault: Option<Fault>,
}

/// The newest metrics of one agent, and the time of their arrival.
#[derive(Clone)]
pub struct ReceivedSample {
    pub at: Instant,
    pub sample: Arc<Sample>,
}

/// An agent reports drift when it finds it, and then restores the object. After this time the hub
/// knows whether that succeeded.
const RESTORE_TIME: Duration = Duration::from_secs(1);

/// The time after which an agent that dials the hub counts as silent.
pub const SILENCE: SignedDuration = SignedDuration::from_secs(10);

/// Whether an agent with this last contact has been silent for too long.
pub fn is_silent(last: Timestamp, now: Timestamp) -> bool {
    now.duration_since(last) > SILENCE
}

#[derive(Clone)]
pub struct Reports {
    inner: Arc<Mutex<Newest>>,
    events: events::Sender,
}

impl Reports {
    pub fn new() -> (Self, ReportEvents) {
        let (events, receive) = events::channel();
        (Self { inner: Arc::default(), events }, receive)
    }

    /// A copy of the reports about clusters, without those about objects. It sends no events.
    #[must_use]
    pub fn fork(&self) -> Self {
        let live = self.lock();
        let inner = Newest {
            clusters: live.clusters.clone(),
            capacities: live.capacities.clone(),
            removals: live.removals.clone(),
            contacts: live.contacts.clone(),
            is_fork: true,
            ..Newest::default()
        };
        Self { inner: Arc::new(Mutex::new(inner)), events: events::channel().0 }
    }

    /// The only way in, also for the agents that the hub runs itself.
    pub fn record(&self, cluster: &str, report: Report) {
        let mut report = Bounded::from(report).into_report();
        if let Report::Cluster(state) = &mut report {
            self.record_pods(cluster, state);
        }
        if let Report::Entrances(all) = report {
            return self.record_entrances(cluster, all);
        }
        if let Report::Notices(notices) = &mut report {
            self.record_notices(cluster, Some(std::mem::take(notices)));
        }
        if let Report::Services(services) = &mut report {
            self.record_services(cluster, services.take());
        }
        let abilities = || (self.accepts_slices(cluster), self.cannot_share(cluster));
        let before = matches!(report, Report::Cluster(_)).then(abilities);
        let Some(event) = self.lock().record(cluster, report) else { return };
        if before.is_some_and(|it| it != abilities()) {
            self.send(ReportEvent::Importers);
        }
        if let ReportEvent::Drift { drift, .. } = &event {
            let reports = self.clone();
            let key = drift.key.clone();
            tokio::spawn(async move { reports.send_if_restored(&key, event).await });
            return;
        }
        self.send(event);
    }

    fn record_pods(&self, cluster: &str, state: &mut ClusterState) {
        let mut inner = self.lock();
        if !inner.is_from_replaced_agent(cluster, state) {
            for key in inner.capacities.entry(cluster.to_owned()).or_default().take_from(state) {
                self.send(ReportEvent::Waiting(key));
            }
        }
        // The agent was rolled back to a release that does not report instances.
        if state.ready == Some(Ok(())) && !state.watches_instances {
            for key in inner.instances.remove(cluster).unwrap_or_default().into_keys() {
                self.send(ReportEvent::Instance(key));
            }
        }
        for key in inner.faults.take_from(cluster, state) {
            if inner.objects.get(&key).is_some_and(|it| it.contains_key(cluster)) {
                self.send(ReportEvent::Object { cluster: cluster.to_owned(), key });
            }
        }
    }

    /// Sends a drift event unless the agent could not restore the object. That is reported as the
    /// object's outcome.
    async fn send_if_restored(&self, key: &ObjectKey, event: ReportEvent) {
        tokio::time::sleep(RESTORE_TIME).await;
        let ReportEvent::Drift { cluster, .. } = &event else { return };
        let outcome = self.object_on(key, cluster).and_then(|it| it.outcome);
        if matches!(outcome, None | Some(Outcome::Applied)) {
            self.send(event);
        }
    }

    fn send(&self, event: ReportEvent) {
        self.events.send(event);
    }

    /// Sends an event about a cluster without a report.
    pub fn notify(&self, cluster: &str) {
        self.send(ReportEvent::Cluster(cluster.to_owned()));
    }

    pub fn notify_placement(&self, template: &ObjectKey) {
        self.send(ReportEvent::Placement(template.clone()));
    }

    pub fn notify_service(&self, import: &ObjectKey) {
        self.send(ReportEvent::Service(import.clone()));
    }

    pub fn notify_fleet_health(&self) {
        self.send(ReportEvent::FleetHealth);
    }

    /// Records that the hub has no working client for a cluster.
    pub fn record_unusable(&self, cluster: &str, reason: &'static str, message: String) {
        let ready = Some(Err(Unready { reason: reason.into(), message }));
        let state = ClusterState { ready, ..ClusterState::default() };
        // The event leads to the next attempt, so a repeated failure must not cause another event.
        if self.cluster(cluster).as_ref() == Some(&state) {
            return;
        }
        self.record(cluster, Report::Cluster(Box::new(state)));
    }

    /// The reports about an object, by cluster.
    pub fn object(&self, key: &ObjectKey) -> BTreeMap<String, ObjectReport> {
        let inner = self.lock();
        let stored = inner.objects.get(key).into_iter().flatten();
        let all: Vec<_> =
            stored.map(|(at, it)| (at.clone(), it.clone(), inner.faults.get(at, key))).collect();
        drop(inner);
        all.into_iter().map(|(cluster, it, fault)| (cluster, it.unpack(fault))).collect()
    }

    pub fn object_on(&self, key: &ObjectKey, cluster: &str) -> Option<ObjectReport> {
        let inner = self.lock();
        Some(inner.objects.get(key)?.get(cluster)?.clone().unpack(inner.faults.get(cluster, key)))
    }

    /// Whether the first status of a workload is still to come, if the cluster has a work for it.
    pub fn awaits_status(&self, key: &ObjectKey, cluster: &str) -> bool {
        let inner = self.lock();
        let stored = inner.objects.get(key).and_then(|it| it.get(cluster));
        stored.map_or(!inner.is_fork, StoredReport::awaits_status)
    }

    pub fn cluster(&self, name: &str) -> Option<ClusterState> {
        self.lock().clusters.get(name).cloned()
    }

    /// Whether the cluster is ready, by its agent's last report.
    pub fn ready(&self, cluster: &str) -> Option<Result<(), Unready>> {
        self.lock().clusters.get(cluster).and_then(|it| it.ready.clone())
    }

    /// The term of the cluster's newest leader, if its agents elect one.
    pub fn term(&self, cluster: &str) -> Option<i64> {
        self.lock().clusters.get(cluster)?.term
    }

    /// Whether the agent may receive imported slices. `None` unless the cluster is ready.
    pub fn accepts_slices(&self, cluster: &str) -> Option<bool> {
        self.lock()
            .clusters
            .get(cluster)
            .filter(|it| it.ready == Some(Ok(())))
            .map(|it| it.accepts_slices)
    }

    /// The last report about the objects of an instance.
    pub fn sight(&self, cluster: &str, instance: &ObjectKey) -> Sight {
        let inner = self.lock();
        let state = inner.clusters.get(cluster).filter(|it| it.ready == Some(Ok(())));
        if state.is_some_and(|it| !it.watches_instances) {
            return Sight::OldAgent;
        }
        let report = inner.instances.get(cluster).and_then(|it| it.get(instance));
        report.cloned().map_or(Sight::NoReport, Sight::Report)
    }

    /// Records a contact with an agent that dials the hub, and the relay that it came through.
    /// Sends an event only if the agent had been silent or never seen, or if the relay changed.
    pub fn record_contact(&self, cluster: &str, relay: Option<&str>, now: Timestamp) {
        let mut inner = self.lock();
        let last = inner.contacts.insert(cluster.to_owned(), now);
        let last_relay = match relay {
            Some(it) => inner.relays.insert(cluster.to_owned(), it.to_owned()),
            None => inner.relays.remove(cluster),
        };
        drop(inner);
        if last.is_none_or(|it| is_silent(it, now)) || last_relay.as_deref() != relay {
            self.notify(cluster);
        }
    }

    pub fn last_contact(&self, cluster: &str) -> Option<Timestamp> {
        self.lock().contacts.get(cluster).copied()
    }

    /// The member that relays the connection of a cluster's agent, if one does.
    pub fn relay(&self, cluster: &str) -> Option<String> {
        self.lock().relays.get(cluster).cloned()
    }

    /// Awaits reports that clusters have removed an object. Reports from before the first call do
    /// not count. Returns the clusters of this and earlier calls that have not reported it yet.
    pub fn await_removal(&self, key: &ObjectKey, clusters: &[&str]) -> Vec<String> {
        let mut inner = self.lock();
        let mut awaited = inner.removals.remove(key).unwrap_or_default();
        for cluster in clusters {
            awaited.entry((*cluster).to_owned()).or_default();
        }
        // A reported removal is remembered for as long as callers ask for it.
        awaited.retain(|cluster, done| !*done || clusters.contains(&cluster.as_str()));
        let open = awaited
            .iter()
            .filter(|(_, done)| !**done)
            .map(|(cluster, _)| cluster.clone())
            .collect();
        if !awaited.is_empty() {
            inner.removals.insert(key.clone(), awaited);
        }
        open
    }

    /// The number of deletions that wait for approval on a cluster, and the number of all its
    /// objects.
    pub fn held_deletions(&self, cluster: &str) -> Option<(usize, usize)> {
        self.lock().held_deletions.get(cluster).copied()
    }

    pub fn release_deletions(&self, cluster: &str) {
        self.lock().held_deletions.remove(cluster);
    }

    /// An autoscaler's status by cluster.
    pub fn autoscaler(&self, name: &str) -> BTreeMap<String, Value> {
        self.lock().autoscalers.get(name).cloned().unwrap_or_default()
    }

    /// An autoscaler's decisions by cluster.
    pub fn decisions(&self, name: &str) -> BTreeMap<String, Arc<Decisions>> {
        self.lock().decisions.get(name).cloned().unwrap_or_default()
    }

    /// Discards the decisions of autoscalers that no longer exist.
    pub fn retain_decisions(&self, exists: impl Fn(&str) -> bool) {
        self.lock().decisions.retain(|name, _| exists(name));
    }

    /// The newest metrics by cluster.
    pub fn samples(&self) -> BTreeMap<String, ReceivedSample> {
        self.lock().samples.clone()
    }

    /// Discards all reports of a cluster whose agent is gone.
    pub fn forget_cluster(&self, cluster: &str) {
        self.record_notices(cluster, None);
        self.record_services(cluster, None);
        let mut inner = self.lock();
        inner.clusters.remove(cluster);
        inner.capacities.remove(cluster);
        inner.entrances.remove(cluster);
        inner.faults.forget(cluster);
        inner.instances.remove(cluster);
        inner.contacts.remove(cluster);
        inner.relays.remove(cluster);
        inner.held_deletions.remove(cluster);
        inner.samples.remove(cluster);
        for reports in inner.objects.values_mut() {
            reports.remove(cluster);
        }
        for statuses in inner.autoscalers.values_mut() {
            statuses.remove(cluster);
        }
        for decisions in inner.decisions.values_mut() {
            decisions.remove(cluster);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Newest> {
        locks::lock(&self.inner)
    }
}

#[cfg(test)]
mod tests {
    use kogge_agent::link::Drift;

    use super::*;

    #[test]
    fn released_deletions_are_no_longer_held() {
        let (reports, _events) = Reports::new();
        reports.record("eu", Report::DeletionsHeld { count: 12, of: 20 });
        assert_eq!(reports.held_deletions("eu"), Some((12, 20)));
        reports.record("eu", Report::DeletionsHeld { count: 0, of: 20 });
        assert_eq!(reports.held_deletions("eu"), None);
    }

    #[test]
    fn metrics_wake_no_controller_and_go_with_their_cluster() {
        let (reports, mut events) = Reports::new();
        reports.record("eu", Report::Metrics(Box::default()));
        assert!(reports.samples().contains_key("eu") && events.try_recv().is_err());
        reports.forget_cluster("eu");
        assert!(reports.samples().is_empty());
    }

    #[test]
    fn decisions_wake_no_controller_and_go_with_their_cluster_or_autoscaler() {
        let (reports, mut events) = Reports::new();
        let record = |cluster: &str, node: &str| {
            let decisions = serde_json::json!({"nodes": [{"nodes": [node]}]});
            let report = serde_json::json!({"Autoscaler":
                {"name": "nodes", "status": {}, "events": [], "decisions": decisions}});
            reports.record(cluster, serde_json::from_value(report).unwrap());
        };
        record("eu", "a");
        assert!(events.try_recv().is_ok(), "the status is new");
        record("eu", "b");
        assert!(events.try_recv().is_err());
        assert_eq!(reports.decisions("nodes")["eu"].nodes[0].nodes, ["b"]);
        record("us", "c");
        reports.forget_cluster("eu");
        assert_eq!(reports.decisions("nodes").len(), 1);
        reports.retain_decisions(|it| it != "nodes");
        assert!(reports.decisions("nodes").is_empty());
    }

    #[tokio::test]
    async fn drift_event_is_sent_only_if_the_object_was_restored() {
        let (reports, mut events) = Reports::new();
        let drift = |name: &str| {
            let key = ObjectKey::new("", "ConfigMap", "shop", name);
            Report::Drift(Drift {
                key,
                at: Timestamp::UNIX_EPOCH,
                what: "deleted".into(),
                stays: false,
            })
        };
        reports.record("eu", drift("refused"));
        reports.record("eu", drift("restored"));
        let key = ObjectKey::new("", "ConfigMap", "shop", "refused");
        let outcome = Outcome::Conflict("it belongs to helm".into());
        reports.record(
            "eu",
            Report::Applied { key, hash: String::new(), generation: 0, outcome, scaled: false },
        );
        assert!(matches!(events.recv().await, Some(ReportEvent::Object { .. })));
        let Some(ReportEvent::Drift { drift, .. }) = events.recv().await else {
            panic!("no drift")
        };
        // An event about the other object would have come first.
        assert_eq!(drift.key.name, "restored");
    }

    #[test]
    fn failure_of_a_replaced_agent_is_ignored() {
        let (reports, _events) = Reports::new();
        let is_ready_after = |term, is_ready: bool| {
            let unready = Unready { reason: "ClusterNotReachable".into(), message: String::new() };
            let ready = Some(if is_ready { Ok(()) } else { Err(unready) });
            let state = ClusterState { ready, term: Some(term), ..ClusterState::default() };
            reports.record("eu", Report::Cluster(Box::new(state)));
            reports.ready("eu") == Some(Ok(()))
        };
        assert!(is_ready_after(2, true) && is_ready_after(1, false));
        assert!(!is_ready_after(2, false));
        // The terms of a Lease that was deleted begin again.
        assert!(is_ready_after(0, true) && !is_ready_after(0, false));
    }
}
