use jiff::Timestamp;
use kogge_model::{ObjectKey, well_known::CLUSTER_LABEL};
use serde_json::{Value, json};

use super::{ClusterDecisions, NodeName, WaitingPods, explain_node, find_node, waiting_pods};

fn now() -> Timestamp {
    "2026-01-01T00:10:00Z".parse().unwrap()
}

fn on(cluster: &str, decisions: &Value) -> ClusterDecisions {
    let entry = json!({"autoscaler": "nodes", "cluster": cluster, "decisions": decisions});
    serde_json::from_value(entry).unwrap()
}

fn reporting(decisions: &Value) -> ClusterDecisions {
    ClusterDecisions { autoscaler: "trial".into(), only_reports: true, ..on("eu", decisions) }
}

fn decided(reason: &str, message: &str) -> Value {
    json!([{"reason": reason, "message": message, "nodes": ["a", "b"]}])
}

fn added() -> Value {
    json!({"node": "a", "group": "small", "time": "2026-01-01T00:00:00Z", "added": true,
        "message": "was added for 3 pods of ReplicaSet shop/web-5d9c7"})
}

fn removed() -> Value {
    json!({"node": "a", "group": "small", "time": "2026-01-01T00:09:30Z",
        "message": "was removed: it was empty"})
}

fn node(name: &str, cluster: &str) -> Value {
    json!({"metadata": {"name": format!("{name}.{cluster}"), "labels": {CLUSTER_LABEL: cluster}}})
}

fn name() -> NodeName {
    NodeName { cluster: "eu".into(), name: "a".into() }
}

fn present(all: &[ClusterDecisions]) -> String {
    explain_node(&name(), &node("a", "eu"), Some(all)).text(now())
}

fn gone(all: &[ClusterDecisions]) -> String {
    explain_node(&name(), &Value::Null, Some(all)).text(now())
}

#[test]
fn present_node_has_its_decision_and_its_arrival() {
    let nodes = decided("Needed", "stays: pods request more than 50 % of it");
    let all = [on("eu", &json!({"nodes": nodes, "changes": [added()]}))];
    insta::assert_snapshot!(present(&all), @r"
    node/a.eu stays: pods request more than 50 % of it
      cluster     eu
      autoscaler  nodes
      group       small
      added       10 min ago for 3 pods of ReplicaSet shop/web-5d9c7
    ");
    let want = json!({"object": "node/a.eu", "state": "Stays", "cluster": "eu", "reason": "Needed",
        "summary": "stays: pods request more than 50 % of it", "autoscaler": "nodes", "group": "small",
        "added": {"time": added()["time"], "message": added()["message"]}});
    assert_eq!(json!(explain_node(&name(), &node("a", "eu"), Some(&all))), want);
}

#[test]
fn removed_node_has_both_changes() {
    insta::assert_snapshot!(gone(&[on("eu", &json!({"changes": [added(), removed()]}))]), @r"
    node/a.eu was removed: it was empty
      cluster     eu
      autoscaler  nodes
      group       small
      added       10 min ago for 3 pods of ReplicaSet shop/web-5d9c7
      removed     30 s ago
    ");
}

#[test]
fn leaving_node_keeps_the_cause_of_its_removal() {
    let nodes = decided("Leaving", "goes: its provider is removing it");
    let text = present(&[on("eu", &json!({"nodes": nodes, "changes": [removed()]}))]);
    assert!(text.ends_with("removed     30 s ago: it was empty\n"), "{text}");
}

#[test]
fn new_node_does_not_inherit_the_removal_of_its_name() {
    let nodes = decided("Starting", "stays: it is starting");
    let text = present(&[on("eu", &json!({"nodes": nodes, "changes": [added(), removed()]}))]);
    assert!(!text.contains("added") && !text.contains("removed"), "{text}");
}

#[test]
fn node_without_a_decision_has_the_cause() {
    let elsewhere = on("us", &json!({"nodes": decided("Needed", "stays")}));
    let silent = ClusterDecisions { missing: Some("no report yet".into()), ..on("eu", &json!({})) };
    let texts = [
        present(&[elsewhere, on("eu", &json!({}))]),
        present(&[silent]),
        explain_node(&name(), &node("a", "eu"), None).text(now()),
        gone(&[on("eu", &json!({"changes": [added()]}))]),
    ];
    insta::assert_snapshot!(texts.map(|it| it.lines().next().unwrap().to_owned()).join("\n"), @r"
    node/a.eu is not scaled: no ClusterAutoscaler selects it
    node/a.eu has no decision of autoscaler nodes: no report yet
    node/a.eu has no decision: a hub before kogge 0.3 keeps none
    node/a.eu is gone, but no autoscaler has removed it
    ");
}

#[test]
fn report_is_never_shown_as_the_decision_of_an_autoscaler_that_scales() {
    let report = reporting(&json!({"nodes": decided("Unneeded", "would go: it is empty")}));
    let scaling = on("eu", &json!({"nodes": decided("Needed", "stays: waiting pods fit on it")}));
    let texts = [present(std::slice::from_ref(&report)), present(&[report, scaling])];
    insta::assert_snapshot!(texts.concat(), @r"
    node/a.eu would go: it is empty
      cluster     eu
      autoscaler  trial, which only reports and changes no node
    node/a.eu stays: waiting pods fit on it
      cluster     eu
      autoscaler  nodes
      report      trial: the node would go: it is empty
    ");
}

#[test]
fn name_in_the_fleet_comes_before_names_on_clusters() {
    let all = [on("eu", &json!({"changes": [removed()]}))];
    let nodes = [node("a", "us"), node("a.eu", "us"), node("ip-1.internal", "us")];
    let find = |name| -> Vec<String> {
        find_node(name, &nodes, &all).iter().map(ToString::to_string).collect()
    };
    assert_eq!(find("a"), ["a.eu", "a.us"]);
    assert_eq!(find("a.eu"), ["a.eu"]);
    assert_eq!(find("ip-1.internal"), ["ip-1.internal.us"]);
    assert!(find("ip-1").is_empty());
}

#[test]
fn waiting_pods_of_a_workload_are_summed_by_cluster() {
    let pods = |namespace: &str, name: &str, count: u32| {
        json!({"namespace": namespace, "kind": "ReplicaSet", "name": name, "count": count,
            "message": "no node is added"})
    };
    let listed = json!({"pods": [pods("shop", "web-1", 10), pods("shop", "web-2", 2),
        pods("shop", "web-admin-1", 5), pods("bank", "web-1", 7)]});
    let texts = |all: &[ClusterDecisions]| -> Vec<String> {
        let web = ObjectKey::new("apps", "Deployment", "shop", "web");
        waiting_pods(&web, all).iter().map(WaitingPods::text).collect()
    };
    assert_eq!(
        texts(&[on("us", &listed), reporting(&listed), on("eu", &listed)]),
        ["eu: 12 pods: no node is added", "us: 12 pods: no node is added"]
    );
    assert_eq!(
        texts(&[reporting(&listed)]),
        ["eu: 12 pods: no node is added (the autoscaler only reports)"]
    );
}
