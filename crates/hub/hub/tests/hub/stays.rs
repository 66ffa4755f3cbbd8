//! Deletes policies and Clusters on a hub without agents, and checks the objects and messages that
//! stay.

use kogge_client::DeleteOptions;
use kogge_model::Resource;
use kogge_testkit::{SOON, wait_until_async};
use serde_json::{Value, json};

use crate::local::{CLUSTER, LocalHub};

const POLICY: &str = "policy.karmada.io/v1alpha1";
const BINDING: &str = "work.karmada.io/v1alpha2";

impl LocalHub {
    async fn delete(&self, api_version: &str, kind: &str, namespace: &str, name: &str) {
        let resource = self.resource(api_version, kind).await;
        let options = DeleteOptions::default();
        self.admin.delete(&resource, namespace, name, &options).await.unwrap();
    }

    /// Waits until a condition of an object has a reason. Returns the condition.
    async fn condition_of(
        &self,
        resource: &Resource,
        at: (&str, &str),
        kind: &str,
        reason: &str,
    ) -> Value {
        wait_until_async(SOON, reason, async || {
            let object = self.admin.get(resource, at.0, at.1).await.ok()?;
            let conditions = object.pointer("/status/conditions")?.as_array()?;
            conditions.iter().find(|it| it["type"] == kind && it["reason"] == reason).cloned()
        })
        .await
    }

    async fn wait_until_deleted(&self, resource: &Resource, namespace: &str, name: &str) {
        wait_until_async(SOON, "it is deleted", async || {
            let found = self.admin.get(resource, namespace, name).await;
            found.is_err_and(|it| it.is_not_found()).then_some(())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn binding_stays_without_its_policy_but_not_without_its_template() {
    let fleet = LocalHub::start().await;
    let policy = json!({"apiVersion": POLICY, "kind": "PropagationPolicy",
        "metadata": {"name": "all", "namespace": "default"},
        "spec": {"resourceSelectors": [{"apiVersion": "v1", "kind": "ConfigMap"}]}});
    fleet.create(&policy).await.unwrap();
    fleet
        .create(&json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "b"},
            "metadata": {"name": "web", "namespace": "default"}}))
        .await
        .unwrap();
    let bindings = fleet.resource(BINDING, "ResourceBinding").await;
    let web = ("default", "web-configmap");
    fleet.condition_of(&bindings, web, "Scheduled", "NoClusterFit").await;

    fleet.delete(POLICY, "PropagationPolicy", "default", "all").await;
    let condition = fleet.condition_of(&bindings, web, "Scheduled", "PolicyGone").await;
    assert_eq!(condition["status"], "False", "as before: {condition}");

    let mut held = policy;
    held["spec"]["suspension"] = json!({"scheduling": true});
    fleet.create(&held).await.unwrap();
    let condition = fleet.condition_of(&bindings, web, "Scheduled", "Unsupported").await;
    let message = condition["message"].as_str().unwrap();
    assert!(message.contains("spec.suspension.scheduling"), "{message}");

    fleet.delete("v1", "ConfigMap", "default", "web").await;
    fleet.wait_until_deleted(&bindings, web.0, web.1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn duplicate_cluster_is_reported_and_a_deleted_one_leaves_no_secret() {
    let fleet = LocalHub::start().await;
    let cluster = |name: &str| {
        json!({"apiVersion": CLUSTER, "kind": "Cluster", "metadata": {"name": name},
            "spec": {"id": "1234", "syncMode": "Push",
                "secretRef": {"name": format!("cluster-{name}"), "namespace": "kogge-system"}}})
    };
    let clusters = fleet.resource(CLUSTER, "Cluster").await;
    fleet.create(&cluster("eu-1")).await.unwrap();
    fleet.condition_of(&clusters, ("", "eu-1"), "Ready", "NoCredentials").await;
    fleet
        .create(&json!({"apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": "cluster-eu-2", "namespace": "kogge-system"}}))
        .await
        .unwrap();
    // The older Cluster is the original. If both are of the same second, the name decides.
    fleet.create(&cluster("eu-2")).await.unwrap();
    let condition = fleet.condition_of(&clusters, ("", "eu-2"), "Ready", "Duplicate").await;
    assert!(condition["message"].as_str().unwrap().contains("eu-1"), "{condition}");

    fleet.delete(CLUSTER, "Cluster", "", "eu-2").await;
    let secrets = fleet.resource("v1", "Secret").await;
    fleet.wait_until_deleted(&secrets, "kogge-system", "cluster-eu-2").await;
    let events = fleet.resource("v1", "Event").await;
    wait_until_async(SOON, "an event names everything that stays", async || {
        let all = fleet.admin.list(&events, "default", "").await.ok()?;
        let is_it = |it: &&Value| it["reason"] == "LeftTheFleet";
        let message = all.iter().find(is_it)?["message"].as_str()?.to_owned();
        message.contains("eu-2 left the fleet").then_some(())
    })
    .await;
    fleet.delete(CLUSTER, "Cluster", "", "eu-1").await;
    fleet.wait_until_deleted(&clusters, "", "eu-1").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_stays_in_the_binding_after_its_rebalancer_expires() {
    let fleet = LocalHub::start().await;
    let metadata = json!({"name": "web", "namespace": "default"});
    let web =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "web", "namespace": "default"});
    // The schema of bindings must accept the copy of these fields.
    let placement = json!({"spreadConstraints": [{"spreadByLabel": "rack"}],
        "clusterAffinities": [{"affinityName": "a", "overflowAffinities": [{"exclude": ["x"]}]}]});
    let policy = json!({"apiVersion": POLICY, "kind": "PropagationPolicy", "metadata": metadata,
        "spec": {"resourceSelectors": [web], "placement": placement}});
    fleet.create(&policy).await.unwrap();
    fleet
        .create(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}))
        .await
        .unwrap();
    let bindings = fleet.resource(BINDING, "ResourceBinding").await;
    fleet.condition_of(&bindings, ("default", "web-configmap"), "Scheduled", "NoClusterFit").await;

    let version = "apps.karmada.io/v1alpha1";
    let kind = "WorkloadRebalancer";
    let rebalancer = json!({"apiVersion": version, "kind": kind, "metadata": {"name": "web"},
        "spec": {"workloads": [web], "ttlSecondsAfterFinished": 0}});
    fleet.create(&rebalancer).await.unwrap();
    fleet.wait_until_deleted(&fleet.resource(version, kind).await, "", "web").await;
    let binding = fleet.admin.get(&bindings, "default", "web-configmap").await.unwrap();
    assert!(binding["spec"]["rescheduleTriggeredAt"].is_string(), "{binding}");
}
