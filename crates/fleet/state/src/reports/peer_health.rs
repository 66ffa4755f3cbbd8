//! The health of clusters as other members of the gossip observe it.
//!
//! Without gossip the hub relies on its own connection to each cluster.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use jiff::Timestamp;
use kogge_model::locks;
use kogge_placement::failover::PeerState;

use super::Reports;

/// The observations of the other clusters about one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerHealth {
    /// Another cluster reaches it, so it is not dead even if the hub cannot reach it.
    Alive { seen_by: Vec<String> },
    /// The cluster's agent does not report, but its API server answers these members. The hub may
    /// be one.
    ApiAnswers { seen_by: Vec<String>, takeover_seconds: u32 },
    Dead {
        since: Timestamp,
        /// Three clusters, or all in a fleet of fewer than four. The failure detector ensures that.
        observers: Vec<String>,
    },
}

/// Cheap to clone. All clones share their state.
#[derive(Clone)]
pub struct FleetHealth {
    observed: Arc<Mutex<Observed>>,
    reports: Reports,
}

#[derive(Default)]
struct Observed {
    clusters: BTreeMap<String, PeerHealth>,
    is_cut_off: bool,
}

impl FleetHealth {
    pub fn new(reports: Reports) -> Self {
        Self { observed: Arc::default(), reports }
    }

    /// Replaces the health of a cluster. `None` if no member observes it any more.
    pub fn set(&self, cluster: &str, health: Option<PeerHealth>) {
        let mut observed = locks::lock(&self.observed);
        let now = health.clone();
        let before = match health {
            Some(it) => observed.clusters.insert(cluster.to_owned(), it),
            None => observed.clusters.remove(cluster),
        };
        if before != now {
            self.reports.notify_fleet_health();
        }
    }

    /// Records whether the hub itself is cut off from the fleet. Failover then moves nothing.
    pub fn set_cut_off(&self, is_cut_off: bool) {
        let mut observed = locks::lock(&self.observed);
        if observed.is_cut_off != is_cut_off {
            observed.is_cut_off = is_cut_off;
            self.reports.notify_fleet_health();
        }
    }

    pub fn reports(&self) -> &Reports {
        &self.reports
    }

    pub fn is_cut_off(&self) -> bool {
        locks::lock(&self.observed).is_cut_off
    }

    /// Converts a cluster's health for the failover rules.
    pub fn peer_state(&self, cluster: &str) -> PeerState {
        match locks::lock(&self.observed).clusters.get(cluster) {
            None => PeerState::Unobserved,
            // The loss of an agent outside the cluster shows nothing about its nodes.
            Some(PeerHealth::Alive { .. } | PeerHealth::ApiAnswers { takeover_seconds: 0, .. }) => {
                PeerState::Alive
            }
            Some(PeerHealth::ApiAnswers { takeover_seconds, .. }) => {
                PeerState::OnlyApi { takeover: i64::from(*takeover_seconds) * 1000 }
            }
            Some(PeerHealth::Dead { since, observers }) => {
                PeerState::Dead { since: since.as_millisecond(), observers: observers.clone() }
            }
        }
    }

    pub fn get(&self, cluster: &str) -> Option<PeerHealth> {
        locks::lock(&self.observed).clusters.get(cluster).cloned()
    }

    /// The clusters that reach a cluster.
    pub fn seen_by(&self, cluster: &str) -> Vec<String> {
        match locks::lock(&self.observed).clusters.get(cluster) {
            Some(PeerHealth::Alive { seen_by }) => seen_by.clone(),
            _ => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_of_health_are_events() {
        let (reports, mut events) = Reports::new();
        let health = FleetHealth::new(reports);
        let alive = || Some(PeerHealth::Alive { seen_by: vec!["us".into()] });
        health.set("eu", alive());
        health.set("eu", alive());
        assert!(events.try_recv().is_ok() && events.try_recv().is_err());
        assert_eq!(
            (health.peer_state("eu"), health.seen_by("eu")),
            (PeerState::Alive, vec!["us".into()])
        );
        health.set("eu", None);
        health.set_cut_off(false);
        assert!(events.try_recv().is_ok() && events.try_recv().is_err());
        assert_eq!(health.peer_state("eu"), PeerState::Unobserved);
    }
}
