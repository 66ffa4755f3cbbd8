//! A fleet of simulated clusters that buys as one: the real hub and agents, in virtual time.
//!
//! Each cluster starts with one node of 4 CPUs, and each replica requests one CPU.

use std::time::Duration;

use kogge_api::kind::{AUTOSCALER, BINDING, NODE_GROUP, ROLLOUT};
use kogge_model::{ObjectKey, object};
use kogge_rig::Rig;
use serde_json::{Value, json};

use crate::objects::{CLUSTERS, NAMESPACE, cluster_key, namespace, plain, with_spec};

/// Starts simulated clusters whose pods are ready after three seconds.
pub fn simulated(names: &[&str]) -> Rig {
    let mut rig = Rig::without_clusters();
    for name in names {
        rig.add_simulated(name, Duration::from_secs(3));
    }
    rig
}

/// Starts a fleet with an autoscaler, unless its spec is null, and a policy for Deployments.
pub fn start(autoscaler: Value, placement: Value) -> Rig {
    let rig = simulated(&CLUSTERS);
    rig.hub().apply(namespace());
    if !autoscaler.is_null() {
        let object = plain(&AUTOSCALER.api_version(), AUTOSCALER.name, "", "nodes");
        rig.hub().apply(with_spec(object, autoscaler));
    }
    let selectors = json!([{"apiVersion": "apps/v1", "kind": "Deployment"}]);
    let policy = plain("policy.karmada.io/v1alpha1", "PropagationPolicy", NAMESPACE, "all");
    let mut spec = json!({"resourceSelectors": selectors});
    spec["placement"] = placement;
    rig.hub().apply(with_spec(policy, spec));
    rig.pass_seconds(5);
    rig
}

pub fn deployment(name: &str, replicas: u32) -> Value {
    let container = json!({"name": "c", "image": "i", "resources": {"requests": {"cpu": "1"}}});
    let labels = json!({"app": name});
    let spec = json!({"replicas": replicas, "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}}});
    with_spec(plain("apps/v1", "Deployment", NAMESPACE, name), spec)
}

/// Returns the ready replicas on asia, eu and us.
pub fn ready(rig: &Rig, name: &str) -> Vec<i64> {
    let key = ObjectKey::of(&deployment(name, 0));
    let mut all = Vec::new();
    for cluster in CLUSTERS {
        let found = rig.cluster(cluster).find(&key).unwrap_or_default();
        all.push(object::count(&found, "/status/readyReplicas"));
    }
    all
}

fn nodes(rig: &Rig) -> Vec<i64> {
    let mut all = Vec::new();
    for cluster in CLUSTERS {
        let group = rig.cluster(cluster).find(&NODE_GROUP.key("", "default")).unwrap();
        all.push(object::count(&group, "/spec/desiredSize"));
    }
    all
}

pub fn condition(rig: &Rig, key: &ObjectKey, kind: &str) -> String {
    let found = rig.hub().find(key).unwrap();
    object::text(object::condition(&found, kind).unwrap(), "/message").to_owned()
}

fn set_stock(rig: &Rig, cluster: &str, stock: Option<&str>) {
    let patch = json!({"metadata": {"annotations": {"kogge.dev/sim-stock": stock}}});
    rig.cluster(cluster).merge(&NODE_GROUP.key("", "default"), None, &patch).unwrap();
}

#[test]
fn replicas_leave_a_cluster_without_stock_within_a_minute_and_return() {
    let placement = json!({"clusterAffinity": {"exclude": ["asia"]}, "replicaScheduling": {},
        "capacity": {"moveWaitingReplicas": true}});
    let mut rig = start(json!({"minAvailable": 1}), placement);
    rig.hub().apply(deployment("web", 2));
    set_stock(&rig, "eu", Some("1"));
    rig.pass_seconds(5);
    rig.hub().apply(deployment("web", 14));
    rig.pass_seconds(40);
    assert_eq!(ready(&rig, "web"), [0, 4, 10]);
    let why = condition(&rig, &BINDING.key(NAMESPACE, "web-deployment"), "Scheduled");
    assert!(why.contains("left eu (3) for us (3)") && why.contains("out of stock"), "{why}");
    set_stock(&rig, "eu", None);
    rig.restart_hub();
    for _ in 0..330 {
        rig.pass_seconds(1);
        assert!(ready(&rig, "web").iter().sum::<i64>() >= 14);
    }
    assert_eq!(ready(&rig, "web"), [0, 7, 7]);
}

#[test]
fn paid_nodes_of_other_clusters_are_used_first() {
    let home = json!({"affinityName": "eu", "clusterNames": ["eu"], "overflowAffinities": [{}]});
    let placement = json!({"clusterAffinities": [home], "capacity": {"preferPaid": true},
        "replicaScheduling": {"replicaDivisionPreference": "Aggregated"}});
    let rig = start(json!({"minAvailable": 1}), placement);
    rig.hub().apply(deployment("web", 14));
    rig.pass_seconds(20);
    assert_eq!((ready(&rig, "web"), nodes(&rig)), (vec![4, 6, 4], vec![1, 2, 1]));
}

#[test]
fn workloads_that_arrive_together_do_not_count_the_same_capacity() {
    let aggregated = json!({"replicaScheduling": {"replicaDivisionPreference": "Aggregated"}});
    let rig = start(Value::Null, aggregated);
    let names = ["a", "b", "c", "d"];
    for name in names {
        rig.hub().apply(deployment(name, 3));
    }
    // No replica has waited long enough to be moved.
    rig.pass_seconds(10);
    for name in names {
        assert_eq!(ready(&rig, name).iter().sum::<i64>(), 3, "{name}");
    }
}

#[test]
fn budget_follows_the_demand_and_holds_while_the_hub_is_down() {
    let spec = json!({"minAvailable": 1, "fleetBudget": {"nodes": 20, "hourlyPrice": "1.80"}});
    let mut rig = start(spec, json!({"clusterAffinity": {"clusterNames": ["eu"]}}));
    rig.hub().apply(deployment("web", 16));
    rig.pass_seconds(20);
    assert_eq!(nodes(&rig), [1, 4, 1], "eu has got more than its third");
    rig.kill_hub();
    for cluster in CLUSTERS {
        rig.cluster(cluster).apply(namespace());
        rig.cluster(cluster).apply(deployment("local", 20));
    }
    rig.pass_seconds(30);
    let without_hub: i64 = nodes(&rig).iter().sum();
    assert!((7..=9).contains(&without_hub), "{without_hub}");
    rig.restart_hub();
    rig.pass_seconds(30);
    assert_eq!(nodes(&rig).iter().sum::<i64>(), 9);
    let message = condition(&rig, &AUTOSCALER.key("", "nodes"), "WithinBudget");
    assert!(
        message.contains("9 of 20 nodes, 1.80 of 1.80 an hour; the rest is too little for asia"),
        "{message}"
    );
}

#[test]
fn headroom_takes_the_replicas_of_the_largest_cluster_without_a_new_node() {
    let weight =
        |name, weight| json!({"targetCluster": {"clusterNames": [name]}, "weight": weight});
    let weights = [weight("asia", 1), weight("eu", 4), weight("us", 1)];
    let placement =
        json!({"replicaScheduling": {"weightPreference": {"staticWeightList": weights}}});
    let rig = start(json!({"fleetHeadroom": "LargestCluster"}), placement);
    rig.hub().apply(deployment("web", 24));
    rig.pass_seconds(50);
    assert_eq!(nodes(&rig), [3, 4, 3]);
    let message = condition(&rig, &AUTOSCALER.key("", "nodes"), "HasHeadroom");
    assert_eq!(message, "present and requested nodes have space for 16 pods of average size");
    set_stock(&rig, "asia", Some("3"));
    set_stock(&rig, "us", Some("3"));
    let outage = json!({"spec": {"taints": [{"key": "outage", "effect": "NoExecute"}]}});
    rig.hub().merge(&cluster_key("eu"), None, &outage).unwrap();
    rig.pass_seconds(15);
    let [asia, _, us] = ready(&rig, "web")[..] else { panic!() };
    assert_eq!((asia, us), (12, 12));
    rig.pass_seconds(15);
    let status = &rig.hub().find(&AUTOSCALER.key("", "nodes")).unwrap()["status"];
    assert_eq!(status["shares"][1], json!({"name": "eu"}), "a tainted cluster keeps no headroom");
}

#[test]
fn limits_of_cluster_autoscaler_count_as_capacity_unless_a_tenant_claims_them() {
    let aggregated = json!({"replicaScheduling": {"replicaDivisionPreference": "Aggregated"}});
    let rig = start(Value::Null, aggregated);
    rig.hub().apply(deployment("web", 20));
    let mut status = plain("v1", "ConfigMap", "default", "cluster-autoscaler-status");
    let updated = rig.now().strftime("%F %T +0000 UTC").to_string();
    status["metadata"]["annotations"] =
        json!({"cluster-autoscaler.kubernetes.io/last-updated": updated});
    status["data"] = json!({"status": "nodeGroups:\n- name: pool\n  health: {nodeCounts: \
        {registered: {ready: 1}}, cloudProviderTarget: 1, maxSize: 9}"});
    let binding = BINDING.key(NAMESPACE, "web-deployment");
    rig.pass_seconds(2);
    assert!(condition(&rig, &binding, "Scheduled").contains("capacity"));
    rig.cluster("us").apply(&status);
    let pod = json!({"containers": [{"name": "writer", "image": "writer"}]});
    rig.cluster("us").apply(with_spec(plain("v1", "Pod", "default", "writer"), pod));
    rig.pass_seconds(30);
    let cluster = rig.hub().find(&cluster_key("us")).unwrap();
    assert_eq!(cluster["status"]["otherAutoscalers"], Value::Null, "the pod has no rights");
    rig.cluster("us").apply(
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: writer},
          roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin},
          subjects: [{kind: ServiceAccount, namespace: default, name: default}]}",
    );
    rig.pass_seconds(30);
    assert!(condition(&rig, &binding, "Scheduled").contains("1 of 3 clusters: us 20"));
    let cluster = rig.hub().find(&cluster_key("us")).unwrap();
    assert_eq!(cluster["status"]["otherAutoscalers"], json!(["cluster-autoscaler"]));
}

#[test]
fn declared_capacity_counts_until_it_is_withdrawn() {
    let aggregated = json!({"replicaScheduling": {"replicaDivisionPreference": "Aggregated"}});
    let rig = start(Value::Null, aggregated);
    let declare = |text: Value| {
        let patch = json!({"metadata": {"annotations": {"kogge.dev/capacity": text}}});
        rig.hub().merge(&cluster_key("us"), None, &patch)
    };
    let scheduled = |name: &str, replicas| {
        rig.hub().apply(deployment(name, replicas));
        rig.pass_seconds(5);
        condition(&rig, &BINDING.key(NAMESPACE, &format!("{name}-deployment")), "Scheduled")
    };
    assert!(declare("cpu=50".into()).unwrap_err().contains("must list cpu and memory"));
    assert!(declare("cpu=x,memory=1Gi".into()).unwrap_err().contains("kogge.dev/capacity"));
    assert!(scheduled("web", 20).contains("capacity"));
    declare("cpu=50, memory=200Gi".into()).unwrap();
    let placed = scheduled("web", 20);
    assert!(placed.contains("1 of 3 clusters: us 20"), "{placed}");
    assert!(scheduled("huge", 80).contains("capacity"));
    declare(Value::Null).unwrap();
    rig.pass_seconds(40);
    assert!(scheduled("later", 20).contains("capacity"));
}

#[test]
fn replicas_that_began_to_wait_without_the_hub_move_when_it_returns() {
    let placement = json!({"clusterAffinity": {"exclude": ["asia"]}, "replicaScheduling": {},
        "capacity": {"moveWaitingReplicas": true}});
    let mut rig = start(json!({"minAvailable": 1}), placement);
    set_stock(&rig, "eu", Some("1"));
    rig.hub().apply(deployment("web", 14));
    rig.pass_seconds(5);
    rig.kill_hub();
    rig.pass_seconds(60);
    assert_eq!(ready(&rig, "web"), [0, 4, 7]);
    rig.restart_hub();
    rig.pass_seconds(30);
    assert_eq!(ready(&rig, "web"), [0, 4, 10]);
}

#[test]
fn replicas_leave_during_a_rollout_only_if_the_new_version_runs_elsewhere() {
    for (selector, want) in [(json!({}), [0, 4, 10]), (json!({"no": "node"}), [0, 4, 6])] {
        let placement = json!({"clusterAffinity": {"exclude": ["asia"]}, "replicaScheduling": {},
            "capacity": {"moveWaitingReplicas": true}});
        let rig = start(json!({"minAvailable": 1}), placement);
        set_stock(&rig, "eu", Some("1"));
        let mut web = deployment("web", 14);
        rig.hub().apply(&web);
        rig.pass_seconds(10);
        web["spec"]["template"]["spec"]["containers"][0]["image"] = "new".into();
        web["spec"]["template"]["spec"]["nodeSelector"] = selector;
        rig.hub().apply(&web);
        rig.pass_seconds(100);
        assert_eq!(ready(&rig, "web"), want);
    }
}

#[test]
fn one_replica_tries_the_new_version_of_a_workload_on_a_single_cluster() {
    for (selector, want) in [(json!({}), [0, 4, 4]), (json!({"no": "node"}), [0, 4, 0])] {
        let home = json!({"affinityName": "home", "clusterNames": ["eu"],
            "overflowAffinities": [{"affinityName": "other", "clusterNames": ["us"]}]});
        let placement = json!({"clusterAffinities": [home], "capacity": {"moveWaitingReplicas": true},
            "replicaScheduling": {"replicaDivisionPreference": "Aggregated"}});
        let rig = start(json!({"minAvailable": 1}), placement);
        set_stock(&rig, "eu", Some("1"));
        let mut web = deployment("web", 8);
        rig.hub().apply(&web);
        rig.pass_seconds(10);
        web["spec"]["template"]["spec"]["containers"][0]["image"] = "new".into();
        web["spec"]["template"]["spec"]["nodeSelector"] = selector;
        rig.hub().apply(&web);
        rig.pass_seconds(150);
        assert_eq!(ready(&rig, "web"), want);
    }
}

#[test]
fn cluster_that_a_staged_rollout_holds_back_proves_no_version() {
    let placement = json!({"clusterAffinity": {"exclude": ["asia"]}, "replicaScheduling": {},
        "capacity": {"moveWaitingReplicas": true}});
    let rig = start(json!({"minAvailable": 1}), placement);
    let mut web = deployment("web", 8);
    rig.hub().apply(&web);
    rig.pass_seconds(20);
    let stages =
        json!([{"name": "first", "targetCluster": {"clusterNames": ["eu"]}}, {"name": "rest"}]);
    let rollout = plain(&ROLLOUT.api_version(), ROLLOUT.name, NAMESPACE, "web");
    rig.hub().apply(with_spec(rollout, json!({"stages": stages})));
    rig.pass_seconds(20);
    web["spec"]["template"]["spec"]["nodeSelector"] = json!({"no": "node"});
    rig.hub().apply(&web);
    rig.pass_seconds(100);
    assert_eq!(ready(&rig, "web"), [0, 3, 4]);
}
