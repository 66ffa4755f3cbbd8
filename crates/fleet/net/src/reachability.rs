//! Finds the addresses at which other members can dial this one, like AutoNAT in libp2p.
//!
//! A member that listens on all interfaces does not know its address. It asks a few members to dial
//! back to the address from which it connected. If all of them succeed, it advertises these
//! addresses. It withdraws them once a member reports that it never reached this one: networks
//! differ, and a member that is dialled in vain would be declared dead.

use std::{net::SocketAddr, time::Duration};

use kogge_gossip::{MemberView, Name, State, View, Vote};
use kogge_model::backoff::Backoff;
use tokio::time::Instant;

/// The most members to ask at a time.
const MAX_ASKED: usize = 3;

/// The time until the addresses are checked again, since networks change.
const RECHECK: Duration = Duration::from_hours(1);

/// The time to the next check after a failure. It doubles with each failure.
const RETRY: Backoff = Backoff::new(Duration::from_mins(1), Duration::from_hours(24));

pub(crate) struct Reachability {
    /// The port on which this member listens.
    pub port: u16,
    next_check: Instant,
    backoff: Backoff,
}

impl Reachability {
    pub fn new(port: u16, now: Instant) -> Self {
        Self { port, next_check: now, backoff: RETRY }
    }

    pub fn is_due(&self, now: Instant) -> bool {
        self.next_check <= now
    }

    /// Records the answers to dial-backs. Returns the addresses to advertise: none if a dial-back
    /// failed. Returns `None` if there is no answer, and the check stays due.
    pub fn record(&mut self, answers: &[Option<SocketAddr>], now: Instant) -> Option<Vec<String>> {
        if answers.is_empty() {
            return None;
        }
        let mut addresses: Vec<String> =
            answers.iter().flatten().map(ToString::to_string).collect();
        if addresses.len() < answers.len() {
            self.back_off(now);
            return Some(Vec::new());
        }
        self.next_check = now + RECHECK;
        addresses.sort();
        addresses.dedup();
        Some(addresses)
    }

    /// Postpones the next check after a failure.
    pub fn back_off(&mut self, now: Instant) {
        self.next_check = now + self.backoff.next_wait();
    }
}

/// Returns the members to ask for a dial-back: those that sent a frame here most recently.
pub(crate) fn dial_back_peers(view: &View) -> Vec<&MemberView> {
    let talks = |it: &&MemberView| {
        it.name != view.from && it.state == State::Alive && it.silent_for.is_some()
    };
    let mut members: Vec<&MemberView> = view.members.iter().filter(talks).collect();
    members.sort_by_key(|it| it.silent_for);
    members.truncate(MAX_ASKED);
    members
}

/// Returns whether a living member reports that it cannot reach this one, and never did. Members
/// that can be dialled do not count, since this member opens the links to them.
pub(crate) fn is_refuted(view: &View) -> bool {
    let find = |name: &Name| view.members.iter().find(|it| it.name == *name);
    let never_connected = |by: &MemberView| {
        by.state == State::Alive && by.silent_for.is_none() && !by.dialable && by.name != view.from
    };
    let cannot_reach = |vote: Option<Vote>| matches!(vote, Some(Vote::Down | Vote::Cut));
    let votes = find(&view.from).into_iter().flat_map(|it| &it.observers);
    votes
        .filter(|(_, vote)| cannot_reach(*vote))
        .filter_map(|(observer, _)| find(observer))
        .any(never_connected)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kogge_gossip::{Capacity, Health, Services};

    fn name(text: &str) -> Name {
        Name::new(text).unwrap()
    }

    fn member(text: &str, silent_for: Option<u64>, dialable: bool) -> MemberView {
        MemberView {
            name: name(text),
            state: State::Alive,
            health: Health::Serving,
            capacity: Capacity::default(),
            services: Services::default(),
            dialable,
            reachability_unknown: false,
            hub: false,
            hub_link: true,
            removed: false,
            incarnation: 1,
            kogge: [0; 3],
            version: 1,
            silent_for,
            unchanged_for: 0,
            round_trip: None,
            observers: Vec::new(),
        }
    }

    fn view(vote: Option<Vote>, by: MemberView) -> View {
        let mut me = member("me", None, true);
        me.observers = vec![(name("near"), None), (by.name.clone(), vote)];
        let members = vec![by, me, member("near", Some(3), true)];
        View { from: name("me"), incarnation: 1, root: 0, local_health: 0, members }
    }

    #[test]
    fn addresses_that_all_can_dial_are_advertised() {
        let now = Instant::now();
        let mut reachability = Reachability::new(7946, now);
        let at = |text: &str| Some(text.parse().unwrap());
        assert_eq!(reachability.record(&[], now), None);
        assert!(reachability.is_due(now), "nobody answered");
        let advertised = reachability.record(&[at("10.0.0.1:7946"), at("10.0.0.1:7946")], now);
        assert_eq!(advertised, Some(vec!["10.0.0.1:7946".to_owned()]));
        assert!(!reachability.is_due(now + RECHECK / 2) && reachability.is_due(now + RECHECK));
    }

    #[test]
    fn failed_dial_backs_withdraw_the_addresses_and_back_off() {
        let now = Instant::now();
        let mut reachability = Reachability::new(7946, now);
        for minutes in [1, 2, 4] {
            let advertised = reachability.record(&["10.0.0.1:7946".parse().ok(), None], now);
            assert_eq!(advertised, Some(Vec::new()));
            let due = now + Duration::from_mins(minutes);
            assert!(!reachability.is_due(due - Duration::from_secs(1)) && reachability.is_due(due));
        }
    }

    #[test]
    fn members_that_never_connected_refute_an_address() {
        let far = || member("far", None, false);
        assert!(is_refuted(&view(Some(Vote::Down), far())));
        assert!(is_refuted(&view(Some(Vote::Cut), far())));
        assert!(!is_refuted(&view(None, far())), "no vote");
        let connected = member("far", Some(9), false);
        assert!(!is_refuted(&view(Some(Vote::Cut), connected)), "it connected once");
        let dialable = member("far", None, true);
        assert!(!is_refuted(&view(Some(Vote::Cut), dialable)), "this member dials it");
        let dead = MemberView { state: State::Dead, ..far() };
        assert!(!is_refuted(&view(Some(Vote::Down), dead)));
    }

    #[test]
    fn dial_backs_are_requested_from_connected_members() {
        let view = view(None, member("far", None, true));
        let asked: Vec<&str> = dial_back_peers(&view).iter().map(|it| it.name.as_str()).collect();
        assert_eq!(asked, ["near"]);
    }
}
