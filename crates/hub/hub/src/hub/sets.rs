//! Completes the set of works of each cluster.
//!
//! An agent deletes objects only if its set lacks them and is complete. A set is complete once
//! every template has been placed and rendered with that cluster ready and accepted.

use std::{sync::Arc, time::Duration};

use kogge_api::{
    fleet::{self, SyncMode},
    kind::CLUSTER,
};
use kogge_model::{
    locks,
    well_known::{NOT_READY_TAINT, UNREACHABLE_TAINT},
};
use kogge_placement::{Cluster, cluster::Taint};
use kogge_state::signals::Signal;

use super::dispatch::Dispatch;

/// The time that all clusters wait for the first agent that dials the hub.
const FIRST_CONTACT: Duration = Duration::from_secs(5);

impl Dispatch {
    /// Completes the sets of all clusters that the hub knew before it started, also of those that
    /// do not answer.
    pub async fn complete_all_sets(self: Arc<Self>) {
        let recovery = &self.hub.recovery;
        let works = &self.hub.works;
        // A hub that lost its state gets its objects back after its start.
        let was_recovering = recovery.is_active();
        recovery.over().await;
        // The first agent that dials may remember that this hub has an older state.
        tokio::join!(self.all_placed(), self.first_contact());
        if was_recovering {
            return self.complete_recovered_sets().await;
        }
        if recovery.is_active() {
            // `follow_recoveries` completes the sets.
            return;
        }
        works.all_rendered();
        let mut begun = Vec::new();
        for cluster in self.policies.clusters().iter() {
            let has_answered = cluster.apis.is_some();
            if has_answered && cluster.accepted().is_some() {
                begun.extend(works.begin_set(&cluster.name).map(|it| (cluster.name.clone(), it)));
            } else {
                self.complete_set(&cluster.name);
            }
        }
        self.send(Signal::Hold);
        self.failures_resolved().await;
        for (cluster, join) in begun {
            works.finish_set(&cluster, join);
        }
    }

    /// Completes each set as if its cluster joined, since a cluster that is away may run templates
    /// that have no binding yet.
    async fn complete_recovered_sets(self: &Arc<Self>) {
        self.hub.recovery.over().await;
        self.all_placed().await;
        self.hub.works.all_rendered();
        for cluster in self.policies.clusters().iter() {
            self.complete_set(&cluster.name);
        }
        self.send(Signal::Hold);
    }

    /// Holds all works back whenever an agent shows that the hub has an older state, and completes
    /// the sets after each recovery.
    pub async fn follow_recoveries(self: Arc<Self>) {
        self.hub.recovery.over().await;
        loop {
            self.hub.recovery.begun().await;
            self.hub.works.hold();
            self.hub.works.forget_deletions();
            self.send(Signal::DeletionsDropped);
            self.send(Signal::Hold);
            self.complete_recovered_sets().await;
        }
    }

    pub fn has_dialling_agents(&self) -> bool {
        let clusters = self.hub.cache.shared_all::<fleet::Cluster>(CLUSTER);
        clusters.iter().any(|it| it.spec.sync_mode == SyncMode::Pull)
    }

    /// Returns when an agent has dialled, if the fleet has agents that do.
    async fn first_contact(&self) {
        if self.has_dialling_agents() {
            // After the time limit the hub goes on without them.
            let _ = tokio::time::timeout(FIRST_CONTACT, self.hub.recovery.first_contact()).await;
        }
    }

    /// Returns after an attempt to place and render every template that is cached now.
    pub async fn all_placed(&self) {
        for queue in &self.controllers.renderers {
            queue.caught_up().await;
        }
        self.send(Signal::Rendered);
        self.controllers.deriver.caught_up().await;
    }

    /// Returns when the templates whose attempt has failed are placed and rendered too. Until then
    /// a set may lack a workload that runs.
    async fn failures_resolved(&self) {
        let to = &self.controllers;
        for queue in to.renderers.iter().chain([&to.deriver]) {
            queue.succeeded().await;
        }
    }

    /// Completes the set of a ready cluster after every template has been placed with it. If the
    /// set were complete earlier, the agent would delete workloads that are about to be placed
    /// there.
    pub fn complete_set(self: &Arc<Self>, cluster: &str) {
        let works = &self.hub.works;
        let is_failing = |it: &Taint| it.key == NOT_READY_TAINT || it.key == UNREACHABLE_TAINT;
        let takes_works =
            |it: Cluster| it.ready && it.accepted().is_some() && !it.taints.iter().any(is_failing);
        if !works.is_all_rendered() || !self.policies.cluster(cluster).is_some_and(takes_works) {
            return;
        }
        if let Some(join) = works.begin_set(cluster) {
            locks::lock(&self.begun_sets).push((cluster.to_owned(), join));
            tokio::spawn(self.clone().finish_sets());
        }
    }

    /// One round serves all clusters that have joined during the previous one, since each wait copies
    /// the keys of the queues.
    async fn finish_sets(self: Arc<Self>) {
        let _round = self.set_round.lock().await;
        let begun = std::mem::take(&mut *locks::lock(&self.begun_sets));
        if begun.is_empty() {
            return;
        }
        self.all_placed().await;
        self.failures_resolved().await;
        for (cluster, join) in begun {
            self.hub.works.finish_set(&cluster, join);
        }
    }
}
