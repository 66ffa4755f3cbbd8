//! Node autoscaling with a simulated cluster: held drains, unkind node groups, restarts and zones.

use std::collections::BTreeMap;

use kogge_agent::link::{Desired, Report};
use kogge_api::{
    kind::NODE_GROUP,
    nodes::{ClusterAutoscalerSpec, Mode},
};
use kogge_client::Client;
use kogge_model::{Resource, object};
use kogge_sim::GroupSpec;
use kogge_testkit::wait_until_async;
use serde_json::{Value, json};

use crate::common::{self, Agent, SOON};

const ZONE: &str = "topology.kubernetes.io/zone";

fn nodes() -> Resource {
    Resource::nodes()
}

fn deployment(name: &str, replicas: u32, cpu: &str) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": {
            "metadata": {"labels": {"app": name}},
            "spec": {"containers": [{"name": "c", "image": "i",
                "resources": {"requests": {"cpu": cpu, "memory": "64Mi"}}}]}}}})
}

async fn create(client: &Client, item: &Value) {
    let text = |path: &str| object::text(item, path).to_owned();
    let resource = client.resource(&text("/apiVersion"), &text("/kind")).await.unwrap();
    client.create(&resource, item).await.unwrap();
}

/// Waits until the objects of a kind meet the condition.
async fn wait(
    client: &Client,
    resource: &Resource,
    what: &str,
    matches: impl Fn(&[Value]) -> bool,
) -> Vec<Value> {
    wait_until_async(SOON, what, || async {
        client.list(resource, "", "").await.ok().filter(|it| matches(it))
    })
    .await
}

async fn wait_nodes(client: &Client, what: &str, matches: impl Fn(&[Value]) -> bool) -> Vec<Value> {
    wait(client, &nodes(), what, matches).await
}

/// Waits until this many pods exist, and all are ready.
async fn wait_running(client: &Client, count: usize) -> Vec<Value> {
    let run = |all: &[Value]| all.len() == count && all.iter().all(object::is_ready);
    wait(client, &Resource::pods(), "all pods run", run).await
}

/// Waits for the agent's report that it keeps or removes a node for this reason.
async fn wait_decision(agent: &Agent, reason: &str) {
    let has_reason = |report: &Report| match report {
        Report::Autoscaler { decisions, .. } => {
            decisions.nodes.iter().any(|it| it.reason == reason).then_some(())
        }
        _ => None,
    };
    agent.hub.wait_for(reason, has_reason).await;
}

/// Waits for an event of the agent, and returns its message.
async fn wait_event(agent: &Agent, reason: &str) -> String {
    let message = |report: &Report| match report {
        Report::Autoscaler { events, .. } => {
            events.iter().find(|it| it.reason == reason).map(|it| it.message.clone())
        }
        _ => None,
    };
    agent.hub.wait_for(reason, message).await
}

fn scaling(client: &Client, spec: Value) -> Agent {
    let agent = Agent::start(client.clone());
    agent.hub.send(autoscalers(&[("all", spec)]));
    agent
}

fn group(name: &str, initial: u32, price: &str) -> GroupSpec {
    let name = name.to_owned();
    let price = Some(price.to_owned());
    GroupSpec { name, initial, price, ..kogge_sim::default_group() }
}

/// Starts a cluster, and waits for the first status of its groups.
async fn cluster(groups: Vec<GroupSpec>) -> (kogge_sim::SimMember, Client) {
    let count = groups.len();
    let member = common::member(groups).await;
    let client = member.client();
    let report = |all: &[Value]| all.iter().filter(|it| it["status"].is_object()).count() == count;
    wait(&client, &NODE_GROUP.resource(), "the groups report", report).await;
    (member, client)
}

async fn patch_group(client: &Client, name: &str, patch: Value) {
    client.merge(&NODE_GROUP.resource(), "", name, None, &patch).await.unwrap();
}

/// Sets the annotations `kogge.dev/sim-NAME` of a group.
async fn behave(client: &Client, group: &str, settings: &[(&str, &str)]) {
    let named = settings.iter().map(|(name, value)| (format!("kogge.dev/sim-{name}"), *value));
    let annotations: BTreeMap<String, &str> = named.collect();
    patch_group(client, group, json!({"metadata": {"annotations": annotations}})).await;
}

async fn get_group(client: &Client, name: &str) -> Value {
    client.get(&NODE_GROUP.resource(), "", name).await.unwrap()
}

fn is_draining(node: &Value) -> bool {
    node["metadata"]["annotations"]["kogge.dev/draining"].is_string()
}

fn autoscalers(of: &[(&str, Value)]) -> Desired {
    let named = of.iter().map(|(name, spec)| ((*name).to_owned(), spec.clone()));
    Desired::Autoscalers(named.collect::<BTreeMap<_, _>>())
}

/// Two nodes with a pod each.
async fn two_used_nodes() -> (kogge_sim::SimMember, Client) {
    let (member, client) = cluster(vec![group("default", 2, "0.2")]).await;
    create(&client, &deployment("web", 2, "500m")).await;
    wait_running(&client, 2).await;
    (member, client)
}

#[tokio::test]
async fn budget_without_evictions_holds_its_nodes_until_it_changes() {
    let (_member, client) = two_used_nodes().await;
    let budget = json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"minAvailable": 2, "selector": {"matchLabels": {"app": "web"}}}});
    create(&client, &budget).await;
    let agent = scaling(&client, json!({"scaleDownUnneededTime": "0s"}));
    wait_decision(&agent, "DisruptionBudget").await;
    assert!(!client.list(&nodes(), "", "").await.unwrap().iter().any(is_draining));
    let budgets = client.resource("policy/v1", "PodDisruptionBudget").await.unwrap();
    let lower = json!({"spec": {"minAvailable": 1}});
    client.merge(&budgets, "default", "web", None, &lower).await.unwrap();
    wait_nodes(&client, "one node goes", |it| it.len() == 1).await;
    wait_running(&client, 2).await;
}

/// Holds a drain with a pod that does not end, and then replaces the autoscaler with `next`.
async fn check_uncordon(next: &[(&str, Value)]) {
    let (member, client) = two_used_nodes().await;
    for node in ["default-1", "default-2"] {
        member.faults().set_node_dead(node, true);
    }
    let agent = scaling(&client, json!({"scaleDownUnneededTime": "0s"}));
    let is_evicted = |all: &[Value]| all.iter().any(object::is_deleting);
    wait(&client, &Resource::pods(), "a pod is evicted", is_evicted).await;
    // A pod that fitted on the draining node would cancel the drain.
    patch_group(&client, "default", json!({"spec": {"template": {"capacity": {"cpu": "8"}}}}))
        .await;
    create(&client, &deployment("more", 1, "6")).await;
    wait_nodes(&client, "the held drain delays no new node", |it| it.len() == 3).await;
    assert!(client.list(&nodes(), "", "").await.unwrap().iter().any(is_draining));
    agent.hub.send(autoscalers(next));
    let takes_pods = |node: &Value| !is_draining(node) && node["spec"]["unschedulable"] != true;
    wait_nodes(&client, "all take pods", |it| it.len() == 3 && it.iter().all(takes_pods)).await;
}

#[tokio::test]
async fn held_drain_is_uncordoned_when_its_autoscaler_goes() {
    check_uncordon(&[]).await;
}

#[tokio::test]
async fn held_drain_is_uncordoned_when_no_autoscaler_selects_its_node() {
    check_uncordon(&[("other", json!({"nodeSelector": {"pool": "other"}}))]).await;
}

#[tokio::test]
async fn new_node_with_its_first_taint_causes_no_second_one() {
    let (_member, client) = two_used_nodes().await;
    create(&client, &deployment("more", 5, "1500m")).await;
    let _agent = scaling(&client, json!({"scaleDownUnneededWorkloads": false}));
    wait_running(&client, 7).await;
    assert_eq!(client.list(&nodes(), "", "").await.unwrap().len(), 3);
}

#[tokio::test]
async fn a_node_has_one_autoscaler() {
    let (_member, client) = two_used_nodes().await;
    let agent = Agent::start(client.clone());
    let keeps = json!({"minAvailable": 1, "scaleDownUnneededWorkloads": false});
    let takes = json!({"minAvailable": 0, "scaleDownUnneededTime": "0s"});
    agent.hub.send(autoscalers(&[("a", keeps), ("b", takes)]));
    let overlap = wait_event(&agent, "Overlap").await;
    assert!(overlap.contains("autoscaler a"), "{overlap}");
    let found = client.list(&nodes(), "", "").await.unwrap();
    assert!(found.len() == 2 && !found.iter().any(is_draining), "{found:?}");
}

#[tokio::test]
async fn slow_group_gets_exactly_the_needed_nodes_and_each_pod_an_event() {
    let mut gpu = group("gpu", 0, "2");
    gpu.capacity.insert("nvidia.com/gpu".to_owned(), "2".to_owned());
    let (_member, client) = cluster(vec![gpu]).await;
    let taint = json!({"key": "startup-taint.cluster-autoscaler.kubernetes.io/gpu",
        "effect": "NoSchedule"});
    patch_group(&client, "gpu", json!({"spec": {"template": {"taints": [taint]}}})).await;
    let times =
        [("boot-time", "2s"), ("taint-time", "1s"), ("device-time", "3s"), ("answer-time", "1s")];
    behave(&client, "gpu", &times).await;
    let mut train = deployment("train", 3, "1");
    let resources = &mut train["spec"]["template"]["spec"]["containers"][0]["resources"];
    resources["limits"] = json!({"nvidia.com/gpu": "1"});
    create(&client, &train).await;
    let _agent = scaling(&client, json!({}));
    let pods = wait_running(&client, 3).await;
    assert_eq!(get_group(&client, "gpu").await["spec"]["desiredSize"], 2);
    let is_on = |event: &Value, pod: &Value| {
        event["reason"] == "TriggeredScaleUp" && event["involvedObject"]["uid"] == object::uid(pod)
    };
    let cover = |all: &[Value]| pods.iter().all(|pod| all.iter().any(|it| is_on(it, pod)));
    wait(&client, &Resource::events(), "each pod has its Event", cover).await;
}

#[tokio::test]
async fn group_without_stock_falls_back_to_the_next() {
    let (_member, client) = cluster(vec![group("cheap", 0, "0.1"), group("dear", 0, "0.3")]).await;
    behave(&client, "cheap", &[("stock", "0")]).await;
    create(&client, &deployment("web", 1, "1")).await;
    let agent = scaling(&client, json!({}));
    assert_eq!(wait_running(&client, 1).await[0]["spec"]["nodeName"], "dear-1");
    assert!(wait_event(&agent, "FailedToScaleUpGroup").await.contains("cheap is out of stock"));
    assert_eq!(get_group(&client, "cheap").await["spec"]["desiredSize"], 0);
}

#[tokio::test]
async fn instance_that_never_registers_is_removed_by_name() {
    let (_member, client) = cluster(vec![group("default", 1, "0.2")]).await;
    behave(&client, "default", &[("lose-every", "2")]).await;
    let node = client.get(&nodes(), "", "default-1").await.unwrap();
    create(&client, &deployment("web", 2, "3")).await;
    let _agent = scaling(&client, json!({"maxNodeProvisionTime": "2s"}));
    let is_removed = |all: &[Value]| {
        all[0]["spec"]["removeInstances"].is_array() && all[0]["status"]["instances"][1].is_null()
    };
    let group =
        wait(&client, &NODE_GROUP.resource(), "the instance goes", is_removed).await.remove(0);
    assert_eq!(group["spec"]["desiredSize"], 1);
    assert_eq!(group["status"]["instances"][0]["id"], node["spec"]["providerID"]);
}

#[tokio::test]
async fn restarted_agent_keeps_the_unneeded_timer_and_the_back_off() {
    let mut large = group("large", 0, "1");
    large.capacity.insert("cpu".to_owned(), "16".to_owned());
    let (_member, client) = cluster(vec![group("default", 1, "0.2"), large]).await;
    behave(&client, "large", &[("stock", "0")]).await;
    create(&client, &deployment("big", 1, "8")).await;
    let timers = async || {
        let maps = Resource::config_maps();
        let map = client.get(&maps, "kogge-system", "kogge-autoscaler-state").await.ok()?;
        let state: Value = serde_json::from_str(object::text(&map, "/data/state")).ok()?;
        let find = |path: &str| state.pointer(path).cloned();
        find("/timers/nodes/default-1/unneeded_since").zip(find("/timers/groups/large/pause/until"))
    };
    let agent = scaling(&client, json!({}));
    let before = wait_until_async(SOON, "both timers are stored", timers).await;
    let is_cancelled = |all: &[Value]| all[1]["status"]["instances"] == json!([]);
    wait(&client, &NODE_GROUP.resource(), "the request is cancelled", is_cancelled).await;
    drop(agent);
    behave(&client, "large", &[("stock", "5")]).await;
    // The timers also outlast a time in which the autoscaler cannot run.
    let agent = scaling(&client, json!({"scaleDownUnneededTime": "soon"}));
    let is_invalid = |report: &Report| match report {
        Report::Autoscaler { status, .. } => (status["reason"] == "InvalidSpec").then_some(()),
        _ => None,
    };
    agent.hub.wait_for("the invalid spec", is_invalid).await;
    agent.hub.send(autoscalers(&[("all", json!({}))]));
    wait_decision(&agent, "Unneeded").await;
    assert_eq!(timers().await, Some(before));
    assert_eq!(get_group(&client, "large").await["spec"]["desiredSize"], 0);
}

#[tokio::test]
async fn report_mode_writes_no_node_group_or_event() {
    let (_member, client) = two_used_nodes().await;
    let versions = async || {
        let mut all = client.list(&nodes(), "", "").await.unwrap();
        all.push(get_group(&client, "default").await);
        all.iter().map(|it| object::resource_version(it).to_owned()).collect::<Vec<_>>()
    };
    let before = versions().await;
    let spec = ClusterAutoscalerSpec {
        mode: Some(Mode::Report),
        scale_down_unneeded_time: "0s".to_owned(),
        ..ClusterAutoscalerSpec::default()
    };
    let agent = scaling(&client, spec.to_message(None));
    wait_decision(&agent, "Unneeded").await;
    create(&client, &deployment("more", 1, "3800m")).await;
    let waits = |report: &Report| match report {
        Report::Autoscaler { decisions, .. } => decisions.pods.first().cloned(),
        _ => None,
    };
    agent.hub.wait_for("the decision on the waiting pod", waits).await;
    // A later round has seen this, so the Events of the earlier one would exist.
    client
        .merge(&Resource::deployments(), "default", "more", None, &json!({"spec": {"replicas": 2}}))
        .await
        .unwrap();
    agent.hub.wait_for("a later round", |it| waits(it).filter(|it| it.count == 2)).await;
    assert_eq!(versions().await, before);
    let events = client.list(&Resource::events(), "", "").await.unwrap();
    assert!(events.iter().all(|it| it["source"]["component"] != "kogge-autoscaler"));
}

#[tokio::test]
async fn database_stays_in_the_zone_of_its_disk() {
    let zoned = |zone: &str, initial: u32, price: &str| GroupSpec {
        labels: [(ZONE.to_owned(), zone.to_owned())].into(),
        ..group(zone, initial, price)
    };
    let (_member, client) = cluster(vec![zoned("a", 0, "0.1"), zoned("b", 1, "0.3")]).await;
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data", "namespace": "default"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    create(&client, &claim).await;
    let mut database = deployment("db", 1, "100m");
    database["spec"]["template"]["spec"]["volumes"] =
        json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    create(&client, &database).await;
    let first = wait_running(&client, 1).await.remove(0);
    // The database loses its node. The other zone has an empty one, and cheaper ones.
    patch_group(&client, "a", json!({"spec": {"minSize": 1, "desiredSize": 1}})).await;
    patch_group(&client, "b", json!({"spec": {"desiredSize": 0}})).await;
    let is_replaced = |all: &[Value]| all.len() == 1 && object::uid(&all[0]) != object::uid(&first);
    wait(&client, &Resource::pods(), "the pod is replaced", is_replaced).await;
    let agent = scaling(&client, json!({"scaleDownUnneededTime": "0s"}));
    assert_eq!(wait_running(&client, 1).await[0]["spec"]["nodeName"], "b-1");
    wait_decision(&agent, "NoPlaceToMovePods").await;
    let found = client.list(&nodes(), "", "").await.unwrap();
    assert!(found.len() == 2 && !found.iter().any(is_draining), "{found:?}");
}

#[tokio::test]
async fn lower_size_alone_kills_a_node_and_the_agent_replaces_it() {
    let (_member, client) = cluster(vec![group("default", 2, "0.2")]).await;
    create(&client, &deployment("web", 2, "3")).await;
    let before = wait_running(&client, 2).await;
    let _agent = scaling(&client, json!({}));
    patch_group(&client, "default", json!({"spec": {"desiredSize": 1}})).await;
    let is_old = |pod: &&Value| before.iter().any(|it| object::uid(it) == object::uid(pod));
    let has_one_old = |all: &[Value]| all.iter().filter(is_old).count() == 1;
    wait(&client, &Resource::pods(), "one pod dies", has_one_old).await;
    assert!(has_one_old(&wait_running(&client, 2).await));
    assert_eq!(get_group(&client, "default").await["spec"]["desiredSize"], 2);
}
