//! Rebalances, and bindings of earlier releases.

use super::*;

impl Life {
    fn request_rebalance(&mut self, day: u32) {
        let at = format!("2026-01-{day:02}T00:00:00Z");
        self.binding.as_mut().unwrap()["spec"]["rescheduleTriggeredAt"] = at.into();
    }
}

/// Six replicas on `eu`, and `us` has joined since.
fn joined() -> Life {
    let mut life = Life { clusters: vec!["eu"], ..Life::new(6, [policy("", "all", &even())]) };
    life.check("eu=6");
    life.clusters.push("us");
    life.check("eu=6");
    life
}

#[test]
fn each_request_rebalances_once_with_or_without_a_policy() {
    for policies in [1, 0] {
        let mut life = joined();
        life.policies.truncate(policies);
        for day in [1, 2] {
            life.request_rebalance(day);
            life.check("eu=3 us=3");
        }
        life.clusters.push("cn");
        life.check("eu=3 us=3");
        life.request_rebalance(3);
        life.check("cn=2 eu=2 us=2");
    }
}

#[test]
fn rebalance_waits_for_the_end_of_a_suspension() {
    let mut life = joined();
    life.policies[0].spec.suspension =
        serde_json::from_value(json!({"dispatching": true})).unwrap();
    life.run();
    life.request_rebalance(1);
    assert!(life.check("eu=6").contains("a rebalance waits"));
    life.policies[0].spec.suspension = None;
    life.run();
    life.check("eu=3 us=3");
}

fn regions(count: u32) -> Value {
    json!({"placement": {"spreadConstraints":
        [{"spreadByField": "region", "minGroups": count, "maxGroups": count}]}})
}

/// An earlier release has ignored the spread by region.
fn upgraded(count: u32) -> Life {
    let mut life = Life::new(1, [policy("", "all", &json!({}))]);
    life.run();
    life.policies = vec![policy("", "all", &regions(count))];
    life.binding.as_mut().unwrap()["spec"]["placement"] = regions(count)["placement"].take();
    assert!(life.check("cn=1 eu=1 us=1").contains("an earlier release placed it"));
    life
}

#[test]
fn ignored_spread_applies_after_a_rebalance_but_not_after_scaling() {
    let mut life = upgraded(1);
    life.template["spec"]["replicas"] = 2.into();
    life.check("cn=2 eu=2 us=2");
    life.request_rebalance(1);
    assert!(!life.check("cn=2").contains("earlier release"));
}

#[test]
fn ignored_spread_applies_after_a_possible_change_of_the_placement() {
    let mut life = upgraded(1);
    for (count, want) in [(4, "cn=1 eu=1 us=1"), (1, "cn=1 eu=1 us=1"), (2, "cn=1 eu=1")] {
        life.policies = vec![policy("", "all", &regions(count))];
        life.check(want);
    }
}

#[test]
fn impossible_rebalance_removes_nothing_and_waits() {
    let mut life = upgraded(4);
    life.request_rebalance(1);
    assert!(life.check("cn=1 eu=1 us=1").contains("a rebalance waits"));
    life.clusters.extend(["au", "za"]);
    life.check("au=1 cn=1 eu=1 us=1");
}

#[test]
fn unnamed_constraint_of_an_earlier_release_waits_for_a_rebalance() {
    let mut life = Life::new(1, [policy("", "all", &on(&["eu", "us"]))]);
    life.run();
    let mut one = json!({"placement": {"spreadConstraints": [{"maxGroups": 1}]}});
    life.policies = vec![policy("", "all", &one)];
    life.binding.as_mut().unwrap()["spec"]["placement"] = one["placement"].take();
    life.check("eu=1 us=1");
    life.request_rebalance(1);
    life.check("eu=1");
}

#[test]
fn earlier_copies_of_a_divided_pod_wait_for_a_rebalance() {
    let pods = json!({"resourceSelectors": [{"apiVersion": "v1", "kind": "Pod"}]});
    let mut life = Life::new(1, [policy("", "all", &with(even(), &pods))]);
    life.template = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "tool"}});
    life.clusters.truncate(2);
    life.check("eu=null");
    life.binding.as_mut().unwrap()["spec"]["clusters"] = json!([{"name": "eu"}, {"name": "us"}]);
    life.check("eu=null us=null");
    life.request_rebalance(1);
    life.check("eu=null");
}

#[test]
fn division_that_changed_during_a_suspension_applies_after_it() {
    let mut life = Life::new(6, [policy("", "all", &even())]);
    life.run();
    let mut changed = with(even(), &json!({"suspension": {"dispatching": true}}));
    changed["placement"]["clusterAffinity"] = json!({"exclude": ["cn"]});
    life.policies = vec![policy("", "all", &changed)];
    life.check("cn=2 eu=2 us=2");
    life.policies[0].spec.suspension = None;
    life.check("eu=3 us=3");
}

#[test]
fn group_that_was_removed_during_a_suspension_is_left_after_it() {
    let west = json!({"affinityName": "west", "fieldSelector":
        {"matchExpressions": [{"key": "region", "operator": "NotIn", "values": ["cn"]}]}});
    let mut spec = even();
    spec["placement"]["clusterAffinities"] = json!([{"affinityName": "all"}, west]);
    let mut life = Life::new(6, [policy("", "all", &spec)]);
    life.run();
    life.policies[0].spec.suspension =
        serde_json::from_value(json!({"dispatching": true})).unwrap();
    life.policies[0].spec.placement.cluster_affinities.remove(0);
    life.check("cn=2 eu=2 us=2");
    life.policies[0].spec.suspension = None;
    life.check("eu=3 us=3");
}
