//! `kogge why` for the decisions of the node autoscaler, on simulated members.

use kogge_testkit::{Api, Fleet, SOON, kogge, wait_until};
use serde_json::Value;

const WEB: &str = r#"{"apiVersion": "apps/v1", "kind": "Deployment",
"metadata": {"name": "web", "namespace": "default"},
"spec": {"replicas": 60, "selector": {"matchLabels": {"app": "web"}}, "template": {
    "metadata": {"labels": {"app": "web"}},
    "spec": {"containers": [{"name": "web", "image": "nginx",
        "resources": {"requests": {"cpu": "500m", "memory": "64Mi"}}}]}}}}"#;

/// Waits until the explanation of one of the objects has all the texts. Returns that object.
#[track_caller]
fn explained(fleet: &Api, objects: &[String], texts: &[&str]) -> String {
    wait_until(SOON, &format!("kogge why prints {texts:?}"), || {
        let mut all = objects.iter().map(|it| (it, fleet.why(it, "default")));
        let (object, why) = all.find(|it| texts.iter().all(|text| it.1.contains(text)))?;
        eprintln!("{why}");
        Some(object.clone())
    })
}

#[test]
fn why_explains_waiting_pods_and_nodes_that_stay_came_and_went() {
    let fleet = Fleet::start(&[]);
    let hub = &fleet.hub;
    hub.apply(WEB);
    let refused = "pods: no node is added: the cluster has reached maxPods 50";
    explained(hub, &["deploy/web".to_owned()], &["member1: ", refused]);

    let nodes: Vec<String> = wait_until(SOON, "member1 has grown", || {
        let names = hub.get("nodes -o name");
        let names = names.lines().filter(|it| it.ends_with(".member1")).map(str::to_owned);
        Some(names.collect::<Vec<_>>()).filter(|it| it.len() > 3)
    });
    let purpose = "pods of ReplicaSet default/web-";
    let texts = ["stays: pods request more than 50 % of it", "kubernetes-autoscaler", purpose];
    let node = explained(hub, &nodes, &texts);
    let json = hub.kogge(format!("why {} -o json", node.replace('/', " "))).ok();
    let json: Value = serde_json::from_str(&json).unwrap();
    assert_eq!([&json["object"], &json["state"]], [node.as_str(), "Stays"]);
    hub.kogge("why node/none").fails("no cluster has a node none");

    hub.delete("deploy web");
    explained(hub, &nodes, &[".member1 was removed: ", purpose]);

    hub.delete("clusterautoscalers --all");
    wait_until(SOON, "a node has no autoscaler", || {
        let names = hub.get("nodes -o name");
        let mut why = kogge();
        why.args(["why", names.lines().next()?, "--kubeconfig"]).arg(&hub.kubeconfig);
        let output = why.output().ok()?.stdout;
        String::from_utf8_lossy(&output).contains("no ClusterAutoscaler selects it").then_some(())
    });
}
