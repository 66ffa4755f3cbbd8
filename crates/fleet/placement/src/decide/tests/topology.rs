//! Spread by region, zone, provider and label.

use std::collections::BTreeSet;

use super::*;

/// A field or the label `rack`, with `minGroups` and `maxGroups`.
type Rule = (&'static str, u32, u32);

fn constrained(mut placement: Value, rules: &[Rule]) -> Value {
    let constraint = |&(key, min, max): &Rule| {
        let by = if key == "rack" { "spreadByLabel" } else { "spreadByField" };
        json!({by: key, "minGroups": min, "maxGroups": max})
    };
    placement["spreadConstraints"] = rules.iter().map(constraint).collect();
    placement
}

/// Each topology of a cluster has the first two letters of its name. `bare` has none.
fn fleet(placement: Value, rules: &[Rule]) -> Case {
    let capacities = [("bare", 99), ("cn1", 5), ("eu1", 30), ("eu2", 40), ("us1", 20), ("us2", 10)];
    let mut case = Case::new(&constrained(placement, rules), &capacities);
    for it in &mut case.clusters[1..] {
        it.region = it.name[..2].to_owned();
        it.provider.clone_from(&it.region);
        it.zones = vec![it.region.clone()];
        it.labels.insert("rack".into(), it.region.clone());
    }
    case
}

/// Clusters by their region, zone and capacity.
fn numbered(placement: Value, rules: &[Rule], clusters: &[(u32, u32, u32)]) -> Case {
    let mut case = Case::new(&constrained(placement, rules), &[]);
    for (i, (region, zone, free)) in clusters.iter().enumerate() {
        let name = i.to_string();
        let region = region.to_string();
        let zones = vec![zone.to_string()];
        case.capacities.insert(name.clone(), *free);
        case.clusters.push(Cluster { name, region, zones, ready: true, ..Cluster::default() });
    }
    case
}

#[test]
fn every_topology_bounds_its_groups() {
    for key in ["region", "zone", "provider", "rack"] {
        fleet(json!({}), &[(key, 2, 2), ("cluster", 2, 2)]).check(1, "eu2=1 us1=1");
        fleet(dynamic(), &[(key, 2, 2), ("cluster", 2, 3)]).check(9, "eu1=3 eu2=4 us1=2");
        fleet(json!({}), &[(key, 1, 1)]).check(1, "eu1=1 eu2=1");
        fleet(json!({}), &[(key, 1, 1), ("cluster", 3, 3)]).check(1, "NoClusterFit");
    }
}

#[test]
fn region_gives_one_cluster_without_a_maximum_of_clusters() {
    let case = fleet(json!({}), &[("region", 2, 3), ("cluster", 1, 0)]);
    case.check(1, "eu2=1 us1=1");
    case.check(None, "eu1 us1");
}

#[test]
fn cluster_counts_for_each_of_its_zones() {
    let mut case = fleet(json!({}), &[("zone", 2, 0), ("cluster", 1, 1)]);
    case.clusters[1].zones.push("other".into());
    case.check(1, "cn1=1");
}

#[test]
fn reasons_name_the_topology() {
    let got = fleet(json!({}), &[("region", 2, 2), ("cluster", 2, 2)]).decide(Some(1));
    insta::assert_snapshot!(got.omitted["bare"], @"the policy spreads by region, and it has none");
    insta::assert_snapshot!(got.omitted["cn1"], @"the policy's spread constraints did not choose its region (cn)");
    assert_eq!(got.omitted["eu1"], Omitted::SpreadEnough);
    let got = fleet(json!({}), &[("rack", 4, 4)]).decide(Some(1));
    insta::assert_snapshot!(got.message, @"5/6 clusters are available: the spread constraint needs 4 values of label rack, 3 are available, 1 lacked the field or label of a spread constraint");
}

#[test]
fn copies_move_to_a_better_region_only_in_a_rebalance() {
    let case = |mode| Case { mode, ..fleet(json!({}), &[("region", 1, 2)]).had(&[("cn1", 1)]) };
    case(Mode::SameRules).check(1, "cn1=1");
    case(Mode::Fresh).check(1, "eu1=1 eu2=1");
}

#[test]
fn search_ends_for_a_thousand_clusters() {
    let clusters: Vec<_> = (0..1_000).map(|i| (i / 2, i / 4, 1_000 - i)).collect();
    let decide = |rules: &[Rule]| numbered(json!({}), rules, &clusters).decide(Some(1));
    assert_eq!(decide(&[("region", 250, 400), ("cluster", 700, 700)]).targets.len(), 700);
    assert_eq!(decide(&[("zone", 250, 250), ("cluster", 900, 900)]).targets.len(), 900);
    let message = decide(&[("zone", 1, 20), ("cluster", 81, 81)]).message;
    assert!(message.contains("no set of clusters"), "{message}");
    let message = decide(&[("zone", 1, 20), ("region", 41, 500)]).message;
    assert!(message.contains("too many combinations"), "{message}");
}

proptest! {
    #[test]
    fn constraints_are_met_if_any_set_meets_them(
        clusters in prop::collection::vec((0_u32..3, 0_u32..4, 0_u32..5), 1..8),
        (regions, zones, more, slack) in (1_u32..3, 1_u32..4, 0_u32..3, 0_u32..2),
    ) {
        let rules = [("region", regions), ("zone", zones), ("cluster", regions + more)];
        let rules = rules.map(|(key, min)| (key, min, min + slack));
        let meets = |set: usize| {
            let chosen = || clusters.iter().enumerate().filter(|it| set & (1 << it.0) != 0);
            let (regions, zones): (BTreeSet<_>, BTreeSet<_>) =
                chosen().map(|(_, it)| (it.0, it.1)).unzip();
            let counts = [regions.len(), zones.len(), chosen().count()];
            rules.iter().zip(counts).all(|(it, n)| (it.1 as usize..=it.2 as usize).contains(&n))
        };
        let mut case = numbered(json!({}), &rules, &clusters);
        let got = case.decide(Some(2));
        prop_assert_eq!(got.reason == Reason::Success, (0..1 << clusters.len()).any(meets));
        if got.reason == Reason::Success {
            let bit = |it: &Target| 1_usize << it.name.parse::<usize>().unwrap();
            prop_assert!(meets(got.targets.iter().map(bit).sum()));
            prop_assert_eq!(got.targets.len() + got.omitted.len(), clusters.len());
            case.clusters.reverse();
            prop_assert_eq!(&case.decide(Some(2)), &got);
            let previous = got.targets.iter().map(|it| (it.name.clone(), 2)).collect();
            prop_assert_eq!(Case { previous, mode: Mode::SameRules, ..case }.decide(Some(2)), got);
        }
    }
}
