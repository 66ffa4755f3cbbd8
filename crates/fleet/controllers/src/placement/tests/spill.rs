//! The templates and policies whose waiting replicas move.

use kogge_placement::spill::Pods;
use kogge_state::quotas::usage;

use super::*;

fn divided(strategy: &str, capacity: &Value) -> Value {
    json!({"placement": {"clusterAffinity": {"clusterNames": ["eu", "us"]}, "capacity": capacity,
        "replicaScheduling": if strategy == "static" { json!({}) } else {
            json!({"weightPreference": {"dynamicWeight": "AvailableReplicas"}}) }}})
}

/// Returns a workload with 4 replicas on each cluster, of which 3 wait on `eu`.
fn waiting(spec: &Value) -> Life {
    let mut life = Life::new(8, [policy("shop", "web", spec)]);
    life.check("eu=4 us=4");
    let pods = Pods { ready: 1, waiting: 3, placed: 1, cause: "no stock".into() };
    life.replicas.pods.insert("eu".into(), pods);
    life
}

fn ready(ready: u32) -> Pods {
    Pods { ready, ..Pods::default() }
}

/// Three replicas have left eu, and start there again.
fn returning(spec: &Value) -> Life {
    let mut life = waiting(spec);
    life.check("eu=1 us=7");
    life.replicas.pods = [("eu".into(), ready(1)), ("us".into(), ready(7))].into();
    life.replicas.now += jiff::SignedDuration::from_mins(5);
    life.check("eu=4 us=7");
    life
}

#[test]
fn waiting_replicas_move_by_default_only_in_a_new_division_by_capacity() {
    let unset = Value::Null;
    let advice = "replicas wait for a node on eu; to move them, set";
    assert!(waiting(&divided("dynamic", &unset)).check("eu=1 us=7").contains("no stock"));
    assert!(waiting(&divided("static", &unset)).check("eu=4 us=4").contains(advice));
    waiting(&divided("dynamic", &json!({"moveWaitingReplicas": false}))).check("eu=4 us=4");
    let mut earlier = waiting(&divided("dynamic", &unset));
    earlier.binding.as_mut().unwrap()["spec"]["movesWaitingReplicas"] = false.into();
    assert_eq!(earlier.run().0, 0, "an upgrade writes nothing");
    assert!(earlier.check("eu=4 us=4").contains(advice));
    let asked = divided("dynamic", &json!({"moveWaitingReplicas": true}));
    earlier.policies = vec![policy("shop", "web", &asked)];
    earlier.check("eu=1 us=7");
}

#[test]
fn data_and_suspended_replicas_never_move() {
    let spec = divided("static", &json!({"moveWaitingReplicas": true, "preferPaid": true}));
    let mut life = waiting(&spec);
    let volumes = json!([{"persistentVolumeClaim": {"claimName": "data"}}]);
    life.template["spec"]["template"] = json!({"spec": {"volumes": volumes}});
    assert!(life.check("eu=4 us=4").contains("data never moves"));
    let mut life = waiting(&with(spec.clone(), &json!({"suspension": {"dispatching": false}})));
    let suspension = json!({"suspension": {"dispatchingOnClusters": {"clusterNames": ["cn"]}}});
    life.policies = vec![policy("shop", "web", &with(spec, &suspension))];
    assert!(life.check("eu=4 us=4").contains("its policy has a suspension"));
}

#[test]
fn return_waits_for_space_in_the_quota() {
    let mut life = waiting(&divided("static", &json!({"moveWaitingReplicas": true})));
    life.check("eu=1 us=7");
    life.replicas.pods = [("eu".into(), ready(1)), ("us".into(), ready(7))].into();
    life.replicas.now += jiff::SignedDuration::from_mins(5);
    for (pods, want) in [("10", "eu=1 us=7"), ("11", "eu=4 us=7")] {
        let limits = [("team".into(), usage::amounts(&[("pods".into(), pods.into())].into()))];
        life.quota = Some(Capacity { limits: limits.into(), ..Capacity::default() });
        assert!(!life.check(want).contains("Quota"));
    }
}

#[test]
fn suspension_or_a_deleted_policy_takes_a_return_back() {
    let spec = divided("static", &json!({"moveWaitingReplicas": true}));
    let suspension = json!({"suspension": {"dispatchingOnClusters": {"clusterNames": ["cn"]}}});
    let suspended = policy("shop", "web", &with(spec.clone(), &suspension));
    for policies in [vec![suspended], Vec::new()] {
        let mut life = returning(&spec);
        let original = std::mem::replace(&mut life.policies, policies);
        life.check("eu=1 us=7");
        life.policies = original;
        life.replicas.now += jiff::SignedDuration::from_mins(5);
        life.check("eu=4 us=7");
    }
}

#[test]
fn suspended_cluster_keeps_its_returning_replicas_and_no_other_stops() {
    let spec = divided("static", &json!({"moveWaitingReplicas": true}));
    let home = json!({"dispatchingOnClusters": {"clusterNames": ["eu"]}});
    for suspension in [home, json!({"dispatching": true})] {
        let mut life = returning(&spec);
        let suspended = with(spec.clone(), &json!({"suspension": suspension}));
        let original =
            std::mem::replace(&mut life.policies, vec![policy("shop", "web", &suspended)]);
        life.check("eu=4 us=7");
        life.check("eu=4 us=7");
        life.policies = original;
        life.check("eu=4 us=7");
        life.replicas.pods.insert("eu".into(), ready(4));
        life.check("eu=4 us=4");
    }
}

#[test]
fn workload_that_first_waited_for_its_policy_moves_by_default() {
    let spec = divided("dynamic", &Value::Null);
    let withheld = with(spec.clone(), &json!({"suspension": {"scheduling": true}}));
    let mut life = Life::new(8, [policy("shop", "web", &withheld)]);
    life.run();
    life.policies = vec![policy("shop", "web", &spec)];
    life.check("eu=4 us=4");
    let pods = Pods { ready: 1, waiting: 3, placed: 1, cause: "no stock".into() };
    life.replicas.pods.insert("eu".into(), pods);
    life.check("eu=1 us=7");
}
