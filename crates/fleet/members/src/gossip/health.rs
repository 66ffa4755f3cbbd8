//! Derives the health of clusters from the members' votes. Pure.

use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use jiff::Timestamp;
use kogge_gossip::{Health, MemberView, Micros, Name, SECOND, State, View, Vote};
use kogge_model::names::is_hub;
use kogge_state::reports::peer_health::PeerHealth;

/// The number of observers that declare a cluster dead.
const OBSERVERS: usize = 3;

/// A hub without contact to any other member for this time is cut off.
const CUT_OFF_AFTER: Micros = 5 * SECOND;

/// Whether the hub has no contact with any of the other living members.
pub fn is_cut_off(view: &View) -> bool {
    let is_living = |it: &&MemberView| {
        it.name != view.from && matches!(it.state, State::Alive | State::Suspect)
    };
    let has_contact = |it: &MemberView| it.silent_for.is_some_and(|ago| ago < CUT_OFF_AFTER);
    let mut others = view.members.iter().filter(is_living);
    others.clone().next().is_some() && !others.any(has_contact)
}

/// Remembers when and by which observers members were declared dead. Both stay when the observers
/// change.
#[derive(Default)]
pub struct HealthTracker {
    dead: BTreeMap<String, (Timestamp, Vec<String>)>,
    /// The clusters in the last result.
    reported: BTreeSet<String>,
    /// The clusters whose agents run on their own nodes.
    in_pods: BTreeSet<String>,
}

impl HealthTracker {
    pub fn set_agents_in_pods(&mut self, clusters: BTreeSet<String>) {
        self.in_pods = clusters;
    }

    /// Returns the health of each cluster. `dialled` holds the clusters that the hub dials, each
    /// with the members that cannot reach it either. They are its observers, since it does not
    /// gossip.
    pub fn update(
        &mut self,
        view: &View,
        dialled: BTreeMap<String, BTreeSet<Name>>,
        now: Timestamp,
    ) -> Vec<(String, Option<PeerHealth>)> {
        // A hub that is cut off has no current votes.
        let is_cut_off = is_cut_off(view);
        let is_living = |it: &&MemberView| it.state == State::Alive && !is_hub(it.name.as_str());
        let living: BTreeSet<&Name> =
            view.members.iter().filter(is_living).map(|it| &it.name).collect();
        // A dialled cluster may have an old record from a time when it gossiped.
        let gossips = |member: &&MemberView| {
            let is_active = matches!(member.state, State::Alive | State::Suspect);
            !is_hub(member.name.as_str())
                && (is_active || !dialled.contains_key(member.name.as_str()))
        };
        let mut all = BTreeMap::new();
        for member in view.members.iter().filter(gossips) {
            let health = self.member_health(member, &living, now).filter(|_| !is_cut_off);
            all.insert(member.name.to_string(), health);
        }
        for (name, unreachable_from) in dialled {
            if let Entry::Vacant(entry) = all.entry(name) {
                let health = self.dialled_health(entry.key(), &unreachable_from, &living, now);
                entry.insert(health.filter(|_| !is_cut_off));
            }
        }
        // Clusters that have disappeared are reported once more, without health.
        for name in std::mem::take(&mut self.reported) {
            all.entry(name).or_default();
        }
        self.reported = all.keys().cloned().collect();
        all.into_iter().collect()
    }

    fn member_health(
        &mut self,
        member: &MemberView,
        living: &BTreeSet<&Name>,
        now: Timestamp,
    ) -> Option<PeerHealth> {
        if member.state != State::Dead {
            self.dead.remove(member.name.as_str());
        }
        match member.state {
            State::Alive | State::Suspect => {
                // An agent outside the cluster shows nothing about its nodes.
                let shows_life =
                    member.health != Health::Down || self.in_pods.contains(member.name.as_str());
                alive(member, living).filter(|_| shows_life)
            }
            State::Dead => self.dead(member.name.as_str(), voted_down(member), now),
            State::Left | State::Removed => None,
        }
    }

    /// A dialled cluster is dead if three living members cannot reach it, or all if there are
    /// fewer.
    fn dialled_health(
        &mut self,
        name: &str,
        unreachable_from: &BTreeSet<Name>,
        living: &BTreeSet<&Name>,
        now: Timestamp,
    ) -> Option<PeerHealth> {
        let observers = unreachable_from.iter().filter(|it| living.contains(it));
        let observers: Vec<&Name> = observers.collect();
        if observers.len() < OBSERVERS.min(living.len()).max(1) {
            self.dead.remove(name);
            return None;
        }
        self.dead(name, observers.into_iter(), now)
    }

    /// Adds the observers of a dead cluster. The hub is none of them, since its failure to reach
    /// the cluster is already known.
    fn dead<'a>(
        &mut self,
        name: &str,
        observers: impl Iterator<Item = &'a Name>,
        now: Timestamp,
    ) -> Option<PeerHealth> {
        let (since, known) = self.dead.entry(name.to_owned()).or_insert((now, Vec::new()));
        for observer in observers.filter(|it| !is_hub(it.as_str())).map(ToString::to_string) {
            if !known.contains(&observer) {
                known.push(observer);
            }
        }
        (!known.is_empty()).then(|| PeerHealth::Dead { since: *since, observers: known.clone() })
    }

    /// Forgets everything, and returns the clusters of the last result.
    pub fn reset(&mut self) -> BTreeSet<String> {
        self.dead.clear();
        std::mem::take(&mut self.reported)
    }
}

/// The observers that voted a member down.
fn voted_down(member: &MemberView) -> impl Iterator<Item = &Name> {
    member.observers.iter().filter(|(_, vote)| *vote == Some(Vote::Down)).map(|(name, _)| name)
}

/// `None` unless another living cluster reaches the agent.
fn alive(member: &MemberView, living: &BTreeSet<&Name>) -> Option<PeerHealth> {
    let is_living = |it: &&Name| !is_hub(it.as_str()) && living.contains(it);
    let seen_by: Vec<String> =
        member.confirmed_by().filter(is_living).map(ToString::to_string).collect();
    (!seen_by.is_empty()).then_some(PeerHealth::Alive { seen_by })
}

#[cfg(test)]
mod tests {
    use super::*;
    use kogge_gossip::{Capacity, Health, MemberView, Services};

    fn member(text: &str, state: State, observers: &[(&str, Option<Vote>)]) -> MemberView {
        let name = |it: &str| Name::new(it).unwrap();
        MemberView {
            name: name(text),
            state,
            health: Health::Serving,
            capacity: Capacity::default(),
            services: Services::default(),
            dialable: true,
            reachability_unknown: false,
            hub_link: true,
            removed: state == State::Removed,
            hub: text.starts_with("hub"),
            incarnation: 1,
            kogge: [0; 3],
            version: 1,
            silent_for: Some(SECOND),
            unchanged_for: 0,
            round_trip: None,
            observers: observers.iter().map(|it| (name(it.0), it.1)).collect(),
        }
    }

    fn view(members: Vec<MemberView>) -> View {
        let from = Name::new("hub-1").unwrap();
        View { from, incarnation: 1, root: 0, local_health: 0, members }
    }

    const DOWN: Option<Vote> = Some(Vote::Down);

    fn dead(since: i64, observers: &[&str]) -> PeerHealth {
        let since = Timestamp::from_second(since).unwrap();
        let observers = observers.iter().map(ToString::to_string).collect();
        PeerHealth::Dead { since, observers }
    }

    #[track_caller]
    fn check(
        tracker: &mut HealthTracker,
        members: Vec<MemberView>,
        second: i64,
        want: &[(&str, Option<PeerHealth>)],
    ) {
        let now = Timestamp::from_second(second).unwrap();
        let health = tracker.update(&view(members), BTreeMap::new(), now);
        let mut want: Vec<_> = want.iter().map(|it| (it.0.to_owned(), it.1.clone())).collect();
        want.sort_by(|a, b| a.0.cmp(&b.0));
        assert_eq!(health, want);
    }

    #[test]
    fn votes_of_other_clusters_decide_the_health() {
        let members = |us: &[(&str, Option<Vote>)]| {
            vec![
                member("hub-1", State::Alive, &[]),
                member("eu", State::Alive, &[("hub-1", DOWN), ("asia", None), ("us", None)]),
                member("asia", State::Alive, &[("eu", None)]),
                member("us", State::Dead, us),
                member("old", State::Removed, &[]),
            ]
        };
        let alive = |it: &str| Some(PeerHealth::Alive { seen_by: vec![it.to_owned()] });
        let all = |us: Option<PeerHealth>| {
            [("eu", alive("asia")), ("asia", alive("eu")), ("us", us), ("old", None)]
        };
        let mut tracker = HealthTracker::default();
        let first = members(&[("eu", DOWN), ("asia", DOWN), ("hub-1", None)]);
        check(&mut tracker, first, 0, &all(Some(dead(0, &["eu", "asia"]))));
        // The first time and the first observers are kept.
        check(&mut tracker, members(&[]), 9, &all(Some(dead(0, &["eu", "asia"]))));
        // The hub's own vote does not count.
        check(&mut HealthTracker::default(), members(&[("hub-1", DOWN)]), 9, &all(None));
    }

    #[test]
    fn only_an_agent_in_a_pod_keeps_a_cluster_without_its_api_alive() {
        let mut eu = member("eu", State::Alive, &[("asia", None)]);
        eu.health = Health::Down;
        let asia = member("asia", State::Alive, &[]);
        let members = vec![eu, asia];
        let mut tracker = HealthTracker::default();
        check(&mut tracker, members.clone(), 0, &[("eu", None), ("asia", None)]);
        tracker.set_agents_in_pods(BTreeSet::from(["eu".to_owned()]));
        let alive = PeerHealth::Alive { seen_by: vec!["asia".to_owned()] };
        check(&mut tracker, members, 0, &[("eu", Some(alive)), ("asia", None)]);
    }

    #[test]
    fn cut_off_hub_reports_no_health() {
        let mut eu = member("eu", State::Alive, &[("asia", None)]);
        let mut asia = member("asia", State::Alive, &[("eu", None)]);
        eu.silent_for = None;
        asia.silent_for = Some(CUT_OFF_AFTER);
        let members = vec![member("hub-1", State::Alive, &[]), eu.clone(), asia];
        assert!(is_cut_off(&view(members.clone())));
        check(&mut HealthTracker::default(), members, 0, &[("eu", None), ("asia", None)]);
        // Without other living members the hub is not cut off.
        eu.state = State::Dead;
        assert!(!is_cut_off(&view(vec![eu])));
    }

    #[test]
    fn member_that_left_is_neither_alive_nor_dead() {
        let asia = member("asia", State::Alive, &[]);
        let eu = member("eu", State::Left, &[("asia", None)]);
        check(&mut HealthTracker::default(), vec![eu, asia], 0, &[("eu", None), ("asia", None)]);
    }

    /// Returns the health of `far`, which the hub dials.
    fn far(
        tracker: &mut HealthTracker,
        members: &[MemberView],
        unreachable_from: &[&str],
        second: i64,
    ) -> Option<PeerHealth> {
        let unreachable_from = unreachable_from.iter().map(|it| Name::new(it).unwrap()).collect();
        let dialled = BTreeMap::from([("far".to_owned(), unreachable_from)]);
        let now = Timestamp::from_second(second).unwrap();
        let health = tracker.update(&view(members.to_vec()), dialled, now);
        health.into_iter().find(|it| it.0 == "far").and_then(|it| it.1)
    }

    fn living(names: &[&str]) -> Vec<MemberView> {
        names.iter().map(|it| member(it, State::Alive, &[])).collect()
    }

    #[test]
    fn dialled_cluster_is_dead_if_three_members_cannot_reach_it() {
        let four = living(&["hub-1", "eu", "us", "asia", "africa"]);
        let mut tracker = HealthTracker::default();
        assert_eq!(far(&mut tracker, &four, &["eu", "us"], 1), None);
        let with_dead = ["eu", "us", "gone"];
        assert_eq!(far(&mut tracker, &four, &with_dead, 2), None, "dead observers do not count");
        let all = ["asia", "eu", "us"];
        assert_eq!(far(&mut tracker, &four, &all, 3), Some(dead(3, &all)));
        assert_eq!(far(&mut tracker, &four, &all, 9), Some(dead(3, &all)), "the first time stays");
        assert_eq!(far(&mut tracker, &four, &[], 10), None, "a member reached it");
        let one = living(&["hub-1", "eu"]);
        assert_eq!(far(&mut tracker, &one, &["eu"], 11), Some(dead(11, &["eu"])), "all of one");
        let alone = living(&["hub-1"]);
        assert_eq!(far(&mut tracker, &alone, &[], 12), None, "the hub is no observer");
    }

    #[test]
    fn old_gossip_record_does_not_make_a_dialled_cluster_dead() {
        let mut members = living(&["hub-1", "eu", "us"]);
        members.push(member("far", State::Dead, &[("eu", DOWN), ("us", DOWN)]));
        assert_eq!(far(&mut HealthTracker::default(), &members, &[], 1), None);
        members.pop();
        members.push(member("far", State::Alive, &[("eu", None)]));
        let seen = Some(PeerHealth::Alive { seen_by: vec!["eu".to_owned()] });
        let health = far(&mut HealthTracker::default(), &members, &["eu", "us"], 1);
        assert_eq!(health, seen, "it gossips");
    }

    #[test]
    fn health_of_a_deleted_cluster_is_cleared() {
        let mut tracker = HealthTracker::default();
        let one = living(&["hub-1", "eu"]);
        assert!(far(&mut tracker, &one, &["eu"], 1).is_some());
        let gone = tracker.update(&view(one), BTreeMap::new(), Timestamp::UNIX_EPOCH);
        assert_eq!(gone.iter().find(|it| it.0 == "far"), Some(&("far".to_owned(), None)));
    }
}
