//! Schedules the lease renewals and status reports of all nodes. Pure.
//!
//! The intervals are those of real kubelets. A lease is renewed every ten seconds plus some jitter,
//! so that nodes of the same age spread out. An unchanged status is reported every five minutes.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::Instant;

const LEASE_INTERVAL: Duration = Duration::from_secs(10);
/// Jitter in thousandths of the lease interval, equal to the 0.04 of client-go.
const JITTER_PER_MILLE: u64 = 40;
/// Heartbeats between two status reports: five minutes.
const STATUS_INTERVAL: u32 = 30;
/// Heartbeats due within this time are sent together.
const BATCH_WINDOW: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(super) struct Heartbeats(BTreeMap<String, NextHeartbeat>);

#[derive(Debug)]
struct NextHeartbeat {
    due: Instant,
    count: u32,
}

/// A node whose heartbeat is due.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Due {
    pub node: String,
    pub with_status: bool,
    pub is_first: bool,
}

impl Heartbeats {
    /// Replaces the nodes. A new node is due at once, because its lease may be old.
    pub fn sync<'a>(&mut self, nodes: impl Iterator<Item = &'a str>, now: Instant) {
        let mut known = std::mem::take(&mut self.0);
        self.0 = nodes
            .map(|node| {
                let next = known.remove(node).unwrap_or(NextHeartbeat { due: now, count: 0 });
                (node.to_owned(), next)
            })
            .collect();
    }

    /// Returns the time of the next heartbeat.
    pub fn next(&self) -> Option<Instant> {
        self.0.values().map(|it| it.due).min()
    }

    /// Returns the nodes whose heartbeat is due, and schedules their next one.
    pub fn take_due(&mut self, now: Instant) -> Vec<Due> {
        let mut due = Vec::new();
        for (node, next) in &mut self.0 {
            if now + BATCH_WINDOW < next.due {
                continue;
            }
            next.count = next.count.wrapping_add(1);
            next.due = now + interval(node, next.count);
            due.push(Due {
                node: node.clone(),
                with_status: next.count.is_multiple_of(STATUS_INTERVAL),
                is_first: next.count == 1,
            });
        }
        due
    }
}

/// Returns the time until the next heartbeat. The first interval is a random part of the lease
/// interval, which spreads the nodes. Later ones are the whole interval plus jitter.
fn interval(node: &str, count: u32) -> Duration {
    let seed = node
        .bytes()
        .fold(u64::from(count), |hash, it| (hash ^ u64::from(it)).wrapping_mul(0x0100_0000_01b3));
    let millis = u64::try_from(LEASE_INTERVAL.as_millis()).unwrap_or(u64::MAX);
    if count == 1 {
        return Duration::from_millis(seed % millis);
    }
    LEASE_INTERVAL + Duration::from_millis(seed % (millis * JITTER_PER_MILLE / 1000))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[tokio::test]
    async fn leases_are_renewed_in_time_and_spread_out() {
        let start = Instant::now();
        let mut heartbeats = Heartbeats::default();
        let names: Vec<String> = (0..50).map(|it| format!("sim-{it}")).collect();
        heartbeats.sync(names.iter().map(String::as_str), start);
        assert_eq!(heartbeats.take_due(start).len(), 50, "new nodes are due at once");
        let mut now = start;
        let mut last = BTreeMap::new();
        let mut most = 0;
        while now < start + Duration::from_mins(10) {
            now = heartbeats.next().unwrap();
            let due = heartbeats.take_due(now);
            most = most.max(due.len());
            for it in due {
                let before = last.insert(it.node, now).unwrap_or(start);
                assert!(now - before <= LEASE_INTERVAL + Duration::from_millis(500));
            }
        }
        assert!(most < 10, "{most} at a time");
    }

    #[tokio::test]
    async fn every_thirtieth_heartbeat_reports_the_status() {
        let start = Instant::now();
        let mut heartbeats = Heartbeats::default();
        heartbeats.sync(["a", "b"].into_iter(), start);
        heartbeats.take_due(start);
        heartbeats.sync(["a"].into_iter(), start);
        let mut nodes = BTreeSet::new();
        let mut reports = 0;
        for _ in 0..89 {
            for due in heartbeats.take_due(heartbeats.next().unwrap()) {
                nodes.insert(due.node);
                reports += u32::from(due.with_status);
            }
        }
        assert_eq!((nodes, reports), (BTreeSet::from(["a".to_owned()]), 3), "b has left");
    }
}
