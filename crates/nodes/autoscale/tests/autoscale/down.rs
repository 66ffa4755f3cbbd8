//! Which nodes go, and how.

use kogge_autoscale::{Effect, Spec};
use serde_json::{Value, json};

use crate::{
    objects::{GPU, HOST, ZONE, affinity, annotated, disk, group, in_zone, plain, pod, uses, with},
    world::World,
};

pub const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";

/// Returns a cluster in which `g-1` is needed and has space, and `g-2` has only this pod.
pub fn with_guest(spec: &Value, guest: &Value) -> World {
    let mut world = World::new(spec, &[group("g", 4, "0.2", 2)]);
    world.run_on("g-1", &plain("base", 2500));
    world.run_on("g-2", guest);
    world
}

#[track_caller]
fn check_stays(guest: &Value, cause: &str) {
    let mut world = with_guest(&json!({}), guest);
    world.run(15);
    assert_eq!((world.sizes().as_str(), world.log.len()), ("g=2", 0));
    assert!(world.why("g-2").contains(cause), "{}", world.why("g-2"));
}

#[track_caller]
fn check_goes(spec: &Value, guest: &Value) {
    let mut world = with_guest(spec, guest);
    world.run(9);
    assert_eq!(world.why("g-2"), "is unneeded, and goes if it stays so for 10m0s");
    world.run(4);
    assert_eq!((world.sizes().as_str(), world.evictions()), ("g=1", 1), "{}", world.why("g-2"));
}

/// Returns the spec with which a single pod leaves as one of several replicas would.
fn evicting_first() -> Value {
    json!({"protectLonePods": false})
}

fn scratch() -> Value {
    pod("web", 100, &json!({"volumes": [{"name": "tmp", "emptyDir": {}}]}))
}

fn system() -> Value {
    with(plain("dns", 100), &json!({"metadata": {"namespace": "kube-system"}}))
}

fn bare() -> Value {
    with(plain("web", 100), &json!({"metadata": {"ownerReferences": []}}))
}

#[test]
fn pod_with_a_namespace_selector_or_an_unreadable_spec_holds_its_node() {
    let selector = json!({"namespaceSelector": {"matchLabels": {"team": "x"}}});
    let picky = pod("web", 100, &affinity("podAntiAffinity", HOST, "other", &selector));
    check_stays(&annotated(picky, SAFE_TO_EVICT, "false"), SAFE_TO_EVICT);
    let odd = pod("web", 100, &json!({"tolerations": [{"key": "k", "operator": "Like"}]}));
    check_stays(&odd, "cannot be read: spec.tolerations.operator");
}

#[test]
fn annotations_local_storage_and_system_pods_hold_a_node() {
    check_stays(&scratch(), "has local storage");
    check_stays(
        &annotated(plain("web", 100), "karpenter.sh/do-not-disrupt", "true"),
        "do-not-disrupt",
    );
    check_stays(&system(), "is a system pod without a disruption budget");
    check_stays(&bare(), "has no controller");
    check_stays(
        &pod("web", 100, &json!({"tolerations": [{"operator": "Exists"}]})),
        "tolerates a cordon",
    );
    let mut world = with_guest(&json!({}), &plain("web", 100));
    world
        .node("g-2")
        .annotations
        .insert("karpenter.sh/do-not-disrupt".to_owned(), "true".to_owned());
    world.run(1);
    assert_eq!(world.why("g-2"), "stays: it has the annotation karpenter.sh/do-not-disrupt");
}

#[test]
fn users_can_release_such_pods() {
    check_goes(&json!({}), &annotated(bare(), SAFE_TO_EVICT, "true"));
    check_goes(
        &json!({}),
        &annotated(scratch(), &format!("{SAFE_TO_EVICT}-local-volumes"), "a, tmp"),
    );
    check_goes(&json!({"skipNodesWithLocalStorage": false}), &scratch());
    check_goes(&json!({"skipNodesWithSystemPods": false}), &system());
    check_goes(&json!({}), &pod("filler", 3000, &json!({"priority": -100})));
}

#[test]
fn database_stays_in_the_only_zone_of_its_disk() {
    let mut world =
        World::new(&json!({}), &[group("a", 4, "0.2", 1), in_zone(group("b", 4, "0.2", 1), "b")]);
    world.add(&disk("data", ZONE, "b"));
    world.run_on("a-1", &plain("base", 2500));
    world.run_on("b-1", &pod("db", 100, &uses("data")));
    world.run(15);
    assert_eq!(
        (world.why("b-1"), world.log.len()),
        ("stays: pod shop/db-2 fits on no other node", 0)
    );
}

#[test]
fn utilization_of_a_gpu_node_is_that_of_its_gpus() {
    let with_gpus =
        with(group("g", 4, "2", 3), &json!({"spec": {"template": {"capacity": {GPU: "4"}}}}));
    let mut world = World::new(&json!({}), &[with_gpus]);
    let mut model = plain("model", 100);
    model["spec"]["containers"][0]["resources"]["limits"] = json!({GPU: "3"});
    world.run_on("g-1", &model);
    world.run_on("g-2", &plain("web", 3000));
    world.run(1);
    assert_eq!(world.why("g-1"), "stays: pods request more than 50 % of it");
    assert!(world.why("g-2").starts_with("is unneeded"));
}

#[test]
fn budget_without_evictions_holds_only_its_own_node() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 4)]);
    world.run_on("g-1", &plain("base", 2500));
    world.run_on("g-2", &plain("guarded", 100));
    world.run_on("g-3", &plain("web", 200));
    world.budgets.insert("guarded".to_owned(), 0);
    world.run(14);
    assert_eq!((world.sizes().as_str(), world.nodes["g-2"].unschedulable), ("g=2", false));
    assert!(
        world.why("g-2").ends_with("has the disruption budget guarded, which allows no eviction")
    );
}

#[test]
fn drain_that_hangs_is_given_up() {
    for was_cordoned in [false, true] {
        let mut world = with_guest(&evicting_first(), &plain("web", 100));
        world.unevictable.push("web".to_owned());
        world.node("g-2").unschedulable = was_cordoned;
        world.run(11);
        assert_eq!(world.why("g-2"), "goes: it is unneeded, and is being drained");
        world.run(2);
        assert_eq!(
            world.why("g-2"),
            "stays: its last drain was given up, because its pods could not be evicted"
        );
        let node = &world.nodes["g-2"];
        assert_eq!((node.unschedulable, node.annotations.len()), (was_cordoned, 0));
    }
}

#[test]
fn empty_nodes_go_together_also_while_another_is_coming() {
    let mut world =
        World::new(&json!({}), &[group("g", 4, "0.2", 12), in_zone(group("b", 4, "0.2", 0), "b")]);
    world.group("b").behaviour.lose_every = 1;
    world.deploy(&pod("web", 100, &json!({"nodeSelector": {ZONE: "b"}})), 1);
    world.run(10);
    world.tick(usize::MAX);
    assert_eq!(world.outcome().status.down, 10);
    world.run(1);
    assert_eq!(world.sizes(), "b=1 g=0");
    assert!(
        world
            .outcome()
            .decisions
            .changes
            .iter()
            .all(|it| it.message == "was removed: it was empty")
    );
}

#[test]
fn nodes_with_pods_go_one_at_a_time_and_each_pod_moves_once() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 6)]);
    for number in 1..=12 {
        world.run_on(&format!("g-{}", number % 6 + 1), &plain("web", 500));
    }
    world.budgets.insert("web".to_owned(), 1);
    for _ in 0..150 {
        world.tick(usize::MAX);
        assert!(world.outcome().status.down <= 1 && world.pending() == 0);
    }
    assert_eq!((world.sizes().as_str(), world.evictions()), ("g=2", 8));
}

#[test]
fn drained_node_waits_only_for_its_own_pods() {
    let mut world = with_guest(&evicting_first(), &plain("web", 100));
    world.crashing = vec!["web".to_owned()];
    world.run(14);
    assert_eq!(
        world.why("g-2"),
        "goes when the moved pods are ready: pod shop/web-3 is not ready yet"
    );
    world.crashing = vec!["other".to_owned()];
    world.deploy(&plain("other", 100), 1);
    world.run(1);
    assert_eq!(world.sizes(), "g=1");
}

#[test]
fn drained_node_stays_if_the_scheduler_refuses_a_moved_pod() {
    let mut world = with_guest(&evicting_first(), &plain("web", 100));
    // The replacement gets a gate, which stands for a rule that the planner cannot see.
    world.deploy(&pod("web", 100, &json!({"schedulingGates": [{"name": "odd"}]})), 1);
    world.run(17);
    assert_eq!((world.sizes().as_str(), world.nodes["g-2"].unschedulable), ("g=2", false));
    assert!(world.why("g-2").ends_with("a moved pod has found no node"), "{}", world.why("g-2"));
}

#[test]
fn waiting_pod_of_another_workload_does_not_excuse_a_moved_one() {
    let gate = json!({"schedulingGates": [{"name": "odd"}]});
    let mut world = with_guest(&evicting_first(), &plain("web", 200));
    world.run_on("g-2", &plain("api", 100));
    world.deploy(&pod("web", 200, &gate), 1);
    world.deploy(&pod("api", 100, &gate), 2);
    for _ in 0..1000 {
        if world.evictions() == 0 {
            world.tick(usize::MAX);
        }
    }
    world.deploy(&plain("api", 100), 1);
    world.run(7);
    assert!(world.why("g-2").ends_with("a moved pod has found no node"), "{}", world.why("g-2"));
}

#[test]
fn large_pod_is_evicted_before_a_small_one_can_take_its_gap() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 3)]);
    world.run_on("g-1", &plain("one", 2500));
    world.run_on("g-2", &plain("two", 3400));
    world.run_on("g-3", &plain("small", 500));
    world.run_on("g-3", &plain("large", 1400));
    world.run(15);
    assert_eq!((world.sizes().as_str(), world.bought(), world.pending()), ("g=2", 0, 0));
}

#[test]
fn draining_node_takes_waiting_pods_before_a_new_one() {
    let mut world = with_guest(&json!({}), &plain("web", 100));
    world.unevictable.push("web".to_owned());
    world.run(11);
    world.deploy(&plain("large", 3000), 1);
    world.run(1);
    assert_eq!(
        (world.bought(), world.pending(), world.said("ScaleDownCancelled")),
        (0, 0, "g-2 is needed again")
    );
}

#[test]
fn marks_are_taken_back_when_the_autoscaler_is_deleted() {
    let mut world = with_guest(&json!({}), &plain("web", 100));
    world.unevictable.push("web".to_owned());
    world.run(11);
    world.autoscalers.clear();
    world.run(1);
    assert_eq!(
        world.log.last(),
        Some(&Effect::Uncordon { node: "g-2".to_owned(), stays_cordoned: false })
    );
}

fn half_empty(spec: &Value) -> World {
    let mut world = World::new(
        spec,
        &[group("large", 16, "0.8", 1), group("small", 2, "0.1", 0), group("medium", 4, "0.2", 0)],
    );
    world.run_on("large-1", &plain("web", 1500));
    world.run_on("large-1", &plain("web", 1500));
    world
}

#[test]
fn half_empty_node_is_replaced_where_the_user_allows_it() {
    for (spec, sizes) in [
        (json!({}), "large=1 medium=0 small=0"),
        (json!({"replaceUnderusedNodes": true, "maxAvailable": 1}), "large=1 medium=0 small=0"),
        (json!({"replaceUnderusedNodes": true, "minAvailable": 1}), "large=0 medium=1 small=0"),
    ] {
        let mut world = half_empty(&spec);
        for _ in 0..100 {
            world.tick(usize::MAX);
            assert_eq!(world.pending(), 0);
        }
        assert_eq!(world.sizes(), sizes, "{spec}: {}", world.why("large-1"));
    }
}

#[test]
fn no_replacement_is_bought_that_pods_past_the_limit_would_fill() {
    let mut world = half_empty(&json!({"replaceUnderusedNodes": true, "maxPods": 1}));
    let selector = json!({"nodeSelector": {"kogge.dev/node-group": "medium"}});
    world.deploy(&pod("more", 500, &selector), 20);
    world.run(30);
    assert_eq!(world.bought(), 0);
}

#[test]
fn report_changes_nothing_and_sums_the_savings() {
    let spec = json!({"mode": "Report", "replaceUnderusedNodes": true});
    let mut world = half_empty(&spec);
    world.run(71);
    assert_eq!(
        world.said("ReportOnly"),
        "kogge would add 0 nodes, remove 0 nodes, and save 0.60 an hour"
    );
    assert_eq!(world.outcome().savings.as_ref().unwrap().total, "0.60");
    world.deploy(&plain("more", 15_000), 1);
    world.run(1);
    assert_eq!(
        world.said("TriggeredScaleUp"),
        "node group large would grow by 1 for 1 pod of ReplicaSet shop/more-1"
    );
    assert_eq!(
        world.said("ReportOnly"),
        "kogge would add 1 node, remove 0 nodes, and spend 0.80 more an hour"
    );
    assert!(world.log.is_empty() && world.plan.verdicts.is_empty());
}

#[test]
fn report_judges_the_nodes_of_another_autoscaler() {
    let mut world = with_guest(&json!({}), &plain("web", 100));
    world.autoscalers.insert("all".to_owned(), Spec::read(&json!({"mode": "Report"})).unwrap());
    for name in ["g-1", "g-2"] {
        world.node(name).provider_id = format!("elsewhere://{name}");
    }
    world.run(11);
    assert_eq!((world.outcome().status.down, world.log.len()), (1, 0));
    assert_eq!(world.why("g-2"), "is unneeded, and would be removed now");
}

#[test]
fn drain_ends_although_a_waiting_replica_takes_the_place_of_the_moved_one() {
    let mut world = World::new(&evicting_first(), &[group("g", 4, "0.2", 2)]);
    let web = pod("web", 500, &affinity("podAntiAffinity", ZONE, "web", &json!({})));
    world.run_on("g-1", &web);
    world.run_on("g-2", &plain("api", 3_000));
    world.deploy(&web, 2);
    world.run(20);
    assert_eq!((world.machines(), world.evictions(), world.pending()), (1, 1, 1));
}
