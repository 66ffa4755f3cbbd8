//! Measures the time from the creation of a pod that fits nowhere until its node is requested.
//!
//! An agent and a simulated cluster run in this process. The time includes the scheduler's verdict.
#![expect(clippy::print_stdout, clippy::unwrap_used, reason = "a bench prints, and may panic")]

#[path = "../tests/agent/common/mod.rs"]
#[expect(dead_code, reason = "the tests use the rest")]
mod common;

use futures::StreamExt as _;
use kogge_agent::link::Desired;
use kogge_api::kind::NODE_GROUP;
use kogge_client::watch::{Scope, WatchEvent, watch};
use kogge_model::Resource;
use kogge_sim::{GroupSpec, default_group};
use serde_json::json;
use tokio::time::Instant;

const PODS: usize = 30;

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let member = common::member(vec![GroupSpec { initial: 0, max: 100, ..default_group() }]).await;
    let client = member.client();
    let agent = common::Agent::start(client.clone());
    agent.hub.send(Desired::Autoscalers([("all".to_owned(), json!({}))].into()));
    let mut groups = Box::pin(watch(client.clone(), NODE_GROUP.resource(), Scope::default()));
    let mut times = Vec::new();
    for number in 1..=PODS {
        let container = json!({"name": "a", "image": "a", "resources": {"requests": {"cpu": "3"}}});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": {"containers": [container]},
            "metadata": {"name": format!("pod-{number}"), "namespace": "default"}});
        let start = Instant::now();
        client.create(&Resource::pods(), &pod).await.unwrap();
        while let Some(event) = groups.next().await {
            if matches!(event, WatchEvent::Applied(group) if group["spec"]["desiredSize"] == number)
            {
                break;
            }
        }
        times.push(start.elapsed());
    }
    times.sort();
    let median = times[PODS / 2];
    let longest = times[PODS - 1];
    println!(
        "a pod waits -> its node is requested, n {PODS}: median {median:.0?}, longest {longest:.0?}"
    );
}
