//! StatefulSets and DaemonSets on a simulated member.

use kogge_model::object;
use serde_json::{Value, json};

use crate::common::{self, all_run, condition, image, is_ready, kind, spec, start, template};

fn claims() -> Value {
    json!([{"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}}}}])
}

fn names(all: &[Value]) -> Vec<&str> {
    all.iter().map(object::name).collect()
}

#[tokio::test]
async fn a_stateful_set_rolls_down_to_its_partition() {
    let member = start(1).await;
    let more = json!({"replicas": 3, "serviceName": "db", "updateStrategy":
        {"type": "RollingUpdate", "rollingUpdate": {"partition": 2}}});
    member.create("StatefulSet", "db", spec("a", &more)).await;
    let pods = member.until("Pod", |it| all_run(it, 3, "a")).await;
    assert_eq!(names(&pods), ["db-0", "db-1", "db-2"]);
    member.patch("StatefulSet", "db", json!({"spec": {"template": template("b")}})).await;
    let images = |pods: &[Value]| pods.iter().map(|it| image(it).to_owned()).collect::<Vec<_>>();
    member.until("Pod", |it| it.iter().all(is_ready) && images(it) == ["a", "a", "b"]).await;
    let set = member
        .until_one("StatefulSet", "db", |it| {
            it["status"]["updatedReplicas"] == 1 && it["status"]["readyReplicas"] == 3
        })
        .await;
    assert_ne!(set["status"]["currentRevision"], set["status"]["updateRevision"]);
    // A pod below the partition is replaced with its old template.
    let first = member.get("Pod", "db-0").await;
    member.delete("Pod", "db-0").await;
    let is_replaced = |it: &Value| object::uid(it) != object::uid(&first) && is_ready(it);
    assert_eq!(image(&member.until_one("Pod", "db-0", is_replaced).await), "a");
    let all = json!({"spec": {"updateStrategy": {"rollingUpdate": {"partition": 0}}}});
    member.patch("StatefulSet", "db", all).await;
    member.until("Pod", |it| all_run(it, 3, "b")).await;
    let set = member
        .until_one("StatefulSet", "db", |it| {
            it["status"]["currentRevision"] == it["status"]["updateRevision"]
        })
        .await;
    assert_eq!(set["status"]["currentReplicas"], 3);
    assert_eq!(member.list("ControllerRevision").await.len(), 2);
}

#[tokio::test]
async fn a_stateful_set_runs_with_a_volume_for_each_pod() {
    let member = start(1).await;
    let more = json!({"replicas": 2, "serviceName": "db", "volumeClaimTemplates": claims()});
    let mut set = spec("a", &more);
    set["template"]["spec"]["containers"][0]["volumeMounts"] =
        json!([{"name": "data", "mountPath": "/data"}]);
    member.create("StatefulSet", "db", set).await;
    let pods = member.until("Pod", |it| all_run(it, 2, "a")).await;
    assert_eq!(pods[1]["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"], "data-db-1");
    let claims = member.list("PersistentVolumeClaim").await;
    assert_eq!(names(&claims), ["data-db-0", "data-db-1"]);
    for claim in &claims {
        assert_eq!(claim["status"]["phase"], "Bound");
        assert_eq!(claim["spec"]["storageClassName"], "standard");
        assert_eq!(claim["status"]["capacity"]["storage"], "1Gi");
    }
    let events = member.list("Event").await;
    assert!(events.iter().all(|it| it["reason"] != "FailedScheduling"), "{events:#?}");
    // The claims outlive their set. The volumes are deleted with their claims.
    member.delete("StatefulSet", "db").await;
    member.until("Pod", <[Value]>::is_empty).await;
    assert_eq!(member.list("PersistentVolume").await.len(), 2);
    for claim in &claims {
        member.delete("PersistentVolumeClaim", object::name(claim)).await;
    }
    member.until("PersistentVolume", <[Value]>::is_empty).await;
}

#[tokio::test]
async fn a_claim_without_a_class_waits_for_a_volume() {
    let member = start(1).await;
    let pod = json!({"containers": [{"name": "c", "image": "i"}],
        "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]});
    member.create("Pod", "web", pod).await;
    let claim = json!({"storageClassName": "", "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}}});
    member.create("PersistentVolumeClaim", "data", claim).await;
    let message = "0/1 nodes are available: pod has unbound immediate PersistentVolumeClaims.";
    member.until_one("Pod", "web", |it| condition(it, "PodScheduled")["message"] == message).await;
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {"name": "disk"}, "spec": {"accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": "5Gi"}, "hostPath": {"path": "/data"}}});
    member.client.create(&kind("PersistentVolume"), &volume).await.unwrap();
    member.until_one("Pod", "web", is_ready).await;
    let bound = |it: &Value| it["status"]["phase"] == "Bound";
    member.until_one("PersistentVolume", "disk", bound).await;
}

#[tokio::test]
async fn a_pod_waits_for_its_claim() {
    let member = start(1).await;
    let class = json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {"name": "late"}, "provisioner": "example.com/none",
        "volumeBindingMode": "WaitForFirstConsumer"});
    member.client.create(&kind("StorageClass"), &class).await.unwrap();
    let pod = json!({"containers": [{"name": "c", "image": "i"}],
        "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]});
    member.create("Pod", "web", pod).await;
    let has_message = |end: &'static str| {
        move |pod: &Value| {
            condition(pod, "PodScheduled")["message"].as_str().is_some_and(|it| it.ends_with(end))
        }
    };
    let missing = has_message("persistentvolumeclaim \"data\" not found.");
    member.until_one("Pod", "web", missing).await;
    let claim = json!({"storageClassName": "late", "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}}});
    member.create("PersistentVolumeClaim", "data", claim).await;
    let none = has_message("1 node(s) didn't find available persistent volumes to bind.");
    member.until_one("Pod", "web", none).await;
}

#[tokio::test]
async fn a_daemon_set_rolls_out_node_by_node() {
    let member = start(3).await;
    member.create("DaemonSet", "d", spec("a", &json!({}))).await;
    member.until("Pod", |it| all_run(it, 3, "a")).await;
    member.patch("DaemonSet", "d", json!({"spec": {"template": template("b")}})).await;
    let mut least = usize::MAX;
    let watched = async {
        loop {
            let pods = member.list("Pod").await;
            least = least.min(pods.iter().filter(|it| is_ready(it)).count());
            if all_run(&pods, 3, "b") {
                return;
            }
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(common::SOON, watched).await.unwrap();
    assert!(least >= 2, "one node at a time: {least}");
    let set =
        member.until_one("DaemonSet", "d", |it| it["status"]["updatedNumberScheduled"] == 3).await;
    assert_eq!(set["status"]["numberAvailable"], 3);
    assert_eq!(member.list("ControllerRevision").await.len(), 2);
}

#[tokio::test]
async fn on_delete_keeps_old_pods_until_they_are_deleted() {
    let member = start(2).await;
    let more = json!({"updateStrategy": {"type": "OnDelete"}});
    member.create("DaemonSet", "d", spec("a", &more)).await;
    let pods = member.until("Pod", |it| all_run(it, 2, "a")).await;
    member.patch("DaemonSet", "d", json!({"spec": {"template": template("b")}})).await;
    let is_current =
        |it: &Value| it["status"]["observedGeneration"] == it["metadata"]["generation"];
    let set = member.until_one("DaemonSet", "d", is_current).await;
    assert!(set["status"]["updatedNumberScheduled"].as_i64().unwrap_or(0) == 0);
    member.delete("Pod", object::name(&pods[0])).await;
    member
        .until("Pod", |pods| {
            let new = pods.iter().filter(|it| image(it) == "b" && is_ready(it)).count();
            pods.len() == 2 && new == 1
        })
        .await;
}

#[tokio::test]
async fn daemon_set_pods_follow_the_nodes() {
    let member = start(1).await;
    member.create("DaemonSet", "d", spec("a", &json!({}))).await;
    member.until("Pod", |it| all_run(it, 1, "a")).await;
    let resize = |many: u32| json!({"spec": {"desiredSize": many}});
    let groups = kind("NodeGroup");
    member.client.merge(&groups, "", "default", None, &resize(2)).await.unwrap();
    member.until("Pod", |it| all_run(it, 2, "a")).await;
    let deletable = json!({"metadata": {"annotations": {"kogge.dev/delete": "true"}}});
    member.client.merge(&kind("Node"), "", "default-2", None, &deletable).await.unwrap();
    member.client.merge(&groups, "", "default", None, &resize(1)).await.unwrap();
    let pods = member.until("Pod", |it| all_run(it, 1, "a")).await;
    assert_eq!(pods[0]["spec"]["nodeName"], "default-1");
}

/// This client writes `&` as it is.
#[tokio::test]
async fn a_revision_with_other_bytes_than_those_of_go_cannot_be_adopted() {
    let member = start(1).await;
    for (name, command, is_refused) in [("plain", "a", false), ("joined", "a && b", true)] {
        let revision = json!({"apiVersion": "apps/v1", "kind": "ControllerRevision", "revision": 1,
            "metadata": {"name": name, "namespace": "default"}, "data": {"command": command}});
        let revisions = kind("ControllerRevision");
        member.client.create(&revisions, &revision).await.unwrap();
        let patch = json!({"metadata": {"labels": {"a": "b"}}});
        let patched = member.client.merge(&revisions, "default", name, None, &patch).await;
        assert_eq!(patched.is_err_and(|it| it.chain().contains("field is immutable")), is_refused);
    }
}
