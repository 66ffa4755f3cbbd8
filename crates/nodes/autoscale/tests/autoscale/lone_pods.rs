//! A drain takes no workload's last ready pod.

use kogge_autoscale::{Effect, Memory, Spec};
use serde_json::{Value, json};

use crate::{
    down::{SAFE_TO_EVICT, with_guest},
    objects::{HOST, ZONE, affinity, annotated, disk, group, in_zone, plain, pod, uses, with},
    world::World,
};

fn web() -> Value {
    plain("web", 100)
}

fn of_kind(pod: Value, kind: &str) -> Value {
    let name = &pod["metadata"]["name"];
    let owner = json!({"kind": kind, "name": name, "uid": name, "controller": true});
    with(pod, &json!({"metadata": {"ownerReferences": [owner]}}))
}

fn quota(pods: u32) -> Value {
    json!({"kind": "ResourceQuota", "metadata": {"name": "few", "namespace": "shop"},
        "spec": {"hard": {"pods": pods}}, "status": {"used": {"pods": 2}}})
}

/// Returns the sizes of the groups, the number of releases and the number of outages.
fn result(world: &World) -> (String, usize, usize) {
    (world.sizes(), world.releases(), world.outages.len())
}

fn pods(world: &World) -> Vec<&str> {
    world.replicas("web").map(|it| it.name.as_str()).collect()
}

/// Returns a cluster whose pod `web-2` has just been released. Its successor does not become ready.
fn with_released_pod(guest: &Value) -> World {
    let mut world = with_guest(&json!({}), guest);
    world.crashing = vec!["web".to_owned()];
    world.run(11);
    assert_eq!(pods(&world), ["web-2", "web-3"]);
    world
}

#[test]
fn successor_starts_before_the_only_pod_is_evicted() {
    let mut shared = disk("data", ZONE, "a");
    shared[1]["spec"]["accessModes"] = json!(["ReadWriteMany"]);
    let mut on_host = web();
    on_host["spec"]["containers"][0]["ports"] = json!([{"containerPort": 80, "hostPort": 80}]);
    for guest in [
        web(),
        annotated(web(), SAFE_TO_EVICT, "true"),
        on_host,
        pod("web", 100, &uses("data")),
        pod("web", 100, &affinity("podAntiAffinity", HOST, "web", &json!({}))),
    ] {
        let mut world = with_guest(&json!({}), &guest);
        world.add(&shared);
        world.add(&[quota(3)]);
        world.run(13);
        assert_eq!(result(&world), ("g=1".into(), 1, 0), "{guest}");
        assert_eq!(pods(&world), ["web-3"]);
    }
}

#[test]
fn pods_of_one_workload_on_one_node_do_not_leave_together() {
    for guest in [web(), of_kind(web(), "StatefulSet")] {
        let mut world = with_guest(&json!({}), &guest);
        world.run_on("g-2", &guest);
        world.run(14);
        assert_eq!((result(&world), world.evictions()), (("g=1".into(), 0, 0), 2));
    }
}

#[test]
fn last_pod_stays_while_the_replacement_of_its_sibling_is_not_ready() {
    let mut world = with_guest(&json!({}), &web());
    world.run_on("g-2", &web());
    world.crashing = vec!["web".to_owned()];
    world.run(18);
    assert_eq!((result(&world), world.evictions()), (("g=2".into(), 0, 0), 1));
}

/// The pod keeps its node for this cause, unless the user consents in one of three ways.
#[track_caller]
fn check_kept(guest: &Value, prepare: impl Fn(&mut World), cause: &str) {
    let run = |spec: &Value, guest: &Value, budget: Option<usize>| {
        let mut world = with_guest(spec, guest);
        world.budgets.extend(budget.map(|it| ("web".to_owned(), it)));
        prepare(&mut world);
        world.run(14);
        world
    };
    let world = run(&json!({}), guest, None);
    assert_eq!(world.log, []);
    let why = world.why("g-2");
    assert!(why.starts_with("stays: pod shop/web-2 is the only ready pod of "), "{why}");
    assert!(why.contains(&format!("{cause}; to accept an outage, ")), "{why}");
    assert_eq!(
        json!(world.outcome().kept_for_lone_pods),
        json!({"nodes": 1, "hourlyPrice": "0.20"})
    );
    for world in [
        run(&json!({}), &annotated(guest.clone(), SAFE_TO_EVICT, "true"), None),
        run(&json!({}), guest, Some(1)),
        run(&json!({"protectLonePods": false}), guest, None),
    ] {
        assert_eq!(result(&world), ("g=1".into(), 0, 1), "{}", world.why("g-2"));
    }
}

#[test]
fn pod_that_allows_no_successor_keeps_its_node_unless_the_user_consents() {
    let deployed = |spec: Value| {
        move |world: &mut World| _ = world.deployments.insert("web".into(), json!({"spec": spec}))
    };
    let recreate = deployed(json!({"strategy": {"type": "Recreate"}}));
    check_kept(&web(), recreate, "Deployment web, and the strategy Recreate allows no second pod");
    let no_surge = deployed(json!({"strategy": {"rollingUpdate": {"maxSurge": "0%"}}}));
    check_kept(&web(), no_surge, "maxSurge allows no second pod");
    let attached = deployed(json!({"template": {"spec": {"volumes": [{"iscsi": {}}]}}}));
    check_kept(&web(), attached, "the pod has a disk for one node");
    let database = pod("web", 100, &uses("data"));
    check_kept(&database, |it| it.add(&disk("data", ZONE, "a")), "volume data is for one node");
    check_kept(&web(), |it| it.add(&[quota(2)]), "the ResourceQuota few allows no second pod");
    let picky = pod("web", 100, &affinity("podAntiAffinity", ZONE, "web", &json!({})));
    check_kept(&picky, |_| {}, "its rules of placement allow no second pod");
    let cause = "StatefulSet web, and only a Deployment can start a second pod first";
    check_kept(&of_kind(web(), "StatefulSet"), |_| {}, cause);
}

#[test]
fn pod_of_a_job_and_any_pod_without_the_protection_is_evicted_at_once() {
    for (spec, guest) in
        [(json!({}), of_kind(web(), "Job")), (json!({"protectLonePods": false}), web())]
    {
        let mut world = with_guest(&spec, &guest);
        world.run(13);
        assert_eq!(result(&world), ("g=1".into(), 0, 1));
    }
}

#[test]
fn cost_counts_only_the_nodes_that_would_go_without_their_lone_pods() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 3)]);
    for (node, app) in [("g-1", "one"), ("g-2", "two"), ("g-3", "three")] {
        world.run_on(node, &of_kind(plain(app, 100), "StatefulSet"));
    }
    world.run(1);
    let kept = json!(world.outcome().kept_for_lone_pods);
    assert_eq!(kept, json!({"nodes": 2, "hourlyPrice": "0.40"}));
}

#[test]
fn successor_that_is_never_ready_is_removed_and_not_tried_again_for_hours() {
    for guest in [web(), annotated(web(), SAFE_TO_EVICT, "true")] {
        let mut world = with_released_pod(&guest);
        let waits = "goes when the moved pods are ready: pod shop/web-2 waits for its successor";
        assert_eq!(world.why("g-2"), waits);
        world.run(11);
        assert_eq!((pods(&world), world.nodes["g-2"].unschedulable), (vec!["web-2"], false));
        assert!(world.outcome().kept_for_lone_pods.is_some(), "{}", world.why("g-2"));
        world.run(5 * 60);
        assert!(world.why("g-2").contains("a second pod was not available after 10m"));
        assert_eq!((result(&world), world.released()), (("g=2".into(), 1, 0), 0));
        world.crashing.clear();
        world.run(80);
        assert_eq!(result(&world), ("g=1".into(), 2, 0));
    }
}

#[test]
fn failed_successor_moves_no_neighbour() {
    let mut world = with_guest(&json!({}), &web());
    world.run_on("g-1", &plain("api", 200));
    world.run_on("g-2", &plain("api", 200));
    world.crashing = vec!["web".to_owned()];
    world.run(30);
    assert_eq!((world.releases(), world.evictions()), (1, 0));
}

#[test]
fn successor_that_admission_refuses_counts_as_an_obstacle() {
    for (guest, sizes) in [(web(), "g=2"), (annotated(web(), SAFE_TO_EVICT, "true"), "g=1")] {
        let mut world = with_guest(&json!({}), &guest);
        world.refused = vec!["web".to_owned()];
        world.run(12);
        let why = world.why("g-2");
        assert!(why.contains("the ReplicaSet could not create a second pod"), "{why}");
        assert_eq!(why.matches("stays").count(), 1, "{why}");
        world.refused.clear();
        world.run(60);
        assert_eq!((world.sizes().as_str(), world.releases()), (sizes, 1));
    }
}

#[test]
fn refused_eviction_of_a_released_pod_leaves_one_pod() {
    let mut world = with_guest(&json!({}), &web());
    world.unevictable.push("web".to_owned());
    world.run(60);
    assert!(world.why("g-2").contains("its eviction was refused"), "{}", world.why("g-2"));
    assert_eq!((pods(&world), world.releases()), (vec!["web-2"], 1));
}

#[test]
fn refused_release_ends_the_drain_and_names_the_error() {
    let mut world = with_guest(&json!({}), &web());
    while !world.nodes["g-2"].unschedulable {
        world.tick(usize::MAX);
    }
    // The agent stores its memory, and the release fails.
    world.tick(1);
    world.memory.refuse_release(&world.pods[1], world.now, "forbidden", true);
    world.run(60);
    assert!(world.why("g-2").contains("kogge could not start a second pod (forbidden)"));
    assert_eq!((world.log.len(), world.nodes["g-2"].unschedulable), (2, false));
    assert_eq!(world.memory.forbidden_namespaces(), ["shop".to_owned()].into());
    world.memory.allow_releases("shop");
    world.run(14);
    assert_eq!(result(&world), ("g=1".into(), 1, 0));
}

#[test]
fn old_pod_serves_until_its_successor_has_been_ready_for_min_ready_seconds() {
    let mut world = with_guest(&json!({}), &web());
    world.deployments.insert("web".into(), json!({"status": {"availableReplicas": 0}}));
    world.run(13);
    assert_eq!((pods(&world), world.evictions()), (vec!["web-2", "web-3"], 0));
    world.deployments.clear();
    world.run(2);
    assert_eq!(result(&world), ("g=1".into(), 1, 0));
}

#[test]
fn released_pod_returns_at_once_if_its_drain_or_its_deployment_changes() {
    fn set(world: &mut World, spec: &Value) {
        world.autoscalers.insert("all".to_owned(), Spec::read(spec).unwrap());
    }
    let changes: [fn(&mut World); 8] = [
        |it| it.autoscalers.clear(),
        |it| set(it, &json!({"scaleDownUnneededWorkloads": false})),
        |it| set(it, &json!({"mode": "Report"})),
        |it| set(it, &json!({"minAvailable": 2})),
        |it| it.autoscalers.get_mut("all").unwrap().evictions_wait = Some("frozen".to_owned()),
        |it| it.node("g-2").unschedulable = false,
        |it| it.deploy(&web(), 0),
        |it| {
            _ = it
                .deployments
                .insert("web".into(), json!({"spec": {"strategy": {"type": "Recreate"}}}));
        },
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let mut world = with_released_pod(&web());
        change(&mut world);
        world.tick(usize::MAX);
        assert_eq!(world.released(), 0, "change {number}");
        world.run(5);
        assert!(pods(&world).iter().all(|it| *it == "web-2"), "change {number}");
        assert_eq!((world.releases(), world.evictions()), (1, 0), "change {number}");
    }
}

#[test]
fn lost_memory_does_not_prolong_a_release() {
    let mut world = with_released_pod(&web());
    for _ in 0..10 {
        world.memory = Memory::default();
        world.run(1);
    }
    assert_eq!(pods(&world), ["web-2"]);
}

#[test]
fn successor_has_the_time_that_its_deployment_allows() {
    for spec in [json!({"minReadySeconds": 300}), json!({"progressDeadlineSeconds": 900})] {
        let mut world = with_released_pod(&web());
        world.deployments.insert("web".into(), json!({"spec": spec}));
        world.run(13);
        world.crashing.clear();
        world.run(2);
        assert_eq!(result(&world), ("g=1".into(), 1, 0), "{spec}");
    }
}

#[test]
fn two_autoscalers_do_not_evict_the_last_two_pods_also_if_the_cache_lags() {
    let groups = [group("a", 4, "0.2", 2), in_zone(group("b", 4, "0.2", 2), "b")];
    let mut world = World::new(&json!({"nodeSelector": {ZONE: "a"}}), &groups);
    let other = Spec::read(&json!({"nodeSelector": {ZONE: "b"}})).unwrap();
    world.autoscalers.insert("other".to_owned(), other);
    for pool in ["a", "b"] {
        world.run_on(&format!("{pool}-1"), &plain("base", 2500));
        world.run_on(&format!("{pool}-2"), &web());
    }
    let cached = world.pods.clone();
    while world.evictions() == 0 {
        world.tick(usize::MAX);
    }
    assert_eq!(world.evictions(), 1);
    // The first pod's drain ends, and the watch has not reported its eviction yet.
    let mut observed = world.observe();
    observed.pods = cached;
    observed.autoscalers.get_mut("all").unwrap().evictions_wait = Some("frozen".to_owned());
    let effects = kogge_autoscale::decide(&observed).effects;
    assert!(!effects.iter().any(|(_, it)| matches!(it, Effect::Evict(_))), "{effects:?}");
    world.run(3);
    assert_eq!(result(&world), ("a=1 b=1".into(), 0, 0));
}

#[test]
fn pods_that_share_a_disk_stay_or_leave_together() {
    let sharing = pod("web", 100, &uses("data"));
    let consenting = annotated(sharing.clone(), SAFE_TO_EVICT, "true");
    for (guest, budget, evictions) in [
        (&sharing, None, 0),
        (&sharing, Some(1), 0),
        (&sharing, Some(2), 2),
        (&consenting, None, 2),
    ] {
        let mut world = with_guest(&json!({}), guest);
        world.run_on("g-2", guest);
        world.add(&disk("data", ZONE, "a"));
        world.budgets.extend(budget.map(|it| ("web".to_owned(), it)));
        // A replacement cannot attach the disk while its sibling has it.
        world.crashing = vec!["web".to_owned()];
        world.run(12);
        let why = world.why("g-2");
        assert_eq!(world.evictions(), evictions, "{budget:?}: {why}");
        assert_eq!(why.contains("share the volume data"), evictions == 0, "{why}");
        assert_eq!(world.outcome().kept_for_lone_pods.is_some(), evictions == 0);
    }
}

#[test]
fn successor_starts_first_if_that_satisfies_the_budget() {
    let recreate = json!({"spec": {"strategy": {"type": "Recreate"}}});
    let picky = pod("web", 100, &affinity("podAntiAffinity", ZONE, "web", &json!({})));
    for (least, guest, deployment, sizes, releases) in [
        (json!(1), web(), json!({}), "g=1", 1),
        (json!("50%"), web(), json!({}), "g=1", 1),
        (json!("100%"), web(), json!({}), "g=2", 0),
        (json!(1), annotated(web(), SAFE_TO_EVICT, "true"), recreate, "g=2", 0),
        (json!(1), annotated(picky, SAFE_TO_EVICT, "true"), json!({}), "g=2", 0),
    ] {
        let mut world = with_guest(&json!({"protectLonePods": true}), &guest);
        world.min_available.insert("web".to_owned(), least.clone());
        world.deployments.insert("web".into(), deployment);
        world.run(14);
        assert_eq!(result(&world), (sizes.into(), releases, 0), "{least}: {}", world.why("g-2"));
        assert_eq!(world.log.is_empty(), releases == 0, "{least}: {:?}", world.log);
    }
}

#[test]
fn by_default_a_budget_that_allows_no_eviction_pins_its_pod() {
    let mut world = with_guest(&json!({}), &web());
    world.min_available.insert("web".to_owned(), json!(1));
    world.run(14);
    assert_eq!(world.log, []);
    assert!(world.why("g-2").contains("allows no eviction"), "{}", world.why("g-2"));
}

#[test]
fn node_that_would_be_replaced_without_its_lone_pod_counts_as_kept() {
    for (replaces, cause) in [(true, "only ready pod of StatefulSet"), (false, "no other node")] {
        let groups = [group("large", 16, "0.8", 1), group("small", 2, "0.1", 0)];
        let spec = json!({"replaceUnderusedNodes": replaces, "minAvailable": 0});
        let mut world = World::new(&spec, &groups);
        world.run_on("large-1", &of_kind(web(), "StatefulSet"));
        world.run(15);
        assert!(world.why("large-1").contains(cause), "{}", world.why("large-1"));
        assert_eq!(world.outcome().kept_for_lone_pods.is_some(), replaces);
        assert_eq!(world.log, []);
    }
}
