//! Pods, node groups and evictions on a simulated member.

use std::{sync::Arc, time::Duration};

use kogge_apiserver::Authorization;
use kogge_client::{Client, DeleteOptions};
use kogge_model::{Resource, object};
use kogge_sim::{Faults, GroupSpec, SimMember, SimOptions, default_group};
use kogge_store::Embedded;
use kogge_testkit::wait_until_async;
use serde_json::{Value, json};

#[expect(clippy::disallowed_methods, reason = "tests wire the clock")]
fn now() -> jiff::Timestamp {
    jiff::Timestamp::now()
}

async fn start(group: GroupSpec) -> SimMember {
    let options = SimOptions {
        name: "member1".to_owned(),
        store: Arc::new(Embedded::in_memory()),
        groups: vec![group],
        faults: Faults::default(),
        start_delay: Duration::ZERO,
        now,
        authorization: Authorization::Rbac,
    };
    SimMember::start(options).await.unwrap()
}

fn pods() -> Resource {
    Resource::pods()
}

fn nodes() -> Resource {
    Resource::nodes()
}

fn groups() -> Resource {
    Resource::new("kogge.dev", "v1alpha1", "NodeGroup", "nodegroups", false)
}

fn pod(name: &str, cpu: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"},
        "spec": {"containers": [
            {"name": "c", "image": "i", "resources": {"requests": {"cpu": cpu}}}]}})
}

/// Waits until the objects of a resource meet the condition.
async fn until(
    client: &Client,
    resource: &Resource,
    condition: impl Fn(&[Value]) -> bool,
) -> Vec<Value> {
    let plural = resource.plural.clone();
    let condition = &condition;
    wait_until_async(Duration::from_secs(20), &plural, || async move {
        client.list(resource, "", "").await.ok().filter(|it| condition(it))
    })
    .await
}

fn ready(node: &Value) -> bool {
    node["status"]["conditions"]
        .as_array()
        .is_some_and(|all| all.iter().any(|it| it["type"] == "Ready" && it["status"] == "True"))
}

#[tokio::test]
async fn a_pod_is_bound_started_and_deleted() {
    let member = start(default_group()).await;
    let client = member.client();
    client.create(&pods(), &pod("web", "100m")).await.unwrap();
    let running = until(&client, &pods(), |it| it.iter().all(ready) && !it.is_empty()).await;
    assert_eq!(running[0]["status"]["phase"], "Running");
    assert_eq!(running[0]["spec"]["nodeName"], "default-1");
    assert_eq!(object::text(&running[0], "/status/podIP"), "10.128.0.1");
    client.delete(&pods(), "default", "web", &DeleteOptions::default()).await.unwrap();
    until(&client, &pods(), <[Value]>::is_empty).await;
}

#[tokio::test]
async fn a_group_follows_its_desired_size() {
    let member = start(default_group()).await;
    let client = member.client();
    until(&client, &nodes(), |it| it.len() == 1 && it.iter().all(ready)).await;
    let resize = |many: u32| json!({"spec": {"desiredSize": many}});
    client.merge(&groups(), "", "default", None, &resize(3)).await.unwrap();
    until(&client, &nodes(), |it| it.len() == 3 && it.iter().all(ready)).await;
    until(&client, &groups(), |it| it[0]["status"]["readyNodes"] == 3).await;
    let deletable = json!({"metadata": {"annotations": {"kogge.dev/delete": "true"}}});
    client.merge(&nodes(), "", "default-2", None, &deletable).await.unwrap();
    client.merge(&groups(), "", "default", None, &resize(2)).await.unwrap();
    let remaining = until(&client, &nodes(), |it| it.len() == 2).await;
    let names: Vec<&str> = remaining.iter().map(object::name).collect();
    assert_eq!(names, ["default-1", "default-3"]);
}

#[tokio::test]
async fn a_group_out_of_stock_reports_it_and_grows_later() {
    let member = start(default_group()).await;
    let client = member.client();
    until(&client, &nodes(), |it| it.len() == 1).await;
    member.faults().set_out_of_stock("default", true);
    let grow = json!({"spec": {"desiredSize": 2}});
    client.merge(&groups(), "", "default", None, &grow).await.unwrap();
    until(&client, &groups(), |it| {
        let condition = &it[0]["status"]["conditions"][0];
        condition["type"] == "OutOfStock" && condition["status"] == "True"
    })
    .await;
    member.faults().set_out_of_stock("default", false);
    until(&client, &nodes(), |it| it.len() == 2).await;
}

#[tokio::test]
async fn an_unschedulable_pod_has_a_message() {
    let member = start(default_group()).await;
    let client = member.client();
    until(&client, &nodes(), |it| it.len() == 1 && it.iter().all(ready)).await;
    client.create(&pods(), &pod("huge", "64")).await.unwrap();
    let message = "0/1 nodes are available: 1 Insufficient cpu.";
    until(&client, &pods(), |it| it[0]["status"]["conditions"][0]["message"] == message).await;
    let events = Resource::events();
    until(&client, &events, |all| {
        all.iter().any(|it| it["reason"] == "FailedScheduling" && it["message"] == message)
    })
    .await;
}

#[tokio::test]
async fn an_eviction_respects_the_budget() {
    let member = start(default_group()).await;
    let client = member.client();
    let mut web = pod("web", "100m");
    web["metadata"]["labels"] = json!({"app": "web"});
    client.create(&pods(), &web).await.unwrap();
    until(&client, &pods(), |it| !it.is_empty() && it.iter().all(ready)).await;
    let budgets =
        Resource::new("policy", "v1", "PodDisruptionBudget", "poddisruptionbudgets", true);
    let budget = json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}}});
    client.create(&budgets, &budget).await.unwrap();
    let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction",
        "metadata": {"name": "web", "namespace": "default"}});
    let refused = client.post(&pods(), "default", "web", "eviction", &eviction).await.unwrap_err();
    assert!(matches!(refused.fault, kogge_client::Fault::TooManyRequests(_)), "{refused:?}");
    client.delete(&budgets, "default", "web", &DeleteOptions::default()).await.unwrap();
    client.post(&pods(), "default", "web", "eviction", &eviction).await.unwrap();
    until(&client, &pods(), <[Value]>::is_empty).await;
}

#[tokio::test]
async fn a_running_pod_is_marked_as_ready_again() {
    let member = start(default_group()).await;
    let client = member.client();
    client.create(&pods(), &pod("web", "100m")).await.unwrap();
    let before = until(&client, &pods(), |it| it.iter().all(ready) && !it.is_empty()).await;
    let unready = json!({"status": {"conditions": [{"type": "Ready", "status": "False"}]}});
    client.merge(&pods(), "default", "web", Some("status"), &unready).await.unwrap();
    let after = until(&client, &pods(), |it| it.iter().all(ready)).await;
    for path in ["/status/podIP", "/status/startTime", "/metadata/uid"] {
        assert_eq!(before[0].pointer(path), after[0].pointer(path), "{path}");
    }
}

#[tokio::test]
async fn a_group_with_an_invalid_template_does_not_delay_others() {
    let mut broken = default_group();
    "broken".clone_into(&mut broken.name);
    broken.capacity.insert("cpu".to_owned(), "lots".to_owned());
    let member = start(broken).await;
    let client = member.client();
    let exist = |all: &[Value]| !all.is_empty();
    let mut other = until(&client, &groups(), exist).await.remove(0);
    other["metadata"] = json!({"name": "other"});
    other["spec"]["template"]["capacity"]["cpu"] = "4".into();
    client.create(&groups(), &other).await.unwrap();
    let found = until(&client, &nodes(), exist).await;
    assert_eq!(found.iter().map(object::name).collect::<Vec<_>>(), ["other-1"]);
    let repair = json!({"spec": {"template": {"capacity": {"cpu": "2"}}}});
    client.merge(&groups(), "", "broken", None, &repair).await.unwrap();
    until(&client, &nodes(), |all| {
        all.iter().any(|it| object::name(it) == "broken-1" && ready(it))
    })
    .await;
}

#[tokio::test]
async fn a_stopped_kubelet_serves_neither_logs_nor_metrics() {
    let member = start(default_group()).await;
    let client = member.client();
    client.create(&pods(), &pod("p", "100m")).await.unwrap();
    until(&client, &pods(), |it| it.iter().any(ready)).await;
    let log = || client.raw("/api/v1/namespaces/default/pods/p/log");
    let metrics = || client.raw("/apis/metrics.k8s.io/v1beta1/namespaces/default/pods/p");
    assert!(log().await.is_ok() && metrics().await.is_ok());
    member.faults().set_node_dead("default-1", true);
    let error = log().await.unwrap_err().chain();
    assert!(error.contains("the kubelet of node default-1 does not respond"), "{error}");
    assert!(metrics().await.unwrap_err().is_not_found());
}
