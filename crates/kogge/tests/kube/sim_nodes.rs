//! Simulated nodes on a real control plane, with its own controllers and scheduler.

#[path = "../../../server/sim/tests/sim/common/mod.rs"]
mod common;

use std::{collections::BTreeMap, time::Duration};

use common::{all_run, condition, is_ready, kind, now, spec};
use kogge_client::{Client, DeleteOptions};
use kogge_model::object;
use kogge_sim::{Faults, KubeletListener, NodesConfig, default_group, run_nodes};
use kogge_testkit::{
    kube::{self, Cluster, Options},
    wait_until_async,
};
use serde_json::{Value, json};
use tokio::task::JoinHandle;

/// Timeout for changes on a real control plane, which is slower than a simulated one.
const SOON: Duration = Duration::from_mins(1);

struct Real {
    client: Client,
    _cluster: Cluster,
}

/// Runs two simulated nodes until the task is aborted.
fn start_nodes(client: &Client) -> JoinHandle<()> {
    let mut group = default_group();
    "sim".clone_into(&mut group.name);
    group.initial = 2;
    let config = NodesConfig {
        client: client.clone(),
        groups: vec![group],
        faults: Faults::default(),
        start_delay: Duration::ZERO,
        now,
    };
    tokio::spawn(async { run_nodes(config, KubeletListener::bind(now()).await.unwrap()).await })
}

impl Real {
    async fn or_skip(name: &str) -> Option<Self> {
        let binary = kube::or_skip()?;
        let cluster = Cluster::start(&binary, &Options::named(name).with_scheduler()).unwrap();
        let kubeconfig = std::fs::read_to_string(cluster.kubeconfig()).unwrap();
        let client = kogge_client::from_kubeconfig(&kubeconfig, None).await.unwrap();
        Some(Self { client, _cluster: cluster })
    }

    async fn create(&self, of: &str, name: &str, spec: Value) {
        let resource = kind(of);
        let it = json!({"apiVersion": resource.api_version(), "kind": of,
            "metadata": {"name": name, "namespace": "default"}, "spec": spec});
        self.client.create(&resource, &it).await.unwrap();
    }

    async fn until(&self, of: &str, condition: impl Fn(&[Value]) -> bool) -> Vec<Value> {
        let resource = kind(of);
        let condition = &condition;
        wait_until_async(SOON, of, || async {
            self.client.list(&resource, "", "").await.ok().filter(|it| condition(it))
        })
        .await
    }

    async fn delete(&self, of: &str, name: &str) {
        let options = DeleteOptions::default();
        self.client.delete(&kind(of), "default", name, &options).await.unwrap();
    }
}

/// Returns the uid and the address of each pod, by name.
fn addresses(pods: &[Value]) -> BTreeMap<String, (String, String)> {
    let of = |it: &Value| {
        let address = object::text(it, "/status/podIP").to_owned();
        (object::name(it).to_owned(), (object::uid(it).to_owned(), address))
    };
    pods.iter().map(of).collect()
}

#[tokio::test]
async fn pods_survive_a_restart_of_their_kubelets() {
    let Some(real) = Real::or_skip("nodes").await else { return };
    let kubelets = start_nodes(&real.client);
    real.until("Node", |it| it.len() == 2 && it.iter().all(is_ready)).await;
    real.create("Deployment", "web", spec("a", &json!({"replicas": 4}))).await;
    let pods = real.until("Pod", |it| all_run(it, 4, "a")).await;

    // A deleted pod disappears well before its grace period ends, and is replaced.
    let first = object::uid(&pods[0]).to_owned();
    real.delete("Pod", object::name(&pods[0])).await;
    let without = |pods: &[Value]| pods.iter().all(|it| object::uid(it) != first);
    let pods = real.until("Pod", |it| without(it) && all_run(it, 4, "a")).await;
    let before = addresses(&pods);

    kubelets.abort();
    // A pod that is bound while no kubelet runs.
    let lone = json!({"nodeName": "sim-1", "containers": [{"name": "c", "image": "a"}]});
    real.create("Pod", "lone", lone).await;
    let kubelets = start_nodes(&real.client);
    let pods = real.until("Pod", |it| all_run(it, 5, "a")).await;
    let mut after = addresses(&pods);
    let lone = after.remove("lone").unwrap();
    assert_eq!(after, before, "the other pods have not changed");
    assert!(before.values().all(|it| it.1 != lone.1), "the address is unique: {lone:?}");

    // The API server finds the new port of the kubelets.
    let log = || async { real.client.raw("/api/v1/namespaces/default/pods/lone/log").await.ok() };
    let log = wait_until_async(SOON, "the log of a pod", log).await;
    assert!(log.starts_with("pod default/lone started on node sim-1"), "{log}");

    let work = json!({"parallelism": 2, "completions": 4, "template": {"spec": {
        "restartPolicy": "Never", "containers": [{"name": "c", "image": "job"}]}}});
    real.create("Job", "work", work).await;
    let jobs = real
        .until("Job", |jobs| jobs.iter().any(|it| condition(it, "Complete")["status"] == "True"))
        .await;
    assert_eq!(jobs[0]["status"]["succeeded"], 4);
    let options = DeleteOptions { propagation: Some("Foreground"), ..DeleteOptions::default() };
    real.client.delete(&kind("Job"), "default", "work", &options).await.unwrap();
    real.until("Job", <[Value]>::is_empty).await;
    real.delete("Deployment", "web").await;
    real.delete("Pod", "lone").await;
    real.until("Pod", <[Value]>::is_empty).await;
    kubelets.abort();
}

#[tokio::test]
async fn a_group_shrinks_by_the_annotated_node() {
    let Some(real) = Real::or_skip("groups").await else { return };
    let kubelets = start_nodes(&real.client);
    real.until("Node", |it| it.len() == 2 && it.iter().all(is_ready)).await;
    let resize = |many: u32| json!({"spec": {"desiredSize": many}});
    let groups = kind("NodeGroup");
    let nodes = kind("Node");
    real.client.merge(&groups, "", "sim", None, &resize(3)).await.unwrap();
    real.until("Node", |it| it.len() == 3 && it.iter().all(is_ready)).await;
    real.create("DaemonSet", "d", spec("a", &json!({}))).await;
    real.until("Pod", |it| all_run(it, 3, "a")).await;
    let deletable = json!({"metadata": {"annotations": {"kogge.dev/delete": "true"}}});
    real.client.merge(&nodes, "", "sim-2", None, &deletable).await.unwrap();
    real.client.merge(&groups, "", "sim", None, &resize(2)).await.unwrap();
    let remaining = real.until("Node", |it| it.len() == 2).await;
    let names: Vec<&str> = remaining.iter().map(object::name).collect();
    assert_eq!(names, ["sim-1", "sim-3"]);
    real.until("NodeGroup", |it| it[0]["status"]["readyNodes"] == 2).await;
    kubelets.abort();
}
