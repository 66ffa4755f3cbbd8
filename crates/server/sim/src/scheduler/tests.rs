use serde_json::{Value, json};

use super::state::{Decision, State};

fn node(name: &str, cpu: &str) -> Value {
    json!({"metadata": {"name": name},
        "status": {"allocatable": {"cpu": cpu, "memory": "1Gi", "pods": "110"}}})
}

fn pod(name: &str, cpu: &str) -> Value {
    json!({"metadata": {"name": name, "namespace": "shop", "uid": name},
        "spec": {"containers": [{"resources": {"requests": {"cpu": cpu}}}]}})
}

const CLAIM: &str = "PersistentVolumeClaim";
const CLASS: &str = "StorageClass";

fn upsert(state: &mut State, kind: &str, object: &Value) {
    let mut object = object.clone();
    object["kind"] = kind.into();
    state.update(object, true);
}

/// Binds the claim to a new volume with this node affinity.
fn bind(state: &mut State, claim: &mut Value, affinity: &Value) {
    let volume = json!({"metadata": {"name": "v"}, "spec": {"nodeAffinity": affinity}});
    upsert(state, "PersistentVolume", &volume);
    claim["spec"]["volumeName"] = "v".into();
    claim["status"]["phase"] = "Bound".into();
    upsert(state, CLAIM, claim);
}

#[track_caller]
fn check(state: &State, want: &[(&str, Decision)]) {
    let got: Vec<_> =
        state.decide().into_iter().map(|(it, decision)| (it.name.clone(), decision)).collect();
    let want: Vec<_> =
        want.iter().map(|(it, decision)| ((*it).to_owned(), decision.clone())).collect();
    assert_eq!(got, want);
}

fn unschedulable(message: &str) -> Decision {
    Decision::Unschedulable(message.to_owned())
}

#[test]
fn each_pod_counts_for_the_pods_after_it() {
    let mut state = State::default();
    for it in ["a", "b"] {
        state.upsert_node(&node(it, "1"));
    }
    for it in ["1", "2", "3"] {
        state.upsert_pod(&pod(it, "700m"));
    }
    let full = unschedulable("0/2 nodes are available: 2 Insufficient cpu.");
    check(
        &state,
        &[("1", Decision::Bind("a".into())), ("2", Decision::Bind("b".into())), ("3", full)],
    );
}

#[test]
fn a_claim_must_be_bound() {
    let mut state = State::default();
    state.upsert_node(&node("a", "1"));
    let mut it = pod("1", "1m");
    it["spec"]["volumes"] = json!([{"persistentVolumeClaim": {"claimName": "data"}}]);
    state.upsert_pod(&it);
    check(
        &state,
        &[(
            "1",
            unschedulable("0/1 nodes are available: persistentvolumeclaim \"data\" not found."),
        )],
    );
    let mut claim = json!({"metadata": {"name": "data", "namespace": "shop"}});
    upsert(&mut state, CLAIM, &claim);
    let unbound = "0/1 nodes are available: pod has unbound immediate PersistentVolumeClaims.";
    check(&state, &[("1", unschedulable(unbound))]);
    bind(&mut state, &mut claim, &Value::Null);
    check(&state, &[("1", Decision::Bind("a".into()))]);
}

#[test]
fn a_late_binding_claim_without_a_simulated_class_stays_unbound() {
    let mut state = State::default();
    state.upsert_node(&node("a", "1"));
    upsert(
        &mut state,
        CLASS,
        &json!({"metadata": {"name": "late"}, "volumeBindingMode": "WaitForFirstConsumer"}),
    );
    let claim = |name: &str, class: &str| {
        json!({"metadata": {"name": name, "namespace": "shop"},
            "spec": {"storageClassName": class}})
    };
    upsert(&mut state, CLAIM, &claim("data", "late"));
    let mut it = pod("1", "1m");
    it["spec"]["volumes"] = json!([{"persistentVolumeClaim": {"claimName": "data"}}]);
    state.upsert_pod(&it);
    let none =
        "0/1 nodes are available: 1 node(s) didn't find available persistent volumes to bind.";
    check(&state, &[("1", unschedulable(none))]);
    it["spec"]["volumes"] = json!([{"persistentVolumeClaim": {"claimName": "data"}},
        {"name": "tmp", "ephemeral": {"volumeClaimTemplate": {}}}]);
    state.upsert_pod(&it);
    let missing = "0/1 nodes are available: persistentvolumeclaim \"1-tmp\" not found.";
    check(&state, &[("1", unschedulable(missing))]);
    upsert(&mut state, CLAIM, &claim("1-tmp", "soon"));
    let unbound = "0/1 nodes are available: pod has unbound immediate PersistentVolumeClaims.";
    check(&state, &[("1", unschedulable(unbound))]);
}

#[test]
fn a_pod_whose_volume_is_being_provisioned_is_not_reported() {
    let mut state = State::default();
    state.upsert_node(&node("a", "1"));
    let mut class = json!({"metadata": {"name": "standard", "annotations": {
            "storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "kogge.dev/simulated", "volumeBindingMode": "WaitForFirstConsumer"});
    upsert(&mut state, CLASS, &class);
    let mut claim = json!({"metadata": {"name": "data", "namespace": "shop"}, "spec": {}});
    upsert(&mut state, CLAIM, &claim);
    let mut it = pod("1", "1m");
    it["spec"]["volumes"] = json!([{"persistentVolumeClaim": {"claimName": "data"}}]);
    state.upsert_pod(&it);
    check(&state, &[]);
    bind(&mut state, &mut claim, &Value::Null);
    check(&state, &[("1", Decision::Bind("a".into()))]);
    // Nothing provisions the volumes of another provisioner's class.
    claim["spec"] = json!({});
    claim["status"] = json!({});
    upsert(&mut state, CLAIM, &claim);
    class["provisioner"] = "example.com/disks".into();
    upsert(&mut state, CLASS, &class);
    let none =
        "0/1 nodes are available: 1 node(s) didn't find available persistent volumes to bind.";
    check(&state, &[("1", unschedulable(none))]);
}

#[test]
fn a_cluster_without_nodes_has_its_own_message() {
    let mut state = State::default();
    state.upsert_pod(&pod("1", "1m"));
    check(&state, &[("1", unschedulable("no nodes available to schedule pods"))]);
}

#[test]
fn a_node_is_selected_for_a_new_volume_and_the_pod_stays_in_its_zone() {
    let mut state = State::default();
    let label = "topology.kubernetes.io/zone";
    for (name, cpu) in [("a", "1"), ("b", "2")] {
        let mut node = node(name, cpu);
        node["metadata"]["labels"] = json!({label: name});
        state.upsert_node(&node);
    }
    let class = json!({"metadata": {"name": "late"}, "provisioner": "kogge.dev/simulated",
        "volumeBindingMode": "WaitForFirstConsumer",
        "allowedTopologies": [{"matchLabelExpressions": [{"key": label, "values": ["a"]}]}]});
    upsert(&mut state, CLASS, &class);
    let mut claim = json!({"metadata": {"name": "data", "namespace": "shop"},
        "spec": {"storageClassName": "late"}});
    upsert(&mut state, CLAIM, &claim);
    let mut it = pod("1", "500m");
    it["spec"]["volumes"] = json!([{"persistentVolumeClaim": {"claimName": "data"}}]);
    state.upsert_pod(&it);
    check(&state, &[("1", Decision::Select { node: "a".into(), claims: ["data".into()].into() })]);
    claim["metadata"]["annotations"] = json!({"volume.kubernetes.io/selected-node": "a"});
    upsert(&mut state, CLAIM, &claim);
    check(&state, &[]);
    let zone = json!({"matchExpressions": [{"key": label, "operator": "In", "values": ["a"]}]});
    bind(&mut state, &mut claim, &json!({"required": {"nodeSelectorTerms": [zone]}}));
    check(&state, &[("1", Decision::Bind("a".into()))]);
    state.nodes.remove("a");
    let elsewhere =
        "0/1 nodes are available: 1 node(s) didn't match PersistentVolume's node affinity.";
    check(&state, &[("1", unschedulable(elsewhere))]);
}
