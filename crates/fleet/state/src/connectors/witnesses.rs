//! Selects the members that can confirm that a cluster is down. Pure.
//!
//! A member is a witness if it has reached the cluster before. The failure of another member proves
//! nothing, since the cluster may be in a network of its own.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kogge_gossip::Name;
use tokio::time::Instant;

/// The number of witnesses that the hub looks for. It can lose some of them.
pub(super) const WITNESSES: usize = 5;

/// The number of members that are tried in quick succession.
const BURST: usize = 6;

/// The time after which a member is tried again, and another burst may begin. It doubles up to
/// [`RETRY`]. A member may refuse a cluster that has only just joined.
const FIRST_RETRY: Duration = Duration::from_secs(10);
const RETRY: Duration = Duration::from_mins(5);

/// The time for which a failed attempt counts. While a cluster is unreachable from a member, the
/// member fails at least once in this time.
const RECENT: Duration = Duration::from_secs(20);

#[derive(Default)]
pub(super) struct Witnesses {
    reached: BTreeSet<Name>,
    tried: BTreeMap<Name, Instant>,
    first_try: Option<Instant>,
    /// When each member last failed to reach the cluster.
    unreachable: BTreeMap<Name, Instant>,
    /// When a connection through each member last led to another server.
    wrong_server: BTreeMap<Name, Instant>,
}

impl Witnesses {
    /// Returns the next member to try while the cluster is healthy. `start` differs between
    /// clusters.
    pub fn next(&self, names: &[Name], start: usize, now: Instant) -> Option<Name> {
        let is_recent = |time: &&Instant| {
            let pause = time.duration_since(self.first_try.unwrap_or(now));
            now.duration_since(**time) < pause.clamp(FIRST_RETRY, RETRY)
        };
        let known = names.iter().filter(|it| self.reached.contains(*it)).count();
        if known >= WITNESSES || self.tried.values().filter(is_recent).count() >= BURST {
            return None;
        }
        let mut from_start =
            names.iter().cycle().skip(start % names.len().max(1)).take(names.len());
        let is_new = |name: &&Name| {
            let was_tried = self.tried.get(*name).is_some_and(|it| is_recent(&it));
            !self.reached.contains(*name) && !was_tried && !self.leads_elsewhere(name, now)
        };
        from_start.find(is_new).cloned()
    }

    pub fn record_reached(&mut self, name: Name) {
        self.unreachable.clear();
        self.reached.insert(name);
    }

    /// Records that a member no longer reaches the healthy cluster.
    pub fn forget(&mut self, name: &Name) {
        self.reached.remove(name);
    }

    /// Records that a server answered a member at the cluster's address, but it was another one.
    pub fn record_wrong_server(&mut self, name: Name, now: Instant) {
        self.reached.remove(&name);
        self.wrong_server.insert(name, now);
    }

    fn leads_elsewhere(&self, name: &Name, now: Instant) -> bool {
        self.wrong_server.get(name).is_some_and(|it| now.duration_since(*it) < RETRY)
    }

    /// Records that the cluster refused connections. A witness among the members proves that it is
    /// up.
    pub fn record_refused(&mut self, names: &[Name]) {
        if names.iter().any(|it| self.reached.contains(it)) {
            self.record_answer();
        }
    }

    /// Records that the cluster answered, which voids all earlier failures.
    pub fn record_answer(&mut self) {
        self.unreachable.clear();
    }

    pub fn record_try(&mut self, name: Name, now: Instant) {
        self.first_try.get_or_insert(now);
        self.tried.insert(name, now);
    }

    pub fn record_unreachable(&mut self, name: Name, now: Instant) {
        self.unreachable.insert(name, now);
    }

    /// The witnesses that recently failed to reach the cluster.
    pub fn unreachable_from(&self, now: Instant) -> BTreeSet<Name> {
        let is_recent = |(_, since): &(&Name, &Instant)| now.duration_since(**since) < RECENT;
        let failed = self.unreachable.iter().filter(is_recent).map(|(name, _)| name);
        failed.filter(|it| self.reached.contains(*it)).cloned().collect()
    }

    /// Sorts the members for a search: witnesses first, then the others, beginning at `start`.
    pub fn order(&self, names: &[Name], start: usize, now: Instant) -> Vec<Name> {
        let mut order = names.to_vec();
        order.rotate_left(start % names.len().max(1));
        order.retain(|it| !self.leads_elsewhere(it, now));
        order.sort_by_key(|it| !self.reached.contains(it));
        order
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(text: &str) -> Vec<Name> {
        text.split(' ').filter_map(Name::new).collect()
    }

    #[test]
    fn only_members_that_reached_the_cluster_are_witnesses() {
        let mut witnesses = Witnesses::default();
        let now = Instant::now();
        let all = names("a b c");
        for name in &all {
            witnesses.record_unreachable(name.clone(), now);
        }
        assert_eq!(witnesses.unreachable_from(now), BTreeSet::new());
        witnesses.record_reached(all[1].clone());
        assert_eq!(witnesses.unreachable_from(now), BTreeSet::new(), "the cluster just answered");
        for name in &all {
            witnesses.record_unreachable(name.clone(), now);
        }
        assert_eq!(witnesses.unreachable_from(now), [all[1].clone()].into());
        assert_eq!(witnesses.unreachable_from(now + RECENT), BTreeSet::new(), "too long ago");
        witnesses.record_refused(&all[..1]);
        assert_eq!(witnesses.unreachable_from(now), [all[1].clone()].into(), "a is no witness");
        witnesses.record_refused(&all);
        assert_eq!(witnesses.unreachable_from(now), BTreeSet::new());
    }

    #[test]
    fn members_are_tried_in_bursts_until_there_are_enough_witnesses() {
        let mut witnesses = Witnesses::default();
        let now = Instant::now();
        let all = names("a b c d e f g h");
        let mut asked = Vec::new();
        while let Some(name) = witnesses.next(&all, 6, now) {
            witnesses.record_try(name.clone(), now);
            asked.push(name);
        }
        assert_eq!(asked, names("g h a b c d"));
        assert_eq!(witnesses.next(&all, 6, now + RETRY), Some(all[6].clone()));
        for name in &all[..WITNESSES] {
            witnesses.record_reached(name.clone());
        }
        assert_eq!(witnesses.next(&all, 6, now + RETRY), None);
        assert_eq!(
            witnesses.next(&all[3..], 0, now + RETRY),
            Some(all[5].clone()),
            "some witnesses are gone"
        );
        assert_eq!(witnesses.next(&[], 6, now + RETRY), None);
    }

    #[test]
    fn a_member_that_fails_is_tried_again_soon_and_then_rarely() {
        let mut witnesses = Witnesses::default();
        let start = Instant::now();
        let all = names("a");
        let is_tried = |second: &u64| {
            let now = start + Duration::from_secs(*second);
            witnesses.next(&all, 0, now).map(|it| witnesses.record_try(it, now)).is_some()
        };
        let tries: Vec<u64> = (0..1000).filter(is_tried).collect();
        assert_eq!(tries, [0, 10, 20, 40, 80, 160, 320, 620, 920]);
    }

    #[test]
    fn witnesses_are_asked_first() {
        let mut witnesses = Witnesses::default();
        let now = Instant::now();
        let all = names("a b c d");
        witnesses.record_reached(all[1].clone());
        assert_eq!(witnesses.order(&all, 2, now), names("b c d a"));
        // A member that led to another server is not asked for a while.
        witnesses.record_wrong_server(all[1].clone(), now);
        assert_eq!(witnesses.order(&all, 2, now), names("c d a"));
        assert_eq!(witnesses.next(&all, 1, now), Some(all[2].clone()));
        assert_eq!(witnesses.order(&all, 2, now + RETRY), names("c d a b"));
        assert_eq!(witnesses.order(&[], 2, now), []);
    }
}
