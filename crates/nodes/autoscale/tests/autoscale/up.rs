//! Which nodes waiting pods get.

use std::time::Duration;

use jiff::SignedDuration;
use kogge_autoscale::Spec;
use serde_json::{Value, json};

use crate::{
    objects::{
        GPU, HOST, ZONE, affinity, daemon_set, disk, group, in_zone, plain, pod, spread, uses, with,
    },
    world::World,
};

/// Runs for ten minutes. Checks the sizes, that no other node was requested, and that all pods run.
#[track_caller]
fn check(world: &mut World, sizes: &str, bought: usize) {
    world.run(9);
    assert_eq!(
        (world.sizes().as_str(), world.bought(), world.pending()),
        (sizes, bought, 0),
        "{:?}",
        world.reasons
    );
}

fn one_group() -> World {
    World::new(&json!({}), &[group("g", 4, "0.2", 0)])
}

fn zones() -> Vec<Value> {
    ["a", "b", "c"].map(|zone| in_zone(group(zone, 4, "0.2", 0), zone)).into()
}

fn small_and_large(spec: &Value) -> World {
    World::new(spec, &[group("small", 2, "0.1", 0), group("large", 32, "0.5", 0)])
}

#[test]
fn node_with_a_startup_taint_is_still_coming() {
    let taint = json!([{"key": "startup-taint.cluster-autoscaler.kubernetes.io/net", "effect": "NoSchedule"}]);
    let tainted = with(group("g", 4, "0.2", 0), &json!({"spec": {"template": {"taints": taint}}}));
    let mut world = World::new(&json!({}), &[tainted]);
    world.group("g").behaviour.taint_time = Duration::from_mins(5);
    world.deploy(&plain("web", 1000), 1);
    world.run(1);
    assert_eq!(world.event("web"), "waiting for a new node of node group g");
    world.run(3);
    assert_eq!(world.event("web"), "waiting for node g-1, which is starting");
    check(&mut world, "g=1", 1);
    assert_eq!(
        world.outcome().decisions.changes[0].message,
        "was added for 1 pod of ReplicaSet shop/web-1"
    );
}

#[test]
fn each_coming_node_is_a_host_of_its_own() {
    let mut world = one_group();
    world.deploy(&pod("web", 100, &affinity("podAntiAffinity", HOST, "web", &json!({}))), 3);
    check(&mut world, "g=3", 3);
}

#[test]
fn pods_that_spread_over_zones_get_one_node_in_each() {
    let mut world = World::new(&json!({}), &zones());
    world.deploy(&pod("web", 100, &spread(ZONE, "web", &json!({}))), 30);
    check(&mut world, "a=1 b=1 c=1", 3);
}

#[test]
fn spread_uses_fewer_zones_if_the_limit_allows_no_more() {
    let mut world = World::new(&json!({"maxAvailable": 1}), &zones());
    world.deploy(&pod("web", 100, &spread(ZONE, "web", &json!({}))), 30);
    check(&mut world, "a=1 b=0 c=0", 1);
}

#[test]
fn waiting_pod_gets_its_node_in_the_zone_of_its_disk() {
    let mut world = World::new(&json!({}), &zones());
    let key = "topology.ebs.csi.aws.com/zone";
    world.group("c").surprise = json!({"metadata": {"labels": {key: "c"}}});
    world.add(&disk("data", key, "c"));
    world.deploy(&pod("db", 100, &uses("data")), 1);
    check(&mut world, "a=0 b=0 c=1", 1);
}

#[test]
fn daemon_sets_get_their_share_of_a_new_node() {
    let mut world = small_and_large(&json!({}));
    world.add(&[daemon_set("logs", 1200)]);
    world.deploy(&plain("web", 1500), 1);
    check(&mut world, "large=1 small=0", 1);
}

#[test]
fn group_without_a_template_grows_like_its_node() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 1)]);
    world.run(1);
    let group = world.group("g");
    let capacity = &mut group.object["spec"]["template"]["capacity"];
    group.surprise = json!({"status": {"allocatable": std::mem::replace(capacity, json!({}))}});
    world.deploy(&plain("web", 3000), 2);
    check(&mut world, "g=2", 1);
}

#[test]
fn node_without_its_gpu_is_still_coming() {
    let with_gpu =
        with(group("g", 4, "2", 0), &json!({"spec": {"template": {"capacity": {GPU: "1"}}}}));
    let mut world = World::new(&json!({}), &[with_gpu]);
    world.group("g").behaviour.device_time = Duration::from_mins(5);
    let mut model = plain("model", 100);
    model["spec"]["containers"][0]["resources"]["limits"] = json!({GPU: "1"});
    world.deploy(&model, 1);
    check(&mut world, "g=1", 1);
}

/// Returns a group at zero whose nodes never report the GPU of their template.
fn without_reported_gpus() -> World {
    let gpus = json!({"spec": {"template": {"capacity": {GPU: "1"}}}});
    let mut world = World::new(&json!({}), &[with(group("g", 4, "2", 0), &gpus)]);
    world.group("g").surprise = json!({"status": {"allocatable": {GPU: "0"}}});
    world
}

#[test]
fn slices_stand_for_the_gpus_of_the_template() {
    let mut world = without_reported_gpus();
    world.group("g").surprise["status"]["allocatable"]["nvidia.com/mig-1g.5gb"] = "7".into();
    let mut model = plain("model", 100);
    model["spec"]["containers"][0]["resources"]["limits"] = json!({GPU: "1"});
    world.deploy(&plain("web", 3000), 1);
    check(&mut world, "g=1", 1);
    world.deploy(&model, 2);
    world.run(9);
    assert_eq!(world.bought(), 1, "a further node would have no whole GPU either");
}

#[test]
fn missing_gpu_pauses_its_group_only_if_a_pod_requests_one() {
    for (limits, bought) in [(json!({}), 2), (json!({GPU: "1"}), 1)] {
        let mut world = without_reported_gpus();
        let mut model = plain("model", 100);
        model["spec"]["containers"][0]["resources"]["limits"] = limits;
        world.deploy(&model, 1);
        world.deploy(&plain("web", 3000), 1);
        world.run(18);
        world.deploy(&plain("api", 3000), 1);
        world.run(1);
        assert_eq!(world.bought(), bought, "{:?}", world.reasons);
    }
}

#[test]
fn pods_that_no_node_helps_get_none() {
    let mut world = one_group();
    for (app, spec) in [
        ("gated", json!({"schedulingGates": [{"name": "wait"}]})),
        ("lost", uses("missing")),
        ("cheap", json!({"priority": -100})),
        ("device", json!({"resourceClaims": [{"name": "gpu"}]})),
        ("odd", json!({"tolerations": [{"key": "k", "operator": "Like"}]})),
    ] {
        world.deploy(&pod(app, 100, &spec), 1);
    }
    world.deploy(&plain("huge", 5000), 1);
    world.deploy(
        &with(plain("preempts", 100), &json!({"status": {"nominatedNodeName": "other"}})),
        1,
    );
    world.run(1);
    assert_eq!(world.bought(), 0);
    for (app, cause) in [
        ("lost", "persistentvolumeclaim \"missing\" not found"),
        ("cheap", "the pod has a priority below -10"),
        ("device", "the pod has resourceClaims"),
        ("odd", "kogge cannot read the pod: spec.tolerations.operator"),
        ("huge", "node group g does not fit: Insufficient cpu"),
    ] {
        assert!(
            world.event(app).starts_with(&format!("no node is added: {cause}")),
            "{}",
            world.event(app)
        );
    }
}

#[test]
fn nominated_pod_takes_space_on_its_node() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 1)]);
    world.deploy(
        &with(plain("preempts", 3000), &json!({"status": {"nominatedNodeName": "g-1"}})),
        1,
    );
    world.run(11);
    assert_eq!(world.why("g-1"), "stays: waiting pods fit on it");
}

#[test]
fn whole_plans_are_compared() {
    let mut world = small_and_large(&json!({"maxAvailable": 10}));
    world.deploy(&plain("web", 2000), 14);
    check(&mut world, "large=1 small=0", 1);
    let mut world = small_and_large(&json!({}));
    world.deploy(&plain("web", 2000), 18);
    check(&mut world, "large=1 small=2", 3);
}

#[test]
fn expander_chooses_the_measure() {
    let mut world = small_and_large(&json!({"expander": "LeastWaste"}));
    world.deploy(&plain("web", 2000), 14);
    check(&mut world, "large=0 small=14", 14);
    let mut world = small_and_large(&json!({"expander": "Priority"}));
    world.group("large").object["spec"]["priority"] = 1.into();
    world.deploy(&plain("web", 100), 1);
    check(&mut world, "large=1 small=0", 1);
}

#[test]
fn equal_groups_are_balanced_over_zones() {
    let mut groups = zones();
    groups[0]["spec"]["desiredSize"] = 2.into();
    let mut world = World::new(&json!({}), &groups);
    world.deploy(&plain("web", 3000), 9);
    check(&mut world, "a=3 b=3 c=3", 7);
}

#[test]
fn spot_comes_first_until_its_stock_ends() {
    let label =
        json!({"spec": {"template": {"labels": {"eks.amazonaws.com/capacityType": "SPOT"}}}});
    let groups = [group("demand", 4, "0.2", 0), with(group("spot", 4, "0.3", 0), &label)];
    let mut world = World::new(&json!({"preferSpot": true}), &groups);
    world.group("spot").behaviour.stock = Some(2);
    world.deploy(&plain("web", 3000), 5);
    world.run(4);
    assert_eq!((world.sizes().as_str(), world.pending()), ("demand=3 spot=2", 0));
    assert!(world.said("FailedToScaleUpGroup").starts_with("node group spot is out of stock"));
}

#[test]
fn pauses_of_a_group_without_quota_grow() {
    let mut world = one_group();
    world.group("g").behaviour.quota = Some(0);
    world.deploy(&plain("web", 100), 1);
    let mut attempts = Vec::new();
    for minute in 0..40 {
        world.run(1);
        attempts.extend((attempts.len() < world.bought()).then_some(minute));
    }
    assert_eq!(attempts, [0, 5, 16, 37]);
    assert!(world.event("web").ends_with("because it is out of quota"), "{}", world.event("web"));
}

#[test]
fn instance_that_never_registers_is_removed_by_its_name() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 3)]);
    world.group("g").behaviour.lose_every = 4;
    world.deploy(&plain("web", 3000), 4);
    world.run(14);
    assert_eq!((world.bought(), world.machines(), world.pending()), (1, 4, 1));
    world.run(3);
    assert_eq!((world.sizes().as_str(), world.machines()), ("g=3", 3));
    check(&mut world, "g=4", 2);
}

#[test]
fn live_node_corrects_the_template_also_after_it_is_gone() {
    let mut world = small_and_large(&json!({}));
    world.group("small").surprise = json!({"status": {"allocatable": {"cpu": "1800m"}}});
    world.deploy(&plain("web", 1900), 1);
    world.run(20);
    assert_eq!(
        (world.sizes().as_str(), world.bought(), world.pending()),
        ("large=1 small=0", 2, 0)
    );
    world.deploy(&plain("web", 1900), 0);
    world.run(20);
    world.deploy(&plain("web", 1900), 1);
    check(&mut world, "large=1 small=0", 3);
}

#[test]
fn label_that_somebody_put_on_a_node_costs_one_node_at_most() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 1)]);
    world.node("g-1").labels.insert("special".to_owned(), "yes".to_owned());
    world.deploy(&pod("web", 3000, &json!({"nodeSelector": {"special": "yes"}})), 2);
    world.run(60);
    assert_eq!((world.sizes().as_str(), world.bought()), ("g=1", 1));
}

#[test]
fn new_nodes_with_a_lasting_surprise_cause_no_further_ones() {
    let taint = json!({"spec": {"taints": [{"key": "new", "effect": "NoSchedule"}]}});
    let other_label = json!({"metadata": {"labels": {ZONE: "b"}}});
    for (surprise, most) in
        [(taint, 1), (other_label, 2), (json!({"spec": {"unschedulable": true}}), 4)]
    {
        let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 5)]);
        world.group("g").surprise = surprise.clone();
        world.deploy(&pod("web", 3000, &json!({"nodeSelector": {ZONE: "a"}})), 6);
        world.run(45);
        assert!((1..=most).contains(&world.bought()), "{surprise}: {}", world.bought());
    }
}

#[test]
fn node_that_somebody_has_relabelled_does_not_stop_its_group() {
    for size in [1, 3] {
        let mut world = World::new(&json!({}), &[group("g", 4, "0.2", size)]);
        let web = pod("web", 3000, &json!({"nodeSelector": {ZONE: "a"}}));
        world.node(&format!("g-{size}")).labels.insert(ZONE.to_owned(), "out".to_owned());
        world.deploy(&web, usize::try_from(size).unwrap() - 1);
        world.run(12);
        // Without other nodes the label counts as a fact until it expires.
        world.now += SignedDuration::from_hours(if size == 1 { 3 } else { 0 });
        world.deploy(&web, usize::try_from(size).unwrap());
        world.run(4);
        assert_eq!((world.bought(), world.pending()), (1, 0), "{size}");
    }
}

#[test]
fn group_that_refuses_a_request_pauses() {
    let mut world = small_and_large(&json!({}));
    world.memory.pause_group("small", world.now, "a webhook denies it");
    world.deploy(&plain("web", 100), 1);
    check(&mut world, "large=1 small=0", 1);
    assert!(world.said("FailedToScaleUpGroup").contains("a webhook denies it"));
}

#[test]
fn machine_whose_node_has_another_id_is_not_cancelled() {
    let mut world = one_group();
    world.group("g").surprise = json!({"spec": {"providerID": "CLOUD://g/1"}});
    world.deploy(&plain("web", 100), 1);
    world.run(20);
    assert_eq!((world.sizes().as_str(), world.pending()), ("g=1", 0));
}

#[test]
fn pods_of_a_deleted_group_get_other_nodes_while_a_further_one_is_coming() {
    let mut world = World::new(&json!({}), &[zones(), vec![group("spare", 4, "0.9", 0)]].concat());
    world.deploy(&pod("web", 3000, &json!({"nodeSelector": {ZONE: "a"}})), 2);
    world.deploy(&pod("api", 3000, &json!({"nodeSelector": {ZONE: "b"}})), 1);
    world.tick(usize::MAX);
    world.tick(usize::MAX);
    world.groups.remove("a");
    world.tick(usize::MAX);
    assert_eq!(world.sizes(), "b=1 c=0 spare=2");
}

#[test]
fn two_autoscalers_do_not_add_nodes_for_the_same_pods() {
    let mut world = World::new(&json!({"nodeSelector": {ZONE: "a"}, "maxAvailable": 2}), &zones());
    world
        .autoscalers
        .insert("other".to_owned(), Spec::read(&json!({"nodeSelector": {ZONE: "b"}})).unwrap());
    world.deploy(&plain("web", 3000), 3);
    check(&mut world, "a=2 b=1 c=0", 3);
    assert_eq!(world.said("NotTriggerScaleUp"), "");
}

#[test]
fn old_name_of_a_label_overrides_the_default_of_a_template() {
    let labels = json!({"spec": {"template": {"labels": {"beta.kubernetes.io/os": "windows"}}}});
    let spec = json!({"minAvailable": 1, "nodeSelector": {"kubernetes.io/os": "linux"}});
    let mut world = World::new(&spec, &[with(group("windows", 4, "0.2", 0), &labels)]);
    world.run(1);
    assert_eq!(world.bought(), 0);
}
