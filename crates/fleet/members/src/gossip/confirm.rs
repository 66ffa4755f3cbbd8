//! Decides whether the votes on an agent also hold for its cluster. Pure.
//!
//! The votes are void while its API server answers. If the attempts prove nothing, the votes count
//! after the time in which another agent would have taken over.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use kogge_state::{
    connectors::{ApiState, ProbedCluster},
    reports::peer_health::PeerHealth,
};

#[derive(Default)]
pub struct Confirmations {
    /// The time at which each death was confirmed. The toleration of workloads begins then.
    dead: BTreeMap<String, Timestamp>,
    /// The probed clusters of the last update.
    known: BTreeSet<String>,
}

impl Confirmations {
    /// Corrects the health that the votes have given to each cluster.
    pub fn apply(
        &mut self,
        all: &mut BTreeMap<String, Option<PeerHealth>>,
        probed: BTreeMap<String, ProbedCluster>,
        now: Timestamp,
    ) {
        for name in std::mem::replace(&mut self.known, probed.keys().cloned().collect()) {
            all.entry(name).or_default();
        }
        let before = std::mem::take(&mut self.dead);
        for (name, cluster) in probed {
            let health = all.entry(name.clone()).or_default();
            *health = confirm(health.take(), cluster, now);
            if let Some(PeerHealth::Dead { since, .. }) = health {
                *since = before.get(&name).copied().unwrap_or(now);
                self.dead.insert(name, *since);
            }
        }
    }
}

fn confirm(voted: Option<PeerHealth>, probed: ProbedCluster, now: Timestamp) -> Option<PeerHealth> {
    let takeover = SignedDuration::from_secs(probed.takeover_seconds.into());
    match (&voted, probed.api) {
        (Some(PeerHealth::Alive { .. }), _) => voted,
        (_, ApiState::Answers(members)) => Some(PeerHealth::ApiAnswers {
            seen_by: members.iter().map(ToString::to_string).collect(),
            takeover_seconds: probed.takeover_seconds,
        }),
        (_, ApiState::Pending) => None,
        (Some(PeerHealth::Dead { since, .. }), ApiState::Unknown)
            if now.duration_since(*since) < takeover =>
        {
            None
        }
        (_, ApiState::Down | ApiState::Unknown) => voted,
    }
}

#[cfg(test)]
mod tests {
    use kogge_gossip::Name;

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn dead(since: i64) -> PeerHealth {
        PeerHealth::Dead { since: at(since), observers: vec!["us".to_owned()] }
    }

    /// Returns the health of a cluster with a standby, whose agent was voted dead at second 0.
    fn health(confirmations: &mut Confirmations, api: ApiState, second: i64) -> Option<PeerHealth> {
        let mut all = BTreeMap::from([("eu".to_owned(), Some(dead(0)))]);
        let probed = [("eu".to_owned(), ProbedCluster { api, takeover_seconds: 30 })];
        confirmations.apply(&mut all, probed.into(), at(second));
        all.remove("eu").flatten()
    }

    #[test]
    fn cluster_is_dead_only_after_its_api_server_has_stopped_answering() {
        let it = &mut Confirmations::default();
        let answers = ApiState::Answers(vec![Name::new("us").unwrap()]);
        let alive = PeerHealth::ApiAnswers { seen_by: vec!["us".to_owned()], takeover_seconds: 30 };
        assert_eq!(health(it, ApiState::Pending, 1), None);
        assert_eq!(health(it, answers, 4000), Some(alive));
        assert_eq!(health(it, ApiState::Down, 5000), Some(dead(5000)));
        assert_eq!(health(it, ApiState::Down, 5009), Some(dead(5000)));
    }

    #[test]
    fn standby_gets_its_time_unless_the_api_server_is_known_to_be_down() {
        let it = &mut Confirmations::default();
        assert_eq!(health(it, ApiState::Unknown, 29), None);
        assert_eq!(health(it, ApiState::Unknown, 30), Some(dead(30)));
        assert_eq!(health(&mut Confirmations::default(), ApiState::Down, 5), Some(dead(5)));
    }
}
