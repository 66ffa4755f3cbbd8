//! Node groups that behave like those of a cloud.

use std::{sync::Arc, time::Duration};

use kogge_apiserver::Authorization;
use kogge_model::{Resource, object};
use kogge_sim::{Faults, SimMember, SimOptions, default_group};
use kogge_store::Embedded;
use serde_json::{Value, json};

use crate::common::{Member, all_run, condition, is_ready, kind, now, spec, start};

const TAINT: &str = "startup-taint.cluster-autoscaler.kubernetes.io/driver";

async fn started(nodes: u32) -> Member {
    let member = start(nodes).await;
    member.until_one("NodeGroup", "default", |it| it["status"]["instances"].is_array()).await;
    member
}

/// Sets the annotation `kogge.dev/sim-NAME` and fields of the spec.
async fn change(member: &Member, name: &str, value: &str, spec: Value) {
    let annotations = json!({format!("kogge.dev/sim-{name}"): value});
    let patch = json!({"metadata": {"annotations": annotations}, "spec": spec});
    member.patch("NodeGroup", "default", patch).await;
}

/// Waits until the group lists instances with these states.
async fn until_states(member: &Member, want: &[&str]) -> Value {
    let has_states = |group: &Value| {
        let instances = object::items(group, "/status/instances").iter();
        instances.map(|it| object::text(it, "/state")).eq(want.iter().copied())
    };
    member.until_one("NodeGroup", "default", has_states).await
}

#[tokio::test]
async fn node_starts_with_its_taint_and_without_its_devices() {
    let member = started(0).await;
    let taints = [TAINT, "own"].map(|key| json!({"key": key, "effect": "NoSchedule"}));
    let template = json!({"taints": taints, "capacity": {"nvidia.com/gpu": "2"}});
    change(&member, "device-time", "1h", json!({"template": template})).await;
    change(&member, "taint-time", "1h", json!({"desiredSize": 1})).await;
    let gpus = |node: &Value| node["status"]["allocatable"]["nvidia.com/gpu"].clone();
    let node = member.until_one("Node", "default-1", is_ready).await;
    assert_eq!((&node["spec"]["taints"][0], gpus(&node)), (&taints[0], json!("0")));
    change(&member, "taint-time", "1s", json!({})).await;
    let node =
        member.until_one("Node", "default-1", |it| it["spec"]["taints"] == json!([taints[1]]));
    assert_eq!(gpus(&node.await), "0");
    change(&member, "device-time", "1500ms", json!({})).await;
    member.until_one("Node", "default-1", |it| gpus(it) == "2").await;
}

#[tokio::test]
async fn named_instance_is_listed_as_deleting_until_it_has_stopped() {
    let member = started(2).await;
    let id = member.get("Node", "default-1").await["spec"]["providerID"].clone();
    change(&member, "stop-time", "1h", json!({"desiredSize": 1, "removeInstances": [id]})).await;
    let group = until_states(&member, &["Deleting", "Running"]).await;
    assert_eq!(group["status"]["instances"][0]["id"], id);
    assert_eq!(member.list("Node").await.len(), 2);
    change(&member, "stop-time", "0s", json!({})).await;
    until_states(&member, &["Running"]).await;
    member.until("Node", |all| all.len() == 1 && object::name(&all[0]) == "default-2").await;
}

#[tokio::test]
async fn quota_and_bad_annotations_have_conditions() {
    let member = started(1).await;
    change(&member, "boot-time", "soon", json!({})).await;
    change(&member, "quota", "2", json!({"desiredSize": 3})).await;
    let group = until_states(&member, &["Running", "Running", "Requested"]).await;
    assert_eq!(condition(&group, "OutOfQuota")["status"], "True");
    let message = object::text(condition(&group, "InvalidAnnotation"), "/message");
    assert!(message.contains("kogge.dev/sim-boot-time"), "{message}");
}

#[tokio::test]
async fn deleted_node_is_replaced_by_another_instance() {
    let member = started(1).await;
    let old = member.get("Node", "default-1").await;
    member.delete("Node", "default-1").await;
    let is_new = |it: &Value| it["spec"]["providerID"] != old["spec"]["providerID"];
    member.until_one("Node", "default-1", is_new).await;
}

#[tokio::test]
async fn nodes_end_with_their_group() {
    let member = started(2).await;
    member.delete("NodeGroup", "default").await;
    member.until("Node", <[Value]>::is_empty).await;
}

#[tokio::test]
async fn restart_adopts_the_nodes_and_updates_an_old_definition() {
    let store = Arc::new(Embedded::in_memory());
    let run = async || {
        let options = SimOptions {
            name: "member1".to_owned(),
            store: store.clone(),
            groups: vec![default_group()],
            faults: Faults::default(),
            start_delay: Duration::ZERO,
            now,
            authorization: Authorization::Rbac,
        };
        let sim = SimMember::start(options).await.unwrap();
        Member { client: sim.client(), sim }
    };
    let member = run().await;
    until_states(&member, &["Running"]).await;
    let before = member.get("Node", "default-1").await;
    let definitions = Resource::definitions();
    let name = "nodegroups.kogge.dev";
    let mut old = member.client.get(&definitions, "", name).await.unwrap();
    let fields = "/spec/versions/0/schema/openAPIV3Schema/properties/status/properties";
    old.pointer_mut(fields).unwrap().as_object_mut().unwrap().remove("instances");
    member.client.update(&definitions, &old).await.unwrap();
    drop(member);

    let member = run().await;
    member.patch("NodeGroup", "default", json!({"spec": {"desiredSize": 2}})).await;
    let group = until_states(&member, &["Running", "Running"]).await;
    assert_eq!(group["status"]["instances"][0]["id"], before["spec"]["providerID"]);
    assert_eq!(object::uid(&member.get("Node", "default-1").await), object::uid(&before));
}

#[tokio::test]
async fn node_keeps_the_status_that_it_is_created_with() {
    let member = start(0).await;
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "own"},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    assert!(is_ready(&member.client.create(&kind("Node"), &node).await.unwrap()));
}

#[tokio::test]
async fn gated_pod_has_its_reason_until_it_is_scheduled() {
    let member = started(1).await;
    let gated = json!({"schedulingGates": [{"name": "example.com/wait"}],
        "containers": [{"name": "c", "image": "a"}]});
    let pod = member.create("Pod", "p", gated).await;
    assert_eq!(condition(&pod, "PodScheduled")["reason"], "SchedulingGated");
    member.patch("Pod", "p", json!({"spec": {"schedulingGates": null}})).await;
    member.until("Pod", |it| all_run(it, 1, "a")).await;
}

#[tokio::test]
async fn evictions_follow_the_status_of_their_budget() {
    let member = started(1).await;
    member.create("Deployment", "web", spec("a", &json!({"replicas": 3}))).await;
    let pods = member.until("Pod", |it| all_run(it, 3, "a")).await;
    let budget = json!({"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}});
    member.create("PodDisruptionBudget", "web", budget).await;
    let allows = |pods: i64| move |it: &Value| it["status"]["disruptionsAllowed"] == pods;
    let budget = member.until_one("PodDisruptionBudget", "web", allows(1)).await;
    assert_eq!(budget["status"]["observedGeneration"], 1);
    // The evicted pod does not end, and its replacement does not start.
    member.sim.faults().set_node_dead("default-1", true);
    let evict = async |pod: &Value| {
        let name = object::name(pod);
        let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction",
            "metadata": {"name": name, "namespace": "default"}});
        member.client.post(&kind("Pod"), "default", name, "eviction", &eviction).await.is_ok()
    };
    assert!(evict(&pods[0]).await && !evict(&pods[1]).await);
    member.until_one("PodDisruptionBudget", "web", allows(0)).await;
    member.sim.faults().set_node_dead("default-1", false);
    member.until_one("PodDisruptionBudget", "web", allows(1)).await;
    assert!(evict(&pods[1]).await);
}
