//! A cluster's report for placement, alone and beside cluster-autoscaler or Karpenter.

use std::sync::Arc;

use kogge_api::nodes::FreeCapacity;
use kogge_autoscale::others::{Others, scaled_groups};
use kogge_model::{Node, Pod, Resources, Taint};
use serde_json::{Value, json};

use crate::{
    objects::{group, plain, with},
    world::World,
};

/// Returns the pods of one CPU that fit on paid nodes, and on all.
fn places(world: &World) -> (u32, u32) {
    let free = world.report().0;
    let one = Resources::new(1_000, 0);
    (FreeCapacity::count_paid(&free, &one), FreeCapacity::count(&free, &one))
}

fn waiting(world: &World) -> Vec<(u32, u32, String)> {
    let waiting = world.report().1.into_iter().filter(|it| it.waiting > 0);
    waiting.map(|it| (it.pods, it.waiting, it.cause)).collect()
}

/// Returns a cluster with the two nodes `pool-1` and `pool-2` of 4 CPUs, which kogge cannot add to.
fn unscaled() -> World {
    let pool = with(group("pool", 4, "0.2", 2), &json!({"spec": {"maxSize": 2}}));
    let mut world = World::new(&json!({"scaleDownUnneededWorkloads": false}), &[pool]);
    world.autoscalers.clear();
    world
}

fn status(text: &str) -> Value {
    json!({"metadata": {"namespace": "kube-system"}, "data": {"status": text}})
}

fn yaml_status(target: u32, max: u32, scale_up: &str) -> Value {
    status(&format!(
        "autoscalerStatus: Running\nnodeGroups:\n- name: https://example.com/instanceGroups/pool-grp\n  \
         health:\n    status: Healthy\n    nodeCounts: {{registered: {{ready: 2}}}}\n    \
         cloudProviderTarget: {target}\n    maxSize: {max}\n  scaleUp: {{status: {scale_up}}}\n"
    ))
}

fn node_pool(spec: &Value) -> Value {
    json!({"metadata": {"name": "default"}, "spec": spec, "status": {
        "resources": {"cpu": "8", "memory": "32Gi", "pods": "220", "nodes": "0"},
        "conditions": [{"type": "Ready", "status": "True"}]}})
}

fn show(world: &mut World, status: Option<&Value>, pools: &[Value]) {
    let nodes: Vec<_> = world.nodes.values().cloned().collect();
    world.others = Others::read(status.cloned().as_slice(), pools, &nodes, world.now).into();
}

#[test]
fn pod_takes_its_place_once_from_its_creation_until_it_runs() {
    let mut world = World::new(&json!({"maxAvailable": 5}), &[group("g", 4, "0.2", 1)]);
    world.tick(usize::MAX);
    assert_eq!(places(&world), (4, 20));
    world.deploy(&plain("web", 1_000), 9);
    for _ in 0..30 {
        world.tick(usize::MAX);
        assert_eq!((places(&world), waiting(&world)), ((3, 11), Vec::new()));
    }
    assert_eq!(world.pending(), 0);
}

#[test]
fn pods_wait_within_a_minute_of_a_stock_out() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 1)]);
    world.group("g").behaviour.stock = Some(1);
    world.deploy(&plain("web", 1_000), 6);
    world.run(1);
    let cause =
        "no node is added: node group g cannot add nodes at the moment, because it is out of stock";
    assert_eq!((places(&world), waiting(&world)), ((0, 0), vec![(6, 2, cause.to_owned())]));
    for (pod, hash) in world.pods.iter_mut().zip(["a", "a", "a", "a", "b", "b"]) {
        let pod: &mut Pod = Arc::make_mut(pod);
        pod.labels.insert("pod-template-hash".into(), hash.into());
        pod.owner.as_mut().unwrap().name = format!("web-{hash}");
    }
    let [web] = &world.report().1[..] else { panic!() };
    assert_eq!((web.key.kind.as_str(), web.waiting, web.rolling), ("Deployment", 2, true));
}

#[test]
fn limits_of_cluster_autoscaler_count_in_both_formats() {
    let text = |health: &str| {
        status(&format!(
            "Cluster-wide:\n  Health: Healthy (ready=9)\n\nNodeGroups:\n  Name:        pool\n  \
             Health:      {health} (ready=2 unready=0 (resourceUnready=0) cloudProviderTarget=3 \
             (minSize=1, maxSize=7))\n  ScaleUp: NoActivity\n\n  Name: empty\n  Health: Healthy \
             (ready=0 cloudProviderTarget=0 (minSize=0, maxSize=50))\n"
        ))
    };
    let mut world = unscaled();
    for (status, want) in [
        (yaml_status(3, 7, "InProgress"), (12, 28)),
        (text("Healthy"), (12, 28)),
        (yaml_status(3, 7, "Backoff"), (8, 8)),
        (text("Unhealthy"), (8, 8)),
        (status("nodeGroups: [7, {health: x}"), (8, 8)),
    ] {
        show(&mut world, Some(&status), &[]);
        assert_eq!(places(&world), want, "{status}");
    }
    let updated = "2026-03-01 11:00:00.123456789 +0100 CET";
    let annotations = json!({"cluster-autoscaler.kubernetes.io/last-updated": updated});
    let dated = [with(text("Healthy"), &json!({"metadata": {"annotations": annotations}}))];
    let at =
        |time: &str| scaled_groups(&dated, time.parse().unwrap()).into_keys().collect::<Vec<_>>();
    assert_eq!(at("2026-03-01T10:09:00Z"), ["empty", "pool"]);
    assert!(at("2026-03-01T10:11:00Z").is_empty());
}

#[test]
fn group_that_has_scaled_to_zero_keeps_the_shape_of_its_last_node() {
    let mut world = unscaled();
    let mut last = Node::clone(&world.nodes.pop_last().unwrap().1);
    last.taints.push(Taint {
        key: "ToBeDeletedByClusterAutoscaler".into(),
        effect: kogge_model::Effect::NoSchedule,
        value: String::new(),
    });
    let mut others =
        Others::read(&[yaml_status(1, 7, "NoActivity")], &[], &[last.into()], world.now);
    let empty = status(
        "nodeGroups:\n- name: https://example.com/instanceGroups/pool-grp\n  health: {maxSize: 7}",
    );
    show(&mut world, Some(&empty), &[]);
    assert_eq!(places(&world), (4, 4), "the other node shows nothing about this group");
    for _ in 0..2 {
        show(&mut world, Some(&empty), &[]);
        others = Others::clone(&world.others).remembering(&others);
    }
    world.others = others.into();
    assert_eq!(places(&world), (4, 32));
}

#[test]
fn status_of_another_namespace_counts_only_if_a_program_keeps_it_fresh() {
    for (day, label, counts) in [
        ("2026-03-01", "team", true),
        ("2036-03-01", "team", false),
        ("never", "team", false),
        ("2026-03-01", "kogge.dev/managed", false),
        ("2026-03-01", "helm.toolkit.fluxcd.io/name", false),
    ] {
        let updated = format!("{day} 10:00:00 +0000 UTC");
        let mut status = yaml_status(2, 3, "NoActivity");
        status["metadata"] = json!({"namespace": "shop", "labels": {label: "a"},
            "annotations": {"cluster-autoscaler.kubernetes.io/last-updated": updated}});
        let groups = scaled_groups(&[status], "2026-03-01T10:01:00Z".parse().unwrap());
        assert_eq!(groups.len(), usize::from(counts), "{day} {label}");
    }
}

#[test]
fn limits_of_karpenter_count_if_a_pool_takes_any_pod() {
    let mut world = unscaled();
    let taints = json!({"spec": {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}});
    for (spec, more) in [
        (json!({"limits": {"cpu": 100}}), 92),
        (json!({"limits": {"cpu": "100", "memory": "32Gi"}}), 0),
        (json!({"limits": {"cpu": "4"}}), 0),
        (json!({"limits": {"nodes": "2"}}), 32),
        (json!({}), 1_000),
        (json!({"replicas": 3}), 0),
        (json!({"template": taints}), 0),
    ] {
        show(&mut world, None, &[node_pool(&spec)]);
        assert_eq!(places(&world), (8, 8 + more), "{spec}");
    }
}

#[test]
fn pods_are_left_to_another_autoscaler_until_it_fails() {
    let mut world = unscaled();
    show(&mut world, Some(&yaml_status(3, 7, "InProgress")), &[]);
    world.deploy(&plain("web", 1_000), 9);
    world.run(4);
    assert_eq!((places(&world), waiting(&world)), ((3, 19), Vec::new()));
    let still_waits = [(9, 1, "no node fits, and cluster-autoscaler adds none".to_owned())];
    for status in [yaml_status(3, 7, "Backoff"), yaml_status(2, 7, "NoActivity")] {
        show(&mut world, Some(&status), &[]);
        assert_eq!(waiting(&world), still_waits);
    }
    show(&mut world, Some(&yaml_status(3, 7, "InProgress")), &[]);
    world.run(2);
    assert_eq!(waiting(&world), still_waits);
}

#[test]
fn own_autoscaler_buys_only_for_pods_that_still_wait() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 0)]);
    show(&mut world, None, &[node_pool(&json!({}))]);
    world.deploy(&plain("web", 1_000), 2);
    (0..4).for_each(|_| world.tick(usize::MAX));
    assert_eq!(world.event("web"), "no node is added: Karpenter is expected to add one");
    assert_eq!((world.bought(), waiting(&world)), (0, Vec::new()));
    world.tick(usize::MAX);
    assert_eq!(world.bought(), 1);
}
