//! Overflow affinities.

use super::*;

/// `a` overflows to `b`, and then to every cluster.
fn tiers(mut placement: Value, [a, b, c]: [u32; 3]) -> Case {
    placement["clusterAffinities"] = json!([{"affinityName": "own", "clusterNames": ["a"],
        "overflowAffinities": [{"affinityName": "near", "clusterNames": ["b"]},
            {"affinityName": "any"}]}]);
    Case::new(&placement, &[("a", a), ("b", b), ("c", c)])
}

#[test]
fn tiers_fill_in_order() {
    tiers(dynamic(), [10, 10, 0]).check(5, "a=5");
    tiers(dynamic(), [2, 10, 0]).check(5, "a=2 b=3");
    tiers(dynamic(), [2, 2, 0]).check(10, "Unschedulable");
    tiers(dynamic(), [2, 10, 0]).had(&[("a", 3)]).check(8, "a=5 b=3");
    tiers(aggregated(), [2, 2, 99]).check(5, "a=2 b=2 c=1");
    let omitted = tiers(dynamic(), [0, 9, 9]).decide(Some(5)).omitted;
    assert_eq!([&omitted["a"], &omitted["c"]], [&Omitted::NoCapacity, &Omitted::OverflowNotNeeded]);
}

#[test]
fn replicas_return_only_after_scaling_or_a_rebalance() {
    let case = |mode| Case { mode, ..tiers(dynamic(), [1, 9, 9]).had(&[("a", 2), ("b", 3)]) };
    case(Mode::SameRules).check(5, "a=2 b=3");
    case(Mode::SameRules).check(2, "a=2");
    case(Mode::Fresh).check(5, "a=3 b=2");
}

#[test]
fn only_replicas_that_are_divided_by_capacity_overflow() {
    tiers(dynamic(), [0, 9, 9]).check(None, "a");
    tiers(json!({}), [0, 9, 9]).check(2, "a=2");
}

#[test]
fn spread_prefers_the_earlier_tier() {
    let mut placement = dynamic();
    placement["spreadConstraints"] = json!([{"maxGroups": 1}]);
    tiers(placement, [5, 9, 9]).had(&[("b", 1)]).check(5, "a=5");
}
