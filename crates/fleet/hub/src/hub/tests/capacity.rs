//! A fleet of simulated clusters that buys as one: the real hub and agents, in virtual time.
//!
//! Each cluster starts with one node of 4 CPUs, and each replica requests one CPU.

use std::time::Duration;

use kogge_api::kind::{AUTOSCALER, BINDING, NODE_GROUP, ROLLOUT};
use kogge_model::{ObjectKey, object};
use serde_json::{Value, json};

use super::{
    objects::{NAMESPACE, namespace, plain, with_spec},
    pass,
    rig::{CLUSTERS, Rig},
};
use crate::state::kinds::cluster_key;

pub async fn seconds(count: u64) {
    pass(Duration::from_secs(count)).await;
}

pub async fn apply(rig: &Rig, object: &Value) {
    rig.hub().unwrap().apply(object).await.unwrap();
}

/// Starts a fleet with an autoscaler, unless its spec is null, and a policy for Deployments.
pub async fn start(autoscaler: Value, placement: Value) -> Rig {
    let rig = Rig::simulated().await;
    apply(&rig, &namespace()).await;
    if !autoscaler.is_null() {
        let object = plain(&AUTOSCALER.api_version(), AUTOSCALER.name, "", "nodes");
        apply(&rig, &with_spec(object, autoscaler)).await;
    }
    let selectors = json!([{"apiVersion": "apps/v1", "kind": "Deployment"}]);
    let policy = plain("policy.karmada.io/v1alpha1", "PropagationPolicy", NAMESPACE, "all");
    let spec = json!({"resourceSelectors": selectors, "placement": placement});
    apply(&rig, &with_spec(policy, spec)).await;
    seconds(5).await;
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
pub async fn ready(rig: &Rig, name: &str) -> Vec<i64> {
    let (key, mut all) = (ObjectKey::of(&deployment(name, 0)), Vec::new());
    for cluster in CLUSTERS {
        let found = rig.cluster(cluster).get(&key).await.unwrap_or_default();
        all.push(object::count(&found, "/status/readyReplicas"));
    }
    all
}

async fn nodes(rig: &Rig) -> Vec<i64> {
    let mut all = Vec::new();
    for cluster in CLUSTERS {
        let group = rig.cluster(cluster).get(&NODE_GROUP.key("", "default")).await.unwrap();
        all.push(object::count(&group, "/spec/desiredSize"));
    }
    all
}

pub async fn condition(rig: &Rig, key: &ObjectKey, kind: &str) -> String {
    let found = rig.hub().unwrap().get(key).await.unwrap();
    object::text(object::condition(&found, kind).unwrap(), "/message").to_owned()
}

async fn set_stock(rig: &Rig, cluster: &str, stock: Option<&str>) {
    let patch = json!({"metadata": {"annotations": {"kogge.dev/sim-stock": stock}}});
    rig.cluster(cluster).merge(&NODE_GROUP.key("", "default"), None, &patch).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn replicas_leave_a_cluster_without_stock_within_a_minute_and_return() {
    let placement = json!({"clusterAffinity": {"exclude": ["asia"]}, "replicaScheduling": {},
        "capacity": {"moveWaitingReplicas": true}});
    let mut rig = start(json!({"minAvailable": 1}), placement).await;
    apply(&rig, &deployment("web", 2)).await;
    set_stock(&rig, "eu", Some("1")).await;
    seconds(5).await;
    apply(&rig, &deployment("web", 14)).await;
    seconds(40).await;
    assert_eq!(ready(&rig, "web").await, [0, 4, 10]);
    let why = condition(&rig, &BINDING.key(NAMESPACE, "web-deployment"), "Scheduled").await;
    assert!(why.contains("left eu (3) for us (3)") && why.contains("out of stock"), "{why}");
    set_stock(&rig, "eu", None).await;
    rig.toggle_hub().await;
    rig.toggle_hub().await;
    for _ in 0..330 {
        seconds(1).await;
        assert!(14 <= ready(&rig, "web").await.iter().sum::<i64>());
    }
    assert_eq!(ready(&rig, "web").await, [0, 7, 7]);
}

#[tokio::test(start_paused = true)]
async fn paid_nodes_of_other_clusters_are_used_first() {
    let home = json!({"affinityName": "eu", "clusterNames": ["eu"], "overflowAffinities": [{}]});
    let placement = json!({"clusterAffinities": [home], "capacity": {"preferPaid": true},
        "replicaScheduling": {"replicaDivisionPreference": "Aggregated"}});
    let rig = start(json!({"minAvailable": 1}), placement).await;
    apply(&rig, &deployment("web", 14)).await;
    seconds(20).await;
    assert_eq!((ready(&rig, "web").await, nodes(&rig).await), (vec![4, 6, 4], vec![1, 2, 1]));
}

#[tokio::test(start_paused = true)]
async fn workloads_that_arrive_together_do_not_count_the_same_capacity() {
    let aggregated = json!({"replicaScheduling": {"replicaDivisionPreference": "Aggregated"}});
    let (rig, names) = (start(Value::Null, aggregated).await, ["a", "b", "c", "d"]);
    for name in names {
        apply(&rig, &deployment(name, 3)).await;
    }
    // No replica has waited long enough to be moved.
    seconds(10).await;
    for name in names {
        assert_eq!(ready(&rig, name).await.iter().sum::<i64>(), 3, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn budget_follows_the_demand_and_holds_while_the_hub_is_down() {
    let spec = json!({"minAvailable": 1, "fleetBudget": {"nodes": 20, "hourlyPrice": "1.80"}});
    let mut rig = start(spec, json!({"clusterAffinity": {"clusterNames": ["eu"]}})).await;
    apply(&rig, &deployment("web", 16)).await;
    seconds(20).await;
    assert_eq!(nodes(&rig).await, [1, 4, 1], "eu has got more than its third");
    rig.toggle_hub().await;
    for cluster in CLUSTERS {
        rig.cluster(cluster).apply(&namespace()).await.unwrap();
        rig.cluster(cluster).apply(&deployment("local", 20)).await.unwrap();
    }
    seconds(30).await;
    let without_hub: i64 = nodes(&rig).await.iter().sum();
    assert!((7..=9).contains(&without_hub), "{without_hub}");
    rig.toggle_hub().await;
    seconds(30).await;
    assert_eq!(nodes(&rig).await.iter().sum::<i64>(), 9);
    let message = condition(&rig, &AUTOSCALER.key("", "nodes"), "WithinBudget").await;
    assert!(
        message.contains("9 of 20 nodes, 1.80 of 1.80 an hour; the rest is too little for asia"),
        "{message}"
    );
}

#[tokio::test(start_paused = true)]
async fn headroom_takes_the_replicas_of_the_largest_cluster_without_a_new_node() {
    let weight =
        |name, weight| json!({"targetCluster": {"clusterNames": [name]}, "weight": weight});
    let weights = [weight("asia", 1), weight("eu", 4), weight("us", 1)];
    let placement =
        json!({"replicaScheduling": {"weightPreference": {"staticWeightList": weights}}});
    let rig = start(json!({"fleetHeadroom": "LargestCluster"}), placement).await;
    apply(&rig, &deployment("web", 24)).await;
    seconds(50).await;
    assert_eq!(nodes(&rig).await, [3, 4, 3]);
    let message = condition(&rig, &AUTOSCALER.key("", "nodes"), "HasHeadroom").await;
    assert_eq!(message, "present and requested nodes have space for 16 pods of average size");
    set_stock(&rig, "asia", Some("3")).await;
    set_stock(&rig, "us", Some("3")).await;
    let outage = json!({"spec": {"taints": [{"key": "outage", "effect": "NoExecute"}]}});
    rig.hub().unwrap().merge(&cluster_key("eu"), None, &outage).await.unwrap();
    seconds(15).await;
    let [asia, _, us] = ready(&rig, "web").await[..] else { panic!() };
    assert_eq!((asia, us), (12, 12));
    seconds(15).await;
    let status = &rig.hub().unwrap().get(&AUTOSCALER.key("", "nodes")).await.unwrap()["status"];
    assert_eq!(status["shares"][1], json!({"name": "eu"}), "a tainted cluster keeps no headroom");
}

#[tokio::test(start_paused = true)]
async fn limits_of_cluster_autoscaler_count_as_capacity() {
    let aggregated = json!({"replicaScheduling": {"replicaDivisionPreference": "Aggregated"}});
    let rig = start(Value::Null, aggregated).await;
    apply(&rig, &deployment("web", 20)).await;
    let mut status = plain("v1", "ConfigMap", "kube-system", "cluster-autoscaler-status");
    status["data"] = json!({"status": "nodeGroups:\n- name: pool\n  health: {nodeCounts: \
        {registered: {ready: 1}}, cloudProviderTarget: 1, maxSize: 9}"});
    let binding = BINDING.key(NAMESPACE, "web-deployment");
    seconds(2).await;
    assert!(condition(&rig, &binding, "Scheduled").await.contains("capacity"));
    rig.cluster("us").apply(&status).await.unwrap();
    seconds(30).await;
    assert!(condition(&rig, &binding, "Scheduled").await.contains("1 of 3 clusters: us 20"));
    let cluster = rig.hub().unwrap().get(&cluster_key("us")).await.unwrap();
    assert_eq!(cluster["status"]["otherAutoscalers"], json!(["cluster-autoscaler"]));
}

#[tokio::test(start_paused = true)]
async fn replicas_that_began_to_wait_without_the_hub_move_when_it_returns() {
    let placement = json!({"clusterAffinity": {"exclude": ["asia"]}, "replicaScheduling": {},
        "capacity": {"moveWaitingReplicas": true}});
    let mut rig = start(json!({"minAvailable": 1}), placement).await;
    set_stock(&rig, "eu", Some("1")).await;
    apply(&rig, &deployment("web", 14)).await;
    seconds(5).await;
    rig.toggle_hub().await;
    seconds(60).await;
    assert_eq!(ready(&rig, "web").await, [0, 4, 7]);
    rig.toggle_hub().await;
    seconds(30).await;
    assert_eq!(ready(&rig, "web").await, [0, 4, 10]);
}

#[tokio::test(start_paused = true)]
async fn replicas_leave_during_a_rollout_only_if_the_new_version_runs_elsewhere() {
    for (selector, want) in [(json!({}), [0, 4, 10]), (json!({"no": "node"}), [0, 4, 6])] {
        let placement = json!({"clusterAffinity": {"exclude": ["asia"]}, "replicaScheduling": {},
            "capacity": {"moveWaitingReplicas": true}});
        let rig = start(json!({"minAvailable": 1}), placement).await;
        set_stock(&rig, "eu", Some("1")).await;
        let mut web = deployment("web", 14);
        apply(&rig, &web).await;
        seconds(10).await;
        web["spec"]["template"]["spec"]["containers"][0]["image"] = "new".into();
        web["spec"]["template"]["spec"]["nodeSelector"] = selector;
        apply(&rig, &web).await;
        seconds(100).await;
        assert_eq!(ready(&rig, "web").await, want);
    }
}

#[tokio::test(start_paused = true)]
async fn one_replica_tries_the_new_version_of_a_workload_on_a_single_cluster() {
    for (selector, want) in [(json!({}), [0, 4, 4]), (json!({"no": "node"}), [0, 4, 0])] {
        let home = json!({"affinityName": "home", "clusterNames": ["eu"],
            "overflowAffinities": [{"affinityName": "other", "clusterNames": ["us"]}]});
        let placement = json!({"clusterAffinities": [home], "capacity": {"moveWaitingReplicas": true},
            "replicaScheduling": {"replicaDivisionPreference": "Aggregated"}});
        let rig = start(json!({"minAvailable": 1}), placement).await;
        set_stock(&rig, "eu", Some("1")).await;
        let mut web = deployment("web", 8);
        apply(&rig, &web).await;
        seconds(10).await;
        web["spec"]["template"]["spec"]["containers"][0]["image"] = "new".into();
        web["spec"]["template"]["spec"]["nodeSelector"] = selector;
        apply(&rig, &web).await;
        seconds(150).await;
        assert_eq!(ready(&rig, "web").await, want);
    }
}

#[tokio::test(start_paused = true)]
async fn cluster_that_a_staged_rollout_holds_back_proves_no_version() {
    let placement = json!({"clusterAffinity": {"exclude": ["asia"]}, "replicaScheduling": {},
        "capacity": {"moveWaitingReplicas": true}});
    let rig = start(json!({"minAvailable": 1}), placement).await;
    let mut web = deployment("web", 8);
    apply(&rig, &web).await;
    seconds(20).await;
    let stages =
        json!([{"name": "first", "targetCluster": {"clusterNames": ["eu"]}}, {"name": "rest"}]);
    let rollout = plain(&ROLLOUT.api_version(), ROLLOUT.name, NAMESPACE, "web");
    apply(&rig, &with_spec(rollout, json!({"stages": stages}))).await;
    seconds(20).await;
    web["spec"]["template"]["spec"]["nodeSelector"] = json!({"no": "node"});
    apply(&rig, &web).await;
    seconds(100).await;
    assert_eq!(ready(&rig, "web").await, [0, 3, 4]);
}
