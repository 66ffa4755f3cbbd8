//! Certificates of agents whose cluster has left the fleet.

use futures::StreamExt as _;
use kogge_client::{Client, DeleteOptions, Error};
use kogge_hub::GossipOptions;
use kogge_protocol::GOSSIP_PATH;
use kogge_testkit::SOON;
use serde_json::json;

use crate::local::{CLUSTER, LocalHub};

async fn remove(fleet: &LocalHub, cluster: &str) {
    let clusters = fleet.resource(CLUSTER, "Cluster").await;
    fleet.admin.delete(&clusters, "", cluster, &DeleteOptions::default()).await.unwrap();
}

/// Waits until the hub has seen the deletion of the cluster and refuses its agent.
async fn refusal(agent: &Client, path: &str) -> Error {
    kogge_testkit::wait_until_async(SOON, path, async || agent.raw(path).await.err()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agent_of_a_removed_cluster_reads_nothing() {
    let fleet = LocalHub::start().await;
    fleet.cluster("eu", "eu-id").await;
    let (_serving, url) = fleet.listen().await;
    let gossip = GossipOptions {
        listen: "127.0.0.1:0".parse().unwrap(),
        advertise: Vec::new(),
        api: url.trim_start_matches("https://").to_owned(),
        dir: fleet.dir().join("gossip"),
    };
    let _gossip = fleet.hub.gossip(gossip).await.unwrap();
    let agent = fleet.agent(&url, "eu", "eu-id").await;
    agent.raw(GOSSIP_PATH).await.unwrap();
    agent.raw("/apis").await.unwrap();

    remove(&fleet, "eu").await;
    for path in [GOSSIP_PATH, "/apis", "/version"] {
        let refused = refusal(&agent, path).await;
        assert!(refused.is_forbidden(), "{path}: {}", refused.chain());
        let message = refused.chain();
        assert!(
            message.contains("cluster eu is not a member of this fleet, or no longer"),
            "{path}: {message}"
        );
    }
    // A hub that has just started asks agents to try again.
    let desired = async || agent.lines("/kogge/v1/clusters/eu/desired").await.ok();
    let stream = kogge_testkit::wait_until_async(SOON, "the hub has started", desired).await;
    let lines: Vec<String> = stream.map(Result::unwrap).collect().await;
    assert!(matches!(&lines[..], [gone] if gone.contains("\"Gone\"")), "{lines:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_stream_ends_when_its_cluster_leaves() {
    let fleet = LocalHub::start().await;
    fleet.cluster("eu", "eu-id").await;
    let policy = json!({"apiVersion": "policy.karmada.io/v1alpha1",
        "kind": "ClusterPropagationPolicy", "metadata": {"name": "all"},
        "spec": {"resourceSelectors": [{"apiVersion": "v1", "kind": "ConfigMap"}],
            "placement": {"clusterAffinity": {}}}});
    fleet.create(&policy).await.unwrap();
    let (_serving, url) = fleet.listen().await;
    let agent = fleet.agent(&url, "eu", "eu-id").await;
    let lines = kogge_testkit::wait_until_async(SOON, "the hub has started", async || {
        agent.lines("/kogge/v1/clusters/eu/desired").await.ok()
    })
    .await;
    let mut lines = std::pin::pin!(lines);
    lines.next().await.unwrap().unwrap();
    remove(&fleet, "eu").await;
    let mut last = String::new();
    while let Some(line) = lines.next().await {
        last = line.unwrap();
    }
    assert!(last.contains("\"Gone\""), "{last}");
}
