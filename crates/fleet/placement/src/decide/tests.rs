mod overflow;
mod topology;
mod workload_affinity;

use kogge_api::policy::Strategy as Division;
use proptest::{prelude::*, strategy::Strategy};
use serde_json::{Value, json};

use super::*;

fn clusters(names: &[&str]) -> Vec<Cluster> {
    let one = |name: &&str| Cluster { name: (*name).to_owned(), ready: true, ..Cluster::default() };
    names.iter().map(one).collect()
}

#[derive(Debug)]
struct Case {
    placement: Placement,
    clusters: Vec<Cluster>,
    capacities: BTreeMap<String, u32>,
    previous: BTreeMap<String, u32>,
    group: Option<&'static str>,
    mode: Mode,
    moved_off: BTreeMap<String, String>,
    peers: Vec<Peer>,
}

fn named(pairs: &[(&str, u32)]) -> BTreeMap<String, u32> {
    pairs.iter().map(|(name, n)| ((*name).to_owned(), *n)).collect()
}

impl Case {
    fn new(placement: &Value, capacities: &[(&str, u32)]) -> Self {
        let names: Vec<&str> = capacities.iter().map(|it| it.0).collect();
        Self {
            placement: serde_json::from_value(placement.clone()).unwrap(),
            clusters: clusters(&names),
            capacities: named(capacities),
            previous: BTreeMap::new(),
            group: None,
            mode: Mode::Steady,
            moved_off: BTreeMap::new(),
            peers: Vec::new(),
        }
    }

    fn had(mut self, pairs: &[(&str, u32)]) -> Self {
        self.previous = named(pairs);
        self
    }

    fn decide(&self, replicas: Option<u32>) -> Decision {
        let template = Template {
            api_version: "apps/v1",
            kind: "Deployment",
            namespace: "shop",
            labels: &[("app".to_owned(), "shop".to_owned())].into(),
            replicas,
            ..Template::default()
        };
        decide(&Request {
            is_narrowed: false,
            template: &template,
            placement: &self.placement,
            clusters: &self.clusters,
            free: &|it| self.capacities[&it.name],
            previous: &self.previous,
            previous_group: self.group,
            mode: self.mode,
            moved_off: &self.moved_off,
            peers: &Vec::from_iter(&self.peers),
        })
    }

    #[track_caller]
    fn check(&self, replicas: impl Into<Option<u32>>, want: &str) {
        let got = self.decide(replicas.into());
        let mut parts: Vec<String> = got
            .targets
            .iter()
            .map(|it| it.replicas.map_or(it.name.clone(), |n| format!("{}={n}", it.name)))
            .collect();
        if got.reason != Reason::Success {
            parts.push(got.reason.as_str().to_owned());
        }
        assert_eq!(parts.join(" "), want, "{}", got.message);
    }
}

fn divided(rest: &Value) -> Value {
    json!({"replicaScheduling": rest})
}

fn dynamic() -> Value {
    divided(&json!({"weightPreference": {"dynamicWeight": "AvailableReplicas"}}))
}

fn aggregated() -> Value {
    divided(&json!({"replicaDivisionPreference": "Aggregated"}))
}

const CAPACITIES: [(&str, u32); 3] = [("a", 10), ("b", 20), ("c", 30)];

#[test]
fn duplicated_places_all_replicas_on_each_cluster() {
    Case::new(&json!({}), &CAPACITIES).check(3, "a=3 b=3 c=3");
    Case::new(&json!({}), &CAPACITIES).check(None, "a b c");
    Case::new(&dynamic(), &CAPACITIES).check(None, "a b c");
}

#[test]
fn fixed_weights_ignore_capacity() {
    let weights = divided(&json!({"weightPreference": {"staticWeightList": [
        {"targetCluster": {"clusterNames": ["a"]}, "weight": 2},
        {"targetCluster": {"clusterNames": ["a", "b"]}, "weight": 1}]}}));
    let case = Case::new(&weights, &[("a", 0), ("b", 0), ("c", 99)]);
    case.check(9, "a=6 b=3");
    assert_eq!(case.decide(Some(9)).omitted["c"], Omitted::NoWeight);
    Case::new(&divided(&json!({})), &CAPACITIES).check(5, "a=2 b=2 c=1");
}

#[test]
fn dynamic_weights_follow_capacity() {
    Case::new(&dynamic(), &CAPACITIES).check(6, "a=1 b=2 c=3");
    Case::new(&dynamic(), &CAPACITIES).check(60, "a=10 b=20 c=30");
    Case::new(&dynamic(), &CAPACITIES).check(61, "Unschedulable");
    Case::new(&dynamic(), &[("a", 0), ("b", 5)]).check(5, "b=5");
}

#[test]
fn replicas_stay_on_their_clusters() {
    let had = [("a", 6), ("c", 1)];
    Case::new(&dynamic(), &CAPACITIES).had(&had).check(7, "a=6 c=1");
    Case::new(&dynamic(), &CAPACITIES).had(&had).check(13, "a=7 b=2 c=4");
    Case::new(&dynamic(), &CAPACITIES).had(&had).check(3, "a=3");
    Case::new(&dynamic(), &CAPACITIES).had(&had).check(0, "a=0 c=0");
    let fresh = Case { mode: Mode::Fresh, ..Case::new(&dynamic(), &CAPACITIES).had(&had) };
    fresh.check(67, "a=16 b=20 c=31");
}

#[test]
fn lack_of_capacity_removes_no_replica() {
    let full = [("a", 0), ("b", 0)];
    Case::new(&dynamic(), &full).had(&[("a", 2)]).check(3, "a=2 Unschedulable");
    let message =
        |replicas| Case::new(&dynamic(), &full).had(&[("a", 2)]).decide(Some(replicas)).message;
    insta::assert_snapshot!(message(3), @"2/2 clusters are available: 1 more replica does not fit: the clusters have capacity for 0; it keeps running on a");
    insta::assert_snapshot!(message(4), @"2/2 clusters are available: 2 more replicas do not fit: the clusters have capacity for 0; it keeps running on a");
}

#[test]
fn messages_about_one_are_singular() {
    let one_cluster = |least: u32| {
        let mut placement = dynamic();
        placement["spreadConstraints"] =
            json!([{"spreadByField": "cluster", "maxGroups": 3, "minGroups": least}]);
        Case::new(&placement, &[("a", 0)]).decide(Some(1)).message
    };
    insta::assert_snapshot!(one_cluster(1), @"1/1 clusters are available: 1 replica does not fit: the clusters have capacity for 0");
    insta::assert_snapshot!(one_cluster(2), @"1/1 clusters are available: the spread constraint needs 2 clusters, 1 is available");
}

#[test]
fn policy_without_a_matching_cluster_removes_nothing() {
    let nowhere = json!({"clusterAffinity": {"clusterNames": ["nope"]}});
    Case::new(&nowhere, &CAPACITIES).check(2, "NoClusterFit");
    let case = Case::new(&nowhere, &CAPACITIES).had(&[("a", 2), ("c", 2)]);
    case.check(2, "a=2 c=2 NoClusterFit");
    case.check(None, "a c NoClusterFit");
    let mut leaving = Case::new(&nowhere, &CAPACITIES).had(&[("a", 2), ("c", 2)]);
    leaving.clusters[0].deleting = true;
    leaving.check(2, "c=2 NoClusterFit");
    let mut divided = divided(&json!({}));
    divided["clusterAffinity"] = nowhere["clusterAffinity"].clone();
    Case::new(&divided, &CAPACITIES).had(&[("a", 2), ("c", 1)]).check(5, "a=2 c=1 NoClusterFit");
    let mut groups = dynamic();
    groups["clusterAffinities"] = json!([{"affinityName": "x", "clusterNames": ["nope"]}]);
    Case::new(&groups, &CAPACITIES).had(&[("b", 4)]).check(4, "b=4 NoClusterFit");
}

/// Nine replicas on `a` and `b`, and `c` has joined since.
#[track_caller]
fn check_joined(placement: &Value, same_rules: &str, steady: &str) {
    let had = [("a", 5), ("b", 4)];
    let case = |mode| Case { mode, ..Case::new(placement, &CAPACITIES).had(&had) };
    case(Mode::SameRules).check(9, same_rules);
    case(Mode::Steady).check(9, steady);
}

#[test]
fn new_cluster_gets_replicas_when_replicas_or_policy_change() {
    check_joined(&divided(&json!({})), "a=5 b=4", "a=3 b=3 c=3");
    check_joined(&dynamic(), "a=5 b=4", "a=5 b=4");
    // Duplicated workloads use a new cluster at once.
    check_joined(&json!({}), "a=9 b=9 c=9", "a=9 b=9 c=9");
    let even = divided(&json!({}));
    let same_rules = |capacities: &[(&str, u32)], had: &[(&str, u32)]| Case {
        mode: Mode::SameRules,
        ..Case::new(&even, capacities).had(had)
    };
    same_rules(&CAPACITIES, &[("a", 5), ("b", 4)]).check(12, "a=4 b=4 c=4");
    // A cluster has left the fleet.
    same_rules(&CAPACITIES[1..], &[("a", 5), ("b", 4)]).check(9, "b=5 c=4");
}

#[test]
fn cluster_that_is_excluded_by_name_loses_its_share() {
    let mut placement = divided(&json!({}));
    placement["clusterAffinity"] = json!({"exclude": ["a"]});
    let case =
        Case { mode: Mode::SameRules, ..Case::new(&placement, &CAPACITIES).had(&[("a", 6)]) };
    case.check(6, "b=3 c=3");
}

#[test]
fn cluster_that_lost_its_label_keeps_its_share_until_the_replicas_change() {
    let mut placement = divided(&json!({}));
    placement["clusterAffinity"] = json!({"labelSelector": {"matchLabels": {"tier": "gold"}}});
    let mut case =
        Case { mode: Mode::SameRules, ..Case::new(&placement, &CAPACITIES).had(&[("a", 5)]) };
    case.clusters[1].labels.insert("tier".into(), "gold".into());
    case.check(5, "a=5");
    assert_eq!(case.decide(Some(5)).omitted["a"], Omitted::LabelsDiffer);
    case.check(6, "b=6");
}

#[test]
fn reason_names_the_change_that_gives_a_cluster_replicas() {
    let why = |placement: &Value| {
        let case =
            Case { mode: Mode::SameRules, ..Case::new(placement, &CAPACITIES).had(&[("a", 9)]) };
        case.decide(Some(9)).omitted["c"].to_string()
    };
    insta::assert_snapshot!(why(&divided(&json!({}))), @"the other clusters already run all replicas; they are divided again when the replicas or the policy's placement change");
    let by_capacity = why(&dynamic());
    insta::assert_snapshot!(by_capacity, @"the other clusters already run all replicas; it can get some when replicas are added");
    assert_eq!(why(&aggregated()), by_capacity);
}

#[test]
fn fixed_weights_ignore_spread_constraints() {
    let mut placement = divided(&json!({}));
    placement["spreadConstraints"] = json!([{"spreadByField": "cluster", "maxGroups": 1}]);
    Case::new(&placement, &CAPACITIES).check(3, "a=1 b=1 c=1");
    Case::new(&placement, &CAPACITIES).check(None, "a b c");
}

#[test]
fn unready_cluster_gets_replicas_only_if_tolerated() {
    let mut placement = dynamic();
    let unready = |placement: &Value| {
        let mut case = Case::new(placement, &CAPACITIES[..1]);
        case.clusters[0].ready = false;
        case
    };
    unready(&placement).check(3, "NoClusterFit");
    placement["clusterTolerations"] =
        json!([{"key": "cluster.karmada.io/not-ready", "operator": "Exists"}]);
    unready(&placement).check(3, "a=3");
}

#[test]
fn aggregated_prefers_the_clusters_in_use() {
    Case::new(&aggregated(), &CAPACITIES).check(30, "c=30");
    Case::new(&aggregated(), &CAPACITIES).check(31, "b=12 c=19");
    Case::new(&aggregated(), &CAPACITIES).had(&[("a", 1)]).check(6, "a=6");
    Case::new(&aggregated(), &CAPACITIES).had(&[("a", 1)]).check(12, "a=4 c=8");
}

#[test]
fn rebalance_aggregates_on_the_largest_cluster() {
    Case { mode: Mode::Fresh, ..Case::new(&aggregated(), &CAPACITIES).had(&[("a", 6)]) }
        .check(6, "c=6");
}

#[test]
fn group_in_use_takes_precedence_over_earlier_ones() {
    let mut placement = dynamic();
    placement["clusterAffinities"] = json!([
        {"affinityName": "near", "clusterNames": ["a"]}, {"affinityName": "far", "clusterNames": ["c"]}]);
    let case = Case::new(&placement, &CAPACITIES);
    case.check(10, "a=10");
    case.check(11, "c=11");
    assert_eq!(case.decide(Some(11)).group.as_deref(), Some("far"));
    let same_rules =
        Case { group: Some("far"), ..Case::new(&placement, &CAPACITIES).had(&[("c", 11)]) };
    same_rules.check(10, "c=10");
    let fresh =
        Case { group: Some("far"), mode: Mode::Fresh, ..Case::new(&placement, &CAPACITIES) };
    fresh.check(10, "a=10");
    // The group in use has no cluster any more, so an earlier one is used again.
    let mut lost =
        Case { group: Some("far"), ..Case::new(&placement, &CAPACITIES).had(&[("c", 4)]) };
    lost.clusters.retain(|it| it.name != "c");
    lost.check(4, "a=4");
    // No group has capacity, so the replicas stay.
    let crowded =
        Case { group: Some("near"), ..Case::new(&placement, &CAPACITIES).had(&[("a", 10)]) };
    crowded.check(99, "a=10 Unschedulable");
}

#[test]
fn spread_constraint_chooses_the_best_clusters() {
    let mut placement = dynamic();
    placement["spreadConstraints"] =
        json!([{"spreadByField": "cluster", "maxGroups": 2, "minGroups": 1}]);
    let case = Case::new(&placement, &CAPACITIES);
    case.check(5, "b=2 c=3");
    assert_eq!(case.decide(Some(5)).omitted["a"], Omitted::SpreadEnough);
    case.check(51, "Unschedulable");
    placement["spreadConstraints"][0]["minGroups"] = 4.into();
    Case::new(&placement, &CAPACITIES).check(5, "NoClusterFit");
}

#[test]
fn excluded_clusters_have_a_reason() {
    let mut case = Case::new(&json!({"clusterAffinity": {"clusterNames": ["a"]}}), &CAPACITIES);
    case.clusters[0].ready = false;
    let got = case.decide(Some(1));
    insta::assert_snapshot!(got.message, @"0/3 clusters are available: 2 did not match the cluster affinity, 1 not ready");
    assert_eq!(got.reason, Reason::NoClusterFit);
    let reasons: Vec<String> =
        got.omitted.iter().map(|(name, why)| format!("{name}: {why}")).collect();
    insta::assert_snapshot!(reasons.join("\n"), @r"
    a: it is not ready
    b: it is not one of the policy's clusterNames
    c: it is not one of the policy's clusterNames
    ");
    let got = Case::new(&aggregated(), &CAPACITIES).decide(Some(3));
    insta::assert_snapshot!(got.message, @"placed on 1 of 3 clusters: c 3");
    assert_eq!(got.omitted.len(), 2);
}

#[test]
fn empty_fleet_is_reported() {
    let got = Case::new(&json!({}), &[]).decide(Some(1));
    assert_eq!(
        (got.reason, &got.message[..]),
        (Reason::NoClusterFit, "0/0 clusters are available")
    );
}

#[test]
fn unknown_capacity_counts_as_just_enough() {
    Case::new(&dynamic(), &[("a", u32::MAX), ("b", u32::MAX)]).check(5, "a=3 b=2");
}

fn strategy() -> impl Strategy<Value = Value> {
    prop_oneof![Just(json!({})), Just(divided(&json!({}))), Just(dynamic()), Just(aggregated())]
}

fn case() -> impl Strategy<Value = Case> {
    let cluster = ("[a-f]", (0_u32..40, proptest::option::of(1_u32..20)));
    let mode = prop_oneof![Just(Mode::Fresh), Just(Mode::Steady), Just(Mode::SameRules)];
    (strategy(), prop::collection::btree_map(cluster.0, cluster.1, 0..6), mode).prop_map(
        |(placement, clusters, mode)| {
            let capacities: Vec<(&str, u32)> =
                clusters.iter().map(|(name, it)| (&name[..], it.0)).collect();
            let had: Vec<(&str, u32)> =
                clusters.iter().filter_map(|(name, it)| Some((&name[..], it.1?))).collect();
            Case { mode, ..Case::new(&placement, &capacities).had(&had) }
        },
    )
}

fn total(decision: &Decision) -> u32 {
    decision.targets.iter().filter_map(|it| it.replicas).sum()
}

proptest! {
    #[test]
    fn either_all_divided_replicas_are_placed_or_none(case in case(), replicas in 0_u32..200) {
        let got = case.decide(Some(replicas));
        if got.reason == Reason::Success && case.placement.is_divided() {
            prop_assert_eq!(total(&got), replicas);
        }
        let placed = |it: &&Cluster| got.targets.iter().any(|target| target.name == it.name);
        let is_explained = |it: &Cluster| placed(&it) != got.omitted.contains_key(&it.name);
        if got.reason == Reason::Success && replicas != 0 {
            prop_assert!(case.clusters.iter().all(is_explained));
        }
    }

    #[test]
    fn no_cluster_gets_more_than_its_capacity(case in case(), replicas in 0_u32..200) {
        let got = case.decide(Some(replicas));
        let by_capacity = matches!(case.placement.strategy(), Division::Dynamic | Division::Aggregated);
        for it in got.targets.iter().filter(|_| by_capacity) {
            let had = case.previous.get(&it.name).copied().unwrap_or(0);
            prop_assert!(it.replicas.unwrap() <= case.capacities[&it.name] + had);
        }
    }

    #[test]
    fn the_order_of_clusters_does_not_matter(case in case(), replicas in 0_u32..200) {
        let got = case.decide(Some(replicas));
        let clusters = case.clusters.iter().rev().cloned().collect();
        prop_assert_eq!(Case { clusters, ..case }.decide(Some(replicas)), got);
    }

    #[test]
    fn impossible_placement_removes_nothing(case in case(), replicas in 0_u32..200, fits in any::<bool>()) {
        let mut case = case;
        if !fits {
            let nowhere = ClusterAffinity { cluster_names: vec!["nope".into()], ..ClusterAffinity::default() };
            case.placement.cluster_affinity = Some(nowhere);
        }
        let got = case.decide(Some(replicas));
        prop_assert!(fits || got.reason == Reason::NoClusterFit);
        if got.reason != Reason::Success {
            let stays: Vec<&String> = got.targets.iter().map(|it| &it.name).collect();
            prop_assert_eq!(stays, case.previous.keys().collect::<Vec<_>>());
        }
    }

    #[test]
    fn new_cluster_moves_no_divided_replicas(case in case(), replicas in 1_u32..200, free in 0_u32..99) {
        let first = case.decide(Some(replicas));
        if first.reason != Reason::Success || !case.placement.is_divided() {
            return Ok(());
        }
        let previous = first.targets.iter().map(|it| (it.name.clone(), it.replicas.unwrap())).collect();
        let mut grown = Case { previous, mode: Mode::SameRules, ..case };
        grown.clusters.extend(clusters(&["new"]));
        grown.capacities.insert("new".into(), free);
        prop_assert_eq!(grown.decide(Some(replicas)).targets, first.targets);
    }

    #[test]
    fn second_decision_changes_nothing(case in case(), replicas in 1_u32..200) {
        let first = case.decide(Some(replicas));
        if first.reason != Reason::Success {
            return Ok(());
        }
        let previous = first.targets.iter().map(|it| (it.name.clone(), it.replicas.unwrap())).collect();
        // A rebalance applies only once.
        let mode = if case.mode == Mode::Fresh { Mode::Steady } else { case.mode };
        let again = Case { previous, mode, ..case }.decide(Some(replicas));
        prop_assert_eq!(again.targets, first.targets);
    }
}
