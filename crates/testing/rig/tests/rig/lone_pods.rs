//! The node autoscaler moves the only pod of a Deployment: the real hub and agent, in virtual time.

use std::time::Duration;

use kogge_rig::{
    Repository, Rig,
    instances::{kustomization, policy},
};
use serde_json::{Value, json};

use crate::{
    capacity,
    objects::{NAMESPACE, namespace},
};

const POLICY: &str = "{apiVersion: policy.karmada.io/v1alpha1, kind: ClusterPropagationPolicy, \
    metadata: {name: all}, spec: {resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}], \
    placement: {}}}";

const AUTOSCALER: &str = "{apiVersion: autoscaling/v1beta2, kind: ClusterAutoscaler, \
    metadata: {name: nodes}, spec: {scaleDownUnneededTime: 10s}}";

/// Returns a field of each pod of `web`.
fn pods(rig: &Rig, field: &str) -> Vec<String> {
    let get = format!("pods -n {NAMESPACE} -l app=web -o jsonpath={{.items[*].{field}}}");
    rig.cluster("eu").get(get).split_whitespace().map(str::to_owned).collect()
}

fn names(rig: &Rig) -> Vec<String> {
    pods(rig, "metadata.name")
}

fn nodes(rig: &Rig) -> usize {
    rig.cluster("eu").get("nodes -o name").lines().count()
}

fn web() -> String {
    format!("deployment web -n {NAMESPACE}")
}

/// Starts a cluster in which `web` is alone on the second node, and fits on the first.
fn start(strategy: &Value) -> Rig {
    start_with(|rig, mut web| {
        web["spec"]["strategy"] = strategy.clone();
        rig.hub().apply(web);
    })
}

/// Like [`start`], with another way to deploy `web`.
fn start_with(deploy: impl FnOnce(&Rig, Value)) -> Rig {
    let rig = capacity::simulated(&["eu"]);
    let hub = rig.hub();
    hub.apply(namespace());
    hub.apply(POLICY);
    hub.apply(capacity::deployment("base", 3));
    rig.pass_seconds(10);
    rig.cluster("eu").patch("nodegroup default", json!({"spec": {"desiredSize": 2}}));
    rig.pass_seconds(60);
    let mut web = capacity::deployment("web", 1);
    web["spec"]["minReadySeconds"] = 30.into();
    deploy(&rig, web);
    rig.pass_seconds(40);
    assert_eq!(pods(&rig, "spec.nodeName"), ["default-2"]);
    hub.apply(AUTOSCALER);
    rig
}

/// Returns the fleet at the moment when the successor exists, and the name of the released pod.
fn with_released_pod() -> (Rig, String) {
    until_released(start(&json!({})))
}

fn until_released(rig: Rig) -> (Rig, String) {
    let old = names(&rig).remove(0);
    for _ in 0..60 {
        rig.pass_seconds(1);
        if names(&rig).len() == 2 {
            return (rig, old);
        }
    }
    panic!("no successor has started beside {old}");
}

#[test]
fn old_pod_serves_until_its_successor_does_also_if_the_agent_restarts() {
    let (mut rig, old) = with_released_pod();
    let generation =
        |rig: &Rig| rig.cluster("eu").get(web() + " -o jsonpath={.metadata.generation}");
    rig.kill_agent("eu");
    rig.pass_seconds(2);
    rig.start_agent("eu");
    rig.pass_seconds(20);
    assert!(names(&rig).contains(&old), "the successor is not available yet");
    rig.pass_seconds(90);
    assert_eq!((pods(&rig, "spec.nodeName"), nodes(&rig)), (vec!["default-1".to_owned()], 1));
    assert_eq!(generation(&rig), "1");
    rig.hub().shows(format!("get {}", web()), "1/1");
}

#[test]
fn released_pod_goes_with_its_deployment_without_an_agent() {
    let (mut rig, _) = with_released_pod();
    rig.kill_agent("eu");
    rig.cluster("eu").delete(web());
    rig.pass_seconds(40);
    assert_eq!(names(&rig), [""; 0]);
}

#[test]
fn no_extra_pod_remains_of_a_release_that_is_overtaken_while_the_agent_is_down() {
    type Change = fn(&Rig);
    let changes: [(Change, usize); 4] = [
        (|rig| rig.hub().delete("clusterautoscaler nodes --wait=false"), 1),
        (|rig| rig.hub().scale(web(), 0), 0),
        (
            |rig| {
                let template = json!({"metadata": {"annotations": {"version": "2"}}});
                let spec = json!({"template": template, "revisionHistoryLimit": 0});
                rig.hub().patch(web(), json!({"spec": spec}));
            },
            1,
        ),
        (
            |rig| {
                let freezes = json!([{"until": rig.now() + Duration::from_hours(1)}]);
                rig.hub().patch("cluster eu", json!({"spec": {"changes": {"freezes": freezes}}}));
            },
            1,
        ),
    ];
    for (number, (change, replicas)) in changes.into_iter().enumerate() {
        let (mut rig, _) = with_released_pod();
        rig.kill_agent("eu");
        change(&rig);
        rig.pass_seconds(2);
        rig.start_agent("eu");
        rig.pass_seconds(150);
        let owners = pods(&rig, "metadata.ownerReferences[*].kind");
        assert_eq!(owners, vec!["ReplicaSet"; replicas], "change {number}");
    }
}

#[test]
fn status_has_the_price_of_a_node_that_a_lone_pod_keeps() {
    let rig = start(&json!({"type": "Recreate"}));
    let kept = "clusterautoscaler nodes -o jsonpath={.status.clusters[0].keptForLonePods.*}";
    rig.cluster("eu").patch("nodegroup default", json!({"spec": {"price": "0.25"}}));
    rig.pass_seconds(60);
    assert_eq!((rig.hub().get(kept).as_str(), nodes(&rig)), ("0.25 1", 2));
    rig.hub().patch("clusterautoscaler nodes", json!({"spec": {"protectLonePods": false}}));
    rig.pass_seconds(90);
    assert_eq!((rig.hub().get(kept).as_str(), nodes(&rig)), ("", 1));
}

/// The hub shows each text in every second until the node of `web` is gone.
#[track_caller]
fn check_throughout(rig: &Rig, shown: &[(&str, &str)]) {
    for second in 0..150 {
        for (object, text) in shown {
            let found = rig.hub().get(*object);
            assert!(found.contains(text), "after {second} s: {found}");
        }
        if nodes(rig) == 1 {
            return;
        }
        rig.pass_seconds(1);
    }
    panic!("the node has stayed");
}

#[test]
fn stage_goes_on_soaking_while_a_released_pod_serves() {
    let rig = start_with(|rig, web| {
        rig.hub().apply(
            "{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {name: all}, \
             spec: {resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}], \
             onFailure: Undo, stages: [{name: canary, soak: 1h}]}}",
        );
        rig.pass_seconds(10);
        rig.hub().apply(web);
    });
    let stage = "clusterstagedrollout all -o jsonpath={.status.conditions[*].message}";
    check_throughout(&rig, &[(stage, "soaks"), (&web(), "1/1")]);
}

#[test]
fn instance_stays_healthy_while_a_released_pod_serves() {
    let repository = Repository::with(&[("README", "the shop")]);
    let rig = start_with(|rig, web| {
        repository.commit(&[("app/all.yaml", web.to_string())]);
        rig.hub().apply("{apiVersion: v1, kind: Namespace, metadata: {name: kogge-system}}");
        rig.hub().apply(repository.source("kogge-system", "shop", "10s"));
        rig.hub().apply(policy("app", "", "") + &kustomization("app", "shop", "app", ""));
        rig.pass_seconds(10);
    });
    let health = "kustomization app -n kogge-system -o \
                  jsonpath={.status.conditions[?(@.type=='WorkloadsHealthy')].message}";
    check_throughout(&rig, &[(health, "healthy on 1 of 1")]);
}

#[test]
fn crash_of_a_released_pod_is_an_outage() {
    let (rig, old) = with_released_pod();
    let available = format!("{} -o jsonpath=<{{.status.availableReplicas}}>", web());
    rig.pass_seconds(6);
    assert_eq!(rig.hub().get(&available), "<1>");
    rig.cluster("eu").annotate(format!("pod {old} -n {NAMESPACE}"), "kogge.dev/sim-fault=crash");
    rig.pass_seconds(6);
    assert_eq!(rig.hub().get(&available), "<>");
}

#[test]
fn cluster_that_leaves_keeps_no_released_pod() {
    let (mut rig, _) = with_released_pod();
    rig.unjoin("eu");
    rig.pass_seconds(60);
    assert_eq!(pods(&rig, "metadata.ownerReferences[*].kind"), ["ReplicaSet"]);
}
