//! Answers to writes on the hub: a refusal with its reason, a warning, or neither.

use std::sync::Arc;

use http::{Method, Request};
use http_body_util::{BodyExt as _, Full};
use kogge_apiserver::User;
use kogge_testkit::{SOON, wait_until_async};
use serde_json::{Value, json};

use crate::local::LocalHub;

const PROTECTED: &str = "resourcetemplate.karmada.io/deletion-protected";
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/shop/deployments";
const POLICIES: &str = "/apis/policy.karmada.io/v1alpha1/namespaces/shop/propagationpolicies";
const BINDINGS: &str = "/apis/work.karmada.io/v1alpha2/namespaces/shop/resourcebindings";

struct Answer {
    code: u16,
    warnings: Vec<String>,
    body: Value,
}

impl Answer {
    #[track_caller]
    fn warns(&self, code: u16, text: &str) {
        assert_eq!(self.code, code, "{}", self.body);
        assert!(self.warnings.iter().any(|it| it.contains(text)), "{text:?}: {:?}", self.warnings);
    }

    #[track_caller]
    fn is_quiet(&self, code: u16) {
        assert_eq!(self.code, code, "{}", self.body);
        assert!(self.warnings.is_empty(), "{:?}", self.warnings);
    }

    #[track_caller]
    fn refuses(&self, code: u16, text: &str) {
        let message = self.body["message"].as_str().unwrap_or_default();
        assert!(self.code == code && message.contains(text), "{} {message}", self.code);
    }
}

impl LocalHub {
    /// Starts a hub with the namespace `shop`.
    async fn with_shop() -> Self {
        let it = Self::start().await;
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
        it.post("/api/v1/namespaces", &namespace).await.is_quiet(201);
        it
    }

    /// Sends a request of a user with every right.
    async fn send(&self, method: Method, path: &str, media: &str, body: &Value) -> Answer {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let request = Request::builder().method(method).uri(path).header("content-type", media);
        let request = request.body(Full::new(body.into())).unwrap();
        let user = User::new("jane", ["system:masters".to_owned()]);
        let response = self.hub.server().handle(Arc::new(user), request).await;
        let warnings = response.headers().get_all("warning").iter();
        let warnings = warnings.map(|it| it.to_str().unwrap().to_owned()).collect();
        let code = response.status().as_u16();
        let body = response.into_body().collect().await.unwrap().to_bytes();
        Answer { code, warnings, body: serde_json::from_slice(&body).unwrap_or_default() }
    }

    async fn post(&self, path: &str, body: &Value) -> Answer {
        self.send(Method::POST, path, "application/json", body).await
    }

    async fn patch(&self, path: &str, body: &Value) -> Answer {
        self.send(Method::PATCH, path, "application/merge-patch+json", body).await
    }

    async fn delete_path(&self, path: &str) -> Answer {
        self.send(Method::DELETE, path, "application/json", &Value::Null).await
    }

    async fn get(&self, path: &str) -> Answer {
        self.send(Method::GET, path, "application/json", &Value::Null).await
    }

    /// Waits until a condition of an object is true or false. Returns its message.
    async fn condition_at(&self, path: &str, kind: &str, status: &str) -> String {
        wait_until_async(SOON, kind, async || {
            let object = self.get(path).await.body;
            let conditions = object.pointer("/status/conditions")?.as_array()?.clone();
            let it =
                conditions.into_iter().find(|it| it["type"] == kind && it["status"] == status)?;
            Some(it["message"].as_str()?.to_owned())
        })
        .await
    }
}

fn deployment(name: &str, labels: &Value) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": name, "namespace": "shop", "labels": labels},
        "spec": {"replicas": 2, "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}},
                "spec": {"containers": [{"name": "web", "image": "nginx"}]}}},
    })
}

fn policy(name: &str, spec: &Value) -> Value {
    let mut all = json!({"resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment"}]});
    all.as_object_mut().unwrap().extend(spec.as_object().unwrap().clone());
    json!({"apiVersion": "policy.karmada.io/v1alpha1", "kind": "PropagationPolicy",
        "metadata": {"name": name, "namespace": "shop"}, "spec": all})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_write_of_an_unselected_object_causes_a_warning() {
    let fleet = LocalHub::with_shop().await;
    let nowhere = "so it stays on the hub and runs nowhere";
    let none = json!({});
    fleet.post(DEPLOYMENTS, &deployment("created", &none)).await.warns(201, nowhere);
    let path = format!("{DEPLOYMENTS}/applied?fieldManager=test");
    let apply = "application/apply-patch+yaml";
    let applied = deployment("applied", &none);
    fleet.send(Method::PATCH, &path, apply, &applied).await.warns(201, nowhere);
    let changed = deployment("applied", &json!({"a": "b"}));
    fleet.send(Method::PATCH, &path, apply, &changed).await.warns(200, nowhere);
    let path = format!("{DEPLOYMENTS}/created");
    fleet.patch(&path, &json!({"spec": {"replicas": 3}})).await.warns(200, nowhere);
    let replaced = deployment("created", &json!({"a": "b"}));
    fleet.send(Method::PUT, &path, "application/json", &replaced).await.warns(200, nowhere);

    let secrets = "/api/v1/namespaces/shop/secrets";
    let secret =
        |name: &str| json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}});
    fleet.post(secrets, &secret("password")).await.warns(201, "unless a workload that names it");
    fleet.post(secrets, &secret("sh.helm.release.v1.web.v1")).await.is_quiet(201);
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "tmp"},
        "spec": {"containers": [{"name": "tmp", "image": "nginx"}]}});
    let pods = "/api/v1/namespaces/shop/pods";
    fleet.post(pods, &pod).await.warns(201, "runs nowhere; select it with a policy");
    let kept = json!({"resourcetemplate.karmada.io/new-wish": "x"});
    let answer = fleet.post(DEPLOYMENTS, &deployment("marked", &kept)).await;
    answer.warns(201, "metadata.labels[resourcetemplate.karmada.io/new-wish] is stored");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn protected_object_is_deleted_only_without_its_label() {
    let fleet = LocalHub::with_shop().await;
    let label = json!({ PROTECTED: "Always" });
    fleet.post(DEPLOYMENTS, &deployment("bank", &label)).await;
    fleet.post(DEPLOYMENTS, &deployment("web", &json!({}))).await;
    let bank = format!("{DEPLOYMENTS}/bank");
    let namespace = "/api/v1/namespaces/shop";
    fleet.delete_path(&bank).await.refuses(403, PROTECTED);
    // Its namespace cannot be deleted either, with or without the label, and all objects in it
    // stay.
    wait_until_async(SOON, "the hub has read the object", async || {
        (fleet.delete_path(&format!("{namespace}?dryRun=All")).await.code == 403).then_some(())
    })
    .await;
    fleet.delete_path(namespace).await.refuses(403, "bank");
    fleet.patch(namespace, &json!({"metadata": {"labels": label}})).await;
    fleet.delete_path(namespace).await.refuses(403, PROTECTED);
    let remaining = fleet.get(DEPLOYMENTS).await.body;
    assert_eq!(remaining["items"].as_array().unwrap().len(), 2);

    let unlabelled = json!({"metadata": {"labels": {PROTECTED: null}}});
    fleet.patch(namespace, &unlabelled).await;
    fleet.patch(&bank, &unlabelled).await;
    assert_eq!(fleet.delete_path(&bank).await.code, 200);
    wait_until_async(SOON, "the namespace can be deleted", async || {
        (fleet.delete_path(namespace).await.code == 200).then_some(())
    })
    .await;
    wait_until_async(SOON, "it is deleted", async || {
        (fleet.get(namespace).await.code == 404).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policy_with_an_unknown_cluster_is_accepted_with_a_warning() {
    let fleet = LocalHub::with_shop().await;
    let typo = json!({"placement": {"clusterAffinity": {"clusterNames": ["member9"]}},
        "schedulePriority": {"priorityClassSource": "KubePriorityClass", "priorityClassName": "x"}});
    let taken = fleet.post(POLICIES, &policy("typo", &typo)).await;
    taken.warns(201, "spec.placement.clusterAffinity.clusterNames[0]: the fleet has no cluster");
    taken.warns(201, "spec.schedulePriority is stored, but has no effect yet");
    fleet.post(DEPLOYMENTS, &deployment("web", &json!({}))).await;
    let binding = format!("{BINDINGS}/web-deployment");
    let message = fleet.condition_at(&binding, "Scheduled", "False").await;
    assert!(
        message.contains("PropagationPolicy shop/typo: 0/0 clusters are available"),
        "{message}"
    );
    let message = fleet.condition_at(&binding, "Unsupported", "True").await;
    assert_eq!(message, "without effect: spec.schedulePriority");
    let web = fleet.get(&format!("{DEPLOYMENTS}/web")).await.body;
    assert!(web["status"]["readyReplicas"].as_u64().is_none_or(|it| it == 0), "{web}");

    // The warning for a second policy names the one that keeps the objects.
    let taken = fleet.post(POLICIES, &policy("late", &json!({"priority": 9}))).await;
    taken.warns(201, "stays with PropagationPolicy shop/typo");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn contradictions_are_refused_with_the_field_and_the_reason() {
    let fleet = LocalHub::with_shop().await;
    let group = json!({"affinityName": "near", "clusterNames": ["eu"]});
    let both = json!({"placement": {"clusterAffinity": {}, "clusterAffinities": [group]}});
    let refused = fleet.post(POLICIES, &policy("both", &both)).await;
    refused.refuses(422, "spec.placement.clusterAffinities: Forbidden");
    let twice = json!({"placement": {"clusterAffinities": [group, group]}});
    let refused = fleet.post(POLICIES, &policy("twice", &twice)).await;
    refused.refuses(422, "spec.placement.clusterAffinities[1].affinityName: Duplicate value");
    let failover = json!({"propagateDeps": false, "failover": {"application": {}}});
    let refused = fleet.post(POLICIES, &policy("deps", &failover)).await;
    refused.refuses(422, "spec.propagateDeps: Invalid value: false");
}
