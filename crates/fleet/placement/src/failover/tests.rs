//! Makers of clusters and templates for the tests below, one file for each topic.

mod application;
mod guard;
mod old_copy;
mod properties;
mod taints;
mod tolerations;

use kogge_api::policy::{ApplicationFailover, PurgeMode};

use super::*;

const SECOND: Millis = 1_000;
const NOON: Millis = 1_750_000_000 * SECOND;

fn cluster_with_link(name: &str, link: Link) -> ObservedCluster {
    ObservedCluster {
        name: name.into(),
        link,
        since: NOON - 20 * SECOND,
        peer_state: PeerState::Unobserved,
        taints: Vec::new(),
        dead_after: None,
        held: None,
        approved: false,
        leaving: false,
    }
}

fn cluster_healthy_for(name: &str, seconds: i64) -> ObservedCluster {
    ObservedCluster { since: NOON - seconds * SECOND, ..cluster_with_link(name, Link::Ready) }
}

/// A cluster that the members a, b and c declared dead.
fn cluster_dead_for(name: &str, seconds: i64) -> ObservedCluster {
    let observers = ["a", "b", "c"].map(str::to_owned).to_vec();
    let peer_state = PeerState::Dead { since: NOON - seconds * SECOND, observers };
    ObservedCluster { peer_state, ..cluster_with_link(name, Link::Unreachable) }
}

/// Clusters `c0`, `c1` and so on. `c0` has been dead for 20 s, the others are healthy.
fn clusters_with_first_dead(count: usize) -> Vec<ObservedCluster> {
    let healthy = (1..count).map(|it| cluster_with_link(&format!("c{it}"), Link::Ready));
    std::iter::once(cluster_dead_for("c0", 20)).chain(healthy).collect()
}

fn assess_at_noon(clusters: &[ObservedCluster]) -> Fleet {
    assess(NOON, clusters, false, &Settings::default())
}

fn placed_on(clusters: &[&str]) -> Placed {
    Placed {
        id: "web".into(),
        clusters: clusters.iter().map(|it| (*it).to_owned()).collect(),
        ..Placed::default()
    }
}

/// A template on the healthy cluster `c1`, unhealthy there. Its policy tolerates that for a minute.
fn unhealthy_for(seconds: i64) -> Placed {
    let mut rule = ApplicationFailover::default();
    rule.decision_conditions.toleration_seconds = 60;
    rule.behaviour.purge_mode = Some(PurgeMode::Never);
    Placed {
        application: Some(rule),
        unhealthy: [("c1".to_owned(), NOON - seconds * SECOND)].into(),
        ..placed_on(&["c1"])
    }
}

/// Plans moves at noon, with capacity on every other cluster.
fn plan_at_noon(fleet: &Fleet, placed: &[Placed]) -> Moves {
    plan(NOON, fleet, placed, &[], &|_, _| Ok(()), &Settings::default())
}
