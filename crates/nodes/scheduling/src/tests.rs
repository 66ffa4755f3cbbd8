//! One example for each filter. `cargo xtask judge scheduler` compares them with kube-scheduler.

use std::sync::Arc;

use kogge_model::{Node, Pod};
use serde_json::{Value, json};

use crate::{Snapshot, Surroundings};

const ZONE: &str = "topology.kubernetes.io/zone";

/// The nodes `a1` and `a2` are in zone `a`. `b1` is in zone `b`, and has a taint.
fn nodes() -> impl Iterator<Item = Arc<Node>> {
    ["a1", "a2", "b1"].into_iter().map(|name| {
        let taints =
            if name == "b1" { json!([{"key": "t", "effect": "NoSchedule"}]) } else { json!([]) };
        let labels = json!({ZONE: name[..1], "kubernetes.io/hostname": name});
        let node = json!({"metadata": {"name": name, "labels": labels}, "spec": {"taints": taints},
            "status": {"allocatable": {"cpu": "2", "pods": "9"}}});
        Arc::new(Node::from_value(&node).unwrap())
    })
}

fn pod(namespace: &str, version: &str, mut spec: Value) -> Value {
    if spec["tolerations"].is_null() {
        spec["tolerations"] = json!([{"key": "t", "operator": "Exists"}]);
    }
    let labels = json!({"app": "web", "version": version});
    json!({"metadata": {"namespace": namespace, "labels": labels}, "spec": spec})
}

/// Checks the nodes that the last of the objects fits on.
#[track_caller]
fn check(objects: &[Value], want: &str) {
    let mut surroundings = Surroundings::default();
    let pods = objects.iter().filter(|it| !surroundings.update(it, true));
    let pods: Vec<Arc<Pod>> = pods.map(|it| Arc::new(Pod::from_value(it).unwrap())).collect();
    let (mut snapshot, classes) = Snapshot::of_cluster(nodes(), &pods, &surroundings);
    let class = *classes.last().unwrap();
    // A trial that is taken back leaves no trace.
    let mark = snapshot.mark();
    let copy = snapshot.add_copy(&snapshot.node(2).clone());
    snapshot.set_cordoned(1, true);
    snapshot.bind(0, class, 1);
    snapshot.bind(copy, class, 1);
    snapshot.revert(mark);
    let able = (0..3).filter(|at| snapshot.fits(class, *at).is_ok());
    let names: Vec<&str> = able.map(|at| snapshot.node(at).node().name.as_str()).collect();
    assert_eq!(names.join(" "), want, "{}", snapshot.summary(class));
}

fn affinity(kind: &str, key: &str, more: &Value) -> Value {
    let mut term = json!({"topologyKey": key, "labelSelector": {"matchLabels": {"app": "web"}}});
    term.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    json!({"affinity": {kind: {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}})
}

#[test]
fn namespace_selector_finds_pods_by_the_labels_of_their_namespace() {
    let namespace = |name: &str| json!({"kind": "Namespace", "metadata": {"name": name, "labels": {"team": name}}});
    let avoid = |team: &str| {
        let selector = json!({"namespaceSelector": {"matchLabels": {"team": team}}});
        pod("y", "1", affinity("podAntiAffinity", ZONE, &selector))
    };
    let there = pod("x", "1", json!({"nodeName": "a1"}));
    check(&[namespace("x"), namespace("y"), there.clone(), avoid("x")], "b1");
    check(&[namespace("x"), namespace("y"), there, avoid("y")], "a1 a2 b1");
}

#[test]
fn anti_affinity_of_a_running_pod_repels_others() {
    let mut spec = affinity("podAntiAffinity", "kubernetes.io/hostname", &json!({}));
    spec["nodeName"] = "a2".into();
    check(&[pod("x", "1", spec), pod("x", "1", json!({}))], "a1 b1");
}

#[test]
fn first_pod_with_an_affinity_to_itself_goes_anywhere() {
    let near = pod("x", "1", affinity("podAffinity", ZONE, &json!({})));
    check(std::slice::from_ref(&near), "a1 a2 b1");
    check(&[pod("x", "1", json!({"nodeName": "a2"})), near], "a1 a2");
}

#[test]
fn spread_obeys_all_its_fields() {
    let check = |field: &str, value: Value, mut spec: Value, want: &str| {
        spec["topologySpreadConstraints"] = json!([{"topologyKey": ZONE, "maxSkew": 1,
            "labelSelector": {"matchLabels": {"app": "web"}}, field: value}]);
        check(&[pod("x", "1", json!({"nodeName": "a1"})), pod("x", "2", spec)], want);
    };
    let intolerant = json!({"tolerations": []});
    let in_a = json!({"nodeSelector": {ZONE: "a"}});
    check("maxSkew", json!(1), json!({}), "b1");
    check("maxSkew", json!(2), json!({}), "a1 a2 b1");
    check("matchLabelKeys", json!(["version"]), json!({}), "a1 a2 b1");
    check("nodeTaintsPolicy", json!("Ignore"), intolerant.clone(), "");
    check("nodeTaintsPolicy", json!("Honor"), intolerant, "a1 a2");
    check("nodeAffinityPolicy", json!("Honor"), in_a.clone(), "a1 a2");
    check("nodeAffinityPolicy", json!("Ignore"), in_a.clone(), "");
    check("minDomains", json!(2), in_a, "");
}

fn claim(name: &str, spec: &Value) -> Value {
    json!({"kind": "PersistentVolumeClaim", "metadata": {"namespace": "x", "name": name},
        "spec": spec, "status": {"phase": "Bound"}})
}

fn user(claim: &str, node: &str) -> Value {
    pod(
        "x",
        "1",
        json!({"nodeName": node, "volumes": [{"persistentVolumeClaim": {"claimName": claim}}]}),
    )
}

#[test]
fn volume_allows_only_its_zone() {
    let terms = json!([{"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["b"]}]}]);
    let by_affinity = json!({"kind": "PersistentVolume", "metadata": {"name": "v"},
        "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}});
    let by_label =
        json!({"kind": "PersistentVolume", "metadata": {"name": "v", "labels": {ZONE: "a__c"}}});
    let bound = claim("data", &json!({"volumeName": "v"}));
    check(&[by_affinity, bound.clone(), user("data", "")], "b1");
    check(&[by_label, bound.clone(), user("data", "")], "a1 a2");
    check(&[bound, user("data", "")], "");
    check(&[user("data", "")], "");
}

#[test]
fn late_claims_obey_their_class_and_the_limits_of_nodes() {
    let class = |mode: &str| {
        json!({"kind": "StorageClass", "metadata": {"name": "disk"}, "provisioner": "csi", "volumeBindingMode": mode,
            "allowedTopologies": [{"matchLabelExpressions": [{"key": ZONE, "values": ["a"]}]}]})
    };
    let late = class("WaitForFirstConsumer");
    let of = |name: &str, mode: &str| {
        claim(name, &json!({"storageClassName": "disk", "accessModes": [mode]}))
    };
    let one = of("one", "ReadWriteOnce");
    let two = of("two", "ReadWriteOncePod");
    check(&[class("Immediate"), one.clone(), user("one", "")], "");
    let limit = json!({"kind": "CSINode", "metadata": {"name": "a1"},
        "spec": {"drivers": [{"name": "csi", "allocatable": {"count": 1}}]}});
    let all = [late, limit, one, two];
    check(&[&all[..], &[user("one", "a1"), user("one", "")]].concat(), "a1 a2");
    check(&[&all[..], &[user("one", "a1"), user("two", "")]].concat(), "a2");
    check(&[&all[..], &[user("two", "a1"), user("two", "")]].concat(), "");
}

#[test]
fn summary_has_the_words_of_kube_scheduler() {
    let spec =
        json!({"tolerations": [], "containers": [{"resources": {"requests": {"cpu": "3"}}}]});
    let pods = [Arc::new(Pod::read(&pod("x", "1", spec)))];
    let (snapshot, classes) = Snapshot::of_cluster(nodes(), &pods, &Surroundings::default());
    let want =
        "0/3 nodes are available: 1 node(s) had untolerated taint {t: }, 2 Insufficient cpu.";
    assert_eq!(snapshot.summary(classes[0]), want);
}
