//! Follows one workload through full clusters. Each step decides from the last one.

use kogge_api::policy::Placement;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::{Template, decide};

const NAMES: [&str; 3] = ["a", "b", "c"];

/// All arrays are by cluster.
#[derive(Clone, Debug)]
struct Life {
    placement: Placement,
    replicas: u32,
    shares: [u32; 3],
    free: [u32; 3],
    paid: [u32; 3],
    waiting: [u32; 3],
    unready: [u32; 3],
    mode: Mode,
    minute: i64,
    last: Option<CapacityMove>,
}

fn weights(of: &[&str]) -> Value {
    let list = json!([{"targetCluster": {"clusterNames": of}, "weight": 1}]);
    json!({"replicaScheduling": {"weightPreference": {"staticWeightList": list}}})
}

fn dynamic() -> Value {
    json!({"replicaScheduling": {"weightPreference": {"dynamicWeight": "AvailableReplicas"}}})
}

fn with(mut placement: Value, field: &str, value: Value) -> Value {
    placement[field] = value;
    placement
}

fn home_a() -> Value {
    let home = json!({"affinityName": "a", "clusterNames": ["a"], "overflowAffinities": [{}]});
    with(dynamic(), "clusterAffinities", json!([home]))
}

impl Life {
    fn new(placement: Value, prefers_paid: bool, shares: [u32; 3]) -> Self {
        let placement = with(placement, "capacity", json!({"preferPaid": prefers_paid}));
        Self {
            placement: serde_json::from_value(placement).unwrap(),
            replicas: shares.iter().sum(),
            shares,
            free: [50; 3],
            paid: [0; 3],
            waiting: [0; 3],
            unready: [0; 3],
            mode: Mode::SameRules,
            minute: 0,
            last: None,
        }
    }

    fn pods(&self) -> BTreeMap<String, Pods> {
        let pods = |at: usize| {
            let waiting = self.waiting[at];
            let cause = "out of stock".to_owned();
            let placed = self.shares[at] - waiting;
            (
                NAMES[at].to_owned(),
                Pods { ready: placed - self.unready[at], waiting, placed, cause },
            )
        };
        (0..3).map(pods).collect()
    }

    /// Decides with these reports. Returns the shares of the ordinary division.
    fn run(&mut self, pods: &BTreeMap<String, Pods>) -> Option<[u32; 3]> {
        let at = |cluster: &Cluster| NAMES.iter().position(|it| *it == cluster.name).unwrap();
        let cluster = |name: &str| Cluster {
            name: name.into(),
            region: name.into(),
            ready: true,
            ..Cluster::default()
        };
        let previous = NAMES.map(str::to_owned).into_iter().zip(self.shares).filter(|it| it.1 > 0);
        let labels = &BTreeMap::new();
        let replicas = Some(self.replicas);
        let [api_version, kind, namespace, name, uid] = ["apps/v1", "Deployment", "", "web", "u"];
        let request = Request {
            is_narrowed: false,
            template: &Template {
                api_version,
                kind,
                namespace,
                name,
                uid,
                labels,
                replicas,
                is_hook: false,
                is_exempt: false,
                written_as: None,
            },
            placement: &self.placement,
            clusters: &NAMES.map(cluster),
            free: &|it| self.free[at(it)],
            previous: &before_return(previous.collect(), self.last.as_ref()),
            previous_group: None,
            mode: self.mode,
            moved_off: &BTreeMap::new(),
            peers: &[],
        };
        let spill = Spill {
            now: Timestamp::from_second(60 * self.minute).unwrap(),
            prefers_paid: self.placement.capacity.unwrap().prefer_paid,
            returns: true,
            may_run_twice: true,
            return_time: RETURN_TIME,
            paid: &|it| self.paid[at(it)],
            pods,
            last: self.last.as_ref(),
        };
        let shares = |decided: &Decision| {
            let of = |name| decided.targets.iter().find(|it| it.name == name)?.replicas;
            NAMES.map(|name| of(name).unwrap_or(0))
        };
        let mut decided = decide(&request);
        let ordinary = (decided.reason == Reason::Success).then(|| shares(&decided));
        adjust(&request, &spill, &mut decided);
        for (at, share) in shares(&decided).into_iter().enumerate() {
            let claimed = share.saturating_sub(self.shares[at]);
            self.free[at] = self.free[at].saturating_sub(claimed);
            self.paid[at] = self.paid[at].saturating_sub(claimed);
        }
        self.shares = shares(&decided);
        self.last = decided.capacity_move;
        ordinary
    }

    /// A second run with the same, outdated reports must change nothing.
    #[track_caller]
    fn check(&mut self, shares: [u32; 3], message: &str) {
        let pods = self.pods();
        for _ in 0..2 {
            self.run(&pods);
            let said = self.last.as_ref().map_or("", |it| &it.message);
            assert_eq!((self.shares, said), (shares, message));
        }
        self.waiting = [0; 3];
    }
}

#[test]
fn waiting_replicas_leave_and_return_before_the_others_stop() {
    let mut life = Life::new(weights(&["a", "b"]), false, [5, 5, 0]);
    life.waiting = [3, 0, 0];
    let left = "waiting replicas left a (3) for b (3): out of stock";
    life.check([2, 8, 0], left);
    life.minute = 4;
    life.check([2, 8, 0], left);
    life.minute = 5;
    let returning = "replicas return to a (3); the others stop when these are ready";
    life.check([5, 8, 0], returning);
    life.unready = [1, 0, 0];
    life.check([5, 8, 0], returning);
    life.unready = [0; 3];
    life.check([5, 5, 0], "replicas have returned from b (3)");
    life.minute = 10;
    life.check([5, 5, 0], "");
}

fn returning_to_a() -> CapacityMove {
    CapacityMove { returning: [("a".to_owned(), 3)].into(), ..CapacityMove::default() }
}

#[test]
fn return_without_reports_or_with_other_replicas_stops_only_its_own() {
    for (replicas, minute, shares) in [(10, 1, [5, 8, 0]), (10, 20, [2, 8, 0]), (9, 1, [2, 7, 0])] {
        let mut life = Life::new(weights(&["a", "b"]), false, [5, 8, 0]);
        life.replicas = replicas;
        life.minute = minute;
        life.last = Some(returning_to_a());
        life.run(&BTreeMap::new());
        assert_eq!(life.shares, shares);
        assert_eq!(life.last.unwrap().full_until.len(), usize::from(minute == 20));
    }
}

#[test]
fn return_keeps_a_cluster_that_no_longer_matches_until_its_replicas_are_spare() {
    let placement = with(
        weights(&NAMES),
        "clusterAffinity",
        json!({"fieldSelector":
        {"matchExpressions": [{"key": "region", "operator": "NotIn", "values": ["c"]}]}}),
    );
    let mut life = Life::new(placement, false, [4, 4, 4]);
    life.replicas = 9;
    life.unready = [3, 0, 0];
    life.last = Some(returning_to_a());
    life.check([4, 4, 4], "");
}

#[test]
fn replicas_that_fit_nowhere_move_less_and_less_often() {
    let mut life = Life::new(dynamic(), false, [2, 0, 0]);
    let mut moves = 0;
    for minute in 0..240 {
        life.minute = minute;
        life.waiting = life.shares;
        life.free = [50; 3];
        life.run(&life.pods());
        moves += usize::from(minute >= 120 && life.shares != life.waiting);
    }
    assert!((1..=12).contains(&moves), "{moves}");
}

#[test]
fn failed_return_stops_no_running_replica() {
    for (waiting, minutes) in [(3, 1), (0, 15)] {
        let mut life = Life::new(weights(&["a", "b"]), false, [5, 8, 0]);
        life.replicas = 10;
        life.minute = minutes;
        life.last = Some(returning_to_a());
        life.waiting[0] = waiting;
        life.unready[0] = 3 - waiting;
        life.check([2, 8, 0], "a return was taken back: its replicas are not ready on a");
    }
}

#[test]
fn waiting_replicas_stay_if_no_allowed_cluster_has_capacity() {
    let mut life = Life::new(weights(&["a", "b"]), false, [5, 5, 0]);
    life.waiting = [3, 0, 0];
    life.free = [0, 0, 50];
    life.check([5, 5, 0], "");
    life.waiting = [3, 0, 0];
    life.free = [0, 1, 50];
    life.check([4, 6, 0], "waiting replicas left a (1) for b (1): out of stock");
}

#[test]
fn spread_constraints_hold() {
    let spread = |rule: Value| with(dynamic(), "spreadConstraints", json!([rule]));
    let mut life = Life::new(spread(json!({"maxGroups": 1})), false, [4, 0, 0]);
    life.waiting = [3, 0, 0];
    life.check([4, 0, 0], "");
    life.waiting = [4, 0, 0];
    life.check([0, 4, 0], "waiting replicas left a (4) for b (4): out of stock");
    let mut life = Life::new(spread(json!({"minGroups": 2, "maxGroups": 2})), false, [2, 2, 0]);
    life.waiting = [2, 0, 0];
    life.free = [0, 50, 0];
    life.check([1, 3, 0], "waiting replicas left a (1) for b (1): out of stock");
}

#[test]
fn paid_capacity_is_used_before_a_node_is_bought() {
    let mut life = Life::new(home_a(), true, [4, 0, 0]);
    life.replicas = 12;
    life.paid = [2, 3, 1];
    let away = "new replicas went to b (3), c (1), since a would need a new node";
    life.check([8, 3, 1], away);
    life.minute = 60;
    life.check([8, 3, 1], away);
    life.replicas = 11;
    life.check([8, 2, 1], away);
    life.paid = [2, 0, 0];
    life.check([10, 2, 1], "replicas return to a (2); the others stop when these are ready");
    life.mode = Mode::Fresh;
    life.check([11, 0, 0], "");
}

fn any_life() -> impl Strategy<Value = Life> {
    let aggregated = json!({"replicaScheduling": {"replicaDivisionPreference": "Aggregated"}});
    let placements = vec![weights(&NAMES), weights(&["a", "b"]), dynamic(), aggregated, home_a()];
    (prop::sample::select(placements), any::<bool>())
        .prop_map(|(placement, prefers_paid)| Life::new(placement, prefers_paid, [0; 3]))
}

proptest! {
    #[test]
    fn all_replicas_are_placed_and_no_ready_one_stops_unless_it_is_spare(
        mut life in any_life(),
        steps in prop::collection::vec((0..5_u32, 1..20_u32, prop::array::uniform3(prop::array::uniform3(0..7_u32))), 1..12),
    ) {
        for (kind, replicas, [paid, more, waiting]) in steps {
            life.replicas = if kind == 0 || life.replicas == 0 { replicas } else { life.replicas };
            life.paid = paid;
            life.minute += 3;
            life.free = [0, 1, 2].map(|at| paid[at] + more[at]);
            life.waiting = [0, 1, 2].map(|at| if kind == 1 { waiting[at].min(life.shares[at]) } else { 0 });
            let returning = |at: usize| life.last.as_ref()?.returning.get(NAMES[at]).copied();
            let returning = [0, 1, 2].map(|at| returning(at).unwrap_or(0));
            life.unready = if kind == 2 { returning } else { [0; 3] };
            let before = life.shares;
            let pods = life.pods();
            if life.run(&if kind == 3 { BTreeMap::new() } else { pods.clone() }).is_none() {
                prop_assert_eq!(life.shares, [0, 1, 2].map(|at| before[at] - returning[at]));
                continue;
            }
            let twice = life.last.as_ref().map_or(0, |it| it.returning.values().sum());
            prop_assert_eq!(life.shares.iter().sum::<u32>(), life.replicas + twice);
            // The ready replicas of a return that is taken back may stop.
            let ready = [0, 1, 2].map(|at| pods[NAMES[at]].ready.min(before[at] - returning[at]));
            let kept: u32 = NAMES.iter().zip(life.shares).map(|(name, share)| share.min(pods[*name].ready)).sum();
            prop_assert!(life.replicas.min(ready.iter().sum()) <= kept, "{ready:?} {life:?}");
        }
    }

    #[test]
    fn with_enough_paid_capacity_a_growing_workload_has_its_ordinary_division(
        mut life in any_life(), first in 1..20_u32, more in 0..20_u32,
    ) {
        for replicas in [first, first + more] {
            life.replicas = replicas;
            life.paid = life.free;
            let ordinary = life.run(&life.pods());
            prop_assert_eq!((Some(life.shares), &life.last), (ordinary, &None));
        }
    }
}
