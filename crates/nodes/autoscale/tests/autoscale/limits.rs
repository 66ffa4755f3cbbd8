//! The bounds of an autoscaler, and its timers across a restart.

use kogge_api::nodes::ClusterAutoscalerSpec;
use kogge_autoscale::Spec;
use serde_json::json;

use crate::{
    objects::{group, plain, pod, with},
    world::World,
};

fn lose(world: &mut World, nodes: usize) {
    for number in 1..=nodes {
        let node = world.node(&format!("g-{number}"));
        node.ready = false;
        node.lost = true;
    }
}

#[test]
fn unready_nodes_count_against_the_maximum() {
    let mut world =
        World::new(&json!({"minAvailable": 5, "maxAvailable": 6}), &[group("g", 4, "0.2", 5)]);
    lose(&mut world, 3);
    world.run(19);
    assert_eq!((world.machines(), world.outcome().status.current), (6, 6));
    let cause =
        "minAvailable 5 is not reached: maxAvailable is 6, and nodes that are not ready count";
    assert_eq!(world.said("MinAvailableNotReached"), cause);
    for _ in 0..60 {
        world.tick(usize::MAX);
        assert!(world.machines() <= 6);
    }
    assert!(
        world.nodes.len() == 5 && world.nodes.values().all(|it| it.ready),
        "the lost nodes are replaced"
    );
}

#[test]
fn scaling_halts_while_much_of_the_cluster_is_unready() {
    let mut world = World::new(&json!({"minAvailable": 5}), &[group("g", 4, "0.2", 8)]);
    lose(&mut world, 4);
    world.deploy(&plain("web", 3000), 6);
    world.run(30);
    assert!(world.log.is_empty() && world.event("web").contains("scaling is halted"));
    assert!(world.said("ClusterUnhealthy").contains("45 %"));
}

#[test]
fn unready_node_with_a_pod_stays() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 1)]);
    world.run_on("g-1", &plain("web", 100));
    lose(&mut world, 1);
    world.run(25);
    assert_eq!(world.why("g-1"), "stays: it is not ready, but pod shop/web-1 may still run on it");
}

#[test]
fn pods_up_to_max_pods_get_nodes_the_highest_priority_first() {
    let mut world = World::new(&json!({"maxPods": 5}), &[group("g", 4, "0.2", 0)]);
    world.deploy(&plain("huge", 9000), 9);
    world.deploy(&plain("web", 3000), 60);
    world.deploy(&pod("urgent", 3500, &json!({"priority": 10})), 2);
    world.deploy(&with(plain("dns", 3000), &json!({"metadata": {"namespace": "kube-system"}})), 0);
    world.run(5);
    assert_eq!((world.sizes().as_str(), world.event("urgent")), ("g=5", ""));
    assert_eq!(world.event("web"), "no node is added: the cluster has reached maxPods 5");
    world.deploy(&with(plain("dns", 3000), &json!({"metadata": {"namespace": "kube-system"}})), 1);
    world.run(1);
    assert_eq!(world.sizes(), "g=6", "system pods do not count");
}

#[test]
fn pods_of_a_full_group_use_none_of_max_pods() {
    let full = with(group("large", 8, "0.4", 0), &json!({"spec": {"maxSize": 0}}));
    let mut world = World::new(&json!({"maxPods": 5}), &[group("g", 4, "0.2", 0), full]);
    world.deploy(&plain("big", 6000), 9);
    world.run(1);
    world.deploy(&plain("web", 3000), 1);
    world.run(1);
    assert_eq!(world.sizes(), "g=1 large=0");
}

#[test]
fn provider_without_a_list_of_instances_never_grows_and_shrinks_at_once() {
    let mut world = World::new(&json!({"scaleDownUnneededTime": "0s"}), &[group("g", 4, "0.2", 2)]);
    world.run_on("g-1", &plain("base", 3000));
    world.deploy(&plain("web", 5000), 1);
    world.tick(0);
    let unlisted = |world: &mut World, size: u32| {
        let group = &mut world.group("g").object;
        group["status"] = json!({});
        group["spec"]["desiredSize"] = size.into();
        for name in ["g-1", "g-2"] {
            world.node(name).labels.insert("kogge.dev/node-group".to_owned(), "g".to_owned());
        }
        world.round(usize::MAX);
    };
    unlisted(&mut world, 3);
    assert_eq!(world.why("g-2"), "stays: node group g does not list its instances, and is growing");
    world.autoscalers.insert("all".to_owned(), Spec::read(&json!({"minAvailable": 2})).unwrap());
    world.node("g-2").annotations.insert("kogge.dev/delete".to_owned(), "true".to_owned());
    unlisted(&mut world, 1);
    assert!(
        world.log.is_empty() && world.said("MinAvailableNotReached").contains("has removed one")
    );
}

#[test]
fn priority_decides_when_the_maximum_binds() {
    let mut world = World::new(
        &json!({"maxAvailable": 1}),
        &[group("small", 2, "0.1", 0), group("large", 4, "0.9", 0)],
    );
    world.deploy(&plain("web", 500), 4);
    world.deploy(&pod("urgent", 4000, &json!({"priority": 10})), 1);
    world.run(4);
    assert_eq!(world.sizes(), "large=1 small=0");
    assert_eq!(world.event("web"), "no node is added: the cluster has reached maxAvailable 1");
}

#[test]
fn cluster_keeps_min_available_and_the_capacity_for_min_pods() {
    for (spec, size, want) in [
        (json!({"minAvailable": 1}), 0, "g=1"),
        (json!({"minAvailable": 2}), 5, "g=2"),
        // Forty pods of 100m fit on a node.
        (json!({"minPods": 81}), 1, "g=3"),
        (json!({"minPods": 81}), 5, "g=3"),
        (json!({"scaleDownUnneededWorkloads": false}), 5, "g=5"),
    ] {
        let mut world = World::new(&spec, &[group("g", 4, "0.2", size)]);
        world.run(15);
        assert_eq!(world.sizes(), want, "{spec}");
    }
}

#[test]
fn large_node_for_min_pods_makes_a_small_one_needless() {
    let small = with(group("small", 2, "0.01", 0), &json!({"spec": {"maxSize": 1}}));
    let mut world = World::new(&json!({"minPods": 30}), &[small, group("large", 8, "0.4", 0)]);
    world.run(1);
    assert_eq!(world.sizes(), "large=1 small=0");
}

#[test]
fn message_explains_why_the_minimum_is_not_reached() {
    let small = with(group("g", 4, "0.2", 1), &json!({"spec": {"maxSize": 3}}));
    for (spec, groups, cause) in [
        (json!({}), vec![small.clone()], "node group g is limited to 3 nodes"),
        (
            json!({"nodeSelector": {"a": "b"}}),
            vec![small.clone()],
            "nodeSelector matches no node group",
        ),
        (json!({}), vec![], "the cluster has no node group"),
        (json!({"maxAvailable": 2}), vec![small], "maxAvailable is 2"),
    ] {
        let mut world = World::new(&with(spec, &json!({"minAvailable": 5})), &groups);
        world.run(1);
        assert_eq!(
            world.said("MinAvailableNotReached"),
            format!("minAvailable 5 is not reached: {cause}")
        );
    }
}

#[test]
fn nodes_above_a_lowered_maximum_stay_until_unneeded() {
    let mut world = World::new(&json!({"maxAvailable": 4}), &[group("g", 4, "0.2", 6)]);
    world.deploy(&plain("web", 3000), 6);
    world.run(12);
    let message = "the node count 6 exceeds maxAvailable 4: surplus nodes are removed only when they are not needed";
    assert_eq!((world.sizes().as_str(), world.said("AboveMaxAvailable")), ("g=6", message));
}

#[test]
fn timers_and_pauses_survive_a_restart_in_each_round() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 1), group("large", 8, "0.4", 0)]);
    world.group("large").behaviour.stock = Some(0);
    world.deploy(&plain("web", 6000), 1);
    for _ in 0..66 {
        world.tick(1000);
    }
    assert_eq!((world.sizes().as_str(), world.bought()), ("g=0 large=0", 2));
}

#[test]
fn provider_without_a_list_of_instances_loses_its_request_by_size() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 0)]);
    world.deploy(&plain("web", 100), 1);
    world.tick(usize::MAX);
    world.group("g").object["status"] = json!({});
    world.round(usize::MAX);
    world.now += jiff::SignedDuration::from_mins(15);
    world.round(usize::MAX);
    assert_eq!(world.sizes(), "g=0");
    let end = world.now + jiff::SignedDuration::from_mins(5);
    assert_eq!(
        world.said("FailedToScaleUpGroup"),
        format!("node group g did not deliver a node in 15m0s, and gets no requests until {end}")
    );
}

#[test]
fn invalid_spec_or_group_is_reported_with_its_field() {
    let error = Spec::read(&json!({"scaleDownUnneededTime": "soon"})).unwrap_err();
    assert!(error.starts_with("spec.scaleDownUnneededTime"), "{error}");
    let broken = with(
        group("odd", 4, "0.1", 0),
        &json!({"spec": {"template": {"capacity": {"cpu": "lots"}}}}),
    );
    let mut world = World::new(&json!({"minAvailable": 1}), &[broken, group("g", 4, "0.2", 0)]);
    world.run(1);
    assert_eq!(world.sizes(), "g=1 odd=0");
    let message = world.said("FailedToScaleUpGroup");
    assert!(
        message.starts_with("node group odd is not used: spec.template.capacity.cpu"),
        "{message}"
    );
}

#[test]
fn broken_group_concerns_only_its_own_autoscaler() {
    for (fault, field) in [
        (json!({"template": {"capacity": {"cpu": "-4"}}}), "spec.template.capacity.cpu"),
        (json!({"template": {"labels": {"bad key!": "a"}}}), "spec.template.labels[bad key!]"),
        (json!({"minSize": 31}), "spec.minSize"),
    ] {
        let mut world =
            World::new(&json!({}), &[with(group("g", 4, "0.1", 0), &json!({"spec": fault}))]);
        world
            .autoscalers
            .insert("other".to_owned(), Spec::read(&json!({"nodeSelector": {"a": "b"}})).unwrap());
        world.tick(usize::MAX);
        assert!(world.said("FailedToScaleUpGroup").contains(field), "{:?}", world.reasons);
        assert_eq!(world.plan.outcomes["other"].reasons, []);
    }
}

/// Runs rounds for twenty minutes, in which the group `g` has this condition.
fn run_with_condition(world: &mut World, condition: &serde_json::Value) {
    world.tick(0);
    world.group("g").object["status"]["conditions"] = json!([condition]);
    for _ in 0..4 {
        world.round(usize::MAX);
        world.now += jiff::SignedDuration::from_mins(6);
    }
}

#[test]
fn group_that_is_not_ready_neither_grows_nor_shrinks() {
    let refused = json!({"type": "Ready", "status": "False", "message": "another one scales it"});
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 1)]);
    world.deploy(&plain("web", 3000), 0);
    run_with_condition(&mut world, &refused);
    assert_eq!(world.why("g-1"), "stays: node group g is not used: another one scales it");
    assert!(world.log.is_empty());

    let mut world = World::new(&json!({}), &[group("g", 4, "0.1", 0), group("dear", 4, "0.2", 0)]);
    world.deploy(&plain("web", 3000), 1);
    run_with_condition(&mut world, &refused);
    let is_on_g = |it: &kogge_autoscale::Effect| format!("{it:?}").contains(r#"group: "g""#);
    assert!(!world.log.is_empty() && !world.log.iter().any(is_on_g), "{:?}", world.log);

    let mut world = World::new(&json!({"mode": "Report"}), &[group("g", 4, "0.2", 1)]);
    run_with_condition(&mut world, &refused);
    assert_eq!(world.why("g-1"), "is unneeded, and would be removed now");
}

#[test]
fn nodes_stay_while_their_provider_replaces_them() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 1)]);
    run_with_condition(&mut world, &json!({"type": "Updating", "status": "True"}));
    assert_eq!(world.why("g-1"), "stays: node group g is replacing its nodes");
}

#[test]
fn older_agent_refuses_a_report_and_a_budget() {
    for spec in [json!({"mode": "Report"}), json!({"fleetBudget": {"nodes": 3}})] {
        let spec: ClusterAutoscalerSpec = serde_json::from_value(spec).unwrap();
        let mut message = spec.to_message(None);
        assert_eq!(Spec::read(&message).unwrap().only_reports, spec.mode.is_some());
        // Such an agent skips the unknown field.
        message.as_object_mut().unwrap().remove("spec");
        assert!(Spec::read(&message).unwrap_err().contains("needs an agent of kogge 0.3"));
    }
}
